//! Server API: Centrifugo's HTTP API for the operator's back ends, at `/api/METHOD`.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use entity::Problem;
use entity::digest::{same, sha256};
use futures::FutureExt;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::methods::{Call, outcome, raw};
use crate::gateway::adapter::{Adapter, AdapterRequest};
use crate::gateway::authentication::NOTHING;
use crate::gateway::channels::codes::BAD_FIELDS;
use crate::gateway::json;
use crate::gateway::problem::{MALFORMED_JSON, NOT_FOUND, TOKEN_INVALID, respond};

/// Serves all methods.
pub(crate) const SERVER_API: Adapter = Adapter {
    name: "ServerApi",
    method: MethodFilter::POST,
    path: "/api/{method}",
    serve: |request, body| serve(request, body).boxed(),
};

#[derive(Deserialize)]
struct Batch {
    /// Each is a method with its fields. The size of a body bounds them.
    commands: Vec<BTreeMap<String, Box<RawValue>>>,
}

async fn serve(request: AdapterRequest, body: Body) -> Response {
    match answer(&request, body).await {
        Ok(json) => {
            ([(header::CONTENT_TYPE, "application/json")], Box::<str>::from(json)).into_response()
        }
        Err(problem) => respond(&problem, request.arrival.trace),
    }
}

async fn answer(request: &AdapterRequest, body: Body) -> Result<Box<RawValue>, Problem> {
    authenticate(request)?;
    let body = request.read(body).await?;
    json::object(&body)?;
    let call = Call { gateway: &request.gateway, arrival: request.arrival };
    match request.head.uri.path().trim_start_matches("/api/") {
        "batch" => batch(call, &body).await,
        method => Ok(outcome("result", call.run(method, &body).await)),
    }
}

fn authenticate(request: &AdapterRequest) -> Result<(), Problem> {
    let expected = request.gateway.broker.settings.api_key_digest;
    let expected = expected.ok_or_else(|| NOT_FOUND.because(NOTHING))?;
    let text = |name| request.head.headers.get(name)?.to_str().ok();
    let given = text("x-api-key").or_else(|| {
        let (scheme, key) = text("authorization")?.split_once(' ')?;
        scheme.eq_ignore_ascii_case("apikey").then_some(key)
    });
    if given.is_some_and(|it| same(&sha256(it.as_bytes()), &expected)) {
        return Ok(());
    }
    Err(TOKEN_INVALID.because("Send the key of the server API: `X-API-Key: ...`."))
}

/// Runs commands one after the other. One that fails does not stop the rest.
async fn batch(call: Call<'_>, body: &[u8]) -> Result<Box<RawValue>, Problem> {
    let wrong = |_| MALFORMED_JSON.because("`commands` has to be a list of objects.");
    let Batch { commands } = serde_json::from_slice(body).map_err(wrong)?;
    let mut replies = Vec::new();
    for mut command in commands {
        replies.push(match command.pop_first() {
            Some((method, fields)) if command.is_empty() => {
                outcome(&method, call.run(&method, fields.get().as_bytes()).await)
            }
            Some(_) | None => outcome("result", Err(BAD_FIELDS)),
        });
    }
    Ok(raw(&BTreeMap::from([("replies", replies)])))
}
