//! Streams, for clients whose network blocks `WebSocket`: the server's output is an endless response, as lines,
//! messages or server-sent events. The client's commands go to a mailbox (see `emulation`).

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::Body;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Version, header};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use bytes::Bytes;
use cluster::transport::NodeId;
use entity::Problem;
use entity::digest::hex;
use futures::StreamExt;
use futures::future::ready;
use futures::stream::{BoxStream, once, poll_fn, unfold};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::connections::Connection;
use gateway::problem::{
    INVALID_INPUT, MALFORMED_JSON, MALFORMED_PROTOBUF, NOT_FOUND, OUTCOME_UNKNOWN,
};
use gateway::{body, cookie, json, query};
use prost::Message;
use runtime::mailboxes::MailboxSendOutcome;
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use super::disconnect::DisconnectCode;
use super::encoding::{ProtocolEncoding, ReplyFrame};
use super::messages;
use super::reply::ClientReply;
use super::session::RealtimeSession;
use super::transport::{FrameSendResult, SessionTransport, check_origin, write};
use crate::plugin::RealtimeState;

/// HTTP stream: the request has the command `connect`, as JSON or Protobuf.
pub(crate) const HTTP_STREAM: Adapter =
    Adapter { name: "HttpStream", method: MethodFilter::POST, path: "/connection/http_stream" };

/// Server-sent events: the command `connect` is a parameter, as browsers can send it, or the body.
pub(crate) const SSE: Adapter = Adapter {
    name: "ServerSentEvents",
    method: MethodFilter::GET.or(MethodFilter::POST),
    path: "/connection/sse",
};

/// The parameter with the command `connect`.
const CONNECT: &str = "cf_connect";

/// The type of bodies that are Protobuf.
const BINARY: &str = "application/octet-stream";

/// Disables response buffering in proxies such as nginx.
const BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

/// Starts an event stream: some proxies hold back a response without a body.
const HELLO: Bytes = Bytes::from_static(b"\r\n");

/// A stream to a client, with the mailbox for its commands.
pub(super) struct HttpStreamTransport {
    /// Names the mailbox, in the whole cluster. Only the client knows it.
    name: String,
    /// The commands that came with the request, then those from the mailbox. Ends when the client is gone.
    input: BoxStream<'static, Bytes>,
    sender: mpsc::Sender<Bytes>,
    form: StreamFormat,
    connection: Arc<Connection>,
}

/// The framing of a stream.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum StreamFormat {
    /// Lines of JSON.
    Lines,
    /// Messages of Protobuf, each behind its length.
    Messages,
    /// Server-sent events, each with a line of JSON.
    Events,
}

pub(crate) async fn http_stream(
    realtime: Arc<RealtimeState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let is_binary = is_binary(&request.head.headers);
    let form = if is_binary { StreamFormat::Messages } else { StreamFormat::Lines };
    let first = read(&request, body).await;
    open(realtime, request, form, first)
}

pub(crate) async fn server_sent_events(
    realtime: Arc<RealtimeState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let first = if request.head.method == Method::POST {
        read(&request, body).await
    } else {
        connect(request.head.uri.query().unwrap_or_default())
    };
    open(realtime, request, StreamFormat::Events, first)
}

/// The body of a request, which is JSON or Protobuf.
pub(super) async fn read(request: &AdapterRequest, body: Body) -> Result<Bytes, Problem> {
    let headers = &request.head.headers;
    if !is_binary(headers) {
        body::check_type(headers)?;
    }
    request.read(body).await
}

/// The command in a query string.
fn connect(query: &str) -> Result<Bytes, Problem> {
    let command = query::parameters(query)?.remove(CONNECT);
    let missing = || {
        INVALID_INPUT
            .because(format!("The parameter {CONNECT} has to be the command `connect`, as JSON."))
    };
    command.map(Bytes::from).ok_or_else(missing)
}

/// Whether a body is Protobuf.
fn is_binary(headers: &HeaderMap) -> bool {
    headers.get(header::CONTENT_TYPE).is_some_and(|it| it == BINARY)
}

/// Begins a session with the first commands of its client.
fn open(
    realtime: Arc<RealtimeState>,
    request: AdapterRequest,
    form: StreamFormat,
    first: Result<Bytes, Problem>,
) -> Result<Response, Problem> {
    let AdapterRequest { gateway, arrival, connection, peer, head, .. } = request;
    check_origin(&realtime, &head.headers, &peer)?;
    let first = first?;
    let node = gateway.client.node().clone();
    let peers = node.router().peers();
    let name = format!("{}.{}", peers.me().0, hex(&gateway.driver.ports.secret()));
    let mailbox = node.mailboxes().open(name.clone());
    let (sender, mut receiver) = mpsc::channel(1);
    let mail = unfold(mailbox, |mut mailbox| async move { Some((mailbox.next().await, mailbox)) });
    let watched = sender.clone();
    let mail = mail.take_until(async move { watched.closed().await });
    let input = once(ready(first)).chain(mail).boxed();
    let stream =
        HttpStreamTransport { name, input, sender, form, connection: Arc::clone(&connection) };
    let cookie = cookie::token(&head.headers).map(str::to_owned);
    let session = RealtimeSession::new(realtime, connection, arrival.trace, peer, cookie);
    session.start(SessionTransport::Stream(Box::new(stream)));
    let hello = once(ready(HELLO)).take(usize::from(form == StreamFormat::Events));
    let all = hello.chain(poll_fn(move |cx| receiver.poll_recv(cx)));
    let mut response = Response::new(Body::from_stream(all.map(Ok::<_, Infallible>)));
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(form.content_type()));
    headers.insert(BUFFERING, HeaderValue::from_static("no"));
    // See `Connection::finish`. In HTTP/2 other requests share the connection.
    if head.version < Version::HTTP_2 {
        headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(response)
}

