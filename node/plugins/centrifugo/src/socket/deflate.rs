//! WebSocket compression: `permessage-deflate` (RFC 7692), without context takeover.

use std::collections::{BTreeSet, VecDeque};
use std::io::{self, Cursor};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use axum::http::HeaderMap;
use axum::http::header::SEC_WEBSOCKET_EXTENSIONS;
use bytes::Bytes;
use futures::{SinkExt, StreamExt};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::task::coop::poll_proceed;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::frame::{Frame as RawFrame, FrameHeader};
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use zlib_rs::{Deflate, DeflateFlush, Inflate, InflateFlush, Status};

use crate::socket::disconnect::{
    BAD_REQUEST, DisconnectCode, NO_DEFLATE, NO_FRAME, NO_TEXT, TOO_LARGE,
};
use crate::socket::encoding::{ProtocolEncoding, ReplyFrame};
use crate::socket::transport::{FrameSendResult, READ_BYTES, WRITE_MAX, write};

/// A WebSocket on which each message may be compressed.
pub(super) struct DeflateSocket {
    socket: WebSocketStream<RelabelledSocket<TokioIo<Upgraded>>>,
    window_bits: u8,
    /// Limit of a client's message, both compressed and inflated.
    bytes_max: usize,
}

impl DeflateSocket {
    pub(crate) async fn new(upgraded: Upgraded, offer: DeflateOffer, bytes_max: usize) -> Self {
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BYTES)
            .write_buffer_size(0)
            .max_message_size(Some(bytes_max))
            .max_frame_size(Some(bytes_max));
        let stream = RelabelledSocket::new(TokioIo::new(upgraded));
        let socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
        Self { socket, window_bits: offer.window_bits(), bytes_max }
    }

    pub(crate) fn poll_receive(
        &mut self,
        encoding: ProtocolEncoding,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Option<Bytes>, DisconnectCode>> {
        // One read may hold dozens of messages of the largest size: other tasks get their turn.
        ready!(poll_proceed(cx)).made_progress();
        Poll::Ready(loop {
            match ready!(self.socket.poll_next_unpin(cx)) {
                Some(Ok(message @ (Message::Text(_) | Message::Binary(_)))) => {
                    break self.decode(message.into_data(), encoding).map(Some);
                }
                Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => {}
                Some(Ok(Message::Close(_))) | None => break Ok(None),
                Some(Err(error)) => break DisconnectCode::of_broken(&error).map_or(Ok(None), Err),
            }
        })
    }

    pub(crate) async fn send(
        &mut self,
        frame: ReplyFrame,
    ) -> Result<FrameSendResult, DisconnectCode> {
        write(self.socket.send(encode(frame, self.window_bits))).await
    }

    pub(crate) async fn end(mut self: Box<Self>, why: DisconnectCode, until: Instant) {
        let close = CloseFrame { code: why.code.into(), reason: (&*why.reason).into() };
        timeout_at(until, self.socket.send(Message::Close(Some(close)))).await.map(drop).ok();
    }

    pub(crate) async fn leave(mut self: Box<Self>) {
        timeout(WRITE_MAX, self.socket.flush()).await.map(drop).ok();
    }

    fn decode(
        &mut self,
        payload: Bytes,
        encoding: ProtocolEncoding,
    ) -> Result<Bytes, DisconnectCode> {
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
        ReplyFrame::Line(line) => (Data::Text, line.as_bytes().to_vec()),
        ReplyFrame::Binary(bytes) => (Data::Binary, bytes),
    };
    let compressed = deflate(&plain, window_bits);
    let is_compressed = compressed.is_some();
    let mut frame = RawFrame::message(compressed.unwrap_or(plain), OpCode::Data(data), true);
    frame.header_mut().rsv1 = is_compressed;
    Message::Frame(frame)
}

// Compression of one message (RFC 7692, 7.2). No state outlives a call.

