//! State machine for openraft: checks the fence of each record and applies rows to the engine.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::backup::LogPosition;
use cluster::record::{Fence, Record, RowWrite};
use engine::{
    AppliedMark, ApplyBatch, Engine, EngineBackPressure, EngineError, EngineGroupId, RowChange,
};
use entity::Time;
use futures::{FutureExt, Stream, StreamExt};
use openraft::EntryPayload;
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use tokio::sync::{Notify, RwLock, RwLockWriteGuard, watch};
use tokio::task::coop::consume_budget;

use crate::codec::{
    MalformedBytes, finish, get_log_id, get_membership, get_option, number, put_log_id,
    put_membership, put_option,
};
use crate::commits::ExposedCommit;
use crate::type_config::{
    ApplyVerdict, LogId, OpenraftTypes, Proposal, RaftEntry, RaftMember, RaftSnapshot,
    SnapshotMeta, SnapshotRows, StoredRaftMembership,
};
use tasks::{BlockingPool, NodeContext};

/// Most entries that are applied as one.
const APPLY_ENTRIES_MAX: usize = 512;

/// Most bytes of records that are applied as one, approximately.
const APPLY_BYTES: usize = 4 << 20;

/// The injected delay of a leader's apply. Longer than that of a [commit notification](crate::commits).
const APPLY_DELAY: Duration = Duration::from_millis(50);

/// How often a reader may find the rows changing before it gives up.
const READ_TRIES_MAX: usize = 8;

/// The applied state of a group, apart from its rows.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct AppliedState {
    pub(crate) applied: Option<LogId>,
    pub(crate) membership: StoredRaftMembership,
    /// The current activation and its last record.
    pub fence: Fence,
    /// Time of the last record.
    pub time: Time,
}

/// Callback for every change of the state, called once the change can be read.
pub type ApplyCallback = Arc<dyn Fn(&AppliedChange<'_>) + Send + Sync>;

/// A change of the state of a group.
#[derive(Debug)]
pub struct AppliedChange<'a> {
    pub group: EngineGroupId,
    /// Index of the last entry applied.
    pub applied: u64,
    /// The applied entries, in order; none when a snapshot has replaced everything.
    pub steps: Option<&'a [AppliedRaftEntry]>,
}

/// An entry that was applied.
#[derive(Debug)]
pub struct AppliedRaftEntry {
    pub index: u64,
    /// The term in which it was proposed, and by which member.
    pub reign: (u64, u64),
    /// Result of applying it.
    pub verdict: ApplyVerdict,
    /// The record that took effect, if one did.
    pub record: Option<Record>,
    /// The voters from here on, if it changes the members: two sets in the middle of a change.
    pub voters: Vec<BTreeSet<RaftMember>>,
}

/// The state machine of one group on one node. Clones share state.
#[derive(Clone)]
pub struct GroupStateMachine(Arc<StateMachineInner>);

struct StateMachineInner {
    group: EngineGroupId,
    engine: Arc<dyn Engine>,
    offload: BlockingPool,
    head: watch::Sender<AppliedState>,
    exposed: ExposedCommit,
    watch: ApplyCallback,
    lock: RowsLock,
}

/// Lock that makes reads and changes of the rows mutually exclusive.
///
/// Readers never queue for it. Tokio grants a lock to a waiter before that is polled, so the next apply would wait for
/// the threads of the gateway or of jobs.
struct RowsLock {
    /// Held while rows change; whether the member still may change them.
    is_open: RwLock<bool>,
    released: Notify,
}

struct RowsWriteGuard<'a> {
    is_open: RwLockWriteGuard<'a, bool>,
    /// The last field, so that the lock is free when readers wake.
    _signal: ReleaseSignal<'a>,
}

/// Wakes the waiting readers when it is dropped.
struct ReleaseSignal<'a>(&'a Notify);

impl Drop for ReleaseSignal<'_> {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}

impl RowsLock {
    fn new() -> Self {
        Self { is_open: RwLock::new(true), released: Notify::new() }
    }

