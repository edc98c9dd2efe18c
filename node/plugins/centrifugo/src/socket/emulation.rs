//! Emulation: what clients of streams say, in requests that may come to any node. The session says which node has its
//! mailbox.

use std::sync::Arc;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use bytes::Bytes;
use cluster::transport::NodeId;
use entity::Problem;
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::json;
use gateway::problem::{MALFORMED_JSON, MALFORMED_PROTOBUF, NOT_FOUND, OUTCOME_UNKNOWN};
use prost::Message;
use runtime::mailboxes::Delivery;
use serde_json::Value;

use super::messages;
use super::stream::{is_binary, read};
use crate::part::RealtimeState;

/// Takes commands for a session.
pub(crate) const EMULATION: Adapter =
    Adapter { name: "Emulation", method: MethodFilter::POST, path: "/emulation" };

pub(crate) async fn emulate(
    _: Arc<RealtimeState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    // The session authenticates and limits each command: its name is all that this request needs.
    let said = read(&request, body).await?;
    let (session, commands) =
        if is_binary(&request.head.headers) { binary(said)? } else { text(&said)? };
    let client = &request.gateway.client;
    let node = session.split_once('.').and_then(|it| it.0.parse().ok()).map(NodeId);
    let node = node.filter(|it| client.router().roster().nodes.contains_key(it));
    let node = node.ok_or_else(|| NOT_FOUND.because("No node has this session. Connect again."))?;
    match client.node().send_mail(node, &session, commands).await {
        // The stream of a session that is over has ended: its client knows why.
        Delivery::Done | Delivery::Closed => Ok(StatusCode::NO_CONTENT.into_response()),
        Delivery::Unknown => {
            Err(OUTCOME_UNKNOWN.because("The node of the session does not answer. Connect again."))
        }
    }
}

/// The session and its commands, which are Protobuf.
fn binary(said: Bytes) -> Result<(String, Bytes), Problem> {
    let wrong = |_| MALFORMED_PROTOBUF.because("The body has to be an `EmulationRequest`.");
    let messages::Emulation { session, data } = messages::Emulation::decode(said).map_err(wrong)?;
    Ok((session, data.into()))
}

/// The session and its commands, which are JSON in a text.
fn text(said: &[u8]) -> Result<(String, Bytes), Problem> {
    let mut said = json::object(said)?;
    match (said.remove("session"), said.remove("data")) {
        (Some(Value::String(session)), Some(Value::String(data))) => Ok((session, data.into())),
        _ => Err(MALFORMED_JSON.because("`session` and `data` have to be texts.")),
    }
}
