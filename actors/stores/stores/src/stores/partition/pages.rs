//! Ranges of strings. A long string is cut into pages when a part of it is first changed, so that a change writes only the
//! pages that it names.
//!
//! A page is the row of its offset, without the zeros at its end; a page of zeros has no row. Each chunk of a string that was
//! written whole becomes one row, and is cut only when a byte of it changes.

use std::ops::Range;

use entity::transaction::Order;
use resp::request::ARGUMENT_BYTES_MAX;

use super::rows::{Chunks, Collection, Element, Elements, Position, Raw, Type, Value};
use super::tx::Tx;
use crate::stores::api::{Binary, Blob, CHUNK_BYTES_MAX};
use crate::stores::commands::args::size;

/// Bytes of a page. Keys of rows depend on it, so it never changes.
const PAGE_BYTES: usize = 1_000;

/// Bytes of a string that a row with a chunk stands for. It never changes either.
pub(crate) const SEGMENT_BYTES: usize = 60 * PAGE_BYTES;

const _: () = assert!(SEGMENT_BYTES == CHUNK_BYTES_MAX, "a chunk becomes a row without being read");

/// Longest string that stays in the row of its key when a part of it is changed, in bytes.
const WHOLE_BYTES_MAX: usize = 2 * PAGE_BYTES;

/// Most chunks that a unit keeps for reads of ranges: those of the longest string.
const KEPT_CHUNKS_MAX: usize = ARGUMENT_BYTES_MAX.div_ceil(SEGMENT_BYTES);

/// A part of a string, behind its offset.
type Piece = (usize, Blob);

impl Value {
    /// Its length, if it is a string.
    pub(crate) fn string_bytes(&self) -> Option<usize> {
        match self {
            Self::String(blob) => Some(blob.bytes()),
            Self::Collection(it) => (it.kind == Type::String).then(|| size(it.added)),
        }
    }
}

