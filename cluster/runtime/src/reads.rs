//! Reads from replicas.
//!
//! For less than strong consistency, a node polls the leader of a shard for the time of its last record, four times a
//! second. A replica that has that record has all that had committed before the poll. So freshness is measured by the
//! monotonic clock of one node, and no two clocks are compared.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::executor::{HandlerMonitor, ReplicaSnapshot};
use cluster::meta::backups::RestoreStage;
use cluster::operator::ReadState;
use cluster::request::{EntityRequest, ShardFailure, ShardResponse};
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use entity::{Durability, Time};
use raft::export::ShardReplica;
use raft::group::RaftGroup;
use tasks::{Moment, NodeContext, Shared, Stopwatch};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::host::HostParts;
use crate::node::Node;
use crate::router::Router;
use crate::wire::{NodeMessage, NodeReply};

// The consistency of one request: its level, and what its session has seen.

tokio::task_local! {
    static READS: Option<ReadSession>;
}

/// A weaker consistency level for the reads of a request. Without one they are linearizable.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Consistency {
    /// Reads reflect all commits up to the moment of the token, and so all that the session has written or seen.
    Session(Option<SessionStamp>),
    /// Reads may be stale, optionally by at most this long.
    Eventual(Option<Duration>),
}

/// Session token: a moment in one run of a node, by which everything that the session has seen had committed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SessionStamp {
    /// Random id of that run.
    pub life: u64,
    /// Time since the node started.
    pub micros: u64,
}

/// The reads of one request, whichever code makes them. Clones share state.
#[derive(Clone)]
pub struct ReadSession(Arc<ReadSessionInner>);

struct ReadSessionInner {
    consistency: Consistency,
    life: u64,
    begun: Moment,
    seen: Shared<ObservedReads>,
}

#[derive(Clone, Copy)]
struct ObservedReads {
    /// All that the session has seen had committed by then.
    until: Moment,
    /// The age of the oldest answer.
    age: Duration,
    uses_replicas: bool,
}

impl ReadSession {
    /// A request that has read nothing yet. It reads from leaders, without a cache, until it [allows
    /// replicas](Self::allow_replicas).
    pub fn new(node: &Node, consistency: Consistency) -> Self {
        let (life, begun) = node.life();
        let until = match consistency {
            Consistency::Session(Some(it)) if it.life == life => {
                begun + Duration::from_micros(it.micros)
            }
            // Another node's moment cannot be compared with ours, so the current one is used.
            Consistency::Session(Some(_)) => node.router().peers().context().now(),
            Consistency::Session(None) | Consistency::Eventual(_) => begun,
        };
        let seen = Shared::new(ObservedReads { until, age: Duration::ZERO, uses_replicas: false });
        Self(Arc::new(ReadSessionInner { consistency, life, begun, seen }))
    }

    /// Runs `work` with this request's consistency.
    pub fn scope<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        READS.scope(Some(self.clone()), work)
    }

    /// Runs `work` outside of any request's consistency, for reads whose answers no client sees.
    fn outside<F: Future>(work: F) -> impl Future<Output = F::Output> {
        READS.scope(None, work)
    }

    /// Lets replicas answer the current request, if it needs less than strong consistency. Only for requests that
    /// change nothing, and whose answer is not stored.
    pub fn allow_replicas() {
        Self::current().inspect(|it| it.0.seen.with(|seen| seen.uses_replicas = true));
    }

    /// The token for the next request of the session.
    pub fn stamp(&self) -> SessionStamp {
        let micros = (self.seen().until - self.0.begun).as_nanos().div_ceil(1_000);
        SessionStamp { life: self.0.life, micros: micros.try_into().unwrap_or(u64::MAX) }
    }

    /// Staleness of the oldest answer.
    pub fn age(&self) -> Duration {
        self.seen().age
    }

    pub(crate) fn current() -> Option<Self> {
        READS.try_with(Clone::clone).ok().flatten()
    }

    /// Notes an answer of some age, all of which had committed `until` a moment.
    pub(crate) fn saw(&self, until: Moment, age: Duration) {
        self.0.seen.with(|it| (it.until, it.age) = (it.until.max(until), it.age.max(age)));
    }

    fn consistency(&self) -> Consistency {
        self.0.consistency
    }

    fn seen(&self) -> ObservedReads {
        self.0.seen.with(|it| *it)
    }
}

// Chooses between the nearest replica of a shard and its leader, and serves the replicas of this node.

