//! Long values of a partition: pages of strings, and reference-counted chunks.
//!
//! A page is the row of its offset, without the zeros at its end; a page of zeros has no row. Each chunk of a string that was
//! written whole becomes one row, and is cut only when a byte of it changes.

use std::ops::Range;

use entity::transaction::ScanOrder;
use resp::request::ARGUMENT_BYTES_MAX;

use crate::stores::blob::{Binary, CHUNK_BYTES_MAX, ChunkedBytes};
use crate::stores::commands::dispatch::size;
use crate::stores::partition::rows::{
    ChunkRefCount, Chunks, Collection, CollectionType, Element, ElementPosition, Elements, Holders,
    KeyContents, RawRowKey, SweepGarbage,
};
use crate::stores::partition::tx::{TurnInterrupt, Tx};

/// Bytes of a page. Keys of rows depend on it, so it never changes.
const PAGE_BYTES: usize = 1_000;

/// Bytes of a string that a row with a chunk covers. It never changes either.
pub(crate) const SEGMENT_BYTES: usize = 60 * PAGE_BYTES;

const _: () = assert!(SEGMENT_BYTES == CHUNK_BYTES_MAX, "a chunk becomes a row without being read");

/// Longest string that stays in the row of its key when a part of it is changed, in bytes.
const WHOLE_BYTES_MAX: usize = 2 * PAGE_BYTES;

/// Most chunks that a unit keeps for reads of ranges: those of the longest string.
const KEPT_CHUNKS_MAX: usize = ARGUMENT_BYTES_MAX.div_ceil(SEGMENT_BYTES);

/// A part of a string, behind its offset.
type StringPiece = (usize, ChunkedBytes);

impl KeyContents {
    /// Its length, if it is a string.
    pub(crate) fn string_bytes(&self) -> Option<usize> {
        match self {
            Self::String(blob) => Some(blob.bytes()),
            Self::Collection(it) => (it.kind == CollectionType::String).then(|| size(it.added)),
        }
    }
}

