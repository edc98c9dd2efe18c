//! Fair scheduling of operations: while the node's threads fall behind, concurrency is limited, and callers take turns by cost.
//!
//! The runtime polls its tasks in the order in which they wake. So each operation that runs delays every step of all
//! others, and of consensus, while one that waits here costs nothing.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use base::limits::network::Network;
use cluster::fair::FairQueue;
use entity::{Id, Problem};
use prometheus::{Counter, IntCounter};
use runtime::costs::{CostProfile, CostSampler, WorkClass};
use tasks::{NodeContext, Shared};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until, timeout};

use crate::problem::OVERLOADED;

/// Minimum window for each core. The window is the [`OperationWeight`] of the operations that one caller may run.
const WINDOW_MIN: usize = 6;

/// Windows that all callers may fill together.
const WINDOWS: usize = 4;

/// Interval at which the window is adjusted.
const TICK: Duration = Duration::from_millis(5);

/// A tick that is later than this halves the window. Otherwise the window grows by an eighth.
const LAG_MAX: Duration = Duration::from_millis(3);

/// Operations count until the end of the epoch in which they started, so a leaderless shard holds no slots for long.
const EPOCH: Duration = Duration::from_millis(500);

/// A caller that has been alone for this duration gets this many windows, for larger batches.
const ALONE: (Duration, usize) = (Duration::from_secs(1), 48);

/// Usual limit of a wait during overload.
const WAIT_MAX: Duration = Duration::from_millis(400);

/// Each core sheds one request in this time at most. Replies and retries pass no admission, so thousands at once would stall
/// all other callers.
const SHED_PERIOD: Duration = Duration::from_micros(2_500);

/// Cost multiplier of bulk work, which gets a correspondingly smaller share while others wait.
const BULK_FACTOR: u32 = 8;

thread_local! {
    /// Whether the operation that is being polled has released its slot.
    static IS_RESTING: Cell<bool> = const { Cell::new(false) };
}

/// Releases the slot of the current operation, which is about to sleep or to wait in another queue.
pub(crate) fn rest() {
    IS_RESTING.set(true);
}

/// The unit of fair sharing, regardless of its number of connections.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum SchedulerFlow {
    Account(Id),
    Key(Id),
    Operator,
    Address(Network),
    /// The background work from an address. An import acts as thousands of accounts.
    Bulk(Network),
}

impl SchedulerFlow {
    fn class(self) -> WorkClass {
        if matches!(self, Self::Bulk(_)) { WorkClass::Bulk } else { WorkClass::Interactive }
    }
}

/// How much of a window an operation takes. A write causes work in the logs and in other shards, also after its reply.
#[derive(Clone, Copy)]
pub(crate) enum OperationWeight {
    Read = 1,
    Write = 2,
}

/// Fair scheduler of the operations of a node.
pub(crate) struct Scheduler {
    context: NodeContext,
    costs: Arc<CostProfile>,
    window_min: usize,
    state: Shared<SchedulerState>,
    pub(crate) waited: Counter,
    pub(crate) refused: IntCounter,
}

struct SchedulerState {
    /// Bounded by the limits of connections. A waiter gets its epoch, or is refused by being dropped.
    queue: FairQueue<SchedulerFlow, (Instant, OperationWeight, oneshot::Sender<Instant>)>,
    /// How many requests of each caller wait.
    waiting: BTreeMap<SchedulerFlow, usize>,
    overload: OverloadDetector,
    window: usize,
    /// When the epoch began, and the weight of its operations that still run.
    epoch: Instant,
    running: BTreeMap<SchedulerFlow, usize>,
    running_sum: usize,
    /// The last caller, and since when it has been the only one.
    last: (SchedulerFlow, Instant),
    is_regulated: bool,
    sampler: CostSampler,
}

/// The epoch in which an operation begins, now or later.
enum StartEpoch {
    Runs(Instant),
    Waits(oneshot::Receiver<Instant>),
}

/// The slot of a running operation.
struct SchedulerSlot<'a> {
    scheduler: &'a Scheduler,
    flow: SchedulerFlow,
    weight: OperationWeight,
    /// None if it runs out of turn.
    epoch: Option<Instant>,
    cost: Duration,
}

/// A queued request with its arrival time, until it is served or refused.
struct QueuedRequest<'a>(&'a Scheduler, SchedulerFlow, Option<Instant>);

impl Drop for QueuedRequest<'_> {
    fn drop(&mut self) {
        self.0.state.with(|state| {
            count_down(&mut state.waiting, self.1, 1);
            state.overload.in_vain += usize::from(self.2.is_some_and(|it| it.elapsed() > WAIT_MAX));
        });
    }
}

