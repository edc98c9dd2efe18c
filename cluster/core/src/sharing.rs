//! Layout of a shared group: a Raft group that replicates several shards in one log.
//!
//! | key                            | row                                         |
//! |--------------------------------|---------------------------------------------|
//! | 32768 + shard, key of a row    | a [row](crate::storage) of that shard       |
//! | 32768 + shard, [`ROWS_END`]    | its [`ShardHead`]                           |
//!
//! A record of the group holds records of its shards, each followed by the head of its shard. To Raft and to the engine it
//! is a record like any other.

use bytes::{Bytes, BytesMut};
use entity::transaction::Range;
use entity::{Key, Time, data};

use crate::backup::LogPosition;
use crate::record::{Fence, Record, RowWrite};
use crate::slots::{META, ShardId};
use crate::storage;

/// A Raft group. A dedicated group has the number of its one shard. Numbers are never reused.
pub type GroupId = u32;

/// Shared groups have numbers above this.
pub const SHARED_ABOVE: GroupId = 10_000;

/// A key after all rows of a shard.
pub const ROWS_END: [u8; 3] = [255; 3];

/// The prefix of shard 0. No slot has such a number.
const FIRST_PREFIX: u16 = 0x8000;

/// The low bits of a [`LogPosition::index`] count the entries of a log. Those above them are the epoch.
const INDEX_BITS: u32 = 44;

/// Whether a group can hold several shards.
pub fn is_shared(group: GroupId) -> bool {
    (SHARED_ABOVE..META.0).contains(&group)
}

/// The key prefix of a shard within its group. It is empty in a dedicated group.
#[derive(Clone, Copy, Debug)]
pub struct ShardKeyPrefix(Option<[u8; 2]>);

impl ShardKeyPrefix {
    /// The prefix of a shard in a group.
    pub fn of(group: GroupId, shard: ShardId) -> Self {
        let number = || u16::try_from(shard.0).expect("the meta group is dedicated");
        Self(is_shared(group).then(|| (FIRST_PREFIX + number()).to_be_bytes()))
    }

    pub fn bytes(&self) -> &[u8] {
        self.0.as_ref().map_or(&[], |it| it)
    }

    /// Converts a range from the shard's keys to the group's.
    pub fn range(self, range: &Range) -> Range {
        storage::join_range(self.bytes(), range)
    }
}

/// The last claim or record of a shard in a shared group.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ShardHead {
    /// The current activation of the shard, and its last record.
    pub fence: Fence,
    /// Time of the last record.
    pub time: Time,
    /// The record of the group that has written this. After a crash, rows may be ahead of what counts as applied.
    pub written: Fence,
}

impl ShardHead {
    fn encode(&self) -> Vec<u8> {
        let pair = |it: Fence| (it.activation, it.sequence);
        (pair(self.fence), (self.time, pair(self.written))).to_bytes()
    }

    pub fn decode(row: &[u8]) -> Option<Self> {
        let fence = |(activation, sequence)| Fence { activation, sequence };
        let (own, (time, written)) = Key::from_bytes(row)?;
        Some(Self { fence: fence(own), time, written: fence(written) })
    }
}

/// Adds the record of a shard to that of its group. A claim is a record with the sequence 0.
pub fn join(to: &mut Record, prefix: ShardKeyPrefix, Record { fence, time, writes }: Record) {
    let head = ShardHead { fence, time, written: to.fence }.encode();
    let head = RowWrite { key: Bytes::from_static(&ROWS_END), value: Some(head.into()) };
    let bytes = writes.iter().chain([&head]).map(|it| prefix.bytes().len() + it.key.len());
    let mut keys = BytesMut::with_capacity(bytes.sum());
    to.time = to.time.max(time);
    to.writes.extend(writes.into_iter().chain([head]).map(|RowWrite { key, value }| {
        keys.extend_from_slice(prefix.bytes());
        keys.extend_from_slice(&key);
        RowWrite { key: keys.split().freeze(), value }
    }));
}

