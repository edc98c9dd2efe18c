//! Event loop of a shard that this node leads: feeds requests and messages to the executor, and sends
//! its outputs.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cluster::executor::{
    CommandAdmission, Executor, ExecutorInput, ExecutorOutput, ExecutorSetup, ExecutorStatus,
    HandlerMonitor,
};
use cluster::ledger::Ledger;
use cluster::meta::ClusterMetadata;
use cluster::request::{EntityRequest, RequestKind, ShardFailure, ShardResponse, Trace};
use cluster::slots::{ShardId, Shards};
use cluster::stream::{Positions, StreamId, StreamLengths};
use cluster::transport::NodeId;
use engine::EngineBackPressure;
use entity::registry::EncodedOutcome;
use entity::{Caller, Data, EntityAddress, Key, Kind, Query, Release, Time};
use raft::group::RaftGroup;
use tasks::{BlockingPool, Moment, Stopwatch};
use tokio::sync::{mpsc, oneshot, watch};

use crate::asker::ReplyHandle;
use crate::clock::{ClockSlew, WallClock};
use crate::costs::{CostProfile, CostSampler, ShardWorkers};
use crate::disk::DiskMonitor;
use crate::follow::subscribers::{
    ShardSubscribers, ShardUpdateFrame, SubscriberPoll, SubscriberPollResponse,
};
use crate::ledgers::OpenLedger;
use crate::tracer::Tracer;

/// Capacity of a shard's input queue. Above it requests are refused, and envelopes are resent later.
pub const INBOX_MAX: usize = 8_192;

/// Most inputs dequeued before the executor runs.
const ITEMS_TURN: usize = 1_024;

/// Longest sleep: bounds how late a jump of the clock is noticed.
const SLEEP_MAX: Duration = Duration::from_millis(500);

/// Sleep while nothing is due. Stored replies expire meanwhile.
const IDLE_SLEEP: Duration = Duration::from_secs(10);

/// How long inputs wait for a shard to start serving. Requests are then refused with a definite outcome: a shard that
/// cannot be opened must not look like one that is slow.
const OPENING_MAX: Duration = Duration::from_millis(100);

pub enum ShardInput {
    /// A request, the handle for its answer, and the deadline for starting it.
    Request(EntityRequest, ReplyHandle, Moment),
    /// Input from another shard, or a change of subscriptions.
    Input(ExecutorInput),
    /// Requests the status of the executor.
    Status(oneshot::Sender<ExecutorStatus>),
    /// See [`Executor::suspend`] and [`Executor::saving_steps`].
    Suspend(oneshot::Sender<(bool, u64)>),
    /// A subscriber's poll. The response is none if the session is unknown.
    Watch(NodeId, SubscriberPoll, oneshot::Sender<Option<SubscriberPollResponse>>),
}

/// Sender of a leader shard's input queue. Clones share state.
#[derive(Clone, Debug)]
pub struct ShardInbox(mpsc::Sender<ShardInput>);

pub enum ShardOutput {
    /// To another shard.
    Output(ExecutorOutput),
    /// To a subscribed node.
    Frame(NodeId, ShardUpdateFrame),
}

/// Receives the output of a shard.
pub type OutputSink = Arc<dyn Fn(ShardOutput) + Send + Sync>;

/// One activation of a shard on this node, with all that it needs to run.
pub struct ShardActivation {
    pub setup: ExecutorSetup,
    /// The metadata, for its splits and its pause.
    pub metadata_updates: watch::Receiver<Arc<ClusterMetadata>>,
    pub group: RaftGroup,
    pub clock: Arc<dyn WallClock>,
    pub outlet: OutputSink,
    pub disk: Arc<DiskMonitor>,
    /// Takes the shard's spans.
    pub tracer: Arc<Tracer>,
    /// Runs slow handlers.
    pub handlers: BlockingPool,
    /// Detects handlers that crash or hang.
    pub monitor: Option<Arc<dyn HandlerMonitor>>,
    /// Takes the time of all handlers.
    pub costs: Arc<CostProfile>,
    /// See [`Executor::wind_down`].
    pub is_winding_down: Arc<AtomicBool>,
}

/// Why an activation has ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ActivationEnd {
    /// The node may have lost the shard.
    Lost,
    /// A split has changed the slots of the shard. The next activation can begin at once.
    Split,
}

