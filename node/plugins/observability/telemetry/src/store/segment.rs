//! Segments. Numbers in their files are of 64 bits, little-endian.
//!
//! `ORDINAL.otlp` is a sequence of blocks: a header (length and CRC-32C of the body, first ordinal, count, earliest and
//! latest time), and a batch in Protobuf, compressed with LZ4. A crash may tear the last one.
//!
//! `ORDINAL.index` is written when a segment is complete: a header (end ordinal, earliest and latest time, length of
//! the filter), a Bloom filter of its words, and its operations as JSON. Without it the segment is read in full.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use entity::Time;
use xxhash_rust::xxh3::xxh3_64;

use crate::otlp::{OtlpBatch, ResourceGroup, SanitizedBatch, TelemetrySignal};
use crate::query::{attribute_words, record_words};

/// Most services and span names that are listed, of a segment and of a cluster. The others are found by searches.
pub(crate) const OPERATIONS_MAX: usize = 2_000;

/// Words for each 64 bits of a Bloom filter. With six bits for a word, one look-up in 700 is a false positive.
const WORDS_PER_CELL: usize = 3;

const BLOCK_HEADER_BYTES: usize = 6 * 8;
const INDEX_HEADER_BYTES: usize = 4 * 8;

/// Services, each with a name of its spans.
pub(crate) type ServiceOperations = BTreeSet<(String, String)>;

/// The in-memory summary of a segment.
#[derive(Clone, Debug)]
pub(super) struct TelemetrySegment {
    /// The file of its blocks.
    pub(super) path: PathBuf,
    pub(super) first: u64,
    /// The ordinal after the segment's last record.
    pub(super) end: u64,
    pub(super) earliest: Time,
    pub(super) latest: Time,
    /// Size of both files.
    pub(super) bytes: u64,
    /// The length of its Bloom filter, in cells of 64 bits. Zero: it has no index.
    pub(super) cells: u64,
}

/// A compressed batch.
#[derive(Debug)]
pub(super) struct SegmentBlock {
    pub(super) first: u64,
    pub(super) count: u64,
    pub(super) earliest: Time,
    pub(super) latest: Time,
    checksum: u64,
    body: Bytes,
}

impl SegmentBlock {
    /// A block whose first ordinal is still to be set.
    pub(super) fn new(
        batch: &[u8],
        SanitizedBatch { count, earliest, latest, .. }: SanitizedBatch,
    ) -> Self {
        let body = Bytes::from(lz4_flex::block::compress_prepend_size(batch));
        Self { first: 0, count, earliest, latest, checksum: crc32c::crc32c(&body).into(), body }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let Self { first, count, earliest, latest, checksum, .. } = *self;
        let header = [self.body.len() as u64, checksum, first, count, earliest.0, latest.0];
        [header.map(u64::to_le_bytes).as_flattened(), &self.body].concat()
    }

    /// The decompressed batch, in Protobuf.
    pub(super) fn batch(&self) -> io::Result<Vec<u8>> {
        if u64::from(crc32c::crc32c(&self.body)) != self.checksum {
            return Err(io::Error::other("a block has a wrong checksum"));
        }
        lz4_flex::block::decompress_size_prepended(&self.body).map_err(io::Error::other)
    }
}

/// The records of a stored batch.
pub(super) fn groups(signal: TelemetrySignal, batch: &[u8]) -> io::Result<Vec<ResourceGroup>> {
    OtlpBatch::decode_stored(signal, batch).map(OtlpBatch::groups).map_err(io::Error::other)
}

impl TelemetrySegment {
    /// An empty segment.
    pub(super) fn new(folder: &Path, first: u64) -> Self {
        let path = folder.join(format!("{first:020}.otlp"));
        let (earliest, latest) = (Time(u64::MAX), Time(0));
        Self { path, first, end: first, earliest, latest, bytes: 0, cells: 0 }
    }

    /// Reads what an earlier process has left.
    pub(super) fn open(folder: &Path, first: u64) -> io::Result<Self> {
        let mut it = Self::new(folder, first);
        it.bytes = fs::metadata(&it.path)?.len();
        let mut header = [0; INDEX_HEADER_BYTES];
        let index = File::open(it.index_path())
            .and_then(|file| file.read_exact_at(&mut header, 0).and(file.metadata()));
        let [end, earliest, latest, cells] = numbers(&header);
        if let Some(index) = index.ok().filter(|it| cells < it.len() / 8) {
            let (earliest, latest, bytes) = (Time(earliest), Time(latest), it.bytes + index.len());
            return Ok(Self { end, earliest, latest, bytes, cells, ..it });
        }
        for block in it.blocks()?.iter().filter(|it| it.batch().is_ok()) {
            it.include(block);
        }
        Ok(it)
    }

    /// Adds a block to the segment's summary.
    pub(super) fn include(&mut self, block: &SegmentBlock) {
        self.end = block.first.saturating_add(block.count);
        self.earliest = self.earliest.min(block.earliest);
        self.latest = self.latest.max(block.latest);
    }