    async fn read<R>(&self, read: impl FnOnce() -> R) -> Option<R> {
        // A loop of reads would otherwise never yield.
        consume_budget().await;
        for _ in 0..READ_TRIES_MAX {
            let released = self.released.notified();
            if let Ok(is_open) = self.is_open.try_read() {
                return is_open.then(read);
            }
            released.await;
        }
        None
    }

    async fn write(&self) -> RowsWriteGuard<'_> {
        // A writer keeps readers out while it waits, and may be cancelled then.
        let signal = ReleaseSignal(&self.released);
        let is_open = self.is_open.write().await;
        RowsWriteGuard { is_open, _signal: signal }
    }
}

impl AppliedState {
    fn encode(&self) -> Bytes {
        let mut to = Vec::new();
        put_option(&mut to, self.applied.as_ref(), put_log_id);
        put_membership(&mut to, &self.membership);
        for number in [self.fence.activation, self.fence.sequence, self.time.0] {
            to.extend_from_slice(&number.to_le_bytes());
        }
        to.into()
    }

    /// openraft's metadata for a snapshot of this state.
    pub(crate) fn meta(&self) -> SnapshotMeta {
        let last_membership = self.membership.clone();
        SnapshotMeta { last_log_id: self.applied, last_membership }
    }

    pub(crate) fn decode(mut from: Bytes) -> Result<Self, MalformedBytes> {
        let from = &mut from;
        let (applied, membership) = (get_option(from, get_log_id)?, get_membership(from)?);
        let fence = Fence { activation: number(from)?, sequence: number(from)? };
        let head = Self { applied, membership, fence, time: Time(number(from)?) };
        finish(from)?;
        Ok(head)
    }

    /// The position of the last entry.
    pub fn position(&self) -> LogPosition {
        LogPosition { index: self.index(), fence: self.fence, time: self.time }
    }

    /// The position of the head in a mark, without decoding its members.
    pub(crate) fn position_in(mark: &AppliedMark) -> Result<LogPosition, MalformedBytes> {
        let from = &mut mark.detail.slice(mark.detail.len().saturating_sub(3 * size_of::<u64>())..);
        let fence = Fence { activation: number(from)?, sequence: number(from)? };
        Ok(LogPosition { index: mark.applied, fence, time: Time(number(from)?) })
    }

    pub(crate) fn index(&self) -> u64 {
        self.applied.map_or(0, |it| it.index())
    }

    /// Applies an entry to the head. Returns the verdict, and the record if it takes effect.
    pub(crate) fn take(&mut self, entry: RaftEntry) -> io::Result<(ApplyVerdict, Option<Record>)> {
        self.applied = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Blank => Ok((ApplyVerdict::Nothing, None)),
            EntryPayload::Membership(members) => {
                self.membership = StoredRaftMembership::new(Some(entry.log_id), members);
                Ok((ApplyVerdict::Nothing, None))
            }
            EntryPayload::Normal(Proposal::Claim) => {
                self.fence = Fence { activation: entry.log_id.index(), sequence: 0 };
                Ok((ApplyVerdict::Claimed, None))
            }
            EntryPayload::Normal(Proposal::Record(bytes)) => self.record(&bytes),
        }
    }

    fn record(&mut self, bytes: &Bytes) -> io::Result<(ApplyVerdict, Option<Record>)> {
        let record = Record::decode(bytes)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, format!("{error:?}")))?;
        if !record.follows(self.fence, self.time) && !probe::mutant!(FenceUnchecked) {
            probe::sometimes!(FenceRefused);
            return Ok((ApplyVerdict::Refused, None));
        }
        (self.fence, self.time) = (record.fence, self.time.max(record.time));
        Ok((ApplyVerdict::Accepted, Some(record)))
    }
}