const SERVICE: &str = "replicas.read";

/// Timeout for the answer of a replica.
const REPLICA_TIMEOUT: Duration = Duration::from_millis(500);

/// Maximum staleness of a replica for session reads. Eventual reads use an older one only if they allow it and no
/// leader answers. So a block or a logout is missed no longer than by the read cache.
pub const FRESH_AGE_MAX: Duration = Duration::from_secs(1);

/// How long an eventual read waits for a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);

/// Serves the reads of this node from replicas where it can.
#[derive(Default)]
pub(crate) struct ReplicaReader {
    freshness: FreshnessPoller,
    strong: StrongReads,
    slow: SlowQueries,
}

/// The answer of a replica.
struct ReplicaReadResult {
    answers: Vec<ShardResponse>,
    /// Time of its last record.
    time: Time,
}

impl ReplicaReader {
    /// Queries entities of one shard, with the consistency that `reads` demands.
    pub(crate) async fn ask(
        &self,
        parts: &HostParts,
        reads: &ReadSession,
        (shard, requests): (ShardId, Vec<EntityRequest>),
        deadline: Moment,
    ) -> Vec<ShardResponse> {
        let (router, seen) = (&parts.router, reads.seen());
        if !seen.uses_replicas || shard == META || parts.fdb.is_some() {
            return router.ask(shard, requests, deadline).await;
        }
        let (context, began) = (router.peers().context(), router.peers().context().now());
        let (after, age_max) = match reads.consistency() {
            Consistency::Session(_) if probe::mutant!(SessionIgnored) => (None, FRESH_AGE_MAX),
            Consistency::Session(_) => (Some(seen.until), FRESH_AGE_MAX),
            Consistency::Eventual(bound) => (None, bound.unwrap_or(Duration::MAX)),
        };
        let complete = |time| self.freshness.of(router, shard, |it| it.complete_until(time));
        let is_fresh = |time| {
            let is_recent = |it: &Moment| began - *it <= age_max.min(FRESH_AGE_MAX);
            complete(time).filter(is_recent) > after
        };
        let take = |ReplicaReadResult { answers, time }, age| {
            probe::sometimes!(ReplicaAnswered);
            let committed = self.freshness.of(router, shard, |it| it.committed_by(time));
            let committed = committed.unwrap_or(context.now());
            reads.saw(if probe::mutant!(SessionNotAdvanced) { seen.until } else { committed }, age);
            answers
        };
        // The time of day is the last resort: it is later than the record by as much as its clock is wrong.
        let age = |time| complete(time).map_or(parts.clock.now().since(time), |it| began - it);

        let is_session = matches!(reads.consistency(), Consistency::Session(_));
        if (is_session || is_fresh(Time::MAX))
            && !self.slow.has_any(&requests, began)
            && let Some(found) = ask_nearest(parts, shard, &requests).await
        {
            if is_fresh(found.time) {
                let age = age(found.time);
                return take(found, age);
            }
            // A session cannot bound the age of a leader's answer, so its next read would need the leader again.
            if is_session && self.freshness.is_last_record(router, shard, found.time).await {
                return take(found, Duration::ZERO);
            }
        }
        if age_max <= FRESH_AGE_MAX {
            return router.ask(shard, requests, deadline).await;
        }
        let mut answers = vec![ShardResponse::Failure(ShardFailure::Moved); requests.len()];
        if !self.freshness.of(router, shard, |it| it.is_leaderless) {
            answers =
                router.ask(shard, requests.clone(), deadline.min(began + LEADER_TIMEOUT)).await;
        }
        if answers.contains(&ShardResponse::Failure(ShardFailure::Moved))
            && let Some(found) = ask_nearest(parts, shard, &requests).await
            && let age = age(found.time)
            && age <= age_max
        {
            return take(found, age);
        }
        answers
    }
}

async fn ask_nearest(
    parts: &HostParts,
    shard: ShardId,
    requests: &[EntityRequest],
) -> Option<ReplicaReadResult> {
    let (router, me) = (&parts.router, parts.router.peers().me());
    let nodes = router.metadata().members(shard).into_iter().map(|it| NodeId(it.node));
    let up = nodes.filter(|it| !parts.health.detector.is_down(*it));
    let node = up.min_by_key(|it| (*it != me, router.round_trip(*it)))?;
    if node == me {
        return read(parts, shard, requests).await;
    }
    let body = NodeMessage::Requests(shard, requests.to_vec(), None).encode();
    let reply = parts.rpc.call(node, SERVICE, body, REPLICA_TIMEOUT).await.ok()?;
    let Ok(NodeReply::Answers(answers, time)) = NodeReply::decode(&reply) else { return None };
    (answers.len() == requests.len()).then_some(ReplicaReadResult { answers, time })
}