impl Tx<'_> {
    /// The bytes of a value, if it is a string.
    pub(crate) fn string(&mut self, value: &Value) -> Option<Vec<u8>> {
        Some(match value {
            Value::String(blob) => self.load(blob),
            Value::Collection(_) => {
                let bytes = value.string_bytes()?;
                self.reserve(bytes);
                self.read_range(value, 0..bytes)
            }
        })
    }

    /// Some bytes of a string. Those behind its end are zeros.
    pub(crate) fn read_range(&mut self, string: &Value, range: Range<usize>) -> Vec<u8> {
        self.spend_bytes(range.len());
        let pieces = match string {
            Value::String(blob) => {
                segments(blob, &range).unwrap_or_else(|| vec![(0, blob.clone())])
            }
            Value::Collection(pages) => self.pieces(pages, &range),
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

    /// A chunk of which little is wanted is kept for the unit: a transaction may ask for thousands of bits.
    fn copy_chunk(&mut self, (at, id): (usize, u64), to: (usize, &mut [u8])) {
        if let Some((chunk, _)) = self.known.iter().find(|it| *it.1 == id) {
            return copy_overlap((at, chunk), to);
        }
        let Binary(chunk) = self.get::<Chunks>(&Raw::of(id)).expect("its string holds it");
        self.spend_bytes(chunk.len());
        let is_kept = to.1.len() <= PAGE_BYTES && self.known.len() < KEPT_CHUNKS_MAX;
        copy_overlap((at, &chunk), to);
        if is_kept {
            self.known.insert(chunk, id);
        }
    }

    /// Overwrites a part of a string, which is filled with zeros up to there. The caller gives it to its key afterwards.
    pub(crate) fn write_range(&mut self, string: &mut Value, start: usize, bytes: &[u8]) {
        let blob = match string {
            Value::String(blob) => blob,
            Value::Collection(pages) => return self.write_pages(pages, start, bytes),
        };
        let length = blob.bytes().max(start + bytes.len());
        if length > WHOLE_BYTES_MAX {
            let mut pages = self.paginate(blob);
            self.write_pages(&mut pages, start, bytes);
            *string = Value::Collection(Box::new(pages));
        } else {
            let mut whole = self.load(blob);
            whole.resize(length, 0);
            copy_overlap((start, bytes), (0, &mut whole));
            *blob = self.store(&whole);
        }
    }

    fn paginate(&mut self, blob: &Blob) -> Collection {
        let mut pages = Collection { added: blob.bytes() as u64, ..self.create(Type::String) };
        match segments(blob, &(0..blob.bytes())) {
            Some(segments) => {
                for (at, segment) in segments {
                    self.replace_piece(&mut pages, at, Blob::default(), segment);
                }
            }
            None => self.insert_pages(&mut pages, 0, blob),
        }
        pages
    }

    fn insert_pages(&mut self, pages: &mut Collection, start: usize, blob: &Blob) {
        for (at, page) in (start..).step_by(PAGE_BYTES).zip(self.load(blob).chunks(PAGE_BYTES)) {
            self.replace_piece(pages, at, Blob::default(), trimmed(page));
        }
    }

    fn write_pages(&mut self, pages: &mut Collection, start: usize, bytes: &[u8]) {
        self.spend_bytes(bytes.len());
        let end = start + bytes.len();
        for at in (start - start % PAGE_BYTES..end).step_by(PAGE_BYTES) {
            let mut old = self.piece(pages, at);
            if let Some((first, segment)) = old.take_if(|it| !it.1.chunks.is_empty()) {
                self.replace_piece(pages, first, segment.clone(), Blob::default());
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

    /// Adds, changes or removes a row. An empty blob stands for none.
    fn replace_piece(&mut self, pages: &mut Collection, at: usize, old: Blob, new: Blob) {
        let [old, new] = [old, new]
            .map(|value| (value.bytes() > 0).then(|| Element { value, ..Element::default() }));
        if old != new {
            self.replace::<Elements>(&key(pages, at), old.as_ref(), new.as_ref());
            pages.count = pages.count + u64::from(new.is_some()) - u64::from(old.is_some());
        }
    }

    /// The page that begins at an offset, or else the chunk that stands for it.
    fn piece(&mut self, pages: &Collection, at: usize) -> Option<Piece> {
        let mut get = |at: usize| {
            let row = (at < size(pages.added)).then(|| self.get::<Elements>(&key(pages, at)));
            Some((at, row??.value))
        };
        get(at).or_else(|| get(at - at % SEGMENT_BYTES).filter(|it| !it.1.chunks.is_empty()))
    }

    fn pieces(&mut self, pages: &Collection, range: &Range<usize>) -> Vec<Piece> {
        let first = range.start - range.start % PAGE_BYTES;
        let mut pieces = Vec::from_iter(self.piece(pages, first));
        let rest = (key(pages, first + PAGE_BYTES), key(pages, range.end));
        let count = (range.end - first).div_ceil(PAGE_BYTES).saturating_sub(1);
        for (key, row) in self.scan::<Elements>(rest, Order::Up, count) {
            pieces.push((size(key.position().halves().1), row.value));
        }
        pieces
    }
}

fn key(pages: &Collection, offset: usize) -> Raw {
    pages.item(Position(offset as u128))
}

/// The chunks of a blob that a range touches, if the blob is nothing but a chunk for each segment.
fn segments(blob: &Blob, range: &Range<usize>) -> Option<Vec<Piece>> {
    let is_aligned = blob.chunks.iter().rev().skip(1).all(|it| it.bytes as usize == SEGMENT_BYTES);
    let touched = (0..)
        .step_by(SEGMENT_BYTES)
        .zip(&blob.chunks)
        .filter(|it| it.0 < range.end && range.start < it.0 + SEGMENT_BYTES)
        .map(|(at, chunk)| (at, Blob { chunks: vec![*chunk], ..Blob::default() }));
    (is_aligned && blob.inline.0.is_empty()).then(|| touched.collect())
}

fn trimmed(page: &[u8]) -> Blob {
    Blob::inline(&page[..page.iter().rposition(|it| *it != 0).map_or(0, |last| last + 1)])
}

/// Copies the bytes that two parts of a string have in common. Each stands behind its offset.
fn copy_overlap((from_at, from): (usize, &[u8]), (to_at, to): (usize, &mut [u8])) {
    let (start, end) = (from_at.max(to_at), (from_at + from.len()).min(to_at + to.len()));
    if start < end {
        to[start - to_at..end - to_at].copy_from_slice(&from[start - from_at..end - from_at]);
    }
}