impl Tx<'_> {
    /// The bytes of a value, if it is a string.
    pub(crate) fn string(&mut self, value: &KeyContents) -> Option<Vec<u8>> {
        Some(match value {
            KeyContents::String(blob) => self.load(blob),
            KeyContents::Collection(_) => {
                let bytes = value.string_bytes()?;
                self.reserve(bytes);
                self.read_range(value, 0..bytes)
            }
        })
    }

    /// Some bytes of a string. Those behind its end are zeros.
    pub(crate) fn read_range(&mut self, string: &KeyContents, range: Range<usize>) -> Vec<u8> {
        self.spend_bytes(range.len());
        let pieces = match string {
            KeyContents::String(blob) => {
                segments(blob, &range).unwrap_or_else(|| vec![(0, blob.clone())])
            }
            KeyContents::Collection(pages) => self.pieces(pages, &range),
        };
        let mut bytes = vec![0; range.len()];
        for (at, blob) in pieces {
            let to = (range.start, &mut bytes[..]);
            match blob.chunks[..] {
                [] => copy_overlap((at, &blob.inline.0), to),
                [chunk] if blob.inline.0.is_empty() => self.copy_chunk((at, chunk.id), to),
                _ => copy_overlap((at, &self.load(&blob)), to),
            }
        }
        bytes
    }

    /// A chunk that is read only in part is cached for the unit: a transaction may read thousands of bits.
    fn copy_chunk(&mut self, (at, id): (usize, u64), to: (usize, &mut [u8])) {
        if let Some((chunk, _)) = self.known.iter().find(|it| *it.1 == id) {
            return copy_overlap((at, chunk), to);
        }
        let Binary(chunk) = self.get::<Chunks>(&RawRowKey::of(id)).expect("its string holds it");
        self.spend_bytes(chunk.len());
        let is_kept = to.1.len() <= PAGE_BYTES && self.known.len() < KEPT_CHUNKS_MAX;
        copy_overlap((at, &chunk), to);
        if is_kept {
            self.known.insert(chunk, id);
        }
    }

    /// Overwrites a part of a string, which is filled with zeros up to there. The caller gives it to its key afterwards.
    pub(crate) fn write_range(&mut self, string: &mut KeyContents, start: usize, bytes: &[u8]) {
        let blob = match string {
            KeyContents::String(blob) => blob,
            KeyContents::Collection(pages) => return self.write_pages(pages, start, bytes),
        };
        let length = blob.bytes().max(start + bytes.len());
        if length > WHOLE_BYTES_MAX {
            let mut pages = self.paginate(blob);
            self.write_pages(&mut pages, start, bytes);
            *string = KeyContents::Collection(Box::new(pages));
        } else {
            let mut whole = self.load(blob);
            whole.resize(length, 0);
            copy_overlap((start, bytes), (0, &mut whole));
            *blob = self.store(&whole);
        }
    }

    fn paginate(&mut self, blob: &ChunkedBytes) -> Collection {
        let mut pages =
            Collection { added: blob.bytes() as u64, ..self.create(CollectionType::String) };
        match segments(blob, &(0..blob.bytes())) {
            Some(segments) => {
                for (at, segment) in segments {
                    self.replace_piece(&mut pages, at, ChunkedBytes::default(), segment);
                }
            }
            None => self.insert_pages(&mut pages, 0, blob),
        }
        pages
    }

    fn insert_pages(&mut self, pages: &mut Collection, start: usize, blob: &ChunkedBytes) {
        for (at, page) in (start..).step_by(PAGE_BYTES).zip(self.load(blob).chunks(PAGE_BYTES)) {
            self.replace_piece(pages, at, ChunkedBytes::default(), trimmed(page));
        }
    }

    fn write_pages(&mut self, pages: &mut Collection, start: usize, bytes: &[u8]) {
        self.spend_bytes(bytes.len());
        let end = start + bytes.len();
        for at in (start - start % PAGE_BYTES..end).step_by(PAGE_BYTES) {
            let mut old = self.piece(pages, at);
            if let Some((first, segment)) = old.take_if(|it| !it.1.chunks.is_empty()) {
                self.replace_piece(pages, first, segment.clone(), ChunkedBytes::default());
                self.insert_pages(pages, first, &segment);
                old = self.piece(pages, at);
            }
            let (old, mut page) = (old.map_or_default(|it| it.1), [0; PAGE_BYTES]);
            copy_overlap((at, &old.inline.0), (at, &mut page));
            copy_overlap((start, bytes), (at, &mut page));
            self.replace_piece(pages, at, old, trimmed(&page));
        }
        pages.added = pages.added.max(end as u64);
    }

    /// Adds, changes or removes a row. An empty blob means no row.
    fn replace_piece(
        &mut self,
        pages: &mut Collection,
        at: usize,
        old: ChunkedBytes,
        new: ChunkedBytes,
    ) {
        let [old, new] = [old, new]
            .map(|value| (value.bytes() > 0).then(|| Element { value, ..Element::default() }));
        if old != new {
            self.replace::<Elements>(&key(pages, at), old.as_ref(), new.as_ref());
            pages.count = pages.count + u64::from(new.is_some()) - u64::from(old.is_some());
        }
    }

    /// The page that begins at an offset, or else the chunk that covers it.
    fn piece(&mut self, pages: &Collection, at: usize) -> Option<StringPiece> {
        let mut get = |at: usize| {
            let row = (at < size(pages.added)).then(|| self.get::<Elements>(&key(pages, at)));
            Some((at, row??.value))
        };
        get(at).or_else(|| get(at - at % SEGMENT_BYTES).filter(|it| !it.1.chunks.is_empty()))
    }

    fn pieces(&mut self, pages: &Collection, range: &Range<usize>) -> Vec<StringPiece> {
        let first = range.start - range.start % PAGE_BYTES;
        let mut pieces = Vec::from_iter(self.piece(pages, first));
        let rest = (key(pages, first + PAGE_BYTES), key(pages, range.end));
        let count = (range.end - first).div_ceil(PAGE_BYTES).saturating_sub(1);
        for (key, row) in self.scan::<Elements>(rest, ScanOrder::Up, count) {
            pieces.push((size(key.position().halves().1), row.value));
        }
        pieces
    }
}

fn key(pages: &Collection, offset: usize) -> RawRowKey {
    pages.item(ElementPosition(offset as u128))
}