impl GroupStateMachine {
    /// Restores the state of a group from the engine.
    ///
    /// # Errors
    ///
    /// When the mark cannot be read: the group is damaged here.
    pub fn new(
        group: EngineGroupId,
        engine: Arc<dyn Engine>,
        offload: BlockingPool,
        mark: Option<&AppliedMark>,
        watch: ApplyCallback,
    ) -> Result<Self, MalformedBytes> {
        let head = mark.map(|it| AppliedState::decode(it.detail.clone())).transpose()?;
        let head = watch::Sender::new(head.unwrap_or_default());
        let (exposed, lock) = (ExposedCommit::default(), RowsLock::new());
        Ok(Self(Arc::new(StateMachineInner { group, engine, offload, head, exposed, watch, lock })))
    }

    /// The applied state of the group on this node.
    pub fn head(&self) -> AppliedState {
        self.0.head.borrow().clone()
    }

    pub(crate) fn applied(&self) -> Option<LogId> {
        self.0.head.borrow().applied
    }

    pub(crate) fn exposed(&self) -> &ExposedCommit {
        &self.0.exposed
    }

    /// Waits until an entry is applied, or one of a later leader.
    pub(crate) async fn reach(&self, entry: LogId) {
        // Cannot fail: `self` owns the sender.
        self.0.head.subscribe().wait_for(|it| it.applied >= Some(entry)).await.map(drop).ok();
    }

    pub(crate) fn next_apply(&self) -> impl Future<Output = ()> + use<> {
        let mut head = self.0.head.subscribe();
        async move { head.changed().await.unwrap_or_default() }
    }

    /// Marks entries as applied that are not. Only for a mutant.
    pub(crate) fn pretend(&self, applied: Option<LogId>) {
        self.0.head.send_modify(|head| head.applied = head.applied.max(applied));
    }

    /// Runs `read` between two changes of the rows. None if the member has stopped, or the changes leave no gap.
    pub(crate) async fn read<R>(&self, read: impl FnOnce() -> R) -> Option<R> {
        self.0.lock.read(read).await
    }

    /// The member changes no rows from now on. openraft does not wait for an apply under way when it ends.
    pub(crate) async fn close(&self) {
        *self.0.lock.write().await.is_open = false;
    }

    async fn open(&self) -> io::Result<RowsWriteGuard<'_>> {
        let held = self.0.lock.write().await;
        if *held.is_open { Ok(held) } else { Err(io::Error::other("the Raft member has stopped")) }
    }

    async fn apply_batch(&self, batch: Vec<EntryResponder<OpenraftTypes>>) -> io::Result<()> {
        if batch.iter().any(|it| it.1.is_some()) && probe::buggify!(LeaderAppliesLate) {
            tokio::time::sleep(APPLY_DELAY).await;
        }
        let _open = self.open().await?;
        let (inner, mut head) = (&self.0, self.head());
        let (mut steps, mut verdicts) = (Vec::new(), Vec::with_capacity(batch.len()));
        for (entry, responder) in batch {
            let (index, leader) = (entry.log_id.index(), entry.log_id.leader_id);
            let reign = (leader.term, leader.node_id);
            let voters = voters(&entry);
            let (verdict, record) = head.take(entry)?;
            verdicts.push((verdict, responder));
            steps.push(AppliedRaftEntry { index, reign, verdict, record, voters });
        }
        let writes = steps.iter().filter_map(|it| it.record.as_ref()).flat_map(|it| &it.writes);
        let change = |it: &RowWrite| RowChange { key: it.key.clone(), value: it.value.clone() };
        let changes = writes.map(change).collect();
        let (applied, detail) = (head.index(), head.encode());
        let (group, engine) = (inner.group, Arc::clone(&inner.engine));
        // Another thread costs two context switches per record, so only applies that may block on the disk go there.
        let may_wait = engine.pressure() != EngineBackPressure::None;
        let apply = move || engine.apply(vec![(group, ApplyBatch { changes, applied, detail })]);
        // Scans read the rows without the lock.
        inner.exposed.note(head.applied);
        let written = if may_wait { inner.offload.run(apply).await? } else { apply() };
        probe::sometimes!(RowsFull, matches!(written, Err(EngineError::Full)));
        written.map_err(io::Error::other)?;
        inner.head.send_replace(head);
        (inner.watch)(&AppliedChange { group, applied, steps: Some(&steps) });
        send_verdicts(verdicts);
        Ok(())
    }
}