/// Answers the queries of other nodes to the replicas of this one.
pub(crate) async fn serve(parts: &HostParts) {
    let answer = async |body: Bytes| {
        let found = match NodeMessage::decode(&body) {
            Ok(NodeMessage::Requests(shard, requests, _)) => read(parts, shard, &requests).await,
            Ok(_) | Err(_) => None,
        };
        found
            .map_or(NodeReply::NotHere(None), |it| NodeReply::Answers(it.answers, it.time))
            .encode()
            .to_vec()
    };
    parts.rpc.serve(SERVICE, answer).await;
}

/// Queries the replica on this node. None if one of the queries needs the leader.
async fn read(
    parts: &HostParts,
    shard: ShardId,
    requests: &[EntityRequest],
) -> Option<ReplicaReadResult> {
    read_group(parts, &parts.router.hosted(shard)?.group?, (shard, requests), None).await
}

/// The parameters of a strong read on a member that has caught up.
#[derive(Clone, Copy)]
struct StrongRead {
    leader_time: Time,
    /// Whether the read covers only one shard.
    is_single: bool,
}

/// Queries a member's rows of a shard, if the shard runs in its group.
async fn read_group(
    parts: &HostParts,
    group: &RaftGroup,
    (shard, requests): (ShardId, &[EntityRequest]),
    strong: Option<StrongRead>,
) -> Option<ReplicaReadResult> {
    let (slow, leader_time) = (&parts.replica_reader.slow, strong.map(|it| it.leader_time));
    let (metadata, monitor) = (parts.router.metadata(), parts.monitor.as_deref());
    // The rows may not have the quarantine yet.
    let faults = monitor.map_or_default(HandlerMonitor::faults);
    if faults.iter().any(|fault| requests.iter().any(|it| it.to == fault.entity)) {
        return None;
    }
    let (directory, home) = (metadata.directory()?, metadata.home(shard));
    let stay = (home.group == group.id()).then(|| ShardReplica {
        group: group.clone(),
        shard,
        epoch: home.epoch,
    })?;
    let ask = || {
        let time = stay.position().ok().filter(|it| !stay.ends_before(*it))?.time;
        let (context, stopwatch) = (group.context(), Stopwatch::start());
        let began = context.now();
        // An earlier reader of the same batch may have found a query slow.
        if strong.is_some_and(|it| !slow.allows(requests, began, it.is_single)) {
            return None;
        }
        let is_late = || {
            let took = context.now() - began;
            took > RUN_MAX && stopwatch.own_time(took) > RUN_MAX
        };
        let replica = ReplicaSnapshot {
            shard,
            rows: &group.rows(shard),
            directory: &directory,
            registry: &parts.registry,
            release: metadata.releases(),
            now: time.max(leader_time.unwrap_or_else(|| parts.clock.now())),
            since: leader_time.and(Some(time)),
            is_late: &is_late,
            monitor,
        };
        let answers = requests.iter().map(|request| {
            let (began, outcome) = (context.now(), replica.ask(request));
            let took = stopwatch.own_time(context.now() - began);
            slow.note(request, began, took, outcome.is_some());
            outcome.map(ShardResponse::Outcome)
        });
        Some(ReplicaReadResult { answers: answers.collect::<Option<_>>()?, time })
    };
    group.read_applied(ask).await?
}

// Strong reads from the replicas of this node, once a [quorum read](raft::quorum_reads) has shown that they are up to date.

/// Longest wait for the local replica, beyond the round trips.
const TIMEOUT: Duration = Duration::from_millis(100);

/// How long reads go to leaders after that timeout.
const LAGGING_FOR: Duration = Duration::from_secs(1);

/// Most queries of one shard. No entry is applied while they run.
const QUERIES_MAX: usize = 128;

/// Strong reads within [`LOAD_PERIOD`] from which a node counts as busy.
const READS_BUSY: u32 = 20;

const LOAD_PERIOD: Duration = Duration::from_millis(10);

/// A member that has caught up, and its leader's time of day.
type CaughtUpMember = (RaftGroup, Time);