/// The records of shards in a record of a group, without claims.
pub fn split(group: GroupId, record: Record) -> Vec<(ShardId, Record)> {
    const JOINED: &str = "records of a shared group are made by `join`, and have a checksum";
    if !is_shared(group) {
        return vec![(ShardId(group), record)];
    }
    let (mut records, mut writes) = (Vec::new(), Vec::new());
    for RowWrite { mut key, value } in record.writes {
        let prefix = bytes::Buf::get_u16(&mut key);
        if key != ROWS_END[..] {
            writes.push(RowWrite { key, value });
            continue;
        }
        let ShardHead { fence, time, .. } =
            value.and_then(|it| ShardHead::decode(&it)).expect(JOINED);
        let record = Record { fence, time, writes: std::mem::take(&mut writes) };
        records.extend(
            (fence.sequence > 0).then(|| (ShardId((prefix - FIRST_PREFIX).into()), record)),
        );
    }
    records
}

/// The state of a shard in one group. A shard that is still in its first group has no such row.
///
/// It is the authority on where a shard may run; the cluster metadata is only a hint.
#[data]
pub struct ShardGroupState {
    /// How often the shard had migrated when it came to this group.
    pub epoch: u32,
    /// The position in the group's log after which this was written. The time is that of the shard.
    pub after: LogPosition,
    /// The state of the shard's rows in this group.
    pub stage: ShardGroupStage,
}

/// A stage of a [`ShardGroupState`].
#[data]
pub enum ShardGroupStage {
    /// The rows are being copied here.
    Filling(ShardCopyProgress),
    /// The shard runs here.
    Serving,
    /// The shard never runs here again. Its rows are complete.
    Sealed,
    /// The rows are being removed, or are gone.
    Cleared,
}

/// Progress of copying a shard from its source group.
#[data(json)]
#[derive(Default)]
pub struct ShardCopyProgress {
    /// The position up to which its records are copied. None at the start.
    pub read: Option<LogPosition>,
    /// The first key whose row is not copied: [`ROWS_END`] in the end.
    pub next: Vec<u8>,
}

impl ShardGroupState {
    /// The residence that a record writes, if any. It is always its last write.
    pub fn in_record(record: &Record) -> Option<Self> {
        let write = record.writes.last().filter(|it| storage::is_residence(&it.key))?;
        entity::Data::decode(write.value.as_ref()?).ok()
    }
}

impl LogPosition {
    /// The end of all records that a shard has before an epoch.
    pub fn before_epoch(epoch: u32, time: Time) -> Self {
        Self { time, ..Self::default() }.in_epoch(epoch)
    }

    /// Converts a position in a group's log to one in a shard's history, whose indexes keep rising across migrations.
    #[must_use]
    pub fn in_epoch(self, epoch: u32) -> Self {
        Self { index: u64::from(epoch) << INDEX_BITS | self.index, ..self }
    }
}

/// Splits an index in the history of a shard into its epoch, and the index in the log of that epoch's group.
pub fn epoch_and_index(index: u64) -> (u32, u64) {
    (u32::try_from(index >> INDEX_BITS).expect("20 bits"), index % (1 << INDEX_BITS))
}

#[cfg(test)]
mod tests {
    use super::*;

    const GROUP: GroupId = SHARED_ABOVE + 2;

    fn record(sequence: u64, keys: &[&'static str]) -> Record {
        let writes = keys.iter().map(|it| RowWrite { key: (*it).into(), value: None }).collect();
        Record { fence: Fence { activation: 3, sequence }, time: Time(sequence), writes }
    }

    #[test]
    fn records_come_back_in_order_without_claims() {
        let records = [(0, record(0, &[])), (1_023, record(9, &["a", "b"])), (0, record(1, &[]))];
        let records = records.map(|(shard, it)| (ShardId(shard), it));
        let mut joined = record(5, &[]);
        for (shard, record) in records.clone() {
            join(&mut joined, ShardKeyPrefix::of(GROUP, shard), record);
        }
        assert_eq!(joined.time, Time(9));
        assert_eq!(split(GROUP, joined), records[1..]);
    }

    #[test]
    fn the_layout_is_that_of_release_4() {
        let mut joined = record(5, &[]);
        join(&mut joined, ShardKeyPrefix::of(GROUP, ShardId(258)), record(9, &["a"]));
        let head = [3_u64, 9, 9, 3, 5].map(u64::to_be_bytes).concat();
        let expected = [(&b"\x81\x02a"[..], None), (b"\x81\x02\xff\xff\xff", Some(head.into()))];
        assert_eq!(joined.writes, expected.map(|(key, value)| RowWrite { key: key.into(), value }));
    }
}
