//! Replica of a stopped node, read without a group: its rows, and all that its log has behind them.
//!
//! Entries count whether or not they are known to be committed. A member learns of a commit later than the client does,
//! and a new leader would commit them too.

use std::io;

use cluster::record::{Record, RowWrite};
use cluster::sharing::{self, ShardGroupStage, ShardGroupState, is_shared};
use cluster::slots::ShardId;
use cluster::storage;
use engine::{Engine, EngineError, EngineGroupId, EngineGroupState};
use entity::Time;
use openraft::EntryPayload;
use wal::GroupLog;

use crate::codec::entry;
use crate::machine::AppliedState;
use crate::rows::ShardRows;
use crate::type_config::{LogId, Proposal, RaftEntry};

/// Rows that are read at once, in bytes.
const ROWS_BYTES: usize = 1 << 20;

/// The replica of a shard on the disk of a node that does not run.
pub struct StoppedReplica<'a> {
    group: EngineGroupId,
    shard: ShardId,
    /// The shard's epoch in this group. None in a shared group that has no record of it.
    epoch: Option<u32>,
    /// Time of the shard's last record in the rows.
    time: Time,
    /// None if the log is replayed from its beginning.
    engine: Option<&'a dyn Engine>,
    log: Option<&'a GroupLog>,
    /// The state of the rows.
    head: AppliedState,
}

/// How up to date a replica is. As in an election, the greater one has all committed entries of the other.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub struct ReplicaRecency(Option<u32>, Option<LogId>);

impl<'a> StoppedReplica<'a> {
    /// The rows of a shard with the log of its group, if they are sound, and no migration is filling or clearing them.
    /// Without an engine it is the log alone, if that is complete.
    pub fn open(
        (group, shard): (EngineGroupId, ShardId),
        engine: Option<&'a dyn Engine>,
        log: Option<&'a GroupLog>,
    ) -> Option<Self> {
        let head = match engine.map(|it| it.state(group)) {
            Some(Some(EngineGroupState::Sound(mark))) => AppliedState::decode(mark.detail).ok()?,
            None if log?.first_index() == Some(0) => AppliedState::default(),
            Some(_) | None => return None,
        };
        let mut replica = Self { group, shard, epoch: Some(0), time: head.time, engine, log, head };
        if !is_shared(group) {
            return (group == shard.0).then_some(replica);
        }
        let mut residence = None;
        if let Some(rows) = replica.stored() {
            (residence, replica.time) = (rows.residence().ok()?, rows.head().ok()?.time);
        }
        let mut has_records = replica.time > Time(0);
        for record in replica.replay().map_while(Result::ok) {
            (residence, has_records) = (ShardGroupState::in_record(&record).or(residence), true);
        }
        replica.epoch = match residence {
            Some(ShardGroupState {
                stage: ShardGroupStage::Serving | ShardGroupStage::Sealed,
                epoch,
                ..
            }) => Some(epoch),
            Some(_) => return None,
            None => has_records.then_some(0),
        };
        Some(replica)
    }

    /// How often the shard had migrated when it came here. None if the group has never had a record of it.
    pub fn epoch(&self) -> Option<u32> {
        self.epoch
    }

    fn stored(&self) -> Option<ShardRows<'a>> {
        self.engine.map(|it| ShardRows::new(it, self.group, self.shard))
    }

    /// Whether entries after its rows were purged, so that the rest of the log cannot be replayed.
    pub fn has_gap(&self) -> bool {
        self.log.and_then(GroupLog::purged).is_some_and(|(upto, _)| upto > self.head.index())
    }

    /// How up to date it is. An unreadable entry does not count.
    pub fn recency(&self) -> ReplicaRecency {
        let last = self.tail().next().and(self.log).and_then(GroupLog::last_index);
        let last = last.and_then(|it| self.entries(it).next()?.ok());
        ReplicaRecency(self.epoch, self.head.applied.max(last.map(|it| it.log_id)))
    }

    /// Its rows in the order of their keys, as records.
    pub fn rows(&self) -> impl Iterator<Item = io::Result<Record>> + use<'a> {
        let (fence, time, stored, mut next) =
            (self.head.fence, self.time, self.stored(), Vec::new());
        std::iter::from_fn(move || {
            let rows =
                Some(stored?.page(&mut next, ROWS_BYTES)).filter(|it| *it != Ok(Vec::new()))?;
            Some(rows.map_err(unread).map(|rows| {
                let writes = rows.into_iter().map(|(key, row)| RowWrite { key, value: Some(row) });
                Record { fence, time, writes: writes.collect() }
            }))
        })
    }

    /// The records that take effect behind those rows.
    pub fn records(&self) -> impl Iterator<Item = io::Result<Record>> + use<'a> {
        self.replay().map(|record| {
            let mut record = record?;
            record.writes.retain(|it| !storage::is_residence(&it.key));
            Ok(record)
        })
    }

    fn replay(&self) -> impl Iterator<Item = io::Result<Record>> + use<'a> {
        let (mut head, own) = (self.head.clone(), self.own());
        self.tail().flat_map(move |it| own(it.and_then(|it| Ok(head.take(it)?.1))))
    }

    /// Picks the records of the shard from one of its group.
    fn own(&self) -> impl Fn(io::Result<Option<Record>>) -> Vec<io::Result<Record>> + use<> {
        let Self { group, shard, .. } = *self;
        move |record| match record {
            Ok(record) => {
                let all = record.into_iter().flat_map(|it| sharing::split(group, it));
                all.filter(|it| it.0 == shard).map(|it| Ok(it.1)).collect()
            }
            Err(error) => vec![Err(error)],
        }
    }

    /// All records that its log still has, but for those of deposed activations.
    pub fn history(&self) -> impl Iterator<Item = io::Result<Record>> + use<'a> {
        let mut activation = 0;
        let mut take = move |entry: RaftEntry| {
            let EntryPayload::Normal(proposal) = entry.payload else { return Ok(None) };
            let Proposal::Record(bytes) = proposal else {
                activation = entry.log_id.index();
                return Ok(None);
            };
            let record = Record::decode(&bytes).or(Err(io::ErrorKind::InvalidData))?;
            activation = record.fence.activation.max(activation);
            io::Result::Ok((record.fence.activation == activation).then_some(record))
        };
        let entries = self.entries(self.log.and_then(GroupLog::first_index).unwrap_or(0));
        let own = self.own();
        entries.flat_map(move |it| own(it.and_then(&mut take)))
    }

    /// The entries behind the rows. Those of an earlier term were overruled by an installed snapshot.
    fn tail(&self) -> impl Iterator<Item = io::Result<RaftEntry>> + use<'a> {
        let applied = self.head.applied;
        let entries = self.entries(applied.map_or(0, |it| it.index() + 1));
        entries.take_while(move |it| !it.as_ref().is_ok_and(|it| Some(it.log_id) < applied))
    }

    fn entries(&self, first: u64) -> impl Iterator<Item = io::Result<RaftEntry>> + use<'a> {
        let log = self.log;
        (first..u64::MAX).map_while(move |index| {
            let read = log?.read(index..index + 1, 1).map(|mut it| it.pop()).transpose()?;
            Some(read.and_then(|(_, bytes)| Ok(entry(index, bytes)?)))
        })
    }
}

/// Converts an engine error, without the engine's advice, which is meant for a running node.
fn unread(error: EngineError) -> io::Error {
    let EngineError::Damaged { what, .. } = error else { return io::Error::other(error) };
    io::Error::new(io::ErrorKind::InvalidData, format!("its rows are damaged ({what})"))
}
