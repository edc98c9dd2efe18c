//! Wire of a session: frames in both directions, whatever they travel on.

use axum::extract::ws::{CloseFrame, Message, WebSocket};
use bytes::Bytes;
use futures::SinkExt;
use tokio::time::{Instant, timeout, timeout_at};

use super::deflate::DeflateSocket;
use super::disconnect::{BAD_REQUEST, Disconnect, SLOW};
use super::encoding::{ProtocolEncoding, ReplyFrame};
use super::stream::HttpStreamTransport;
use super::upgrade::WRITE_MAX;

/// The connection of a session to its client.
pub(super) enum SessionTransport {
    /// A WebSocket.
    Socket(Box<WebSocket>, ProtocolEncoding),
    /// A WebSocket with compression. Its futures are boxed, so that other sessions need no room for them.
    Deflate(Box<DeflateSocket>, ProtocolEncoding),
    /// A response that does not end, and requests.
    Stream(HttpStreamTransport),
}

/// Outcome of sending a frame.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum FrameSendResult {
    /// It has left.
    Done,
    /// The client is gone.
    InVain,
}

impl SessionTransport {
    /// Names the session in requests with commands, if those come by themselves.
    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Self::Socket(..) | Self::Deflate(..) => None,
            Self::Stream(stream) => Some(stream.name()),
        }
    }

    /// How the client writes and reads.
    pub(super) fn encoding(&self) -> ProtocolEncoding {
        match self {
            Self::Socket(_, encoding) | Self::Deflate(_, encoding) => *encoding,
            Self::Stream(stream) => stream.encoding(),
        }
    }

    /// Waits for a frame; none if the client is gone. What is not waited for to the end is not lost.
    ///
    /// # Errors
    ///
    /// How the connection ends if the client has broken a rule.
    pub(super) async fn hear(&mut self) -> Result<Option<Bytes>, Disconnect> {
        match self {
            Self::Socket(socket, encoding) => hear(socket, *encoding).await,
            Self::Deflate(socket, encoding) => Box::pin(socket.hear(*encoding)).await,
            Self::Stream(stream) => Ok(stream.hear().await),
        }
    }

    /// Sends a frame.
    ///
    /// # Errors
    ///
    /// How the connection ends if the client reads too slowly.
    pub(super) async fn send(&mut self, frame: ReplyFrame) -> Result<FrameSendResult, Disconnect> {
        let socket = match self {
            Self::Socket(socket, _) => socket,
            Self::Deflate(socket, _) => return Box::pin(socket.send(frame)).await,
            Self::Stream(stream) => return stream.send(frame).await,
        };
        let message = match frame {
            ReplyFrame::Text(text) => Message::Text(text.into()),
            ReplyFrame::Binary(bytes) => Message::Binary(bytes.into()),
        };
        let sent = timeout(WRITE_MAX, socket.send(message)).await.map_err(|_late| SLOW)?;
        Ok(if sent.is_ok() { FrameSendResult::Done } else { FrameSendResult::InVain })
    }

    /// Ends the connection, and says why. A client that does not read it does not need it. The time for that counts from
    /// `due_at` if that has passed, so that a write which was blocked then does not keep a dead connection for longer.
    pub(super) async fn end(self, why: Disconnect, due_at: Instant) {
        let until = due_at.min(Instant::now()) + WRITE_MAX;
        let mut socket = match self {
            Self::Socket(socket, _) => socket,
            Self::Deflate(socket, _) => return Box::pin(socket.end(why, until)).await,
            Self::Stream(stream) => return stream.end(why, until).await,
        };
        let Disconnect { code, reason } = why;
        let close = Message::Close(Some(CloseFrame { code, reason: (&*reason).into() }));
        timeout_at(until, socket.send(close)).await.map(drop).ok();
    }

    /// Answers the farewell of a client. One that is gone does not need it.
    pub(super) async fn leave(self) {
        match self {
            Self::Socket(mut socket, _) => {
                timeout(WRITE_MAX, socket.flush()).await.map(drop).ok();
            }
            Self::Deflate(socket, _) => Box::pin(socket.leave()).await,
            Self::Stream(_) => {}
        }
    }
}

async fn hear(
    socket: &mut WebSocket,
    encoding: ProtocolEncoding,
) -> Result<Option<Bytes>, Disconnect> {
    loop {
        match (socket.recv().await, encoding) {
            (Some(Ok(Message::Text(text))), ProtocolEncoding::Json) => {
                return Ok(Some(text.into()));
            }
            (Some(Ok(Message::Binary(bytes))), ProtocolEncoding::Protobuf) => {
                return Ok(Some(bytes));
            }
            (Some(Ok(Message::Text(_) | Message::Binary(_))), _) => return Err(BAD_REQUEST),
            // The protocol below answers these by itself.
            (Some(Ok(Message::Ping(_) | Message::Pong(_))), _) => {}
            (Some(Ok(Message::Close(_))) | None, _) => return Ok(None),
            (Some(Err(error)), _) => return Disconnect::of(&error).map_or(Ok(None), Err),
        }
    }
}
