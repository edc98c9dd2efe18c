//! Content-defined chunking of rows.

use std::mem::take;

use cluster::record::{Fence, Record, Write};
use entity::Time;

use crate::archive::append;

/// Mean size of a chunk of a snapshot, in bytes. A changed row has its chunk written again.
const CHUNK_BYTES: usize = 512 << 10;

/// A chunk ends when it has so many bytes.
pub(crate) const CHUNK_BYTES_MAX: usize = 4 << 20;

/// A chunk ends behind a row that its key selects, so chunks whose rows have not changed
/// are the same in the next snapshot.
#[derive(Default)]
pub(crate) struct Chunker {
    rows: Vec<Write>,
    bytes: usize,
    pub(crate) chunks: Vec<Vec<u8>>,
}

impl Chunker {
    pub(crate) fn add(&mut self, row: Write) {
        let is_selected = crc32c::crc32c(&row.key) as usize % CHUNK_BYTES < row.bytes();
        self.bytes += row.bytes();
        self.rows.push(row);
        if is_selected || self.bytes >= CHUNK_BYTES_MAX {
            self.end_chunk();
        }
    }

    pub(crate) fn end_chunk(&mut self) {
        if take(&mut self.bytes) > 0 {
            let (mut chunk, writes) = (Vec::new(), take(&mut self.rows));
            append(&mut chunk, &Record { fence: Fence::default(), time: Time(0), writes }.encode());
            self.chunks.push(chunk);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn chunks(keys: impl Iterator<Item = u32>) -> BTreeSet<Vec<u8>> {
        let mut chunker = Chunker::default();
        for key in keys {
            chunker.add(Write {
                key: key.to_be_bytes().to_vec().into(),
                value: Some(vec![7; 1_000].into()),
            });
        }
        chunker.end_chunk();
        chunker.chunks.into_iter().collect()
    }

    #[test]
    fn a_new_row_changes_one_chunk() {
        let (before, after) = (chunks((0..20_000).filter(|it| *it != 5)), chunks(0..20_000));
        assert!((20..80).contains(&before.len()), "{} chunks", before.len());
        assert_eq!(after.difference(&before).count(), 1);
    }
}
