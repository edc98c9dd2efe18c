//! Lane: sends the batches of one node to one partition, one at a time, and holds its blocked calls.
//!
//! Two commands under way could overtake each other, and one for each connection would take a Raft record each. Blocked
//! calls wait here too, so that nothing is popped for a client that has gone, and they try again before later commands.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use entity::{Data, Problem};
use futures::{StreamExt, TryStreamExt, stream};
use gateway::problem::ProblemEffect;
use resp::request::{RespCall, split_call};
use resp::{RespReply, RespVersion};
use runtime::follow::StreamReaderEvent;
use stores::stores::Signals;
use stores::stores::api::{
    BatchError, BatchResult, BatchUnit, Binary, BlockedOnKeys, ChunkedBytes, KeyReadySignal,
    REPLY_BYTES_MAX, Read, ReadChunk, Ready, Run, RunFreeing, Stage, Store, StoreBatch,
    StorePartitionId, StoreSizeLimit, UnitMode, UnitOutcome,
};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};

use crate::errors::{self, OUTCOME_UNKNOWN, RedisErrorText, TRY_AGAIN};
use crate::statistics::{UnitTrace, nanos_of_outcomes};
use crate::store::{DEADLINE, StoreBackend, next_event, run_long, run_until};

/// Most bytes of the units of a batch, within the limit of a command.
const BATCH_BYTES_MAX: usize = 60_000;

/// With this many busy connections, a lane waits for those that it has just answered (group commit). Otherwise they
/// would split into two groups that take turns, each with a record of its own.
const BUSY_JOBS_MIN: usize = 8;

/// Longest such wait. It is at most half the time of the last batch.
const LINGER_MAX: Duration = Duration::from_millis(2);

/// Pause before a batch is sent again that has met a lock or an overloaded shard.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(5);

/// Poll interval for the blocked calls of a volatile partition: a new leader does not know that there are any.
const VOLATILE_PERIOD: Duration = Duration::from_secs(2);

/// The outcomes of the calls of a job, in order.
pub(crate) type CallOutcomes = Vec<Result<UnitOutcome, RedisErrorText>>;

/// The result of a batch, and the batch itself, which holds the calls of its work items.
type BatchOutcome = (Result<Result<BatchResult, BatchError>, Problem>, StoreBatch);

/// A connection's request to a lane.
pub(crate) enum LaneRequest {
    Run(LaneJob),
    /// A client with a blocked call has gone.
    Abandoned,
}

/// Units of one connection, which run in order. A unit that may block is a job of its own.
pub(crate) struct LaneJob {
    works: VecDeque<PendingUnit>,
    outcomes: CallOutcomes,
    /// Size of the outcomes in bytes. The memory budget counts them only once the connection has them.
    held_bytes: usize,
    deadline: Instant,
    reply: oneshot::Sender<CallOutcomes>,
    /// Alive while its client waits.
    interest: Weak<()>,
    pub(crate) wait: Option<BlockedCall>,
}

struct PartitionLane {
    backend: Arc<StoreBackend>,
    partition: StorePartitionId,
    /// Names the lane in the signals of its batches.
    sender: u64,
    /// Counts batches and blocked calls.
    counter: u64,
    queue: VecDeque<LaneJob>,
    /// Most units of the next batch. It follows how many the partition has done at once.
    units_max: usize,
    waiters: BlockedCalls,
    signals: Option<mpsc::Receiver<StreamReaderEvent>>,
    polled_at: Instant,
    /// When the partition last made progress on a batch. Jobs that wait behind its work do not time out.
    answered_at: Instant,
    /// The number of jobs that the next batch waits for, and the deadline of that wait.
    linger: (usize, Instant),
}