fn count_down(counts: &mut BTreeMap<SchedulerFlow, usize>, flow: SchedulerFlow, by: usize) {
    match counts.entry(flow) {
        Entry::Occupied(mut count) if *count.get() > by => *count.get_mut() -= by,
        Entry::Occupied(count) => {
            count.remove();
        }
        Entry::Vacant(_) => {}
    }
}

impl Scheduler {
    pub(crate) fn new(context: NodeContext, costs: Arc<CostProfile>, cores: usize) -> Arc<Self> {
        let (now, window_min) = (Instant::now(), WINDOW_MIN * cores.max(2));
        let state = Shared::new(SchedulerState {
            queue: FairQueue::default(),
            waiting: BTreeMap::new(),
            overload: OverloadDetector::default(),
            window: window_min,
            epoch: now,
            running: BTreeMap::new(),
            running_sum: 0,
            last: (SchedulerFlow::Operator, now),
            is_regulated: false,
            sampler: CostSampler::default(),
        });
        let waited = Counter::new(
            "roost_admission_wait_seconds_total",
            "Time that requests have waited for their turn.",
        );
        let refused = IntCounter::new(
            "roost_admission_refused_total",
            "Requests that were refused before their turn.",
        );
        let (waited, refused) = (waited.expect("a sound name"), refused.expect("a sound name"));
        Arc::new(Self { context, costs, window_min, state, waited, refused })
    }

    /// Starts an operation when it is its caller's turn, and charges the caller for its poll time. One without a
    /// deadline continues a request, so it starts late instead of being refused.
    pub(crate) async fn run<T, F: Future<Output = Result<T, Problem>>>(
        self: &Arc<Self>,
        flow: SchedulerFlow,
        weight: OperationWeight,
        deadline: Option<Instant>,
        operation: impl FnOnce() -> F,
    ) -> Result<T, Problem> {
        let epoch = match self.state.with(|it| it.enter(flow, weight, Instant::now())) {
            StartEpoch::Runs(epoch) => Some(epoch),
            // Boxed to keep the future small for operations that start at once.
            StartEpoch::Waits(turn) => Box::pin(self.wait(flow, turn, deadline)).await?,
        };
        let mut place =
            SchedulerSlot { scheduler: self, flow, weight, epoch, cost: Duration::ZERO };
        let mut running = pin!(operation());
        poll_fn(|cx| {
            let began = Instant::now();
            IS_RESTING.set(false);
            let polled = running.as_mut().poll(cx);
            place.cost += began.elapsed();
            if IS_RESTING.get() {
                place.leave();
            }
            polled
        })
        .await
    }

    async fn wait(
        self: &Arc<Self>,
        flow: SchedulerFlow,
        turn: oneshot::Receiver<Instant>,
        deadline: Option<Instant>,
    ) -> Result<Option<Instant>, Problem> {
        if !self.state.with(|it| std::mem::replace(&mut it.is_regulated, true)) {
            self.context.spawn(Arc::clone(self).regulate());
        }
        let began = Instant::now();
        let mut wait = QueuedRequest(self, flow, Some(began));
        // The rest of the time is for the operation itself.
        let limit = deadline.map_or(WAIT_MAX, |it| (it - began) * 3 / 4);
        let epoch = timeout(limit, turn).await.ok().and_then(Result::ok);
        wait.2.take();
        self.waited.inc_by(began.elapsed().as_secs_f64());
        self.costs.note_wait(self.context.now(), flow.class(), began.elapsed());
        if epoch.is_some() || deadline.is_none() {
            self.state.with(|it| it.overload.served += 1);
            return Ok(epoch);
        }
        Err(self.refuse())
    }

    /// Refuses a request before its authentication, if too many callers would have their turn first.
    pub(crate) fn check_room(&self) -> Result<(), Problem> {
        let is_full = self.state.with(|it| it.overload.refuses(it.waiting.len()));
        if is_full { Err(self.refuse()) } else { Ok(()) }
    }

    fn refuse(&self) -> Problem {
        self.refused.inc();
        OVERLOADED.because("Overloaded: too many requests wait. Nothing happened; try again later.")
    }