/// Brings the members of this node up to date for strong reads.
#[derive(Default)]
struct StrongReads {
    load: Shared<ReadLoad>,
    batches: ReadBatches<Option<CaughtUpMember>>,
    /// Until when the member of each group is not read, because it was late.
    lagging: Arc<Shared<BTreeMap<GroupId, Moment>>>,
}

/// The rate of strong reads.
#[derive(Default)]
struct ReadLoad {
    period_end: Option<Moment>,
    count: u32,
    was_busy: bool,
}

/// The batches of reads that have not begun their quorum read, and whose result is a `T`.
///
/// Each runtime has its own, so that a job which blocks its thread delays no request.
#[derive(Default)]
struct ReadBatches<T>(Shared<Vec<OpenReadBatch<T>>>);

struct OpenReadBatch<T> {
    key: (GroupId, tokio::runtime::Id),
    /// Bounded by the requests that the node has admitted.
    readers: mpsc::UnboundedSender<oneshot::Sender<T>>,
}

impl StrongReads {
    fn is_lagging(&self, id: GroupId, now: Moment) -> bool {
        self.lagging.with(|it| it.get(&id).is_some_and(|until| now < *until))
    }

    /// Waits until the member of a group has all that any client had seen before the call. None if it is late.
    async fn catch_up(
        &self,
        parts: &HostParts,
        id: GroupId,
        is_busy: bool,
    ) -> Option<CaughtUpMember> {
        let round = || {
            let (router, reads) = (parts.router.clone(), parts.quorum_reads.clone());
            let (clock, lagging) = (Arc::clone(&parts.clock), Arc::clone(&self.lagging));
            Box::pin(async move {
                let (context, group) = (router.peers().context(), router.group(id)?);
                let limit = context.true_time(TIMEOUT + 3 * router.round_trip_max(id));
                let Ok(now) = timeout(limit, reads.catch_up(&group, clock.now())).await else {
                    lagging.with(|it| it.insert(id, context.now() + LAGGING_FOR));
                    return None;
                };
                if probe::buggify!(CatchUpLate) {
                    context.sleep(TIMEOUT).await;
                }
                Some((group, now?))
            })
        };
        if !is_busy {
            return round().await;
        }
        self.batches.join(parts.router.peers().context(), id, round).await.ok()?
    }
}

impl ReadLoad {
    /// Counts a read. Returns whether the node is busy in this period, or was in the one before.
    fn note(&mut self, now: Moment) -> bool {
        let busy_count = probe::knob!(BusyReads, READS_BUSY);
        if self.period_end.is_none_or(|end| end <= now) {
            let is_next = self.period_end.is_some_and(|end| now < end + LOAD_PERIOD);
            let was_busy = is_next && self.count >= busy_count;
            *self = Self { period_end: Some(now + LOAD_PERIOD), count: 0, was_busy };
        }
        self.count = self.count.saturating_add(1);
        self.was_busy || self.count >= busy_count
    }
}

impl<T: Clone + Send + 'static> ReadBatches<T> {
    /// The result of a `round` that is first polled after this call. Callers in the same turn of their runtime share
    /// the round.
    fn join<F: Future<Output = T> + Send + 'static>(
        &self,
        context: &NodeContext,
        group: GroupId,
        round: impl FnOnce() -> F,
    ) -> oneshot::Receiver<T> {
        let (key, (reader, result)) = ((group, Handle::current().id()), oneshot::channel());
        let opened = self.0.with(|open| {
            let reader = match open.iter().find(|it| it.key == key) {
                Some(batch) => batch.readers.send(reader).err()?.0,
                None => reader,
            };
            open.retain(|it| !it.readers.is_closed());
            let (readers, joined) = mpsc::unbounded_channel();
            readers.send(reader).ok()?;
            open.push(OpenReadBatch { key, readers });
            Some(joined)
        });
        if let Some(mut joined) = opened {
            let round = round();
            // A task, because any of the readers may be cancelled or not polled.
            context.spawn(async move {
                tokio::task::yield_now().await;
                // A later reader may know of a commit that this round does not see.
                if !probe::mutant!(BegunCatchUpJoined) {
                    joined.close();
                }
                probe::sometimes!(CatchUpShared, joined.len() > 1);
                let found = round.await;
                if probe::mutant!(BegunCatchUpJoined) {
                    joined.close();
                }
                while let Some(reader) = joined.recv().await {
                    reader.send(found.clone()).ok();
                }
            });
        }
        result
    }
}

