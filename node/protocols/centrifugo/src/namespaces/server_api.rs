//! Server API: Centrifugo's HTTP API for the operator's back ends, at `/api/METHOD`.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use entity::digest::{same, sha256};
use entity::route::Access;
use entity::{Caller, Problem};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::authentication::NOTHING;
use gateway::door::Credentials;
use gateway::json;
use gateway::problem::{MALFORMED_JSON, NOT_FOUND, TOKEN_INVALID};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::methods::{Call, outcome, raw};
use crate::channels::codes::BAD_FIELDS;
use crate::part::Realtime;

/// Serves all methods.
pub(crate) const SERVER_API: Adapter =
    Adapter { name: "ServerApi", method: MethodFilter::POST, path: "/api/{method}" };

#[derive(Deserialize)]
struct Batch {
    /// Each is a method with its fields. The size of a body bounds them.
    commands: Vec<BTreeMap<String, Box<RawValue>>>,
}

pub(crate) async fn serve_api(
    realtime: Arc<Realtime>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let credentials = Credentials::Key(verified_key(&realtime, &request)?, Caller::Operator);
    let _pass = request.enter(Access::Operator, credentials).await?;
    let body = request.read(body).await?;
    json::object(&body)?;
    let call = Call { realtime: &realtime, arrival: request.arrival };
    let json = match request.head.uri.path().trim_start_matches("/api/") {
        "batch" => batch(call, &body).await?,
        method => outcome("result", call.run(method, &body).await),
    };
    Ok(([(header::CONTENT_TYPE, "application/json")], Box::<str>::from(json)).into_response())
}

/// The key of the server API, if the request has it.
fn verified_key<'a>(realtime: &Realtime, request: &'a AdapterRequest) -> Result<&'a str, Problem> {
    let expected = realtime.broker.settings.api_key_digest;
    let expected = expected.ok_or_else(|| NOT_FOUND.because(NOTHING))?;
    let text = |name| request.head.headers.get(name)?.to_str().ok();
    let given = text("x-api-key").or_else(|| {
        let (scheme, key) = text("authorization")?.split_once(' ')?;
        scheme.eq_ignore_ascii_case("apikey").then_some(key)
    });
    let given = given.filter(|it| same(&sha256(it.as_bytes()), &expected));
    given.ok_or_else(|| TOKEN_INVALID.because("Send the key of the server API: `X-API-Key: ...`."))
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