    /// Reads its blocks: none if it has just expired.
    pub(super) fn blocks(&self) -> io::Result<Vec<SegmentBlock>> {
        let (mut bytes, mut blocks) = (Bytes::from(or_gone(fs::read(&self.path))?), Vec::new());
        while bytes.len() >= BLOCK_HEADER_BYTES {
            let header = bytes.split_to(BLOCK_HEADER_BYTES);
            let [length, checksum, first, count, earliest, latest] = numbers(&header);
            let length = usize::try_from(length).ok().filter(|it| (1..=bytes.len()).contains(it));
            let Some(body) = length.map(|it| bytes.split_to(it)) else { break };
            let (earliest, latest) = (Time(earliest), Time(latest));
            blocks.push(SegmentBlock { first, count, earliest, latest, checksum, body });
        }
        Ok(blocks)
    }

    /// Writes the segment's index, and returns the indexed segment. Damaged blocks are left out: searches report them.
    pub(super) fn index(self, signal: TelemetrySignal) -> io::Result<Self> {
        let (mut hashes, mut operations) = (Vec::new(), ServiceOperations::new());
        let mut add = |word: &str| hashes.push(xxh3_64(word.as_bytes()));
        for block in self.blocks()? {
            for group in block.batch().and_then(|it| groups(signal, &it)).into_iter().flatten() {
                attribute_words(&group.resource, &mut add);
                for record in group.records {
                    record_words(&record, &mut add);
                    if signal == TelemetrySignal::Traces && operations.len() < OPERATIONS_MAX {
                        operations.insert((record.service, record.text));
                    }
                }
            }
        }
        hashes.sort_unstable();
        hashes.dedup();
        let mut filter = vec![0; hashes.len() / WORDS_PER_CELL + 1];
        let cells = filter.len() as u64;
        for (cell, bits) in hashes.into_iter().map(|it| place(it, cells)) {
            filter[usize::try_from(cell).expect("within the filter")] |= bits;
        }
        let all = [self.end, self.earliest.0, self.latest.0, cells].into_iter().chain(filter);
        let mut index: Vec<u8> = all.flat_map(u64::to_le_bytes).collect();
        serde_json::to_writer(&mut index, &operations)?;
        let unfinished = self.path.with_file_name("index.new");
        let mut file = File::create(&unfinished)?;
        file.write_all(&index).and_then(|()| file.sync_data())?;
        fs::rename(unfinished, self.index_path())?;
        Ok(Self { cells, bytes: self.bytes + index.len() as u64, ..self })
    }

    /// Whether it may have all of some words, and one of some others if there are any.
    pub(super) fn may_have(&self, all: &[String], any: &[String]) -> bool {
        let is_filtered = self.cells > 0 && all.len() + any.len() > 0;
        let Some(Ok(index)) = is_filtered.then(|| File::open(self.index_path())) else {
            return true;
        };
        let may_have = |word: &String| {
            let ((cell, bits), mut read) = (place(xxh3_64(word.as_bytes()), self.cells), [0; 8]);
            index.read_exact_at(&mut read, INDEX_HEADER_BYTES as u64 + 8 * cell).is_err()
                || u64::from_le_bytes(read) & bits == bits
        };
        all.iter().all(may_have) && (any.is_empty() || any.iter().any(may_have))
    }

    /// The operations in its index.
    pub(super) fn operations(&self) -> io::Result<ServiceOperations> {
        let Some(index) = or_gone(File::open(self.index_path()).map(Some))? else {
            return Ok(ServiceOperations::new());
        };
        let at = INDEX_HEADER_BYTES as u64 + 8 * self.cells;
        let length = usize::try_from(index.metadata()?.len().saturating_sub(at));
        let mut json = vec![0; length.map_err(io::Error::other)?];
        index.read_exact_at(&mut json, at)?;
        Ok(serde_json::from_slice(&json)?)
    }

    pub(super) fn remove(&self) -> io::Result<()> {
        or_gone(fs::remove_file(self.index_path())).and(or_gone(fs::remove_file(&self.path)))
    }

    fn index_path(&self) -> PathBuf {
        self.path.with_extension("index")
    }
}

/// The cell of a word in a Bloom filter, and its bits there.
fn place(hash: u64, cells: u64) -> (u64, u64) {
    ((hash >> 36) % cells, (0..6).fold(0, |bits, it| bits | 1 << (hash >> (6 * it) & 63)))
}

fn numbers<const N: usize>(bytes: &[u8]) -> [u64; N] {
    std::array::from_fn(|it| u64::from_le_bytes(bytes.as_chunks().0[it]))
}

/// A file that is not there counts as empty.
pub(super) fn or_gone<T: Default>(result: io::Result<T>) -> io::Result<T> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        other => other,
    }
}