impl LaneJob {
    pub(crate) fn new(
        works: Vec<PendingUnit>,
        deadline: Instant,
        interest: Weak<()>,
    ) -> (Self, oneshot::Receiver<CallOutcomes>) {
        let ((reply, coming), outcomes) = (oneshot::channel(), Vec::with_capacity(works.len()));
        (
            Self {
                works: works.into(),
                outcomes,
                held_bytes: 0,
                deadline,
                reply,
                interest,
                wait: None,
            },
            coming,
        )
    }

    fn is_abandoned(&self) -> bool {
        self.interest.strong_count() == 0
    }

    fn add(&mut self, outcome: UnitOutcome) {
        if let UnitOutcome::Reply(reply) = &outcome {
            self.held_bytes += reply.size();
        } else if let UnitOutcome::Replies { replies, .. } = &outcome {
            self.held_bytes += replies.0.len();
        }
        self.outcomes.push(Ok(outcome));
    }

    /// Fails all calls that have not run yet.
    pub(crate) fn fail(&mut self, error: &str) {
        self.works.iter_mut().for_each(|it| _ = it.error.get_or_insert_with(|| error.to_owned()));
    }
}

/// Runs a lane until its store has no connection.
pub(crate) async fn run(
    backend: Arc<StoreBackend>,
    partition: StorePartitionId,
    mut orders: mpsc::UnboundedReceiver<LaneRequest>,
) {
    let sender =
        u64::from_le_bytes(*backend.gateway.driver.ports.secret().first_chunk().expect("32 bytes"));
    let (queue, waiters, polled_at) = (VecDeque::new(), BlockedCalls::default(), Instant::now());
    let mut lane = PartitionLane {
        backend,
        partition,
        sender,
        counter: 0,
        queue,
        units_max: usize::MAX,
        waiters,
        signals: None,
        polled_at,
        answered_at: polled_at,
        linger: (0, polled_at),
    };
    loop {
        let timer = lane.timer();
        let (is_gathered, until) = (lane.queue.len() >= lane.linger.0, lane.linger.1);
        tokio::select! {
            biased;
            event = next_event(&mut lane.signals) => lane.on_event(event),
            order = orders.recv() => match order {
                Some(LaneRequest::Run(job)) => lane.queue.push_back(job),
                Some(LaneRequest::Abandoned) => lane.waiters.drop_abandoned(),
                None => return,
            },
            () = async { sleep_until(timer.unwrap_or(lane.polled_at)).await }, if timer.is_some_and(|it| lane.queue.is_empty() || it <= Instant::now()) => lane.time_out(),
            () = async { if !is_gathered { sleep_until(until).await } }, if !lane.queue.is_empty() => lane.turn(&orders).await,
        }
    }
}

impl PartitionLane {
    fn timer(&self) -> Option<Instant> {
        let is_polled = self.partition.is_volatile || self.signals.is_none();
        let poll =
            (is_polled && !self.waiters.is_empty()).then(|| self.polled_at + VOLATILE_PERIOD);
        self.waiters.next_timeout().into_iter().chain(poll).min()
    }

    fn time_out(&mut self) {
        let now = Instant::now();
        while let Some(mut job) = self.waiters.take_timed_out(now) {
            let (is_resp3, mut null) = (job.works.drain(..).any(|it| it.unit.is_resp3), Vec::new());
            RespReply::NullArray
                .write(if is_resp3 { RespVersion::Resp3 } else { RespVersion::Resp2 }, &mut null);
            job.wait = None;
            drop(job.reply.send(vec![Ok(UnitOutcome::Reply(ChunkedBytes::inline(null)))]));
        }
        if self.timer().is_some_and(|it| it <= now) {
            self.polled_at = now;
            self.wake(&[KeyReadySignal::ALL]);
        }
    }