    /// Adjusts the window and sheds overload, until the node has had little to do for an epoch.
    async fn regulate(self: Arc<Self>) {
        let (mut busy_at, mut is_active) = (Instant::now(), true);
        while is_active {
            let due = Instant::now() + TICK;
            sleep_until(due).await;
            let now = Instant::now();
            self.state.with(|state| {
                if now - due > LAG_MAX {
                    state.window = self.window_min.max(state.window / 2);
                } else if !state.queue.is_empty() {
                    state.window += state.window / 8;
                }
                if state.overload.is_on() {
                    let limit =
                        WAIT_MAX.max(EPOCH * state.overload.epochs_to_hold(state.queue.len()));
                    let periods = (TICK + (now - due)).as_micros() / SHED_PERIOD.as_micros();
                    let left = Cell::new(periods * (self.window_min / WINDOW_MIN) as u128);
                    let take = || left.replace(left.get().saturating_sub(1)) > 0;
                    state.queue.shed(|it| now - it.0 > limit && take());
                }
                state.dispatch(now);
                if !state.queue.is_empty() || state.running_sum > self.window_min {
                    busy_at = now;
                } else if now - busy_at > EPOCH {
                    (state.is_regulated, state.window, is_active) = (false, self.window_min, false);
                }
            });
        }
    }
}

impl SchedulerState {
    /// Takes a slot and returns its epoch, or else joins the queue.
    fn enter(&mut self, flow: SchedulerFlow, weight: OperationWeight, now: Instant) -> StartEpoch {
        if self.last.0 != flow {
            // A caller that was alone may hold more slots than the window now allows.
            if self.running_sum > self.window && self.window(now) > self.window {
                self.begin_epoch(now);
            }
            self.last = (flow, now);
        }
        // Queued operations get the free slots first, so this one overtakes none of them.
        self.dispatch(now);
        let window = self.window(now);
        if self.running_sum / WINDOWS < window && self.running.get(&flow) < Some(&window) {
            self.occupy(flow, weight);
            return StartEpoch::Runs(self.epoch);
        }
        *self.waiting.entry(flow).or_default() += 1;
        let (sender, turn) = oneshot::channel();
        self.queue.push(flow, (now, weight, sender));
        self.overload.queued += 1;
        StartEpoch::Waits(turn)
    }

    fn window(&self, now: Instant) -> usize {
        let own = || self.queue.of(self.last.0).map_or(0, std::collections::VecDeque::len);
        let is_alone = now - self.last.1 > ALONE.0 && own() == self.queue.len();
        if is_alone { ALONE.1 * self.window } else { self.window }
    }

    fn begin_epoch(&mut self, now: Instant) {
        self.overload.begin_epoch();
        // An epoch is identified by its start time, which must differ even if the clock stands still.
        let epoch = now.max(self.epoch + Duration::from_nanos(1));
        (self.epoch, self.running, self.running_sum) = (epoch, BTreeMap::new(), 0);
    }

    fn occupy(&mut self, flow: SchedulerFlow, weight: OperationWeight) {
        *self.running.entry(flow).or_default() += weight as usize;
        self.running_sum += weight as usize;
    }

    /// Assigns free slots to queued operations.
    fn dispatch(&mut self, now: Instant) {
        if now - self.epoch >= EPOCH {
            self.begin_epoch(now);
        }
        let window = self.window(now);
        while self.running_sum / WINDOWS < window
            && let Some((flow, (_, weight, turn))) =
                self.queue.pop(|it| self.running.get(&it) < Some(&window))
        {
            if turn.send(self.epoch).is_ok() {
                self.occupy(flow, weight);
            }
        }
    }
}

impl Drop for SchedulerSlot<'_> {
    fn drop(&mut self) {
        self.leave();
    }
}

impl SchedulerSlot<'_> {
    /// Frees the slot, and charges the cost so far.
    fn leave(&mut self) {
        let (epoch, cost) = (self.epoch.take(), std::mem::take(&mut self.cost));
        let Scheduler { context, costs, state, .. } = self.scheduler;
        let sample = state.with(|state| {
            if Some(state.epoch) == epoch {
                count_down(&mut state.running, self.flow, self.weight as usize);
                state.running_sum -= self.weight as usize;
            }
            if !state.queue.is_empty() {
                let factor = if self.flow.class() == WorkClass::Bulk { BULK_FACTOR } else { 1 };
                state.queue.charge(self.flow, factor * cost);
                state.dispatch(Instant::now());
            }
            state.sampler.add(cost)
        });
        let Some(millis) = sample else { return };
        let caller = match self.flow {
            SchedulerFlow::Account(id) => format!("account {id}"),
            SchedulerFlow::Key(id) => format!("key {id}"),
            SchedulerFlow::Operator => "operator".to_owned(),
            SchedulerFlow::Address(address) => format!("address {address}"),
            SchedulerFlow::Bulk(address) => format!("bulk work of {address}"),
        };
        costs.add(context.now(), "gateway", caller, None, millis);
    }
}