impl ShardInbox {
    pub fn new() -> (Self, mpsc::Receiver<ShardInput>) {
        let (sender, receiver) = mpsc::channel(probe::knob!(InboxItems, INBOX_MAX));
        (Self(sender), receiver)
    }

    /// Suspends the volatile entities for a while. Returns whether the activation may end, and its steps of saving. None
    /// if it has ended.
    pub(crate) async fn suspend(&self) -> Option<(bool, u64)> {
        let (sender, receiver) = oneshot::channel();
        self.0.send(ShardInput::Suspend(sender)).await.ok()?;
        receiver.await.ok()
    }

    /// Enqueues an item. A refused request is answered.
    ///
    /// # Errors
    ///
    /// `Overloaded` if the queue is full, `Moved` if the shard has left this node.
    pub fn send(&self, item: ShardInput) -> Result<(), ShardFailure> {
        if probe::buggify!(InboxRefuses) {
            return Err(refused(item, ShardFailure::Overloaded));
        }
        self.0.try_send(item).map_err(|error| match error {
            mpsc::error::TrySendError::Full(item) => {
                probe::sometimes!(InboxFull);
                refused(item, ShardFailure::Overloaded)
            }
            mpsc::error::TrySendError::Closed(item) => refused(item, ShardFailure::Moved),
        })
    }
}

impl PartialEq for ShardInbox {
    fn eq(&self, other: &Self) -> bool {
        self.0.same_channel(&other.0)
    }
}

/// Refuses an item, which has had no effect.
fn refused(item: ShardInput, failure: ShardFailure) -> ShardFailure {
    if let ShardInput::Request(_, reply_handle, _) = item {
        reply_handle.send(ShardResponse::Failure(failure.clone()), Time::default());
    }
    failure
}

/// Refuses the queued inputs of a shard that has left this node. None of them has had an effect.
pub(crate) fn reject_all(items: &mut mpsc::Receiver<ShardInput>) {
    items.close();
    while let Ok(item) = items.try_recv() {
        refused(item, ShardFailure::Moved);
    }
}

/// Event loop of a running activation.
struct ShardEventLoop {
    life: ShardActivation,
    executor: Executor,
    waiting: PendingReplyHandles,
    audience: ShardSubscribers,
    began: Moment,
    slew: ClockSlew,
}

/// Reply handles of unanswered requests.
#[derive(Default)]
struct PendingReplyHandles {
    last: u64,
    reply_handles: BTreeMap<u64, ReplyHandle>,
    watchers: BTreeMap<u64, PositionsWaiter>,
}

/// A subscriber that waits for stream offsets.
struct PositionsWaiter {
    node: NodeId,
    session: u64,
    sender: oneshot::Sender<Option<SubscriberPollResponse>>,
}

