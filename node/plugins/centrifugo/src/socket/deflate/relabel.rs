//! Relabels compressed messages as plain binary ones while they are read.
//!
//! tungstenite refuses the bit RSV1, which marks them, and text that is not UTF-8. Only the first byte of such a message
//! is changed, so masks, fragments, control frames, limits and RSV1 in any other place are still checked there.

use std::collections::VecDeque;
use std::io::{self, Cursor};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::Data;

/// Parts of the first byte of a frame (RFC 6455, 5.2).
const RSV1: u8 = 0x40;
const OPCODE: u8 = 0x0f;
const TEXT: u8 = 1;
const BINARY: u8 = 2;

/// What a message was sent as.
#[derive(Clone, Copy, Debug)]
pub(super) struct MessageLabel {
    pub(super) data: Data,
    pub(super) is_compressed: bool,
}

/// A connection whose incoming messages are relabelled.
pub(super) struct Relabel<S> {
    stream: S,
    /// What has come of the current frame's header.
    header: Vec<u8>,
    /// What is still to come of its payload.
    payload_bytes: usize,
    /// Of the messages in tungstenite's read buffer, which it fills only when it has no whole frame.
    labels: VecDeque<MessageLabel>,
}

impl<S> Relabel<S> {
    pub(super) fn new(stream: S) -> Self {
        Self { stream, header: Vec::new(), payload_bytes: 0, labels: VecDeque::new() }
    }

    /// Takes the label of the oldest text or binary message.
    pub(super) fn take_label(&mut self) -> Option<MessageLabel> {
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

impl<S: AsyncRead + Unpin> AsyncRead for Relabel<S> {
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

impl<S: AsyncWrite + Unpin> AsyncWrite for Relabel<S> {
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
