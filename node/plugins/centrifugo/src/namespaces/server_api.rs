//! Server API: Centrifugo's HTTP API for the operator's back ends, at `/api/METHOD` and `/api`.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use entity::Problem;
use entity::route::Access;
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Credentials;
use gateway::authentication::NOTHING;
use gateway::json;
use gateway::problem::{MALFORMED_JSON, NOT_FOUND};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::methods::{ServerApiCall, named, outcome, raw};
use crate::channels::hub::BAD_FIELDS;
use crate::plugin::RealtimeState;

/// Serves all methods.
pub(crate) const SERVER_API: Adapter =
    Adapter { name: "ServerApi", method: MethodFilter::POST, path: "/api/{method}" };

/// Serves the older form, in which the body names the method.
pub(crate) const LEGACY_API: Adapter =
    Adapter { name: "LegacyServerApi", method: MethodFilter::POST, path: "/api" };

/// Longest request, in bytes: a broadcast to some ten thousand channels.
const BODY_BYTES_MAX: usize = 1 << 20;

/// With the value `transport`, errors are HTTP statuses.
const ERROR_MODE: &str = "x-centrifugo-error-mode";

/// The methods of the older form, by their numbers.
const NUMBERED: [&str; 10] = [
    "publish",
    "broadcast",
    "unsubscribe",
    "disconnect",
    "presence",
    "presence_stats",
    "history",
    "history_remove",
    "channels",
    "info",
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ServerApiBatch {
    /// Each is a method with its fields. The size of a body bounds them.
    commands: Vec<BTreeMap<String, Box<RawValue>>>,
    /// Permits any order, so sequential execution satisfies it.
    #[serde(default, rename = "parallel")]
    _parallel: IgnoredAny,
}

/// A command of the older form.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LegacyCommand {
    id: Option<u32>,
    /// A name or a number; `publish` when not given.
    #[serde(default)]
    method: Value,
    params: Option<Box<RawValue>>,
}

pub(crate) async fn serve_api(
    realtime: Arc<RealtimeState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let key = given_key(&request).filter(|it| !it.is_empty());
    let key = key.ok_or_else(|| NOT_FOUND.because(NOTHING))?;
    let _pass = request.enter(Access::Operator, Credentials::Token(&key)).await?;
    let body = request.read_at_most(body, BODY_BYTES_MAX).await?;
    let call = ServerApiCall { realtime: &realtime, arrival: request.arrival };
    let Some(method) = request.head.uri.path().strip_prefix("/api/") else {
        return Ok(respond(StatusCode::OK, legacy(call, &body).await?));
    };
    json::object(&body)?;
    if method == "batch" {
        return Ok(respond(StatusCode::OK, batch(call, &body).await?.to_string()));
    }
    let wants_status = request.head.headers.get(ERROR_MODE).is_some_and(|it| it == "transport");
    Ok(match call.run(method, &body).await {
        Err((code, message)) if wants_status => {
            respond(status(code), json!({ "code": code, "message": message }).to_string())
        }
        result => respond(StatusCode::OK, outcome("result", result).to_string()),
    })
}

fn respond(status: StatusCode, json: String) -> Response {
    (status, [(header::CONTENT_TYPE, "application/json")], json).into_response()
}

/// The HTTP status of an error code.
fn status(code: u16) -> StatusCode {
    match code {
        102 | 104 => StatusCode::NOT_FOUND,
        106..=108 => StatusCode::BAD_REQUEST,
        112 => StatusCode::RANGE_NOT_SATISFIABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// The key of a request, from any of the places where clients of Centrifugo put it.
fn given_key(request: &AdapterRequest) -> Option<String> {
    let text = |name| request.head.headers.get(name)?.to_str().ok();
    let in_header = text("x-api-key").or_else(|| {
        let (scheme, key) = text("authorization")?.split_once(' ')?;
        scheme.eq_ignore_ascii_case("apikey").then_some(key)
    });
    in_header.map(str::to_owned).or_else(|| {
        let mut fields = form_urlencoded::parse(request.head.uri.query()?.as_bytes());
        fields.find(|it| it.0 == "api_key").map(|it| it.1.into_owned())
    })
}

/// Runs commands of the older form one after the other, and returns a line for each. None runs if one is malformed.
async fn legacy(call: ServerApiCall<'_>, body: &[u8]) -> Result<String, Problem> {
    let wrong = || MALFORMED_JSON.because("Send objects with `method` and `params`, one a line.");
    let commands = serde_json::Deserializer::from_slice(body).into_iter::<LegacyCommand>();
    let commands = commands.collect::<Result<Vec<_>, _>>().ok();
    let commands = commands.filter(|it| !it.is_empty() && json::depth(body) <= json::DEPTH_MAX);
    let mut lines = Vec::new();
    for LegacyCommand { id, method, params } in commands.ok_or_else(wrong)? {
        let number = if method.is_null() { Some(0) } else { method.as_u64() };
        let numbered = number.and_then(|it| NUMBERED.get(usize::try_from(it).ok()?).copied());
        let method = numbered.or(method.as_str()).unwrap_or_default().to_lowercase();
        // PHP writes an empty object as a list.
        let params = params.as_deref().map(RawValue::get).filter(|it| *it != "[]").unwrap_or("{}");
        let mut reply = named("result", call.run(&method, params.as_bytes()).await);
        reply.extend(id.map(|it| ("id", raw(&it))));
        lines.push(raw(&reply).to_string());
    }
    Ok(lines.join("\n"))
}

/// Runs commands one after the other. One that fails does not stop the rest.
async fn batch(call: ServerApiCall<'_>, body: &[u8]) -> Result<Box<RawValue>, Problem> {
    let wrong = |_| MALFORMED_JSON.because("`commands` has to be a list of objects.");
    let ServerApiBatch { commands, .. } = serde_json::from_slice(body).map_err(wrong)?;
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