    fn on_event(&mut self, event: Option<StreamReaderEvent>) {
        match event {
            Some(StreamReaderEvent::Item(_, bytes)) => match Ready::decode(&bytes) {
                Ok(ready) if ready.sender == self.sender => {}
                Ok(ready) => self.wake(&ready.signals),
                Err(_) => self.wake(&[KeyReadySignal::ALL]),
            },
            Some(StreamReaderEvent::Silence) => {}
            Some(StreamReaderEvent::Begin(_) | StreamReaderEvent::Gap(_)) => {
                self.wake(&[KeyReadySignal::ALL]);
            }
            None => {
                self.signals = None;
                self.wake(&[KeyReadySignal::ALL]);
            }
        }
    }

    fn wake(&mut self, signals: &[KeyReadySignal]) {
        for mut job in self.waiters.wake(signals).into_iter().rev() {
            job.deadline = Instant::now() + DEADLINE;
            self.queue.push_front(job);
        }
    }

    /// Answers the jobs at the front that have nothing left to run. A blocked call that ends wakes the next one for its keys,
    /// which may have more.
    fn settle(&mut self) {
        let now = Instant::now();
        while let Some(job) = self.queue.front_mut() {
            job.deadline = job.deadline.max(self.answered_at + DEADLINE);
            if job.deadline <= now || job.is_abandoned() {
                job.fail(TRY_AGAIN);
            }
            if job.held_bytes > REPLY_BYTES_MAX {
                job.fail(&format!("TRYAGAIN more than {REPLY_BYTES_MAX} bytes of replies wait in the pipeline; nothing has happened"));
            }
            while let Some(work) = job.works.pop_front_if(|it| it.error.is_some()) {
                job.outcomes.extend(std::iter::repeat_n(work.error, work.count).flatten().map(Err));
            }
            let Some(job) = self.queue.pop_front_if(|it| it.works.is_empty()) else { return };
            self.finish(job);
        }
    }

    fn finish(&mut self, LaneJob { outcomes, reply, wait, .. }: LaneJob) {
        let marks = wait.map_or_default(|it| it.marks);
        self.wake(
            &marks.into_iter().map(|mark| KeyReadySignal { mark, count: 1 }).collect::<Vec<_>>(),
        );
        drop(reply.send(outcomes));
    }

    /// The works that come next, as far as they can run.
    fn works(&mut self) -> impl Iterator<Item = &mut PendingUnit> {
        let jobs = self.queue.iter_mut().take_while(|it| !it.is_abandoned());
        jobs.flat_map(|it| &mut it.works).take_while(|it| it.error.is_none())
    }

    /// Runs one batch.
    async fn turn(&mut self, orders: &mpsc::UnboundedReceiver<LaneRequest>) {
        self.linger.0 = 0;
        self.settle();
        let Some(deadline) = self.queue.front().map(|it| it.deadline) else { return };
        let (mut units, mut bytes, mut writes, units_max) =
            (Vec::new(), 0, self.partition.is_volatile, self.units_max);
        for work in self.works().take(units_max) {
            bytes += work.unit.calls.size();
            if bytes > BATCH_BYTES_MAX && !units.is_empty() {
                break;
            }
            writes |= work.writes;
            units.push(BatchUnit { calls: std::mem::take(&mut work.unit.calls), ..work.unit });
        }
        let (count, began, batch) = (units.len(), Instant::now(), self.batch(units));
        let (sent, batch) =
            if writes { self.call(batch, deadline).await } else { self.ask(batch, deadline).await };
        // A client may have disconnected meanwhile, so the units go back to the whole queue, not only to the runnable works.
        for (work, unit) in self.queue.iter_mut().flat_map(|it| &mut it.works).zip(batch.units) {
            work.unit = unit;
        }
        let took = began.elapsed();
        if !matches!(sent, Err(_) | Ok(Err(BatchError::Locked { .. }))) {
            self.answered_at = began + took;
        }
        match sent {
            Ok(Ok(ran)) => {
                let busy = self.queue.len() + orders.len();
                self.distribute(ran, count, took);
                if writes && busy >= BUSY_JOBS_MIN && self.queue.is_empty() {
                    self.linger = (busy - busy / 8, self.answered_at + LINGER_MAX.min(took / 2));
                }
            }
            Ok(Err(refusal)) => self.refused(&refusal, count, took).await,
            Err(problem) => self.failed(&problem, count).await,
        }
        self.settle();
    }