/// The sets of voters that an entry of the write-ahead log makes, if it is sound and changes the members.
pub fn voters_in(index: u64, stored: Bytes) -> Vec<BTreeSet<RaftMember>> {
    crate::codec::entry(index, stored).map_or_default(|it| voters(&it))
}

/// The sets of voters that an entry makes, if it changes the members.
fn voters(entry: &RaftEntry) -> Vec<BTreeSet<RaftMember>> {
    let EntryPayload::Membership(members) = &entry.payload else { return Vec::new() };
    let sets = members.get_joint_config().iter();
    sets.map(|it| it.iter().copied().map(RaftMember::of).collect()).collect()
}

fn send_verdicts(verdicts: Vec<(ApplyVerdict, Option<ApplyResponder<OpenraftTypes>>)>) {
    for (verdict, responder) in verdicts {
        if let Some(responder) = responder {
            responder.send(verdict);
        }
    }
}

/// Waits for the first entry, then takes those that are ready, up to the limits.
async fn next_batch<S>(entries: &mut S) -> io::Result<Vec<EntryResponder<OpenraftTypes>>>
where
    S: Stream<Item = io::Result<EntryResponder<OpenraftTypes>>> + Unpin + Send,
{
    let (mut batch, mut bytes) = (Vec::new(), 0);
    let mut next = entries.next().await;
    while let Some(entry) = next.transpose()? {
        bytes += record_bytes(&entry.0);
        batch.push(entry);
        let is_full = batch.len() >= probe::knob!(ApplyEntries, APPLY_ENTRIES_MAX)
            || bytes >= probe::knob!(ApplyBytes, APPLY_BYTES);
        if is_full || probe::buggify!(AppliedSingly) {
            break;
        }
        next = entries.next().now_or_never().flatten();
    }
    Ok(batch)
}

fn record_bytes(entry: &RaftEntry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(Proposal::Record(bytes)) => bytes.len(),
        EntryPayload::Blank | EntryPayload::Normal(_) | EntryPayload::Membership(_) => 0,
    }
}