/// A member that has caught up with its group during an operation.
///
/// Its log orders all that its shards do, so further steps can read them without another round. That ends when the operation
/// learns anything from elsewhere: it might see an effect there, and miss the cause here.
#[derive(Default)]
pub struct CaughtUpReplica(Shared<Option<CaughtUpMember>>);

impl CaughtUpReplica {
    /// The next read has to catch up again.
    pub fn forget(&self) {
        self.0.with(Option::take);
    }

    /// Answers queries to shards that are all in one group on this node. None if their leaders have to.
    pub(crate) async fn ask(
        &self,
        parts: &HostParts,
        asked: &[(ShardId, &[EntityRequest])],
    ) -> Option<Vec<Vec<ShardResponse>>> {
        let (known, metadata) = (self.0.with(Option::take), parts.router.metadata());
        let id = metadata.group_of(asked.first()?.0);
        let known = known.filter(|it| it.0.id() == id);
        let ReplicaReader { strong, slow, .. } = &parts.replica_reader;
        let now = parts.router.peers().context().now();
        let is_busy = known.is_none()
            && (strong.load.with(|it| it.note(now)) || probe::buggify!(SingleShardReadLocally));
        // For a single shard the executor is as fast, because it has the entities in memory, unless many reads share a
        // quorum read.
        let is_single = known.is_none() && asked.len() == 1;
        let is_open = parts.fdb.is_none() && metadata.restore != RestoreStage::Rows;
        let is_stored = |EntityRequest { to, .. }: &EntityRequest| {
            let descriptor = parts.registry.kind(to.kind).filter(|it| (it.is_key)(&to.key));
            descriptor.is_some_and(|it| it.durability(&to.key) == Durability::Durable)
        };
        let is_here = |(shard, requests): &(ShardId, &[EntityRequest])| {
            metadata.group_of(*shard) == id
                && requests.len() <= QUERIES_MAX
                && requests.iter().all(is_stored)
                && slow.allows(requests, now, is_single)
        };
        if (is_single && !is_busy) || !is_open || id == META.0 || !asked.iter().all(is_here) {
            return None;
        }
        if strong.is_lagging(id, now) {
            return None;
        }
        let member = match known {
            Some(known) => known,
            None => strong.catch_up(parts, id, is_busy).await?,
        };
        // Its timer starts only if the read has to wait for an apply.
        let context = parts.router.peers().context();
        let reading = Box::pin(timeout(
            context.true_time(TIMEOUT),
            self.read(parts, member, asked, is_single),
        ));
        reading.await.unwrap_or_else(|_late| {
            strong.lagging.with(|it| it.insert(id, context.now() + LAGGING_FOR));
            None
        })
    }

    async fn read(
        &self,
        parts: &HostParts,
        (group, now): CaughtUpMember,
        asked: &[(ShardId, &[EntityRequest])],
        is_single: bool,
    ) -> Option<Vec<Vec<ShardResponse>>> {
        let strong = Some(StrongRead { leader_time: now, is_single });
        let mut answers = Vec::with_capacity(asked.len());
        for (shard, requests) in asked {
            answers.push(read_group(parts, &group, (*shard, requests), strong).await?.answers);
        }
        probe::sometimes!(ReadLocally);
        self.0.with(|it| *it = Some((group, now)));
        Some(answers)
    }
}

// Slow queries go to the leader, which runs them beside their shard. A replica applies no entry while it runs one.

/// The time from which a query is slow.
const SLOW: Duration = Duration::from_millis(10);

/// The time after which a replica aborts its queries.
const RUN_MAX: Duration = Duration::from_millis(100);

/// A slow query gets at most `1 / PAUSE_FACTOR` of a replica's time.
const PAUSE_FACTOR: u32 = 200;

/// Longest time for which it goes to the leader.
const PAUSE_MAX: Duration = Duration::from_mins(1);

/// About what a replica saves by answering a single query itself. One that takes longer is cheaper for the leader,
/// which need not decode its entity.
const SAVING: Duration = Duration::from_micros(50);

/// The cost of falling back to the leader.
const FALLBACK_COST: Duration = Duration::from_micros(250);

/// Until when leaders answer each query, by kind and tag.
#[derive(Default)]
pub(crate) struct SlowQueries(Shared<BTreeMap<(u16, u16), QueryHistory>>);