    fn batch(&mut self, units: Vec<BatchUnit>) -> StoreBatch {
        self.counter += 1;
        let budget = self.backend.store.borrow().as_ref().and_then(Store::partition_budget);
        let seed = self.sender.wrapping_mul(2 * self.counter + 1).rotate_left(32);
        StoreBatch { units, budget, seed, sender: self.sender }
    }

    async fn ask(&self, batch: StoreBatch, deadline: Instant) -> BatchOutcome {
        let (partition, read) = (&self.partition, Read { batch, skip_bytes: 0 });
        let ran = run_long(&self.backend.pass, deadline, async |cx| {
            let ran = cx.try_ask(partition, &read).await?;
            ran.iter()
                .filter(|it| it.reads.hits + it.reads.misses > 0)
                .for_each(|it| cx.gather(partition, it.reads));
            Ok(ran)
        })
        .await;
        (ran, read.batch)
    }

    async fn call(&self, batch: StoreBatch, deadline: Instant) -> BatchOutcome {
        let (pass, partition, run) = (&self.backend.pass, &self.partition, Run(batch));
        let ran = run_long(pass, deadline, async |cx| cx.try_call(partition, &run).await).await;
        if !ran.as_ref().is_err_and(|it| it.class.status == 507) {
            return (ran, run.0);
        }
        let run = RunFreeing(run.0);
        let ran = run_long(pass, deadline, async |cx| cx.try_call(partition, &run).await).await;
        (ran, run.0)
    }

    /// The work of a unit of the last batch.
    fn sent_work(&mut self, unit: usize) -> &mut PendingUnit {
        self.queue.iter_mut().flat_map(|it| &mut it.works).nth(unit).expect("it was sent")
    }

    fn distribute(&mut self, ran: BatchResult, sent: usize, took: Duration) {
        let (mut finished, mut done) = (Vec::new(), 0);
        let times = nanos_of_outcomes(&ran.steps, took);
        for (outcome, nanos) in ran.outcomes.into_iter().zip(times) {
            let job = self.queue.front_mut().expect("each unit is of a job");
            let mut work = job.works.pop_front().expect("a job in the queue has work");
            work.record(Some(&outcome), nanos);
            if outcome.count() < work.count {
                work.advance(outcome.count());
                job.works.push_front(work);
                job.add(outcome);
                continue;
            }
            done += 1;
            match outcome {
                UnitOutcome::Blocked(blocked) if work.unit.calls.chunks.is_empty() => {
                    let job = self.queue.pop_front().expect("it was at the front");
                    self.park(job, work, blocked);
                    continue;
                }
                UnitOutcome::Blocked(_) => {
                    job.outcomes.push(Err(errors::of_limit(StoreSizeLimit::BlockedBytes)));
                }
                UnitOutcome::Part { .. } => {
                    unreachable!("no leader replies in parts")
                }
                UnitOutcome::Reply(_) | UnitOutcome::Replies { .. } | UnitOutcome::Watched(_) => {
                    job.add(outcome);
                }
            }
            finished.extend(self.queue.pop_front_if(|it| it.works.is_empty()));
        }
        self.units_max = if done < sent { 2 * done + 8 } else { self.units_max.saturating_mul(2) };
        for job in finished {
            self.finish(job);
        }
        self.wake(&ran.signals);
    }