/// Smallest and largest window that zlib compresses with, as a power of two of bytes.
const WINDOW_BITS_MIN: u8 = 9;
const WINDOW_BITS_MAX: u8 = 15;

/// Shortest message that is worth setting up a compressor, in bytes.
const MESSAGE_BYTES_MIN: usize = 512;

/// The fastest level that fits its Huffman codes to the message.
const LEVEL: i32 = 2;

/// Bytes inflated between two checks of the limit.
const STEP_BYTES: usize = 4 * 1024;

/// The end of a sync flush, which senders leave out.
const FLUSH_END: &[u8] = &[0, 0, 0xff, 0xff];

/// An empty final block. A message that is cut short does not end with it.
const FINAL_BLOCK: &[u8] = &[1, 0, 0, 0xff, 0xff];

/// Compresses a message, unless it is short or would not get shorter.
fn deflate(message: &[u8], window_bits: u8) -> Option<Vec<u8>> {
    if message.len() < MESSAGE_BYTES_MIN {
        return None;
    }
    let mut deflater = Deflate::new(LEVEL, false, window_bits);
    let mut payload = vec![0; message.len()];
    deflater.compress(message, &mut payload, DeflateFlush::SyncFlush).expect("the stream is new");
    // The flush is complete only if room is left.
    let written = length(deflater.total_out());
    (written < payload.len()).then(|| {
        payload.truncate(written - FLUSH_END.len());
        payload
    })
}

/// Decompresses a message, and stops as soon as it is too long.
fn inflate(payload: &[u8], bytes_max: usize) -> Result<Vec<u8>, DisconnectCode> {
    let input = [payload, FLUSH_END, FINAL_BLOCK].concat();
    let mut inflater = Inflate::new(false, WINDOW_BITS_MAX);
    let (mut message, mut step, mut read) = (Vec::new(), [0; STEP_BYTES], 0);
    loop {
        let status = inflater.decompress(&input[read..], &mut step, InflateFlush::NoFlush);
        let written = length(inflater.total_out());
        if written > bytes_max {
            return Err(TOO_LARGE);
        }
        message.extend_from_slice(&step[..written - message.len()]);
        read = length(inflater.total_in());
        // A client may end with a final block of its own: an empty one, or one and a byte of padding (7.2.3.4).
        let is_all = matches!(&input[read..], [] | FINAL_BLOCK)
            || matches!(payload.get(read..), Some([] | [0]));
        match status {
            Ok(Status::Ok) => {}
            Ok(Status::StreamEnd) if is_all => return Ok(message),
            Ok(Status::StreamEnd | Status::BufError) | Err(_) => return Err(NO_DEFLATE),
        }
    }
}

fn length(total: u64) -> usize {
    usize::try_from(total).expect("it counts bytes in memory")
}

// Negotiation of compression in `Sec-WebSocket-Extensions` (RFC 7692, 7.1).

/// A server may impose both parameters, whatever the client has offered.
const ACCEPTED: &str = "permessage-deflate; server_no_context_takeover; client_no_context_takeover";

/// An offer of a client that can be accepted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DeflateOffer {
    server_max_window_bits: Option<u8>,
}

impl DeflateOffer {
    /// The first one in a request. Malformed offers are declined, as are other extensions.
    pub(crate) fn first(headers: &HeaderMap) -> Option<Self> {
        let lines = headers.get_all(SEC_WEBSOCKET_EXTENSIONS).iter();
        lines.filter_map(|it| it.to_str().ok()).flat_map(|it| it.split(',')).find_map(Self::read)
    }

    /// The value of the header that accepts it.
    pub(crate) fn response(self) -> String {
        match self.server_max_window_bits {
            Some(bits) => format!("{ACCEPTED}; server_max_window_bits={bits}"),
            None => ACCEPTED.to_owned(),
        }
    }

    /// The largest window that the client can inflate.
    fn window_bits(self) -> u8 {
        self.server_max_window_bits.unwrap_or(WINDOW_BITS_MAX)
    }