#[derive(Default)]
struct QueryHistory {
    slow_until: Option<Moment>,
    /// The cost of its recent runs beyond their [`SAVING`]. A sum, because any one run may have been preempted.
    loss: Duration,
    /// Until when the query goes to the leader if it covers only one shard.
    costly_until: Option<Moment>,
}

impl SlowQueries {
    /// Notes a run on a replica of this node.
    fn note(&self, query: &EntityRequest, began: Moment, took: Duration, is_answered: bool) {
        let pause = |time: Duration| Some(began + PAUSE_MAX.min(PAUSE_FACTOR * time));
        let cost = if is_answered { took } else { took + FALLBACK_COST };
        self.0.with(|all| {
            let history = all.entry((query.to.kind, query.tag)).or_default();
            if took >= SLOW {
                history.slow_until = pause(took);
                return;
            }
            history.loss = (history.loss + cost).saturating_sub(SAVING);
            if history.loss >= SLOW {
                history.costly_until = pause(std::mem::take(&mut history.loss));
            }
        });
    }

    /// Whether a replica may run the queries of a strong read.
    fn allows(&self, queries: &[EntityRequest], now: Moment, is_single: bool) -> bool {
        !self.has_any(queries, now) && (!is_single || self.are_cheap(queries, now))
    }

    fn has_any(&self, queries: &[EntityRequest], now: Moment) -> bool {
        self.any(queries, |it| it.slow_until > Some(now))
    }

    fn are_cheap(&self, queries: &[EntityRequest], now: Moment) -> bool {
        !self.any(queries, |it| it.costly_until > Some(now))
    }

    fn any(&self, queries: &[EntityRequest], is_true: impl Fn(&QueryHistory) -> bool) -> bool {
        self.0.with(|all| {
            queries.iter().any(|it| all.get(&(it.to.kind, it.tag)).is_some_and(&is_true))
        })
    }
}

// Freshness of replicas: the times that the leader of a shard has reported for its last record, and when.

/// Interval between polls of a leader.
const PERIOD: Duration = Duration::from_millis(250);

/// Time without reads after which a leader is no longer polled.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// Answers that are kept of a shard. A replica that is behind all of them is dated by the time of day.
const ANSWERS_MAX: usize = 64;

/// Polls leaders for the time of their last record, to bound the staleness of replicas. Clones share state.
#[derive(Clone, Default)]
struct FreshnessPoller(Arc<Shared<BTreeMap<ShardId, ShardFreshness>>>);

struct ShardFreshness {
    /// Oldest first, each for a different record.
    answers: VecDeque<FreshnessSample>,
    /// Whether the last poll was unanswered.
    is_leaderless: bool,
    read_at: Moment,
}

#[derive(Clone, Copy)]
struct FreshnessSample {
    /// Time of the last record.
    time: Time,
    /// When the first answer with this time came: the record had committed by then.
    known: Moment,
    /// When the last poll with this answer was sent: no later record had committed by then.
    asked: Moment,
}

impl FreshnessPoller {
    /// Calls a closure with the state of a shard, and starts polling its leader.
    fn of<R>(&self, router: &Router, shard: ShardId, look: impl FnOnce(&ShardFreshness) -> R) -> R {
        let context = router.peers().context();
        let read_at = context.now();
        let (found, is_new) = self.0.with(|all| {
            let is_new = !all.contains_key(&shard);
            let new = ShardFreshness { answers: VecDeque::new(), is_leaderless: false, read_at };
            let polled = all.entry(shard).or_insert(new);
            polled.read_at = read_at;
            (look(polled), is_new)
        });
        if is_new {
            context.spawn(self.clone().poll(router.clone(), shard));
        }
        found
    }

    /// Whether a shard has had no record since the one of this time. Queries the leader, unless its last answer already
    /// shows a later record.
    async fn is_last_record(&self, router: &Router, shard: ShardId, time: Time) -> bool {
        let is_quiet =
            |it: &ShardFreshness| it.answers.back().is_some_and(|last| last.time == time);
        let asking = ReadSession::outside(router.query(&shard, &ReadState {}));
        self.of(router, shard, is_quiet) && asking.await.is_some_and(|it| it.time == time)
    }