/// The chunks of a blob that a range touches, if the blob is nothing but a chunk for each segment.
fn segments(blob: &ChunkedBytes, range: &Range<usize>) -> Option<Vec<StringPiece>> {
    let is_aligned = blob.chunks.iter().rev().skip(1).all(|it| it.bytes as usize == SEGMENT_BYTES);
    let touched = (0..)
        .step_by(SEGMENT_BYTES)
        .zip(&blob.chunks)
        .filter(|it| it.0 < range.end && range.start < it.0 + SEGMENT_BYTES)
        .map(|(at, chunk)| (at, ChunkedBytes { chunks: vec![*chunk], ..ChunkedBytes::default() }));
    (is_aligned && blob.inline.0.is_empty()).then(|| touched.collect())
}

fn trimmed(page: &[u8]) -> ChunkedBytes {
    ChunkedBytes::inline(&page[..page.iter().rposition(|it| *it != 0).map_or(0, |last| last + 1)])
}

/// Copies the bytes that two parts of a string have in common. Each stands behind its offset.
fn copy_overlap((from_at, from): (usize, &[u8]), (to_at, to): (usize, &mut [u8])) {
    let (start, end) = (from_at.max(to_at), (from_at + from.len()).min(to_at + to.len()));
    if start < end {
        to[start - to_at..end - to_at].copy_from_slice(&from[start - from_at..end - from_at]);
    }
}

// Chunks of a partition: the pieces of long values, calls and replies, with the count of the rows that hold each.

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
            self.cx().put::<Chunks>(&RawRowKey::of(id), &Binary(bytes.to_vec()));
            self.head.loose_bytes += bytes.len() as u64;
            self.keep_loose(id, bytes.len() as u64, LOOSE_MS);
            self.known.insert(bytes.to_vec(), id);
            id
        })
    }

    /// A blob for a row. Chunks that the unit has read are shared, so a long value is passed on without being written.
    pub(crate) fn store(&mut self, bytes: &[u8]) -> ChunkedBytes {
        let mut blob = ChunkedBytes::default();
        blob.push(bytes, &mut |it| Some(self.chunk(it)));
        blob
    }

    pub(crate) fn load(&mut self, blob: &ChunkedBytes) -> Vec<u8> {
        self.reserve(blob.bytes());
        self.spend_bytes(blob.bytes());
        if blob.chunks.len() > 1 {
            self.view().prefetch::<Chunks>(blob.chunks.iter().map(|it| RawRowKey::of(it.id)));
        }
        // The lengths of chunks are only the sender's word until the chunks are read.
        let most = blob.inline.0.len() + blob.chunks.len() * CHUNK_BYTES_MAX;
        let mut bytes = Vec::with_capacity(blob.bytes().min(most));
        for (inline, chunk) in blob.pieces() {
            bytes.extend_from_slice(inline);
            let Some(id) = chunk.map(|it| it.id) else { break };
            let Binary(chunk) = self
                .get::<Chunks>(&RawRowKey::of(id))
                .unwrap_or_else(|| TurnInterrupt::ChunkLost.raise());
            bytes.extend_from_slice(&chunk);
            self.known.insert(chunk, id);
        }
        bytes
    }

    /// Counts a row more or less that names a chunk.
    pub(super) fn hold(&mut self, chunk: u64, sign: i64) {
        let key = RawRowKey::of(chunk);
        let mut holding =
            self.get::<Holders>(&key).unwrap_or_else(|| TurnInterrupt::ChunkLost.raise());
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

    /// Shortens to seconds the time until the chunks that this turn deletes are removed, because the disk may be full.
    pub(crate) fn free_space_soon(&mut self) {
        self.is_freeing = !self.id.is_volatile;
    }

    /// Keeps the chunks of a reply for the usual time: a value that was popped is nowhere else.
    pub(super) fn keep_for_reader(&mut self, reply: &ChunkedBytes) {
        for id in reply.chunks.iter().map(|it| it.id) {
            let is_freed = |it: &ChunkRefCount, now| it.rows == 0 && it.until < now + LOOSE_MS;
            if let Some(freed) =
                self.get::<Holders>(&RawRowKey::of(id)).filter(|it| is_freed(it, self.now))
            {
                self.keep_loose(id, freed.bytes, LOOSE_MS);
            }
        }
    }

    fn keep_loose(&mut self, chunk: u64, bytes: u64, kept_ms: u64) {
        let until = self.now + kept_ms;
        self.cx().put::<Holders>(&RawRowKey::of(chunk), &ChunkRefCount { rows: 0, bytes, until });
        self.discard_at(until, &SweepGarbage::Chunk(chunk));
    }
}