impl RaftStateMachine<OpenraftTypes> for GroupStateMachine {
    type SnapshotData = SnapshotRows;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredRaftMembership)> {
        let head = self.head();
        Ok((head.applied, head.membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<OpenraftTypes>>> + Unpin + Send,
    {
        loop {
            let batch = next_batch(&mut entries).await?;
            if batch.is_empty() {
                return Ok(());
            }
            self.apply_batch(batch).await?;
        }
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, _: &SnapshotMeta, rows: SnapshotRows) -> io::Result<()> {
        let _open = self.open().await?;
        let (install, detail) = match rows {
            SnapshotRows::Received { install, detail } => (install, detail),
            // At startup openraft installs the state that the engine already holds.
            SnapshotRows::Here(view) if view.mark().applied <= self.head().index() => return Ok(()),
            SnapshotRows::Here(mut view) => (self.copy(&mut *view)?, view.mark().detail.clone()),
        };
        let head = AppliedState::decode(detail.clone())?;
        let applied = head.index();
        if probe::mutant!(MarkBeforeRows) {
            let (changes, detail) = (Vec::new(), detail.clone());
            let marked = ApplyBatch { changes, applied, detail };
            self.0.engine.apply(vec![(self.0.group, marked)]).map_err(io::Error::other)?;
            self.0.engine.flush().map_err(io::Error::other)?;
            NodeContext::current().sleep(Duration::from_millis(300)).await;
        }
        let installed = self.0.offload.run(move || install.finish(applied, detail)).await?;
        installed.map_err(io::Error::other)?;
        probe::sometimes!(SnapshotInstalled);
        self.0.head.send_replace(head);
        (self.0.watch)(&AppliedChange { group: self.0.group, applied, steps: None });
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<RaftSnapshot>> {
        if self.head().applied.is_none() {
            return Ok(None);
        }
        self.take_snapshot().await.map(Some)
    }
}

/// Rows that are copied at once, in bytes.
const COPY_BYTES: usize = 256 * 1024;

impl GroupStateMachine {
    fn copy(
        &self,
        view: &mut dyn engine::EngineSnapshot,
    ) -> io::Result<Box<dyn engine::SnapshotInstall>> {
        let mut install = self.0.engine.install(self.0.group).map_err(io::Error::other)?;
        while let Some(rows) = view.next_chunk(COPY_BYTES).map_err(io::Error::other)? {
            install.put(rows).map_err(io::Error::other)?;
        }
        Ok(install)
    }

    /// A view of the engine. It need not be durable: openraft never purges by itself, and our purges check durability.
    async fn take_snapshot(&self) -> io::Result<RaftSnapshot> {
        let (group, engine) = (self.0.group, Arc::clone(&self.0.engine));
        let rows = self.0.offload.run(move || engine.snapshot(group)).await?;
        let rows = rows.map_err(io::Error::other)?;
        let detail = rows.mark().detail.clone();
        // Before the first entry there is no mark.
        let head =
            if detail.is_empty() { AppliedState::default() } else { AppliedState::decode(detail)? };
        Ok(RaftSnapshot { meta: head.meta(), snapshot: SnapshotRows::Here(rows) })
    }
}

impl RaftSnapshotBuilder<OpenraftTypes> for GroupStateMachine {
    type SnapshotData = SnapshotRows;

    async fn build_snapshot(&mut self) -> io::Result<RaftSnapshot> {
        self.take_snapshot().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::type_config::LeaderId;

    #[tokio::test]
    async fn a_reader_that_is_not_polled_delays_no_apply() {
        let lock = RowsLock::new();
        let (applying, mut reading) = (lock.write().await, Box::pin(lock.read(|| 7)));
        assert_eq!(reading.as_mut().now_or_never(), None);
        drop(applying);
        assert!(lock.write().now_or_never().is_some());
        assert_eq!(reading.now_or_never(), Some(Some(7)));
    }

    #[tokio::test]
    async fn a_reader_gives_up_if_applies_leave_no_gap() {
        let lock = RowsLock::new();
        let mut reading = Box::pin(lock.read(|| 7));
        for _ in 0..READ_TRIES_MAX {
            let _applying = lock.write().await;
            assert_eq!(reading.as_mut().now_or_never(), None);
        }
        assert_eq!(reading.now_or_never(), Some(None));
    }

    #[test]
    fn engines_know_what_shards_keep_in_memory() {
        let [from, to] = engine::keyspace::passing();
        assert_eq!(cluster::storage::in_memory(), (from.to_vec().into(), to.to_vec().into()));
    }

    #[test]
    fn engines_know_the_prefixes_of_shards() {
        for shard in [0, cluster::meta::api::SHARDS_MAX].map(cluster::slots::ShardId) {
            let prefix =
                cluster::sharing::ShardKeyPrefix::of(cluster::sharing::SHARED_ABOVE + 2, shard);
            assert_eq!(engine::keyspace::split_prefix(prefix.bytes()).0, prefix.bytes());
        }
    }

    #[test]
    fn arbitrary_input_is_a_head_or_refused() {
        let applied = Some(LogId::new(LeaderId { term: 3, node_id: 1 }, 7));
        let fence = Fence { activation: 5, sequence: 2 };
        let head = AppliedState { applied, fence, time: Time(9), ..AppliedState::default() };
        fuzz::target("raft-head").seeds([head.encode()]).run(|bytes| {
            let bytes = Bytes::copy_from_slice(bytes);
            if let Ok(head) = AppliedState::decode(bytes.clone()) {
                assert_eq!(head.encode(), bytes);
            }
        });
    }
}