    fn park(
        &mut self,
        mut job: LaneJob,
        mut work: PendingUnit,
        BlockedOnKeys { marks, timeout_ms, pinned }: BlockedOnKeys,
    ) {
        if job.wait.is_none() {
            let mut calls = &work.unit.calls.inline.0[..];
            let client = BatchUnit::split_client(&mut calls);
            let mut words = split_call(&mut calls).unwrap_or_default();
            for (index, word) in &pinned {
                words[*index as usize] = &word.0;
            }
            let call = RespCall::of(&words).into_bytes();
            let call = client.map(|it| BatchUnit::with_client(it, &call)).unwrap_or(call);
            (work.unit.calls, work.unit.mode) = (ChunkedBytes::inline(call), UnitMode::Retry);
            self.counter += 1;
            let until = Instant::now()
                .checked_add(Duration::from_millis(timeout_ms))
                .filter(|_| timeout_ms > 0);
            job.wait = Some(BlockedCall {
                number: self.counter,
                marks,
                until,
                _counted: Arc::clone(&self.backend.blocked),
            });
        }
        job.works.push_front(work);
        if self.waiters.is_empty() {
            self.polled_at = Instant::now();
        }
        if !job.is_abandoned() {
            self.waiters.park(job);
        }
        if self.signals.is_none() {
            self.signals = self.backend.follow::<Signals>(self.partition.durable());
        }
    }

    /// Handles a refused batch, which has had no effect.
    async fn refused(&mut self, refusal: &BatchError, count: usize, took: Duration) {
        let error = errors::of_refusal(refusal);
        let unit = match *refusal {
            BatchError::Dropped => return self.queue.iter_mut().for_each(|it| it.fail(&error)),
            BatchError::Writes => return self.works().take(count).for_each(|it| it.writes = true),
            // A call must not wait for the locks of later ones.
            BatchError::Locked { unit: 0 } if self.sent_work(0).count > 1 => {
                return self.separate();
            }
            BatchError::Locked { unit: 0 } => return sleep(RETRY_PAUSE).await,
            // The units before it run first.
            BatchError::Locked { unit } => {
                return self.units_max = unit as usize;
            }
            // The first unit of a batch has the most room for its reply.
            BatchError::Limit { unit: unit @ 1.., limit: StoreSizeLimit::ReplyBytes } => {
                return self.units_max = unit.into();
            }
            BatchError::Limit { unit, .. } => unit.into(),
            BatchError::ChunkLost { unit }
            | BatchError::TooLarge { unit }
            | BatchError::TooSlow { unit }
            | BatchError::ScriptMemory { unit }
            | BatchError::Defect { unit } => unit as usize,
        };
        let work = self.sent_work(unit);
        if work.count == 1 {
            work.error = Some(error);
            return work.record(None, took.as_nanos());
        }
        // The refusal concerns one of its calls, which the next attempt finds.
        self.separate();
    }

    /// Splits the queued work into one unit for each call.
    fn separate(&mut self) {
        for job in &mut self.queue {
            job.works = job.works.drain(..).flat_map(PendingUnit::separate).collect();
        }
    }

    async fn failed(&mut self, problem: &Problem, count: usize) {
        let is_unknown = ProblemEffect::of(problem.class) == ProblemEffect::Unknown;
        if !is_unknown && matches!(problem.class.status, 503 | 504) {
            return sleep(RETRY_PAUSE).await;
        }
        let (error, mut left) = (errors::of_problem(problem), count);
        for job in &mut self.queue {
            if left == 0 {
                break;
            }
            for work in job.works.iter_mut().take(left).filter(|it| it.writes || !is_unknown) {
                work.error = Some(error.clone());
            }
            left = left.saturating_sub(job.works.len());
            job.fail(TRY_AGAIN);
        }
        // The batch may have had signals, which this lane would take for known.
        self.wake(&[KeyReadySignal::ALL]);
    }
}

// Work: a unit on its way to a partition. Consecutive calls of one command in a pipeline share a unit, so that they are
// queued, encoded and answered together.

/// Most bytes of the calls that share a unit.
const JOINED_BYTES_MAX: usize = 8_000;

