//! `Idempotency-Key` of requests over a WebSocket.

use axum::http::{Method, Uri};
use bytes::Bytes;
use entity::{Caller, Problem};
use gateway::endpoint::Endpoint;
use gateway::idempotency::{IdempotencyKey, checked_key, fingerprint};
use gateway::problem::IDEMPOTENCY_KEY_INVALID;
use serde_json::{Map, Value};

use super::command::KEY_FIELD;

/// The key of the request, if it has one and could change something. The same request over HTTP is
/// another one: clients do not repeat a request by other means.
pub(super) fn key(
    endpoint: &Endpoint,
    caller: &Caller,
    data: &mut Map<String, Value>,
) -> Result<Option<IdempotencyKey>, Problem> {
    let Some(text) = data.remove(KEY_FIELD) else { return Ok(None) };
    let text = text.as_str().ok_or_else(|| {
        IDEMPOTENCY_KEY_INVALID.because(format!("The field {KEY_FIELD} has to be a text."))
    })?;
    let text = checked_key(text)?;
    if endpoint.route.method == entity::Method::Get {
        return Ok(None);
    }
    let said = Bytes::from(Value::Object(data.clone()).to_string());
    let uri = Uri::try_from(format!("/{}", endpoint.route.name)).expect("names are plain ASCII");
    let fingerprint = fingerprint(&Method::CONNECT, &uri, &said);
    Ok(Some(IdempotencyKey::new(caller, text, fingerprint)))
}
