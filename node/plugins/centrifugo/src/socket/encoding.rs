//! Encodings of the protocol: frames with commands of a client, and with replies to it.

use std::io::BufRead;

use axum::extract::ws::Utf8Bytes;
use entity::Problem;

use super::command::ClientCommand;
use super::protobuf;
use super::reply::ClientReply;
use crate::channels::{ChannelPush, EncodedPush};

/// Wire format of a connection.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum ProtocolEncoding {
    /// Objects of JSON, one a line.
    Json,
    /// Messages of Protobuf, each behind its length.
    Protobuf,
}

/// The commands of a frame, in order, each with the bytes that it takes. Behind one that is malformed there are none.
#[derive(Debug)]
pub(super) struct FrameCommands<'a> {
    encoding: ProtocolEncoding,
    rest: &'a [u8],
}

/// Replies that are sent to a client in one frame.
#[derive(Debug, Eq, PartialEq)]
pub(super) enum ReplyFrame {
    /// JSON.
    Text(String),
    /// One line of JSON, which all clients of a channel share. It is copied only if more is added.
    Line(Utf8Bytes),
    /// Protobuf.
    Binary(Vec<u8>),
}

impl ProtocolEncoding {
    /// Reads a frame of a client.
    pub(super) fn commands(self, frame: &[u8]) -> FrameCommands<'_> {
        FrameCommands { encoding: self, rest: frame }
    }

    /// Begins a frame for a client.
    pub(super) fn frame(self) -> ReplyFrame {
        match self {
            Self::Json => ReplyFrame::Text(String::new()),
            Self::Protobuf => ReplyFrame::Binary(Vec::new()),
        }
    }
}

impl Iterator for FrameCommands<'_> {
    type Item = Result<(ClientCommand, usize), Problem>;

    fn next(&mut self) -> Option<Self::Item> {
        let read = match self.encoding {
            ProtocolEncoding::Json => {
                let line = line(&mut self.rest)?;
                ClientCommand::read(line).map(|it| (it, line.len()))
            }
            ProtocolEncoding::Protobuf if self.rest.is_empty() => return None,
            ProtocolEncoding::Protobuf => protobuf::read(&mut self.rest),
        };
        if read.is_err() {
            self.rest = &[];
        }
        Some(read)
    }
}

/// The next line that is not empty.
fn line<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let begin = rest.iter().position(|it| *it != b'\n')?;
    let text = &rest[begin..];
    *rest = text;
    // Unlike `position`, it searches a word at a time.
    let line = &text[..rest.skip_until(b'\n').expect("it is in memory")];
    Some(line.strip_suffix(b"\n").unwrap_or(line))
}

impl ReplyFrame {
    pub(super) fn add(&mut self, reply: ClientReply) {
        match self {
            Self::Text(text) => {
                next_line(text);
                reply.write_json(text);
            }
            Self::Line(first) => {
                *self = Self::Text(first.as_str().to_owned());
                self.add(reply);
            }
            Self::Binary(bytes) => protobuf::write(reply, bytes),
        }
    }

    /// Makes room for several pushes in one allocation. A text that fills it goes to the socket without another.
    pub(super) fn reserve(&mut self, pushes: &[ChannelPush]) {
        if pushes.len() == 1 {
            return;
        }
        let bytes = pushes.iter().map(|it| it.bytes() + 1).sum::<usize>().saturating_sub(1);
        match self {
            Self::Text(text) => text.reserve(bytes),
            Self::Line(_) => {}
            Self::Binary(binary) => binary.reserve(bytes),
        }
    }

    /// Adds a publication. All clients of a channel share what is written for it.
    pub(super) fn publish(&mut self, line: &EncodedPush) {
        match self {
            Self::Text(text) if text.capacity() == 0 => *self = Self::Line(line.shared_json()),
            Self::Text(text) => {
                next_line(text);
                text.push_str(line.json());
            }
            Self::Line(first) => *self = Self::Text([first.as_str(), line.json()].join("\n")),
            Self::Binary(bytes) => bytes.extend_from_slice(line.protobuf(protobuf::push)),
        }
    }

    /// Length in bytes.
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Text(text) => text.len(),
            Self::Line(line) => line.len(),
            Self::Binary(bytes) => bytes.len(),
        }
    }
}

fn next_line(text: &mut String) {
    if !text.is_empty() {
        text.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_line_is_shared_until_more_is_added() {
        let line = EncodedPush::state(&"c".into(), &serde_json::Value::Null);
        let [mut pushed, mut pinged] = [(); 2].map(|()| ProtocolEncoding::Json.frame());
        pushed.publish(&line);
        assert!(matches!(&pushed, ReplyFrame::Line(it) if it.as_ptr() == line.json().as_ptr()));
        pushed.publish(&line);
        assert_eq!(pushed, ReplyFrame::Text(format!("{0}\n{0}", line.json())));
        pinged.publish(&line);
        pinged.add(ClientReply::Ping);
        assert_eq!(pinged, ReplyFrame::Text(format!("{}\n{{}}", line.json())));
    }

    #[test]
    fn empty_lines_are_skipped() {
        for frame in ["a\nbc", "\na\n\nbc\n", "a\nbc\n\n"] {
            let mut rest = frame.as_bytes();
            let lines: Vec<_> = std::iter::from_fn(|| line(&mut rest)).collect();
            assert_eq!(lines, [&b"a"[..], b"bc"], "{frame:?}");
        }
    }
}
