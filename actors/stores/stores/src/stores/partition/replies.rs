//! Replies of units, in RESP. Long strings are named by their chunks, and what does not fit into an outcome is stored as
//! chunks too. So a reply of any length is of one state, and its reader fetches it at its own pace.

use resp::Reply;
use resp::reply::Sink;

use super::tx::Tx;
use crate::stores::api::{Blob, INLINE_BYTES_MAX, Limit, REPLY_BYTES_MAX};

/// Bytes that are allocated for a reply besides its string.
const FRAME_BYTES: usize = 16;

/// Inline bytes of a reply that has to be spilled into chunks.
const SPILLED_BYTES_MAX: usize = 2_000;

/// Most chunks of values that such a reply goes on naming.
const NAMED_CHUNKS_MAX: usize = 500;

/// Writes a reply. A long string that is in chunks already is named.
struct ReplyWriter<'a, 'b> {
    tx: &'a Tx<'b>,
    blob: &'a mut Blob,
}

impl Sink for ReplyWriter<'_, '_> {
    fn frame(&mut self, bytes: &[u8]) {
        self.blob.inline.0.extend_from_slice(bytes);
    }

    fn content(&mut self, bytes: &[u8]) {
        self.blob.push(bytes, &mut |it| self.tx.known_chunk(it));
    }
}

impl Tx<'_> {
    /// Makes a string the whole reply of the call. Its chunks are loaded only for a script.
    pub(crate) fn pass_on(&mut self, string: &Blob) -> Reply {
        if string.chunks.is_empty() || self.session.is_script {
            return Reply::Bulk(self.load(string));
        }
        self.passed = Some(string.clone());
        Reply::Null
    }

    /// Appends the reply of the last call.
    pub(super) fn write_reply(&mut self, reply: &Reply, blob: &mut Blob) {
        if let Some(string) = self.passed.take().filter(|_| *reply == Reply::Null) {
            blob.inline.0.extend_from_slice(format!("${}\r\n", string.bytes()).as_bytes());
            blob.append(&string);
            blob.inline.0.extend_from_slice(b"\r\n");
        } else {
            if let Reply::Bulk(string) = reply {
                blob.inline.0.reserve(string.len().min(INLINE_BYTES_MAX) + FRAME_BYTES);
            }
            reply.write(self.session.protocol, &mut ReplyWriter { tx: self, blob });
        }
        if blob.size() > REPLY_BYTES_MAX {
            Limit::ReplyBytes.raise();
        }
        // Long values are only named, so they can be read with any budget.
        if blob.inline.0.len() > self.limits.loaded {
            Limit::LoadedBytes.raise();
        }
    }

    /// Fits a reply into `room_bytes`: stores as much in chunks as that takes.
    pub(super) fn fit(&mut self, mut reply: Blob, room_bytes: usize) -> Blob {
        if reply.bytes() > REPLY_BYTES_MAX {
            Limit::ReplyBytes.raise();
        }
        if reply.size() <= room_bytes {
            return reply;
        }
        // The names of many short chunks, and of those between them, would not fit.
        if reply.chunks.len() > NAMED_CHUNKS_MAX {
            reply = Blob::inline(self.load(&reply));
        }
        reply.spill(SPILLED_BYTES_MAX, &mut |it| Some(self.chunk(it)))
    }
}