    fn read(text: &str) -> Option<Self> {
        let mut parts = text.split(';').map(str::trim);
        parts.next().filter(|it| *it == "permessage-deflate")?;
        let (mut seen, mut server_max_window_bits) = (BTreeSet::new(), None);
        for part in parts {
            let (name, bits) = match part.split_once('=') {
                Some((name, value)) => (name.trim(), Some(window_bits(value.trim())?)),
                None => (part, None),
            };
            match (name, bits) {
                _ if !seen.insert(name) => return None,
                ("server_no_context_takeover" | "client_no_context_takeover", None)
                | ("client_max_window_bits", _) => {}
                ("server_max_window_bits", Some(WINDOW_BITS_MIN..)) => {
                    server_max_window_bits = bits;
                }
                _ => return None,
            }
        }
        Some(Self { server_max_window_bits })
    }
}

/// Reads 8 to 15, with or without quotes.
fn window_bits(value: &str) -> Option<u8> {
    let value = value.strip_prefix('"').and_then(|it| it.strip_suffix('"')).unwrap_or(value);
    (8..=WINDOW_BITS_MAX).find(|it| it.to_string() == value)
}

// Relabels compressed messages as plain binary ones while they are read.
//
// tungstenite refuses the bit RSV1, which marks them, and text that is not UTF-8. Only the first byte of such a message
// is changed, so masks, fragments, control frames, limits and RSV1 in any other place are still checked there.

/// Parts of the first byte of a frame (RFC 6455, 5.2).
const RSV1: u8 = 0x40;
const OPCODE: u8 = 0x0f;
const TEXT: u8 = 1;
const BINARY: u8 = 2;

/// The original type of a message, before relabelling.
#[derive(Clone, Copy, Debug)]
struct MessageLabel {
    data: Data,
    is_compressed: bool,
}

/// A connection whose incoming messages are relabelled.
struct RelabelledSocket<S> {
    stream: S,
    /// The bytes of the current frame's header received so far.
    header: Vec<u8>,
    /// Remaining bytes of its payload.
    payload_bytes: usize,
    /// Labels of the messages in tungstenite's read buffer, which it fills only when it has no whole frame.
    labels: VecDeque<MessageLabel>,
}

impl<S> RelabelledSocket<S> {
    fn new(stream: S) -> Self {
        Self { stream, header: Vec::new(), payload_bytes: 0, labels: VecDeque::new() }
    }

    /// Takes the label of the oldest text or binary message.
    fn take_label(&mut self) -> Option<MessageLabel> {
        self.labels.pop_front()
    }

    fn scan(&mut self, mut bytes: &mut [u8]) {
        loop {
            let skipped = self.payload_bytes.min(bytes.len());
            self.payload_bytes -= skipped;
            let Some((byte, rest)) = bytes[skipped..].split_first_mut() else { return };
            bytes = rest;
            if self.header.is_empty() {
                self.relabel(byte);
            }
            self.header.push(*byte);
            self.payload_bytes = match FrameHeader::parse(&mut Cursor::new(&self.header)) {
                Ok(None) => continue,
                Ok(Some((_, length))) => usize::try_from(length).unwrap_or(usize::MAX),
                // tungstenite ends the connection when it gets to this header.
                Err(_) => usize::MAX,
            };
            self.header.clear();
        }
    }

    fn relabel(&mut self, first: &mut u8) {
        let data = match *first & OPCODE {
            TEXT => Data::Text,
            BINARY => Data::Binary,
            _ => return,
        };
        let is_compressed = *first & RSV1 != 0;
        self.labels.push_back(MessageLabel { data, is_compressed });
        if is_compressed {
            *first = (*first & !(RSV1 | OPCODE)) | BINARY;
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for RelabelledSocket<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(cx, buffer))?;
        self.scan(&mut buffer.filled_mut()[before..]);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for RelabelledSocket<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