/// A unit that is to run.
pub(crate) struct PendingUnit {
    pub(crate) unit: BatchUnit,
    /// Number of the replies that it owes.
    pub(crate) count: usize,
    /// Whether it is sent as a command.
    pub(crate) writes: bool,
    /// The reason for which it does not run. It is reported after the units before it have run.
    pub(crate) error: Option<RedisErrorText>,
    pub(crate) trace: UnitTrace,
}

impl PendingUnit {
    /// Appends a call, and returns whether there was room for it.
    pub(crate) fn join(&mut self, call: &[u8]) -> bool {
        let has_room = self.unit.calls.bytes() + call.len() <= JOINED_BYTES_MAX;
        if has_room {
            self.unit.calls.inline.0.extend_from_slice(call);
            (self.unit.mode, self.count) = (UnitMode::Pipeline, self.count + 1);
        }
        has_room
    }

    /// Removes the first calls, which have run.
    fn advance(&mut self, count: usize) {
        let bytes: usize = self.unit.pieces().take(count).map(<[u8]>::len).sum();
        self.unit.calls.inline.0.drain(..bytes);
        self.count -= count;
    }

    /// Splits a shared unit into one for each call.
    fn separate(self) -> Vec<Self> {
        if self.count == 1 {
            return vec![self];
        }
        let single = |call| Self {
            unit: BatchUnit {
                calls: ChunkedBytes::inline(call),
                mode: UnitMode::Single,
                ..self.unit
            },
            count: 1,
            writes: self.writes,
            error: self.error.clone(),
            trace: self.trace.clone(),
        };
        self.unit.pieces().map(single).collect()
    }
}

// Blocked calls of one partition on one node. Those for a key are woken in the order in which they have blocked.

/// The state of a job while its call is blocked or retried.
pub(crate) struct BlockedCall {
    /// Sequence number, in the order of blocking.
    pub(crate) number: u64,
    pub(crate) marks: Vec<u64>,
    pub(crate) until: Option<Instant>,
    pub(crate) _counted: Arc<()>,
}

/// The jobs that wait for a signal.
#[derive(Default)]
pub(crate) struct BlockedCalls {
    parked: BTreeMap<u64, LaneJob>,
    by_mark: BTreeSet<(u64, u64)>,
    by_time: BTreeSet<(Instant, u64)>,
}

impl BlockedCalls {
    pub(crate) fn is_empty(&self) -> bool {
        self.parked.is_empty()
    }

    fn park(&mut self, job: LaneJob) {
        let BlockedCall { number, marks, until, .. } =
            job.wait.as_ref().expect("only blocked jobs wait");
        self.by_mark.extend(marks.iter().map(|it| (*it, *number)));
        self.by_time.extend(until.map(|it| (it, *number)));
        self.parked.insert(*number, job);
    }

    /// Takes out the jobs that signals are for, in their order.
    pub(crate) fn wake(&mut self, signals: &[KeyReadySignal]) -> Vec<LaneJob> {
        let mut woken = BTreeMap::new();
        for KeyReadySignal { mark, count } in signals {
            let marks = if *mark == KeyReadySignal::ALL.mark {
                (0, 0)..=(u64::MAX, u64::MAX)
            } else {
                (*mark, 0)..=(*mark, u64::MAX)
            };
            let waiting = self.by_mark.range(marks).take((*count).try_into().unwrap_or(usize::MAX));
            for number in waiting.map(|it| it.1).collect::<Vec<_>>() {
                woken.extend(self.take(number).map(|it| (number, it)));
            }
        }
        woken.into_values().collect()
    }

    /// When the first timeout is.
    fn next_timeout(&self) -> Option<Instant> {
        self.by_time.first().map(|it| it.0)
    }

    /// Takes out a job whose timeout has passed.
    fn take_timed_out(&mut self, now: Instant) -> Option<LaneJob> {
        self.take(self.by_time.first().filter(|it| it.0 <= now)?.1)
    }