impl ShardActivation {
    /// Runs the shard until this node loses it. Requests that wait then are answered: the shard has moved, or the
    /// outcome is unknown.
    pub(crate) async fn live(
        self,
        open: OpenLedger,
        items: &mut mpsc::Receiver<ShardInput>,
    ) -> ActivationEnd {
        let OpenLedger { mut ledger, notifier, rows } = open;
        let mut metadata_updates = self.metadata_updates.clone();
        metadata_updates.mark_changed();
        let context = self.group.context().clone();
        let (finished, mut results) = mpsc::unbounded_channel();
        let (mut executor, began) = (Executor::new(self.setup.clone()), context.now());
        executor.set_monitor(self.monitor.clone());
        executor.set_workers(Box::new(ShardWorkers {
            shard: self.setup.shard,
            group: self.group.clone(),
            rows,
            threads: self.handlers.clone(),
            finished,
            began,
            registry: Arc::clone(&self.setup.registry),
            costs: Arc::clone(&self.costs),
            sampler: CostSampler::default(),
            step: Stopwatch::start(),
        }));
        let (waiting, audience, slew) = Default::default();
        let mut running = ShardEventLoop { life: self, executor, waiting, audience, began, slew };
        let opened = began + probe::knob!(OpeningPatience, OPENING_MAX);
        // One timer for all waits: postponing it takes no lock.
        let mut timer = pin!(context.sleep_until(opened));
        loop {
            if metadata_updates.has_changed().unwrap_or(false) {
                running.learn(&metadata_updates.borrow_and_update());
            }
            while let Ok((result, took)) = results.try_recv() {
                running.executor.finish(result, took);
            }
            running.step(&mut *ledger);
            let is_over = running.dispatch_outputs();
            if is_over || probe::buggify!(LifeEnds) {
                let has_split = running.executor.has_split();
                return if has_split { ActivationEnd::Split } else { ActivationEnd::Lost };
            }
            if running.executor.has_work() && running.executor.is_serving() {
                running.take_ready(items);
                // Lets other tasks on this thread run.
                tokio::task::yield_now().await;
                continue;
            }
            let now = context.now();
            let opening = opened - now;
            let takes = running.executor.is_serving() || opening.is_zero();
            let sleep = if takes { running.sleep() } else { opening };
            timer.as_mut().reset(context.instant(now + sleep));
            probe::sometimes!(OpeningAwaited, !takes && !items.is_empty());
            tokio::select! {
                biased;
                () = notifier.notified() => {}
                item = items.recv(), if takes => {
                    let Some(item) = item else { return ActivationEnd::Lost };
                    running.executor.admit_only(running.life.admission());
                    running.update_time();
                    running.take(item);
                    running.take_ready(items);
                }
                Some((result, took)) = results.recv() => running.executor.finish(result, took),
                Ok(()) = metadata_updates.changed() => metadata_updates.mark_changed(),
                () = &mut timer => {}
            }
        }
    }

    fn admission(&self) -> CommandAdmission {
        if self.disk.is_full() {
            CommandAdmission::Freeing
        } else if self.group.engine().pressure() == EngineBackPressure::None {
            CommandAdmission::All
        } else {
            CommandAdmission::None
        }
    }
}

impl ShardEventLoop {
    fn step(&mut self, ledger: &mut dyn Ledger) {
        if self.life.is_winding_down.load(Ordering::Relaxed) {
            self.executor.wind_down();
        }
        let now = self.update_time();
        self.executor.admit_only(self.life.admission());
        self.executor.step(ledger, now);
        self.trace(now);
    }

    fn learn(&mut self, metadata: &ClusterMetadata) {
        self.executor.hold_wake_ups(metadata.is_paused);
        if let Some(directory) = metadata.directory() {
            let splitting = metadata.splitting().map(|(parent, _)| parent);
            self.executor.input(ExecutorInput::Splits { directory, splitting });
        }
    }

    /// Gives the executor the current time, and returns it.
    fn update_time(&mut self) -> Time {
        let (cluster_time, moment) = (self.life.clock.now(), self.life.group.context().now());
        let now = self.slew.now(cluster_time, moment);
        self.executor.set_now(now);
        let shard_time = self.executor.time();
        if !self.slew.follow(shard_time, now, moment) {
            return now;
        }
        tracing::warn!(
            shard = self.life.setup.shard.0,
            ahead_seconds = shard_time.since(cluster_time).as_secs(),
            "the time of a shard is in the future; it runs at half speed until the clocks catch up"
        );
        self.executor.set_now(shard_time);
        shard_time
    }

    fn trace(&self, now: Time) {
        tracing::trace!(node = self.life.group.member().node, ?now, status = ?self.executor.status());
    }

    fn sleep(&self) -> Duration {
        let now = self.life.group.context().now();
        let time = self.slew.now(self.life.clock.now(), now);
        let due = self.executor.next_step().map(|at| at.since(time));
        let frames = self.audience.due().map(|at| at - now);
        let (due, max) = (due.into_iter().chain(frames).min(), probe::knob!(ShardSleep, SLEEP_MAX));
        due.map_or(IDLE_SLEEP, |due| due.clamp(Duration::from_millis(1), max))
    }

