//! Actions: routes for operators that no entity can answer, because they look at the running nodes.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, on};
use cluster::meta::{MetaKey, Metas, Roster};
use entity::route::Access;
use entity::{Command, Method, Problem, ProblemClass, Refusal};
use runtime::calls::call;
use runtime::client::Client;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tokio::time::timeout_at;

use crate::adapter::AdapterRequest;
use crate::body::check_type;
use crate::door::Credentials;
use crate::openapi::security;
use crate::part::Mount;
use crate::problem::{INVALID_INPUT, NOT_FOUND, NOT_READY, late, respond};
use crate::responses::of_adapter;

/// An action, as the `OpenAPI` document describes it. A repeat of it has no further effect.
#[derive(Clone, Copy, Debug)]
pub struct Action<'a> {
    /// Its `operationId`.
    pub name: &'static str,
    /// Its method.
    pub method: Method,
    /// Where it is, with one parameter at most.
    pub path: &'static str,
    /// What it does, in a sentence.
    pub summary: &'static str,
    /// Its own problems.
    pub problems: &'a [ProblemClass],
}

/// The input of an action that takes no body.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Nothing {}

impl Mount<'_> {
    /// Adds an action, and describes it. `run` gets the parameter of the path and the body, and has until the deadline of
    /// the request.
    pub fn action<S, I, O, F>(
        &mut self,
        action: &Action<'_>,
        state: &Arc<S>,
        run: fn(Arc<S>, String, I) -> F,
    ) where
        S: Send + Sync + 'static,
        I: DeserializeOwned + JsonSchema + Send + 'static,
        O: Serialize + JsonSchema,
        F: Future<Output = Result<O, Problem>> + Send + 'static,
    {
        self.large_action(action, self.gateway.body_bytes_max, state, run);
    }

    /// As [`Mount::action`], with a limit of its own for the body.
    pub fn large_action<S, I, O, F>(
        &mut self,
        action: &Action<'_>,
        bytes_max: usize,
        state: &Arc<S>,
        run: fn(Arc<S>, String, I) -> F,
    ) where
        S: Send + Sync + 'static,
        I: DeserializeOwned + JsonSchema + Send + 'static,
        O: Serialize + JsonSchema,
        F: Future<Output = Result<O, Problem>> + Send + 'static,
    {
        let Action { name, method, path, summary, problems } = *action;
        let parameter = path
            .split('/')
            .enumerate()
            .find_map(|(at, it)| Some((at, it.strip_prefix('{')?.strip_suffix('}')?)));
        let described = |(_, name)| json!({ "name": name, "in": "path", "required": true, "schema": { "type": "string" } });
        let content = |schema| json!({ "application/json": { "schema": schema } });
        let mut operation = json!({
            "operationId": name,
            "summary": summary,
            "tags": ["operator"],
            "security": security(Access::Operator),
            "parameters": Vec::from_iter(parameter.map(described)),
            "responses": of_adapter(method, &[problems, &[INVALID_INPUT, NOT_FOUND, NOT_READY]].concat()),
        });
        operation["responses"]["200"] =
            json!({ "description": "Done.", "content": content(self.description.schema::<O>()) });
        let input = I::json_schema(&mut self.description.generator).to_value();
        if input["properties"].is_object() {
            operation["requestBody"] = json!({ "required": true, "content": content(input) });
        }
        self.description.add(path, &method.name().to_lowercase(), operation);

        let (gateway, state) = (Arc::clone(&self.gateway), Arc::clone(state));
        let serve = async move |request: Request| {
            let (request, body) = AdapterRequest::of(gateway, request);
            let running = async {
                let _pass = request
                    .enter(Access::Operator, Credentials::Headers(&request.head.headers))
                    .await?;
                let input = read(&request, body, bytes_max).await?;
                let named =
                    parameter.and_then(|(at, _)| request.head.uri.path().split('/').nth(at));
                let output = run(state, named.unwrap_or_default().to_owned(), input).await?;
                let output = serde_json::to_string(&output).expect("plain data has a JSON form");
                Ok::<Response, _>(
                    ([(header::CONTENT_TYPE, "application/json")], output).into_response(),
                )
            };
            let done =
                timeout_at(request.arrival.deadline, running).await.unwrap_or_else(|_| Err(late()));
            done.unwrap_or_else(|problem| respond(&problem, request.arrival.trace))
        };
        let filter = match method {
            Method::Get => MethodFilter::GET,
            Method::Post => MethodFilter::POST,
            Method::Put => MethodFilter::PUT,
            Method::Delete => MethodFilter::DELETE,
        };
        self.route(path, on(filter, serve));
    }
}

async fn read<I: DeserializeOwned>(
    request: &AdapterRequest,
    body: Body,
    bytes_max: usize,
) -> Result<I, Problem> {
    if request.head.uri.query().is_some_and(|it| !it.is_empty()) {
        return Err(INVALID_INPUT.because("This route takes no query string."));
    }
    let (body, mut fields) = (request.read_at_most(body, bytes_max).await?, Map::new());
    if !body.is_empty() {
        check_type(&request.head.headers)?;
        fields = crate::json::object(&body)?;
    }
    serde_json::from_value(Value::Object(fields))
        .map_err(|error| INVALID_INPUT.because(format!("The body is refused: {error}.")))
}

/// Sends a command to the meta group, and waits until the roster of this node shows its effect.
///
/// # Errors
///
/// It is refused, or there is no answer.
pub async fn change_meta<C>(
    client: &Client,
    command: &C,
    is_done: impl Fn(&Roster) -> bool,
) -> Result<(), Problem>
where
    C: Command<Kind = Metas, Reply = ()>,
{
    call(client, &MetaKey, command).await.map_err(|it| it.problem())?.map_err(|it| it.problem())?;
    client.router().rosters().wait_for(|it| is_done(it)).await.map(drop).map_err(|_ended| late())
}
