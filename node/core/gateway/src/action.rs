//! Actions: operator routes that no entity can serve, because they inspect the running nodes.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::header;
use axum::response::IntoResponse;
use axum::routing::on;
use bytes::Bytes;
use cluster::meta::{ClusterMetadata, MetaEntity, MetaKey};
use cluster::slots::META;
use entity::route::{Access, RouteInput};
use entity::{Command, Method, Permission, Problem, ProblemClass};
use futures::future::BoxFuture;
use runtime::client::Client;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tokio::time::timeout_at;

use crate::adapter::AdapterRequest;
use crate::admission::{Credentials, LimitTarget, Pass};
use crate::body::check_type;
use crate::idempotency::{IdempotencyKey, fingerprint, sent_key};
use crate::outline::Outline;
use crate::part::Mount;
use crate::problem::{INVALID_INPUT, NOT_READY, OUTCOME_UNKNOWN, late, respond};
use crate::replay::RetriableWrite;
use crate::router::filter;

/// An action, as the `OpenAPI` document describes it. One that writes takes an `Idempotency-Key`.
#[derive(Clone, Copy, Debug)]
pub struct ActionSpec<'a> {
    pub name: &'static str,
    pub method: Method,
    /// Path template, with at most one parameter.
    pub path: &'static str,
    /// Its description, in a sentence.
    pub summary: &'static str,
    /// The problems that are specific to it.
    pub problems: &'a [ProblemClass],
}

impl ActionSpec<'_> {
    fn outline(&self, input: &Value, reply: &Value) -> Outline {
        let mut outline = Outline::new(self.name, "operator", self.summary)
            .secured("operator")
            .problems(self.method, self.problems)
            .reply_json(200, "Done.", reply);
        if let Some((_, name)) = parameter(self.path) {
            outline = outline.parameter("path", name, true, &json!({ "type": "string" }));
        }
        if input["properties"].is_object() {
            outline = outline.required_body("application/json", input);
        }
        if self.method == Method::Get { outline } else { outline.idempotent() }
    }
}

/// How the retries of an action are deduplicated.
#[derive(Clone, Copy, PartialEq)]
enum RepeatDetection {
    /// By the request ids of its commands. Its reply is not stored, and may contain secrets.
    Commands,
    /// By its stored reply.
    Reply,
}

/// The input of an action that takes no body.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EmptyBody {}

/// An admitted request to an action.
pub struct ActionInvocation {
    /// The request without its body.
    pub request: AdapterRequest,
    pub pass: Pass,
    pub parameter: String,
    pub(crate) body: Bytes,
}

impl ActionInvocation {
    /// Derives its commands' request ids from its `Idempotency-Key`, if any, so that a retry has no second effect.
    async fn apply_idempotency_key(&mut self) -> Result<(), Problem> {
        let Self { request: AdapterRequest { gateway, head, .. }, pass, body, .. } = self;
        if let Some(sent) = sent_key(&head.headers)? {
            let fingerprint = fingerprint(&head.method, &head.uri, body);
            let key = sent.of(&gateway.driver, pass.caller(), fingerprint).await?;
            pass.set_key(Some(IdempotencyKey { has_other_reads: true, ..key }));
        }
        Ok(())
    }
}

impl Mount<'_> {
    /// Adds an action, and describes it. `run` gets the parameter of the path and the body, and has until the deadline of
    /// the request.
    pub fn action<S, I, O, F>(
        &mut self,
        action: &ActionSpec<'_>,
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
        action: &ActionSpec<'_>,
        bytes_max: usize,
        state: &Arc<S>,
        run: fn(Arc<S>, String, I) -> F,
    ) where
        S: Send + Sync + 'static,
        I: DeserializeOwned + JsonSchema + Send + 'static,
        O: Serialize + JsonSchema,
        F: Future<Output = Result<O, Problem>> + Send + 'static,
    {
        let state = Arc::clone(state);
        self.insert_action(
            action,
            bytes_max,
            RepeatDetection::Reply,
            move |ActionInvocation { pass, parameter, .. }, input| {
                let running = run(Arc::clone(&state), parameter, input);
                async move {
                    let _pass = pass;
                    running.await
                }
            },
        );
    }

    /// As [`Mount::large_action`], for an action that needs the whole request. A `POST` makes all its changes in one
    /// operation of its pass, whose request ids derive from the `Idempotency-Key`.
    pub fn add_action<I, O, F>(
        &mut self,
        action: &ActionSpec<'_>,
        bytes_max: usize,
        run: impl Fn(ActionInvocation, I) -> F + Send + Sync + 'static,
    ) where
        I: DeserializeOwned + JsonSchema,
        O: Serialize + JsonSchema,
        F: Future<Output = Result<O, Problem>> + Send + 'static,
    {
        let repeats = if action.method == Method::Post {
            RepeatDetection::Commands
        } else {
            RepeatDetection::Reply
        };
        self.insert_action(action, bytes_max, repeats, run);
    }

    fn insert_action<I, O, F>(
        &mut self,
        action: &ActionSpec<'_>,
        bytes_max: usize,
        repeats: RepeatDetection,
        run: impl Fn(ActionInvocation, I) -> F + Send + Sync + 'static,
    ) where
        I: DeserializeOwned + JsonSchema,
        O: Serialize + JsonSchema,
        F: Future<Output = Result<O, Problem>> + Send + 'static,
    {
        let ActionSpec { name, method, path, summary, .. } = *action;
        let reply = self.description.schema::<O>();
        let input = I::json_schema(&mut self.description.generator).to_value();
        action.outline(&input, &reply).add(&mut self.description, method.name(), path);

        let run: Arc<ActionFn> = Arc::new(move |invocation, fields| {
            let refused = |error| INVALID_INPUT.because(format!("The body is refused: {error}."));
            let running = run(invocation, I::deserialize(fields).map_err(refused)?);
            Ok(Box::pin(async move {
                Ok(serde_json::to_string(&running.await?).expect("plain data has a JSON form"))
            }))
        });
        let (gateway, action) =
            (Arc::clone(&self.gateway), ActionSpec { name, method, path, summary, problems: &[] });
        let serve = async move |request: Request| {
            let (request, body) = AdapterRequest::of(gateway, request);
            let trace = request.arrival.trace;
            match invoke(action, request, body, bytes_max, repeats, run).await {
                Ok(json) => ([(header::CONTENT_TYPE, "application/json")], json).into_response(),
                Err(problem) => respond(&problem, trace),
            }
        };
        self.route(path, on(filter(method), serve));
    }
}

