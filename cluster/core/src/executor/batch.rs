//! The open record, and the records in flight.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use entity::Time;

use crate::envelope::Parcel;
use crate::record::Write;
use crate::reply::InternalReply;
use crate::slots::ShardId;
use crate::storage;
use crate::stream::{ChangeMark, Publication};
use crate::trace::Trace;

/// The open record: the accumulated effects of the commands since the last proposal.
#[derive(Debug, Default)]
pub(super) struct OpenRecord {
    /// Rows in the order of writing.
    pub(super) writes: Vec<Write>,
    /// Time of the first reply to an internal command, and the row that stores all such replies.
    replies: Option<(Time, Vec<u8>)>,
    /// Messages by receiving shard, in the order of sending.
    pub(super) parcels: BTreeMap<ShardId, Vec<Parcel>>,
    /// Trace contexts of the sampled messages, by receiving shard and index.
    pub(super) traces: BTreeMap<ShardId, Vec<(u32, Trace)>>,
    /// Stream items that followers get once the record has committed.
    pub(super) publications: Vec<Publication>,
    /// Entities that have changed, if a node follows them.
    pub(super) changed: Vec<ChangeMark>,
    /// How many commands had an effect.
    pub(super) commands: usize,
    /// Approximate size of the record, in bytes.
    pub(super) bytes: usize,
}

impl OpenRecord {
    pub(super) fn is_empty(&self) -> bool {
        self.commands == 0
    }

    /// Adds a write, and returns its index.
    pub(super) fn write(&mut self, key: Bytes, value: Option<Bytes>) -> usize {
        let write = Write { key, value };
        self.bytes += write.bytes();
        self.writes.push(write);
        self.writes.len() - 1
    }

    /// Replaces the value of a row added before.
    pub(super) fn rewrite(&mut self, index: usize, value: Bytes) {
        let write = &mut self.writes[index];
        self.bytes -= write.bytes();
        write.value = Some(value);
        self.bytes += write.bytes();
    }

    /// Stores a reply. Returns the time that is the key of its row.
    pub(super) fn reply(&mut self, reply: &InternalReply) -> Time {
        let (first, row) = self.replies.get_or_insert_with(|| (reply.at, Vec::new()));
        let before = row.len();
        reply.add_to(row);
        self.bytes += row.len() - before;
        *first
    }

    /// Takes out the row of replies, if there are any.
    pub(super) fn take_replies(&mut self) -> Option<Write> {
        let (first, row) = self.replies.take()?;
        Some(Write { key: storage::replies_inside(first), value: Some(row.into()) })
    }

    /// Adds a message that continues a trace, if there is one.
    pub(super) fn send_traced(&mut self, to: ShardId, parcel: Parcel, trace: Option<Trace>) {
        if let Some(trace) = trace {
            let index = self.parcels.get(&to).map_or(0, Vec::len);
            let index = u32::try_from(index).expect("far fewer parcels than that");
            self.traces.entry(to).or_default().push((index, trace));
            self.bytes += size_of::<(u32, Trace)>();
        }
        self.send(to, parcel);
    }

    /// Adds a message.
    pub(super) fn send(&mut self, to: ShardId, parcel: Parcel) {
        /// Lengths, tags and the sender's address.
        const OVERHEAD_BYTES: usize = 64;
        let targets: usize = parcel.targets.iter().map(|target| target.len() + 8).sum();
        let refused = parcel.refused.as_ref().map_or(0, |refused| refused.body.len());
        self.bytes +=
            OVERHEAD_BYTES + parcel.from.key.len() + parcel.body.len() + targets + refused;
        self.parcels.entry(to).or_default().push(parcel);
    }
}

/// Records proposed and not yet known to have committed.
#[derive(Debug, Default)]
pub(super) struct CommitPipeline {
    /// Number of the last record proposed.
    pub(super) proposed: u64,
    /// Number of the last record known to have committed.
    pub(super) committed: u64,
    /// Whether the open record waits for the ledger.
    pub(super) is_gathering: bool,
    records: VecDeque<InFlightRecord>,
}

/// The actions that wait for the commit of one record.
#[derive(Debug)]
pub(super) struct InFlightRecord {
    pub(super) sequence: u64,
    pub(super) publications: Vec<Publication>,
    pub(super) changed: Vec<ChangeMark>,
    /// Envelopes that may then be sent: receiver, number.
    pub(super) sent: Vec<(ShardId, u64)>,
    /// Inbound links that the record advances: sender, number of the last fully handled envelope.
    pub(super) handled: Vec<(ShardId, u64)>,
}

impl CommitPipeline {
    /// How many records are in flight.
    pub(super) fn count(&self) -> u64 {
        self.proposed - self.committed
    }

    /// Notes that a record is proposed.
    pub(super) fn push(&mut self, record: InFlightRecord) {
        self.proposed = record.sequence;
        self.records.push_back(record);
    }

    /// Removes and returns the committed records. Records commit in order, so one completion covers all earlier ones.
    pub(super) fn committed(&mut self, sequence: u64) -> impl Iterator<Item = InFlightRecord> {
        self.committed = self.committed.max(sequence);
        let count = self.records.partition_point(|record| record.sequence <= sequence);
        self.records.drain(..count)
    }
}
