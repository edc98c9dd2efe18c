//! Chunks of a partition: the pieces of long values, calls and replies, with the count of the rows that hold each.

use super::rows::{Chunks, Holders, Holding, Raw, Refuse};
use super::tx::{Interrupt, Tx};
use crate::stores::api::{Binary, Blob};
use crate::stores::blob::CHUNK_BYTES_MAX;

/// How long a chunk stays without a row that holds it, in milliseconds: longer than any request takes.
const LOOSE_MS: u64 = 120_000;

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
            self.loosen(id, bytes.len() as u64);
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
            return self.loosen(chunk, holding.bytes);
        }
        self.cx().put::<Holders>(&key, &holding);
    }

    fn loosen(&mut self, chunk: u64, bytes: u64) {
        let until = self.now + LOOSE_MS;
        self.cx().put::<Holders>(&Raw::of(chunk), &Holding { rows: 0, bytes, until });
        self.head.loose_bytes += bytes;
        self.discard_at(until, &Refuse::Chunk(chunk));
    }
}
