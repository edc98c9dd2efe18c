//! Keys and values. Numbers are big-endian, and every key begins with the prefix of the settings and a zero byte.
//!
//! | key                                      | value                                                             |
//! |------------------------------------------|-------------------------------------------------------------------|
//! | `c`                                      | version of this layout, id and name of the cluster, as text       |
//! | `s`, shard, `f`                          | [`FdbShardHead`]: the fence                                       |
//! | `s`, shard, `f`, digest of a target      | [`BackupHold`]. Beside the fence, so that a commit reads both at once   |
//! | `s`, shard, `l`, index, number           | a part of a sealed record, while there is a hold                  |
//! | `s`, shard, `p`, key length, key, number | a part of a long row                                              |
//! | `s`, shard, `r`, key                     | 0 and the row; or 1, for a long row                               |

use cluster::backup::LogPosition;
use cluster::record::{Fence, RowWrite};
use cluster::slots::ShardId;
use cluster::storage::{self, RowClass};
use entity::Time;
use entity::digest::sha256;
use entity::transaction::{Range, ScanOrder};

use crate::port::{FdbErrorCode, FdbMutation};

/// Version of this layout.
pub(crate) const VERSION: u32 = 1;

/// Longest row that is one value, and longest part, in bytes. Values have at most 100,000.
const PART_BYTES: usize = 90_000;

/// First byte of the value of a row.
pub(crate) const WHOLE: u8 = 0;
pub(crate) const IN_PARTS: u8 = 1;

/// The keys of one shard.
#[derive(Clone, Debug)]
pub(crate) struct ShardKeys(Vec<u8>);

/// The committed position of a shard. The index counts its records.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FdbShardHead {
    pub(crate) position: LogPosition,
    /// Random, so that a claim in doubt can recognize its own activation.
    pub(crate) token: u64,
}

/// A backup's hold on the records after an index, until a time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BackupHold {
    pub(crate) read: u64,
    pub(crate) until: Time,
}

pub(crate) fn cluster_key(prefix: &str) -> Vec<u8> {
    [prefix.as_bytes(), b"\0c"].concat()
}

/// All keys with a prefix. No key has the byte 255 right after it.
pub(crate) fn prefixed(prefix: Vec<u8>) -> Range {
    let to = [&prefix[..], &[u8::MAX]].concat();
    Range { from: prefix, to, order: ScanOrder::Up, limit: usize::MAX }
}

impl ShardKeys {
    pub(crate) fn new(prefix: &str, shard: ShardId) -> Self {
        Self([prefix.as_bytes(), b"\0s", &shard.0.to_be_bytes()].concat())
    }

    pub(crate) fn head(&self) -> Vec<u8> {
        [&self.0[..], b"f"].concat()
    }

    pub(crate) fn hold(&self, target: &str) -> Vec<u8> {
        [&self.0[..], b"f\0", &sha256(target.as_bytes())[..16]].concat()
    }

    pub(crate) fn log(&self, index: u64) -> Vec<u8> {
        [&self.0[..], b"l", &index.to_be_bytes()].concat()
    }

    pub(crate) fn row(&self, key: &[u8]) -> Vec<u8> {
        [&self.0[..], b"r", key].concat()
    }

    pub(crate) fn parts(&self, key: &[u8]) -> Range {
        let length = u16::try_from(key.len()).expect("keys of rows are short");
        prefixed([&self.0[..], b"p", &length.to_be_bytes(), key].concat())
    }

    /// Adds the mutations for a write.
    pub(crate) fn write(&self, RowWrite { key, value }: &RowWrite, to: &mut Vec<FdbMutation>) {
        let long = value.as_ref().filter(|it| it.len() > PART_BYTES);
        // Only these classes can be long enough to have parts that must be cleared.
        let may_be_long = [RowClass::Outbox, RowClass::RepliesInside, RowClass::WakeUp]
            .iter()
            .any(|it| storage::class_of(key) == Some(*it as u8));
        if may_be_long || long.is_some() {
            let parts = self.parts(key);
            to.push(FdbMutation::ClearRange(parts.from.clone(), parts.to));
            to.extend(long.into_iter().flat_map(|it| in_parts(&parts.from, it)));
        }
        to.push(match value {
            Some(_) if long.is_some() => FdbMutation::Set(self.row(key), vec![IN_PARTS]),
            Some(row) => FdbMutation::Set(self.row(key), [&[WHOLE], &row[..]].concat()),
            None => FdbMutation::Clear(self.row(key)),
        });
    }
}

/// Writes some bytes as the numbered parts of a key.
pub(crate) fn in_parts(key: &[u8], bytes: &[u8]) -> impl Iterator<Item = FdbMutation> {
    let parts = (0..u16::MAX).zip(bytes.chunks(PART_BYTES));
    parts.map(move |(number, part)| {
        FdbMutation::Set([key, &number.to_be_bytes()].concat(), part.to_vec())
    })
}

impl FdbShardHead {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let LogPosition { index, fence, time } = self.position;
        [index, fence.activation, fence.sequence, time.0, self.token].map(u64::to_be_bytes).concat()
    }

    pub(crate) fn decode(value: &[u8]) -> Result<Self, FdbErrorCode> {
        let [index, activation, sequence, time, token] = numbers(value)?;
        let fence = Fence { activation, sequence };
        Ok(Self { position: LogPosition { index, fence, time: Time(time) }, token })
    }
}

impl BackupHold {
    pub(crate) fn encode(&self) -> Vec<u8> {
        [self.read, self.until.0].map(u64::to_be_bytes).concat()
    }

    pub(crate) fn decode(value: &[u8]) -> Result<Self, FdbErrorCode> {
        numbers(value).map(|[read, until]| Self { read, until: Time(until) })
    }
}

fn numbers<const N: usize>(value: &[u8]) -> Result<[u64; N], FdbErrorCode> {
    let (words, []) = value.as_chunks() else { return Err(FdbErrorCode::MALFORMED) };
    let words = <[[u8; 8]; N]>::try_from(words).or(Err(FdbErrorCode::MALFORMED))?;
    Ok(words.map(u64::from_be_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored data must stay readable by every later release.
    #[test]
    fn keys_and_values_stay_as_they_are() {
        let keys = ShardKeys::new("p", ShardId(2));
        assert_eq!(cluster_key("p"), b"p\0c");
        assert_eq!(keys.head(), b"p\0s\0\0\0\x02f");
        assert_eq!(keys.row(b"k"), b"p\0s\0\0\0\x02rk");
        assert_eq!(keys.parts(b"k").from, b"p\0s\0\0\0\x02p\0\x01k");
        let stored = [1_u64, 2, 3, 4, 5].map(u64::to_be_bytes).concat();
        let head = FdbShardHead::decode(&stored).unwrap();
        let fence = Fence { activation: 2, sequence: 3 };
        assert_eq!(head.position, LogPosition { index: 1, fence, time: Time(4) });
        assert_eq!(head.encode(), stored);
        assert!(
            FdbShardHead::decode(&stored[1..]).is_err()
                && FdbShardHead::decode(&stored[8..]).is_err()
        );
    }
}