impl StreamFormat {
    fn content_type(self) -> &'static str {
        match self {
            Self::Lines => "application/x-ndjson",
            Self::Messages => BINARY,
            Self::Events => "text/event-stream",
        }
    }

    fn write(self, frame: ReplyFrame) -> Bytes {
        match frame {
            ReplyFrame::Binary(bytes) => bytes.into(),
            ReplyFrame::Line(line) => self.write(ReplyFrame::Text(line.as_str().to_owned())),
            ReplyFrame::Text(lines) if self == Self::Events => {
                let events: Vec<_> = lines.lines().flat_map(|it| ["data: ", it, "\n\n"]).collect();
                events.concat().into()
            }
            ReplyFrame::Text(lines) => (lines + "\n").into(),
        }
    }
}

impl HttpStreamTransport {
    /// The id under which the client sends commands to this session.
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn encoding(&self) -> ProtocolEncoding {
        match self.form {
            StreamFormat::Messages => ProtocolEncoding::Protobuf,
            StreamFormat::Lines | StreamFormat::Events => ProtocolEncoding::Json,
        }
    }

    /// As [`SessionTransport::poll_receive`].
    pub(super) fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        self.input.poll_next_unpin(cx)
    }

    pub(super) async fn send(
        &mut self,
        frame: ReplyFrame,
    ) -> Result<FrameSendResult, DisconnectCode> {
        write(pin!(self.sender.send(self.form.write(frame)))).await
    }

    pub(super) async fn end(mut self: Box<Self>, why: DisconnectCode, until: Instant) {
        let mut farewell = self.encoding().frame();
        farewell.add(ClientReply::Ended(why));
        timeout_at(until, self.send(farewell)).await.map(drop).ok();
        self.connection.finish();
    }
}

// Emulation: clients of HTTP streams send commands in separate requests, to any node. The session
// id names the node that has its mailbox.

/// Takes commands for a session.
pub(crate) const EMULATION: Adapter =
    Adapter { name: "Emulation", method: MethodFilter::POST, path: "/emulation" };

pub(crate) async fn emulate(
    _: Arc<RealtimeState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    // The session authenticates and limits each command: its name is all that this request needs.
    let received = read(&request, body).await?;
    let (session, commands) =
        if is_binary(&request.head.headers) { binary(received)? } else { text(&received)? };
    let client = &request.gateway.client;
    let node = session.split_once('.').and_then(|it| it.0.parse().ok()).map(NodeId);
    let node = node.filter(|it| client.router().metadata().nodes.contains_key(it));
    let node = node.ok_or_else(|| NOT_FOUND.because("No node has this session. Connect again."))?;
    match client.node().send_mail(node, &session, commands).await {
        // The stream of a session that is over has ended: its client knows why.
        MailboxSendOutcome::Done | MailboxSendOutcome::Closed => {
            Ok(StatusCode::NO_CONTENT.into_response())
        }
        MailboxSendOutcome::Unknown => {
            Err(OUTCOME_UNKNOWN.because("The node of the session does not answer. Connect again."))
        }
    }
}

/// The session and its commands, which are Protobuf.
fn binary(received: Bytes) -> Result<(String, Bytes), Problem> {
    let wrong = |_| MALFORMED_PROTOBUF.because("The body has to be an `EmulationRequest`.");
    let messages::EmulationRequest { session, data } =
        messages::EmulationRequest::decode(received).map_err(wrong)?;
    Ok((session, data.into()))
}

/// The session and its commands, which are JSON in a text.
fn text(received: &[u8]) -> Result<(String, Bytes), Problem> {
    let mut received = json::object(received)?;
    match (received.remove("session"), received.remove("data")) {
        (Some(Value::String(session)), Some(Value::String(data))) => Ok((session, data.into())),
        _ => Err(MALFORMED_JSON.because("`session` and `data` have to be texts.")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::socket::disconnect::BAD_REQUEST;

    #[test]
    fn frames_are_written_as_their_stream_wants_them() {
        let frame = |encoding: ProtocolEncoding| {
            let mut frame = encoding.frame();
            frame.add(ClientReply::Ping);
            frame.add(ClientReply::Ended(BAD_REQUEST));
            frame
        };
        let push = r#"{"push":{"disconnect":{"code":3501,"reason":"bad request"}}}"#;
        let cases = [
            (StreamFormat::Lines, ProtocolEncoding::Json, format!("{{}}\n{push}\n").into_bytes()),
            (
                StreamFormat::Events,
                ProtocolEncoding::Json,
                format!("data: {{}}\n\ndata: {push}\n\n").into_bytes(),
            ),
            (
                StreamFormat::Messages,
                ProtocolEncoding::Protobuf,
                [
                    &[0, 0x14, 0x22, 0x12, 0x5A, 0x10, 0x08, 0xAD, 0x1B, 0x12, 0x0B][..],
                    b"bad request",
                ]
                .concat(),
            ),
        ];
        for (form, encoding, expected) in cases {
            assert_eq!(form.write(frame(encoding)), expected, "{form:?}");
        }
    }
}