/// Validates the fields of a request, and starts its action, which returns JSON.
type ActionFn = dyn Fn(
        ActionInvocation,
        &Map<String, Value>,
    ) -> Result<BoxFuture<'static, Result<String, Problem>>, Problem>
    + Send
    + Sync;

/// The position and the name of a path's parameter.
fn parameter(path: &str) -> Option<(usize, &str)> {
    path.split('/')
        .enumerate()
        .find_map(|(at, it)| Some((at, it.strip_prefix('{')?.strip_suffix('}')?)))
}

/// Admits a request, and runs its action. A change is recorded in the audit log.
async fn invoke(
    ActionSpec { name, method, path, .. }: ActionSpec<'static>,
    request: AdapterRequest,
    body: Body,
    bytes_max: usize,
    repeats: RepeatDetection,
    run: Arc<ActionFn>,
) -> Result<String, Problem> {
    let (gateway, head) = (Arc::clone(&request.gateway), &request.head);
    let mut pass = request.enter(Access::Operator, Credentials::Headers(&head.headers)).await?;
    if head.uri.query().is_some_and(|it| !it.is_empty()) {
        return Err(INVALID_INPUT.because("This route takes no query string."));
    }
    let (body, mut input) = (request.read_at_most(body, bytes_max).await?, RouteInput::default());
    // The key may have been revoked while the body arrived.
    pass.authenticate_anew(&head.headers).await?;
    if !body.is_empty() {
        check_type(&head.headers)?;
        input.fields = crate::json::object(&body)?;
    }
    let part = |(at, name): (usize, &str)| {
        Some((name.to_owned(), head.uri.path().split('/').nth(at)?.to_owned()))
    };
    input.path.extend(parameter(path).and_then(part));

    let (mut recording, mut too_late) = (None, late());
    if method != Method::Get {
        let target = LimitTarget { method: method.name(), path, handle: None };
        let permission = gateway.declarations().permission(target).unwrap_or(Permission::ALL);
        recording = gateway.recorder.begin(pass.author(), (name, path), permission, &input).await?;
        too_late = OUTCOME_UNKNOWN.because("Request timeout: the change may have been made.");
        pass.renew_deadline();
    }
    let (deadline, parameter) = (pass.deadline(), input.path.values().cloned().collect());
    let mut invocation = ActionInvocation { request, pass, parameter, body };
    let running = async {
        if method != Method::Get {
            if repeats == RepeatDetection::Reply {
                let ActionInvocation { request, pass, body, .. } = &invocation;
                let replay = RetriableWrite::of(request, pass, body).await?;
                return replay.once(async { run(invocation, &input.fields)?.await }).await;
            }
            invocation.apply_idempotency_key().await?;
        }
        run(invocation, &input.fields)?.await
    };
    let result = timeout_at(deadline, running).await.unwrap_or(Err(too_late));
    if let Some(recording) = recording {
        recording.end(result.as_deref()).await;
    }
    result
}

/// Sends a command to the meta group, and waits until this node's cluster metadata shows its effect.
pub async fn change_meta<C>(
    client: &Client,
    command: &C,
    is_done: impl Fn(&ClusterMetadata) -> bool,
) -> Result<(), Problem>
where
    C: Command<Kind = MetaEntity, Reply = ()>,
{
    if let Some(advice) = client.router().lost_quorum(META..) {
        return Err(NOT_READY.because(advice));
    }
    client.context().call(&MetaKey, command).await?;
    client
        .router()
        .metadata_updates()
        .wait_for(|it| is_done(it))
        .await
        .map(drop)
        .map_err(|_ended| late())
}
