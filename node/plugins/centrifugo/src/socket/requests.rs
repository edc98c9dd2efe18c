//! Dispatch of the commands of a client, and its requests to routes.

use std::sync::Arc;

use axum::http::{Method, Uri};
use bytes::Bytes;
use entity::{Caller, Problem};
use futures::FutureExt;
use gateway::admission::{Credentials, Entry};
use gateway::endpoint::Endpoint;
use gateway::idempotency::{IdempotencyKey, checked_key, fingerprint};
use gateway::limiter::{Scope, Visitor};
use gateway::middleware::{Arrival, Panicked, caught};
use gateway::problem::{HTTP_ONLY, IDEMPOTENCY_KEY_INVALID, INTERNAL, OVERLOADED};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::client::{SocketAuthError, is_of_use};
use super::command::{ClientCommand, KEY_FIELD, RpcData};
use super::disconnect::{BAD_REQUEST, Disconnect};
use super::encoding::{FrameCommands, ReplyFrame};
use super::reply::{Reply, refused, replied};
use super::session::{CompletedRequest, RealtimeSession};
use super::subscription::DeferredCommand;
use super::transport::RPCS_MAX;
use crate::channels::hub::METHOD_NOT_FOUND;
use crate::plugin::RealtimeState;

impl RealtimeSession {
    /// Does what a frame says, and adds what is to be said at once.
    pub(super) async fn heard(
        &mut self,
        said: FrameCommands<'_>,
        replies: &mut ReplyFrame,
    ) -> Result<(), Disconnect> {
        is_of_use(&self.realtime)?;
        self.heartbeat.heard();
        for read in said {
            let (command, bytes) = read.map_err(|problem| {
                tracing::debug!(trace = %self.trace, detail = problem.detail, "malformed command");
                BAD_REQUEST
            })?;
            let reply = match command {
                ClientCommand::Pong | ClientCommand::Send => None,
                ClientCommand::Connect { id, token, positions } => {
                    replies.add(self.connect(id, token, positions).await?);
                    if self.client.is_none() {
                        // Later commands assume that the client is connected.
                        return Ok(());
                    }
                    None
                }
                _ if self.client.is_none() => return Err(BAD_REQUEST),
                ClientCommand::Refresh { id, token } => Some(self.refresh(id, token).await?),
                ClientCommand::Rpc { id, method, data } => self.rpc(id, &method, data, bytes)?,
                ClientCommand::Ping { id } => Some(Reply::Pong { id }),
                ClientCommand::Refused { id, why } => Some(refused(id, why)),
                ClientCommand::Subscribe { id, asked } => self
                    .subscribe(DeferredCommand { id, bytes }, asked)
                    .err()
                    .map(|why| refused(id, why)),
                ClientCommand::Unsubscribe { id, channel } => {
                    self.leave(&channel);
                    Some(Reply::Unsubscribed { id })
                }
                ClientCommand::RefreshSubscription { id, channel, token } => {
                    let refreshed = self.refresh_subscription(id, &channel, &token);
                    Some(refreshed.unwrap_or_else(|why| refused(id, why)))
                }
                ClientCommand::Channel { id, channel, what } => self
                    .ask(DeferredCommand { id, bytes }, channel, what)
                    .err()
                    .map(|why| refused(id, why)),
            };
            if let Some(reply) = reply {
                replies.add(reply);
            }
        }
        Ok(())
    }

    /// Begins to serve a request, if there is a route for it.
    fn rpc(
        &mut self,
        id: u64,
        method: &str,
        data: RpcData,
        bytes: usize,
    ) -> Result<Option<Reply>, Disconnect> {
        let realtime = Arc::clone(&self.realtime);
        let client = self.client.as_mut().ok_or(BAD_REQUEST)?;
        let verified = client.verified(&realtime);
        let Some(endpoint) = realtime.gateway.endpoint_named(method).cloned() else {
            return Ok(Some(refused(id, METHOD_NOT_FOUND)));
        };
        if self.running.len() >= RPCS_MAX {
            let detail = format!("A connection has at most {RPCS_MAX} requests at once.");
            return Ok(Some(replied(id, Err(OVERLOADED.because(detail)))));
        }
        let (arrival, visitor) = (Arrival::new(&realtime.gateway, None), self.visitor.clone());
        let running = async move {
            let served = async {
                match verified.await {
                    Ok(caller) => {
                        Ok(serve(&realtime, &endpoint, arrival, &visitor, caller, data).await)
                    }
                    Err(SocketAuthError::Later(problem)) => Ok(Err(problem)),
                    Err(why) => Err(why.into()),
                }
            };
            let answer = match caught(served).await {
                Ok(Ok(answer)) => Ok(answer),
                Ok(Err(disconnect)) => {
                    return CompletedRequest { bytes, reply: Err(disconnect), joined: None };
                }
                Err(panicked) => Err(panicked),
            };
            let answer = answer.unwrap_or_else(|Panicked| {
                tracing::error!(trace = %arrival.trace, "request handler panicked");
                Err(INTERNAL.because("Internal error: the request handler panicked. Report it."))
            });
            let status = answer.as_ref().map_or_else(|it| it.class.status, |_| 200);
            realtime.gateway.metrics.answered(endpoint.route.name, status, arrival.at.elapsed());
            let (route, problem) = (endpoint.route.name, answer.as_ref().err());
            let outcome = gateway::middleware::Outcome { method: "rpc", route, status, problem };
            arrival.end(&realtime.gateway, format_args!("rpc {route}"), outcome);
            CompletedRequest { bytes, reply: Ok(replied(id, answer)), joined: None }
        };
        self.running.push(running.boxed());
        self.running_bytes += bytes;
        Ok(None)
    }
}

async fn serve(
    realtime: &RealtimeState,
    endpoint: &Endpoint,
    arrival: Arrival,
    visitor: &Visitor,
    caller: Caller,
    RpcData { fields: mut data, custom }: RpcData,
) -> Result<Box<RawValue>, Problem> {
    // Before the input is read: its errors would reveal routes that the caller must not know.
    let (target, access) = (endpoint.bare_target(), endpoint.route.access);
    let entry = Entry { arrival, visitor, target, access, scope: Scope::All };
    let (caller, _) = realtime.gateway.authorize(entry, Credentials::Authenticated(caller)).await?;
    let key = key(endpoint, &caller, &mut data)?;
    endpoint.keep_custom(&mut data, || custom.as_deref());
    let input = endpoint.input_of(data)?;
    let entry = Entry { target: endpoint.target(&input), ..entry };
    let mut pass = realtime.gateway.enter(entry, Credentials::Authenticated(caller)).await?;
    pass.set_key(key);
    let reply = pass.serve(endpoint, &input).await?;
    reply.into_json().ok_or_else(|| HTTP_ONLY.because("Bytes are sent over HTTP only."))
}

// `Idempotency-Key` of requests over a WebSocket.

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
