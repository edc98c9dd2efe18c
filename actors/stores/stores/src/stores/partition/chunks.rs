//! Chunks of a partition: the pieces of long values, calls and replies, with the count of the rows that hold each.

use super::rows::{Chunks, Holders, Holding, Raw, Refuse};
use super::tx::{Interrupt, Tx};
use crate::stores::api::{Binary, Blob};
use crate::stores::blob::CHUNK_BYTES_MAX;

/// How long a chunk stays without a row that holds it, in milliseconds: longer than any request takes.
const LOOSE_MS: u64 = 120_000;

/// Replaces [`LOOSE_MS`] after a deletion that [has to free space](Tx::free_space_soon). Only a reader that is stuck needs longer.
const FREED_MS: u64 = 10_000;

impl Tx<'_> {
    /// The chunk with these bytes, if the unit has read or written one.
    pub(crate) fn known_chunk(&self, bytes: &[u8]) -> Option<u64> {
        self.known.get(bytes).copied()
    }

    /// A chunk with these bytes. No row holds a new one yet.
    pub(crate) fn chunk(&mut self, bytes: &[u8]) -> u64 {
        self.spend_bytes(bytes.len());
        self.known_chunk(bytes).unwrap_or_else(|| {
            let id = self.next_id();
            self.cx().put::<Chunks>(&Raw::of(id), &Binary(bytes.to_vec()));
            self.head.loose_bytes += bytes.len() as u64;
            self.keep_loose(id, bytes.len() as u64, LOOSE_MS);
            self.known.insert(bytes.to_vec(), id);
            id
        })
    }

    /// A blob for a row. Chunks that the unit has read are shared, so a long value is passed on without being written.
    pub(crate) fn store(&mut self, bytes: &[u8]) -> Blob {
        let mut blob = Blob::default();
        blob.push(bytes, &mut |it| Some(self.chunk(it)));
        blob
    }

    pub(crate) fn load(&mut self, blob: &Blob) -> Vec<u8> {
        self.reserve(blob.bytes());
        self.spend_bytes(blob.bytes());
        if blob.chunks.len() > 1 {
            self.view().prefetch::<Chunks>(blob.chunks.iter().map(|it| Raw::of(it.id)));
        }
        // The lengths of chunks are only the sender's word until the chunks are read.
        let most = blob.inline.0.len() + blob.chunks.len() * CHUNK_BYTES_MAX;
        let mut bytes = Vec::with_capacity(blob.bytes().min(most));
        for (inline, chunk) in blob.pieces() {
            bytes.extend_from_slice(inline);
            let Some(id) = chunk.map(|it| it.id) else { break };
            let Binary(chunk) =
                self.get::<Chunks>(&Raw::of(id)).unwrap_or_else(|| Interrupt::ChunkLost.raise());
            bytes.extend_from_slice(&chunk);
            self.known.insert(chunk, id);
        }
        bytes
    }

    /// Counts a row more or less that names a chunk.
    pub(super) fn hold(&mut self, chunk: u64, sign: i64) {
        let key = Raw::of(chunk);
        let mut holding = self.get::<Holders>(&key).unwrap_or_else(|| Interrupt::ChunkLost.raise());
        let was_loose = holding.rows == 0;
        holding.rows = holding.rows.saturating_add_signed(sign);
        if was_loose {
            self.head.loose_bytes -= holding.bytes;
            self.count_bytes(1, holding.bytes);
        }
        if holding.rows == 0 {
            self.count_bytes(-1, holding.bytes);
            self.head.loose_bytes += holding.bytes;
            let kept_ms = if self.is_freeing { FREED_MS } else { LOOSE_MS };
            return self.keep_loose(chunk, holding.bytes, kept_ms);
        }
        self.cx().put::<Holders>(&key, &holding);
    }

    /// Has the chunks of what this turn deletes removed within seconds, because the disk may be full.
    pub(crate) fn free_space_soon(&mut self) {
        self.is_freeing = !self.id.is_volatile;
    }

    /// Keeps the chunks of a reply for the usual time: a value that was popped is nowhere else.
    pub(super) fn keep_for_reader(&mut self, reply: &Blob) {
        for id in reply.chunks.iter().map(|it| it.id) {
            let is_freed = |it: &Holding, now| it.rows == 0 && it.until < now + LOOSE_MS;
            if let Some(freed) =
                self.get::<Holders>(&Raw::of(id)).filter(|it| is_freed(it, self.now))
            {
                self.keep_loose(id, freed.bytes, LOOSE_MS);
            }
        }
    }

    fn keep_loose(&mut self, chunk: u64, bytes: u64, kept_ms: u64) {
        let until = self.now + kept_ms;
        self.cx().put::<Holders>(&Raw::of(chunk), &Holding { rows: 0, bytes, until });
        self.discard_at(until, &Refuse::Chunk(chunk));
    }
}
