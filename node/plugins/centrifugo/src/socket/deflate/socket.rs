//! A WebSocket that has negotiated compression. Its methods are those of a `Wire`.

use bytes::Bytes;
use futures::{SinkExt, StreamExt};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::task::coop::consume_budget;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::frame::Frame as RawFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};

use super::codec::{deflate, inflate};
use super::offer::DeflateOffer;
use super::relabel::Relabel;
use crate::socket::disconnect::{BAD_REQUEST, Disconnect, NO_FRAME, NO_TEXT, SLOW};
use crate::socket::encoding::{ProtocolEncoding, ReplyFrame};
use crate::socket::upgrade::{READ_BYTES, WRITE_MAX};
use crate::socket::wire::FrameSendResult;

/// A WebSocket on which each message may be compressed.
pub(in crate::socket) struct DeflateSocket {
    socket: WebSocketStream<Relabel<TokioIo<Upgraded>>>,
    window_bits: u8,
    /// Of a client's message, both as it is sent and inflated.
    bytes_max: usize,
}

impl DeflateSocket {
    pub(crate) async fn new(upgraded: Upgraded, offer: DeflateOffer, bytes_max: usize) -> Self {
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BYTES)
            .write_buffer_size(0)
            .max_message_size(Some(bytes_max))
            .max_frame_size(Some(bytes_max));
        let stream = Relabel::new(TokioIo::new(upgraded));
        let socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
        Self { socket, window_bits: offer.window_bits(), bytes_max }
    }

    pub(crate) async fn hear(
        &mut self,
        encoding: ProtocolEncoding,
    ) -> Result<Option<Bytes>, Disconnect> {
        // One read may hold dozens of messages of the largest size: other tasks get their turn.
        consume_budget().await;
        loop {
            match self.socket.next().await {
                Some(Ok(message @ (Message::Text(_) | Message::Binary(_)))) => {
                    return self.decode(message.into_data(), encoding).map(Some);
                }
                Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => {}
                Some(Ok(Message::Close(_))) | None => return Ok(None),
                Some(Err(error)) => return Disconnect::of_broken(&error).map_or(Ok(None), Err),
            }
        }
    }

    pub(crate) async fn send(&mut self, frame: ReplyFrame) -> Result<FrameSendResult, Disconnect> {
        let sending = self.socket.send(encode(frame, self.window_bits));
        let sent = timeout(WRITE_MAX, sending).await.map_err(|_late| SLOW)?;
        Ok(if sent.is_ok() { FrameSendResult::Done } else { FrameSendResult::InVain })
    }

    pub(crate) async fn end(mut self: Box<Self>, why: Disconnect, until: Instant) {
        let close = CloseFrame { code: why.code.into(), reason: (&*why.reason).into() };
        timeout_at(until, self.socket.send(Message::Close(Some(close)))).await.map(drop).ok();
    }

    pub(crate) async fn leave(mut self: Box<Self>) {
        timeout(WRITE_MAX, self.socket.flush()).await.map(drop).ok();
    }

    fn decode(&mut self, payload: Bytes, encoding: ProtocolEncoding) -> Result<Bytes, Disconnect> {
        let label = self.socket.get_mut().take_label().ok_or(NO_FRAME)?;
        let is_text = label.data == Data::Text;
        if is_text != matches!(encoding, ProtocolEncoding::Json) {
            return Err(BAD_REQUEST);
        }
        if !label.is_compressed {
            return Ok(payload);
        }
        let message = inflate(&payload, self.bytes_max)?;
        if is_text && str::from_utf8(&message).is_err() {
            return Err(NO_TEXT);
        }
        Ok(message.into())
    }
}

fn encode(frame: ReplyFrame, window_bits: u8) -> Message {
    let (data, plain) = match frame {
        ReplyFrame::Text(text) => (Data::Text, text.into_bytes()),
        ReplyFrame::Binary(bytes) => (Data::Binary, bytes),
    };
    let compressed = deflate(&plain, window_bits);
    let is_compressed = compressed.is_some();
    let mut frame = RawFrame::message(compressed.unwrap_or(plain), OpCode::Data(data), true);
    frame.header_mut().rsv1 = is_compressed;
    Message::Frame(frame)
}