    /// Forwards the executor's output. Returns whether the activation is over.
    fn dispatch_outputs(&mut self) -> bool {
        let (mut is_over, now) = (false, self.life.group.context().now());
        while let Some(output) = self.executor.output() {
            match output {
                ExecutorOutput::Answer { ticket, answer } => self.answer(ticket, answer),
                ExecutorOutput::Ended => is_over = true,
                ExecutorOutput::Published(publication) => self.audience.published(publication, now),
                ExecutorOutput::Changed(mark) => self.audience.changed(mark, now),
                ExecutorOutput::Envelope { .. } | ExecutorOutput::Acknowledge { .. } => {
                    (self.life.outlet)(ShardOutput::Output(output));
                }
            }
        }
        let spans = self.executor.take_spans();
        if !spans.is_empty() {
            self.life.tracer.record(spans);
        }
        for (node, frame) in self.audience.leaving(now) {
            (self.life.outlet)(ShardOutput::Frame(node, frame));
        }
        is_over
    }

    fn take_ready(&mut self, items: &mut mpsc::Receiver<ShardInput>) {
        for _ in 0..probe::knob!(TurnItems, ITEMS_TURN) {
            if probe::buggify!(TurnEndsEarly) {
                return;
            }
            let Ok(item) = items.try_recv() else { return };
            self.take(item);
        }
    }

    fn take(&mut self, item: ShardInput) {
        match item {
            ShardInput::Request(request, reply_handle, begin_by) => {
                let ticket = self.waiting.ticket();
                self.waiting.reply_handles.insert(ticket, reply_handle);
                self.executor.request(ticket, request, begin_by - self.began);
            }
            ShardInput::Input(input) => self.executor.input(input),
            ShardInput::Status(sender) => {
                // The caller may have gone.
                sender.send(self.executor.status()).ok();
            }
            ShardInput::Suspend(sender) => {
                sender.send((self.executor.suspend(), self.executor.saving_steps())).ok();
            }
            ShardInput::Watch(node, watch, sender) => self.watch(node, watch, sender),
        }
    }

    /// Handles a subscriber's poll. Reads the offsets through the executor's queue, so that earlier publications are
    /// sent first.
    fn watch(
        &mut self,
        node: NodeId,
        watch: SubscriberPoll,
        sender: oneshot::Sender<Option<SubscriberPollResponse>>,
    ) {
        let now = self.life.group.context().now();
        let Some(inputs) = self.audience.watch(node, &watch, now) else {
            // The caller may have gone.
            sender.send(None).ok();
            return;
        };
        for input in inputs {
            self.executor.input(input);
        }
        let ticket = self.waiting.ticket();
        let watcher = PositionsWaiter { node, session: watch.session, sender };
        self.waiting.watchers.insert(ticket, watcher);
        let request = positions(self.life.setup.shard, watch.follow);
        self.executor.input(ExecutorInput::Request { ticket, request });
    }

    fn answer(&mut self, ticket: u64, answer: ShardResponse) {
        tracing::trace!(ticket, ?answer);
        if let Some(reply_handle) = self.waiting.reply_handles.remove(&ticket) {
            if !probe::buggify!(AnswerLost) {
                reply_handle.send(answer, self.executor.time());
            }
        } else if let Some(watcher) = self.waiting.watchers.remove(&ticket) {
            self.confirm(watcher, answer);
        }
    }

    /// Answers a subscriber's poll.
    fn confirm(
        &mut self,
        PositionsWaiter { node, session, sender }: PositionsWaiter,
        answer: ShardResponse,
    ) {
        let lasts = match answer {
            ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) => {
                StreamLengths::decode(&bytes).ok()
            }
            ShardResponse::Outcome(EncodedOutcome::Refusal(_)) | ShardResponse::Failure(_) => None,
        };
        // Without an answer nothing was confirmed, and the subscriber polls again.
        if let Some(StreamLengths { lasts }) = lasts {
            let sent = self.audience.close(node, session);
            sender.send(sent.map(|sent| SubscriberPollResponse { sent, lasts })).ok();
        }
    }
}

impl PendingReplyHandles {
    fn ticket(&mut self) -> u64 {
        self.last += 1;
        self.last
    }
}

/// Builds the query for the last offsets of some streams.
fn positions(shard: ShardId, streams: Vec<StreamId>) -> EntityRequest {
    let body = Positions { streams }.encoded(Release::NEWEST);
    let to = EntityAddress { kind: Shards::TAG, key: shard.to_bytes() };
    let (caller, verb, tag) = (Caller::Operator, RequestKind::Query, Positions::TAG);
    EntityRequest { to, caller, verb, tag, body, trace: Trace::default() }
}