impl fmt::Debug for Scheduler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Scheduler")
    }
}

/// The number of requests in an epoch that counts as a sign of overload.
const REQUESTS_MIN: usize = 32;

/// The queue has to grow in this many consecutive epochs. A burst ends sooner, and clients that wait for their
/// responses keep its length constant.
const EPOCHS_MIN: u32 = 4;

/// Most requests that leave the queue for each one that is served.
const TURNOVER_MAX: usize = 4;

/// Distinguishes sustained overload from a burst, by the behaviour of the scheduler's queue in each epoch.
#[derive(Default)]
pub(crate) struct OverloadDetector {
    /// Requests that have joined the queue.
    pub(crate) queued: usize,
    /// Requests that have begun after a wait.
    pub(crate) served: usize,
    /// Requests that were refused at once, or abandoned by their clients after a long wait. Many of them signal an
    /// overload immediately.
    pub(crate) in_vain: usize,
    served_before: usize,
    bad_epochs: u32,
}

impl OverloadDetector {
    pub(crate) fn is_on(&self) -> bool {
        self.bad_epochs >= EPOCHS_MIN || self.in_vain >= REQUESTS_MIN
    }

    /// Whether a request behind `ahead` others is refused at once, because it would wait for a third of an epoch. A
    /// late refusal costs more, and a client that gives up first opens a new connection.
    pub(crate) fn refuses(&mut self, ahead: usize) -> bool {
        let is_refused = self.is_on() && ahead > REQUESTS_MIN.max(self.served_before / 3);
        self.in_vain += usize::from(is_refused);
        is_refused
    }

    /// The least wait before a refusal, in a queue of this length. It paces clients that retry at once.
    pub(crate) fn epochs_to_hold(&self, length: usize) -> u32 {
        let leaving = TURNOVER_MAX * REQUESTS_MIN.max(self.served_before);
        u32::try_from(length / leaving).unwrap_or(u32::MAX)
    }

    pub(crate) fn begin_epoch(&mut self) {
        let bad_epochs = if self.in_vain >= REQUESTS_MIN {
            EPOCHS_MIN
        } else if self.queued >= self.served + REQUESTS_MIN {
            self.bad_epochs.saturating_add(1)
        } else {
            0
        };
        *self = Self { served_before: self.served, bad_epochs, ..Self::default() };
    }
}

#[cfg(test)]
mod tests {
    use futures::future::{join_all, pending};
    use tasks::ClockDrift;
    use tokio::sync::Semaphore;
    use tokio::time::{advance, sleep};

    use super::*;

    const LONG: Duration = Duration::from_secs(10);

    fn scheduler() -> Arc<Scheduler> {
        Scheduler::new(NodeContext::new(1, ClockDrift::default()), Arc::default(), 2)
    }

    /// Sends 600 requests with a gap between them to a node that does 100 a second. Checks the waits of another caller,
    /// and returns how many were refused.
    async fn refusals_of_flood(gap: Duration) -> u64 {
        const WORK: Duration = Duration::from_millis(10);
        let (scheduler, core) = (scheduler(), Semaphore::new(1));
        let request = async |account| {
            let work = async || {
                let _core = core.acquire().await;
                // Timers are late, as behind a busy thread.
                advance(WORK).await;
                Ok(())
            };
            let began = Instant::now();
            scheduler
                .run(
                    SchedulerFlow::Account(Id(account)),
                    OperationWeight::Write,
                    Some(began + LONG),
                    work,
                )
                .await
                .map(|()| began.elapsed())
        };
        let light = async {
            for _ in 0..20 {
                let took = request(2).await.unwrap();
                assert!(took <= 20 * WORK, "{took:?}");
            }
        };
        let began = Instant::now();
        let greedy = async |number: u32| {
            sleep_until(began + gap * number).await;
            request(1).await
        };
        let (flood, ()) = tokio::join!(join_all((0..600).map(greedy)), light);
        let refused = flood.iter().filter(|it| it.as_ref().is_err_and(|it| it.class == OVERLOADED));
        assert_eq!(refused.count() as u64, scheduler.refused.get());
        scheduler.refused.get()
    }

    #[tokio::test(start_paused = true)]
    async fn a_burst_waits_and_a_lasting_overload_is_shed() {
        assert_eq!(refusals_of_flood(Duration::ZERO).await, 0);
        let refused = refusals_of_flood(Duration::from_micros(4_500)).await;
        assert!((100..400).contains(&refused), "{refused}");
    }