    /// Drops the jobs whose clients have gone.
    fn drop_abandoned(&mut self) {
        let abandoned = self.parked.iter().filter(|it| it.1.is_abandoned()).map(|it| *it.0);
        for number in abandoned.collect::<Vec<_>>() {
            self.take(number);
        }
    }

    fn take(&mut self, number: u64) -> Option<LaneJob> {
        let job = self.parked.remove(&number)?;
        let BlockedCall { marks, until, .. } = job.wait.as_ref()?;
        for mark in marks {
            self.by_mark.remove(&(*mark, number));
        }
        until.inspect(|it| _ = self.by_time.remove(&(*it, number)));
        Some(job)
    }
}

// Calls and replies that are too long for a command: they travel as chunks of their partition. Each step has a deadline
// of its own, so a slow network does not make a long value impossible.

/// Chunks that are written at once. The small records of all other clients stand behind them in the log.
const WRITTEN_AT_ONCE: usize = 4;

/// Chunks that are read in one message.
const AT_ONCE: usize = 16;

impl StoreBackend {
    /// Stores the chunks of some calls, and returns the blob that names them.
    pub(crate) async fn stage(
        &self,
        partition: StorePartitionId,
        calls: &[u8],
    ) -> Result<ChunkedBytes, RedisErrorText> {
        let mut chunks = Vec::new();
        let mut blob = ChunkedBytes::of_calls(calls, &mut |bytes| {
            chunks.push(Stage(Binary(bytes.to_vec())));
            Some(chunks.len() as u64 - 1)
        });
        let staging: Vec<_> =
            chunks.into_iter().map(|it| self.stage_chunk(partition, it)).collect();
        let ids: Vec<u64> = stream::iter(staging).buffered(WRITTEN_AT_ONCE).try_collect().await?;
        for chunk in &mut blob.chunks {
            chunk.id = ids[usize::try_from(chunk.id).expect("an index")];
        }
        Ok(blob)
    }

    /// Tries until its deadline: a shard takes no commands while it writes a large one to its tables.
    async fn stage_chunk(
        &self,
        partition: StorePartitionId,
        chunk: Stage,
    ) -> Result<u64, RedisErrorText> {
        let deadline = Instant::now() + DEADLINE;
        loop {
            let staged =
                run_until(&self.pass, deadline, async |cx| cx.call(&partition, &chunk).await).await;
            match staged {
                Err(error) if error == TRY_AGAIN && Instant::now() < deadline => {
                    sleep(RETRY_PAUSE).await;
                }
                staged => return staged,
            }
        }
    }

    /// Appends the bytes of a blob. It fails when a volatile partition has lost them; the command has run then.
    pub(crate) async fn fetch(
        &self,
        partition: StorePartitionId,
        blob: &ChunkedBytes,
        to: &mut Vec<u8>,
    ) -> Result<(), RedisErrorText> {
        let (start, mut pieces) = (to.len(), blob.pieces().collect::<Vec<_>>().into_iter());
        to.reserve(blob.bytes());
        for chunks in blob.chunks.chunks(AT_ONCE) {
            let read = run_until(&self.pass, Instant::now() + DEADLINE, async |cx| {
                let read =
                    cx.ask_many(chunks.iter().map(|it| (partition, ReadChunk(it.id)))).await?;
                Ok(read.into_iter().collect::<Result<Vec<_>, _>>()?)
            });
            let Ok(read) = read.await else {
                to.truncate(start);
                return Err(OUTCOME_UNKNOWN.to_owned());
            };
            for (Binary(chunk), (inline, _)) in read.iter().zip(&mut pieces) {
                to.extend_from_slice(inline);
                to.extend_from_slice(chunk);
            }
        }
        pieces.for_each(|(inline, _)| to.extend_from_slice(inline));
        Ok(())
    }
}
