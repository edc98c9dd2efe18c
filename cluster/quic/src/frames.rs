//! Framing of messages in a stream: length prefix, then the message.

use bytes::{Buf, Bytes, BytesMut};
use cluster::transport::MESSAGE_BYTES_MAX;

/// Bytes of the length of a message, little-endian.
const LENGTH_BYTES: usize = 4;

/// A length prefix above the limit of a message.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct FrameTooLong {
    /// What the other side claims, in bytes.
    pub(crate) bytes: usize,
}

/// Decodes length-prefixed messages from a stream.
#[derive(Default)]
pub(crate) struct QuicFrameDecoder(BytesMut);

/// Appends the length prefix of a message.
pub(crate) fn put_length(to: &mut BytesMut, message: &Bytes) {
    let length = u32::try_from(message.len()).expect("checked when it was sent");
    to.extend_from_slice(&length.to_le_bytes());
}

impl QuicFrameDecoder {
    /// Buffers bytes from the stream.
    pub(crate) fn push(&mut self, chunk: &[u8]) {
        self.0.extend_from_slice(chunk);
    }

    /// The next message, if it is whole.
    ///
    /// # Errors
    ///
    /// [`FrameTooLong`], before any of it is waited for.
    pub(crate) fn next(&mut self) -> Result<Option<Bytes>, FrameTooLong> {
        let Some(length) = self.0.first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
        let bytes = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
        if bytes > MESSAGE_BYTES_MAX {
            return Err(FrameTooLong { bytes });
        }
        if self.0.len() < LENGTH_BYTES + bytes {
            return Ok(None);
        }
        self.0.advance(LENGTH_BYTES);
        Ok(Some(self.0.split_to(bytes).freeze()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Messages as they stand in a stream.
    fn written(messages: &[Bytes]) -> Vec<u8> {
        let mut stream = BytesMut::new();
        for message in messages {
            put_length(&mut stream, message);
            stream.extend_from_slice(message);
        }
        stream.into()
    }

    #[test]
    fn messages_come_out_whole_however_they_came_in() {
        let messages = [&b""[..], b"a", b"longer than the others"].map(Bytes::from_static);
        let stream = written(&messages);
        for step in 1..=stream.len() {
            let (mut frames, mut out) = (QuicFrameDecoder::default(), Vec::new());
            for chunk in stream.chunks(step) {
                frames.push(chunk);
                while let Some(message) = frames.next().unwrap() {
                    out.push(message);
                }
            }
            assert_eq!(out, messages, "{step} bytes at a time");
        }
    }

    /// However it is cut into chunks: the same messages come out, and hold what was put in.
    #[test]
    fn arbitrary_input_is_messages_or_too_long() {
        let read = |stream: &[u8], step: usize| {
            let (mut frames, mut out) = (QuicFrameDecoder::default(), Vec::new());
            for chunk in stream.chunks(step) {
                frames.push(chunk);
                loop {
                    match frames.next() {
                        Ok(Some(message)) => out.push(message),
                        Ok(None) => break,
                        Err(too_long) => return (out, Some(too_long)),
                    }
                }
            }
            (out, None)
        };
        let seeds = [&b"\0\0\0\0\x01\0\0\0a"[..], b"\0\0\x80\0", b"\x01\0\x80\0"];
        fuzz::target("frames").seeds(seeds).run(|stream| {
            let (messages, too_long) = read(stream, stream.len().max(1));
            assert!(stream.starts_with(&written(&messages)));
            for step in [1, 3, 7] {
                assert_eq!(read(stream, step), (messages.clone(), too_long));
            }
        });
    }

    #[test]
    fn what_is_too_long_is_not_waited_for() {
        let mut frames = QuicFrameDecoder::default();
        frames.push(&u32::MAX.to_le_bytes());
        assert_eq!(frames.next(), Err(FrameTooLong { bytes: u32::MAX as usize }));
    }
}