    #[tokio::test(start_paused = true)]
    async fn shedding_begins_as_soon_as_clients_give_up() {
        let scheduler = scheduler();
        let request = |number| {
            let run = scheduler.run(
                SchedulerFlow::Operator,
                OperationWeight::Write,
                Some(Instant::now() + LONG),
                pending::<Result<(), _>>,
            );
            timeout(if number % 2 == 0 { EPOCH } else { 2 * EPOCH }, run)
        };
        let busy_thread = async {
            for _ in 0..100 {
                advance(2 * TICK).await;
            }
        };
        tokio::join!(join_all((0..200).map(request)), busy_thread);
        assert!(scheduler.refused.get() > 50, "{}", scheduler.refused.get());
    }

    #[tokio::test(start_paused = true)]
    async fn a_newcomer_waits_neither_for_long_polls_nor_for_a_caller_that_was_alone() {
        for (accounts, rests) in [(100, true), (1, false)] {
            let scheduler = scheduler();
            let ask = async |account| {
                scheduler
                    .run(
                        SchedulerFlow::Account(Id(account)),
                        OperationWeight::Write,
                        None,
                        async || Ok(()),
                    )
                    .await
            };
            ask(0).await.unwrap();
            sleep(LONG).await;
            let slow = async || {
                rests.then(rest);
                sleep(LONG).await;
                Ok(())
            };
            let others = (0..200).map(|it| {
                scheduler.run(
                    SchedulerFlow::Account(Id(it % accounts)),
                    OperationWeight::Write,
                    None,
                    slow,
                )
            });
            let newcomer = async {
                sleep(TICK).await;
                ask(1_000).await
            };
            tokio::join!(join_all(others), newcomer).1.unwrap();
            assert!(scheduler.waited.get() < 1e-9, "beside {accounts} accounts");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn operations_that_only_wait_all_begin_soon() {
        let (scheduler, began) = (scheduler(), Instant::now());
        let poll = async || {
            sleep(LONG).await;
            Ok(())
        };
        let polls = (0..2_000).map(|it| {
            scheduler.run(
                SchedulerFlow::Account(Id(it % 2)),
                OperationWeight::Write,
                Some(began + LONG),
                poll,
            )
        });
        assert!(join_all(polls).await.iter().all(Result::is_ok));
        assert!(began.elapsed() < LONG + EPOCH, "{:?}", began.elapsed());
        assert!(!scheduler.state.with(|it| it.is_regulated));
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_runs_twice_as_many_reads_as_writes() {
        for (weight, expected) in [(OperationWeight::Write, 6), (OperationWeight::Read, 12)] {
            let (scheduler, begun) = (scheduler(), Cell::new(0));
            let operation = || {
                begun.set(begun.get() + 1);
                pending::<Result<(), _>>()
            };
            let all =
                (0..20).map(|_| scheduler.run(SchedulerFlow::Operator, weight, None, operation));
            timeout(TICK / 2, join_all(all)).await.unwrap_err();
            assert_eq!(begun.get(), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn bulk_work_gets_a_small_share_and_never_starves() {
        let (scheduler, now) = (scheduler(), Instant::now());
        let bulk = SchedulerFlow::Bulk(Network::of_client([127, 0, 0, 1].into()));
        for flow in [bulk, SchedulerFlow::Operator].repeat(100) {
            scheduler.state.with(|it| {
                it.queue.push(flow, (now, OperationWeight::Write, oneshot::channel().0));
            });
        }
        // Without a window, only this test takes from the queue.
        scheduler.state.with(|it| it.window = 0);
        let turns = (0..90).filter(|_| {
            let (flow, (_, weight, _)) = scheduler.state.with(|it| it.queue.pop(|_| true)).unwrap();
            drop(SchedulerSlot { scheduler: &scheduler, flow, weight, epoch: None, cost: TICK });
            flow == bulk
        });
        let count = turns.count();
        assert!((9..=11).contains(&count), "{count}");
    }

    #[test]
    fn overload_begins_after_lasting_growth_and_ends_with_the_refusals() {
        let mut overload = OverloadDetector::default();
        for _ in 0..EPOCHS_MIN {
            assert!(!overload.refuses(10_000));
            (overload.queued, overload.served) = (900, 300);
            overload.begin_epoch();
        }
        assert_eq!([900, 6_000].map(|it| overload.epochs_to_hold(it)), [0, 5]);
        assert!(!overload.refuses(100) && (0..600).all(|_| overload.refuses(101)));
        overload.begin_epoch();
        assert!(overload.is_on());
        overload.begin_epoch();
        assert!(!overload.is_on());
    }
}