    async fn poll(self, router: Router, shard: ShardId) {
        let context = router.peers().context();
        loop {
            let asked = context.now();
            let state = router.query(&shard, &ReadState {}).await;
            let known = context.now();
            let is_idle = self.0.with(|all| {
                let polled = all.get_mut(&shard).expect("only this task removes it");
                polled.note(state.map(|it| FreshnessSample { time: it.time, known, asked }));
                known - polled.read_at > IDLE_MAX && all.remove(&shard).is_some()
            });
            if is_idle {
                return;
            }
            context.sleep(PERIOD).await;
        }
    }
}

impl ShardFreshness {
    fn note(&mut self, answer: Option<FreshnessSample>) {
        self.is_leaderless = answer.is_none();
        let Some(answer) = answer else { return };
        match self.answers.back_mut() {
            Some(last) if last.time == answer.time => last.asked = answer.asked,
            Some(_) | None => self.answers.push_back(answer),
        }
        if self.answers.len() > ANSWERS_MAX {
            self.answers.pop_front();
        }
    }

    /// A moment before which every commit is in a replica whose last record has this time.
    fn complete_until(&self, time: Time) -> Option<Moment> {
        let is_applied = |it: &&FreshnessSample| it.time <= time || probe::mutant!(AgeUnderstated);
        self.answers.iter().rfind(is_applied).map(|it| it.asked)
    }

    /// A moment by which all records of such a replica had committed, if one before now is known.
    fn committed_by(&self, time: Time) -> Option<Moment> {
        self.answers.iter().find(|it| it.time >= time).map(|it| it.known)
    }
}

#[cfg(test)]
mod tests {
    use cluster::request::RequestKind;
    use entity::{Caller, EntityAddress};
    use tasks::ClockDrift;

    use super::*;

    fn query(tag: u16) -> EntityRequest {
        let (key, body, trace) = Default::default();
        let to = EntityAddress { kind: 7, key };
        EntityRequest { to, caller: Caller::Anyone, verb: RequestKind::Query, tag, body, trace }
    }

    fn context() -> NodeContext {
        NodeContext::new(1, ClockDrift::default())
    }

    #[tokio::test]
    async fn only_the_slow_query_goes_to_the_leader_and_only_for_a_while() {
        let (slow, now, queries) = (SlowQueries::default(), context().now(), [1, 2].map(query));
        slow.note(&queries[0], now, SLOW / 2, true);
        slow.note(&queries[1], now, SLOW, true);
        assert!(slow.has_any(&queries, now + SLOW) && !slow.has_any(&queries[..1], now));
        assert!(!slow.has_any(&queries, now + PAUSE_FACTOR * SLOW));
        assert!(!slow.allows(&queries, now, false));
    }

    #[tokio::test]
    async fn a_single_query_goes_to_the_leader_if_that_is_cheaper() {
        let (now, queries) = (context().now(), [query(1)]);
        for (took, is_answered, is_cheap) in
            [(SAVING, true, true), (2 * SAVING, true, false), (SAVING, false, false)]
        {
            let slow = SlowQueries::default();
            slow.note(&queries[0], now, SLOW / 2, true);
            (0..200).for_each(|_| slow.note(&queries[0], now, took, is_answered));
            assert_eq!(slow.allows(&queries, now, true), is_cheap, "{took:?} {is_answered}");
            assert!(slow.allows(&queries, now, false));
            assert!(slow.are_cheap(&queries, now + PAUSE_MAX) && !slow.has_any(&queries, now));
        }
    }

    #[tokio::test]
    async fn a_node_is_busy_until_a_period_has_few_reads() {
        let (mut load, now) = (ReadLoad::default(), context().now());
        assert!((1..READS_BUSY).all(|_| !load.note(now)));
        assert!(load.note(now) && load.note(now + LOAD_PERIOD));
        assert!(!load.note(now + 2 * LOAD_PERIOD));
    }

    #[tokio::test(start_paused = true)]
    async fn a_read_shares_no_round_that_has_begun() {
        let (batches, context) = (ReadBatches::<u32>::default(), context());
        let join = |group, number: u32| {
            batches.join(&context, group, || async move {
                tokio::time::sleep(TIMEOUT).await;
                number
            })
        };
        drop(join(1, 1));
        let (second, other_group) = (join(1, 2), join(2, 3));
        context.sleep(TIMEOUT / 2).await;
        let late = join(1, 4);
        assert_eq!([second.await, other_group.await, late.await], [Ok(1), Ok(3), Ok(4)]);

        context.end();
        assert!(join(1, 5).await.is_err());
    }
}
