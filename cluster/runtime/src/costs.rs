//! Costs: the time that the handlers and operations of a node take, by system, caller and entity. And the waits
//! of each class of work.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use cluster::executor::{DetachedRun, FinishedRun, Workers};
use cluster::limits::STEP_TIME;
use cluster::slots::ShardId;
use entity::registry::Registry;
use entity::transaction::RowSource;
use entity::{Caller, Data, EntityAddress, Release, data};
use raft::group::RaftGroup;
use tasks::{BlockingPool, Moment, Shared, Stopwatch};
use tokio::sync::mpsc;

use crate::host::HostParts;
use crate::rpc::Rpc;

/// The [service](crate::rpc) that answers with a [`CostReport`].
const SERVICE: &str = "node.costs";

/// The seconds that a report covers.
const WINDOW_SECONDS: u64 = 5;

/// Most names in each list of a report.
const NAMES_MAX: usize = 10;

/// Milliseconds by name, for systems, callers and entities.
type CostSums = [BTreeMap<String, u64>; 3];

/// A class of work, the most urgent first.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum WorkClass {
    /// Replication, elections and heartbeats.
    Consensus,
    /// Requests that a person waits for.
    Interactive,
    /// Background work, which gets the remaining time.
    Bulk,
}

impl WorkClass {
    /// The names of all classes, in the order of [`QueueWaits`].
    pub const NAMES: [&str; 3] = ["consensus", "interactive", "bulk"];
}

/// The longest recent wait of each class for its turn, in milliseconds.
pub type QueueWaits = [u64; 3];

/// Systematic sampling: the work that completes a millisecond is charged with all of it. So cheap work needs no name.
#[derive(Debug, Default)]
pub struct CostSampler(Duration);

/// The samples of a node.
#[derive(Debug, Default)]
pub struct CostProfile(Shared<CostSamples>);

#[derive(Default)]
struct CostSamples {
    /// By the beginning of each recent second. A thread adds at most a thousand names to one.
    recent: Vec<(Moment, CostSums)>,
    totals: BTreeMap<&'static str, u64>,
    waits: Vec<(Moment, QueueWaits)>,
    /// By ticket. There is at most one for each thread that runs slow handlers.
    running: BTreeMap<u64, DetachedHandlerRun>,
    last_ticket: u64,
    /// Samples the time that is left to charge when a run ends.
    remainders: CostSampler,
}

/// The names that a handler's time is charged to.
#[derive(Clone)]
pub(crate) struct CostLabels {
    pub(crate) system: &'static str,
    pub(crate) caller: String,
    pub(crate) entity: String,
}

/// A handler that is running beside its shard.
struct DetachedHandlerRun {
    labels: CostLabels,
    began: Moment,
    charged: Duration,
}

/// The highest recent costs, each as a name and milliseconds per second, the highest first.
#[data]
pub struct CostReport {
    pub systems: Vec<(String, u64)>,
    pub callers: Vec<(String, u64)>,
    pub entities: Vec<(String, u64)>,
    pub waits: [u64; 3],
}

impl CostSampler {
    /// Adds the time of some work. Returns the milliseconds to charge it with, if any.
    pub fn add(&mut self, took: Duration) -> Option<u64> {
        self.0 += took;
        let millis = u64::try_from(self.0.as_millis()).ok().filter(|it| *it > 0)?;
        self.0 -= Duration::from_millis(millis);
        Some(millis)
    }
}

impl CostProfile {
    pub fn add(
        &self,
        now: Moment,
        system: &'static str,
        caller: String,
        entity: Option<String>,
        millis: u64,
    ) {
        self.0.with(|CostSamples { recent, totals, .. }| {
            *totals.entry(system).or_default() += millis;
            let names = [system.to_owned(), caller].into_iter().chain(entity);
            for (sums, name) in this_second(recent, now).iter_mut().zip(names) {
                *sums.entry(name).or_default() += millis;
            }
        });
    }

    /// Adds a sample of a handler.
    fn charge(&self, now: Moment, labels: CostLabels, millis: u64) {
        self.add(now, labels.system, labels.caller, Some(labels.entity), millis);
    }

    /// Notes that a handler begins to run beside its shard. Returns the ticket for [`Self::end_run`].
    fn begin_run(&self, began: Moment, labels: CostLabels) -> u64 {
        self.0.with(|it| {
            it.last_ticket += 1;
            it.running.insert(
                it.last_ticket,
                DetachedHandlerRun { labels, began, charged: Duration::ZERO },
            );
            it.last_ticket
        })
    }

    /// Charges the running handlers up to now. A node calls it several times a second.
    pub fn charge_running(&self, now: Moment) {
        let sample = |run: &mut DetachedHandlerRun| {
            let millis = CostSampler::default().add(now - (run.began + run.charged))?;
            run.charged += Duration::from_millis(millis);
            Some((run.labels.clone(), millis))
        };
        let due: Vec<_> = self.0.with(|it| it.running.values_mut().filter_map(sample).collect());
        for (labels, millis) in due {
            self.charge(now, labels, millis);
        }
    }

    /// Ends a run, and charges the part of its time that has not been charged yet.
    fn end_run(&self, now: Moment, ticket: u64, took: Duration) {
        let due = self.0.with(|it| {
            let DetachedHandlerRun { labels, charged, .. } = it.running.remove(&ticket)?;
            Some((labels, it.remainders.add(took.saturating_sub(charged))?))
        });
        if let Some((labels, millis)) = due {
            self.charge(now, labels, millis);
        }
    }

    /// Notes how long some work has waited for its turn.
    pub fn note_wait(&self, now: Moment, class: WorkClass, waited: Duration) {
        let Ok(millis @ 1..) = u64::try_from(waited.as_millis()) else { return };
        self.0.with(|it| {
            let longest = &mut this_second(&mut it.waits, now)[class as usize];
            *longest = millis.max(*longest);
        });
    }

    /// The waits on this node.
    pub fn waits(&self, now: Moment) -> QueueWaits {
        let seconds = self.0.with(|it| it.waits.clone()).into_iter();
        longest(seconds.filter(|it| (now - it.0).as_secs() <= WINDOW_SECONDS).map(|it| it.1))
    }

    /// The milliseconds of each system since the node began.
    pub fn totals(&self) -> BTreeMap<&'static str, u64> {
        self.0.with(|it| it.totals.clone())
    }

    fn report(&self, now: Moment) -> CostReport {
        let recent = self.0.with(|it| it.recent.clone()).into_iter();
        let whole = recent.filter(|it| (1..=WINDOW_SECONDS).contains(&(now - it.0).as_secs()));
        CostReport::of(whole.map(|it| it.1.map(Vec::from_iter)), WINDOW_SECONDS, self.waits(now))
    }
}

impl CostReport {
    /// The sum over all nodes that answer.
    pub async fn gather(rpc: &Rpc) -> Self {
        let reports: Vec<Self> = rpc.gather(SERVICE).await.into_values().flatten().collect();
        let waits = longest(reports.iter().map(|it| it.waits));
        Self::of(reports.into_iter().map(|it| [it.systems, it.callers, it.entities]), 1, waits)
    }

    fn of(
        parts: impl Iterator<Item = [Vec<(String, u64)>; 3]>,
        seconds: u64,
        waits: QueueWaits,
    ) -> Self {
        let mut sums = CostSums::default();
        for (index, list) in parts.flat_map(|it| it.into_iter().enumerate()) {
            for (name, millis) in list {
                *sums[index].entry(name).or_default() += millis;
            }
        }
        let [systems, callers, entities] = sums.map(|sums| {
            let rates = sums.into_iter().map(|(name, millis)| (name, millis / seconds));
            let mut rates: Vec<_> = rates.filter(|it| it.1 > 0).collect();
            rates.sort_by_key(|it| Reverse(it.1));
            rates.truncate(NAMES_MAX);
            rates
        });
        Self { systems, callers, entities, waits }
    }
}

/// The entry of the current second. Those before the window are dropped.
fn this_second<T: Default>(seconds: &mut Vec<(Moment, T)>, now: Moment) -> &mut T {
    if seconds.last().is_none_or(|it| (now - it.0).as_secs() > 0) {
        seconds.retain(|it| (now - it.0).as_secs() <= WINDOW_SECONDS);
        seconds.push((now, T::default()));
    }
    &mut seconds.last_mut().expect("one was added").1
}

fn longest(all: impl Iterator<Item = QueueWaits>) -> QueueWaits {
    all.fold(QueueWaits::default(), |a, b| std::array::from_fn(|class| a[class].max(b[class])))
}

/// Answers with the report of this node.
pub(crate) async fn serve(parts: &HostParts) {
    let report = || parts.costs.report(parts.router.peers().context().now());
    parts.rpc.serve(SERVICE, |_| ready(report().encoded(Release::NEWEST).to_vec())).await;
}

// The executor's port `Workers`, on the clock and the threads of a node.

/// Delay that simulations inject.
const LATE: Duration = Duration::from_millis(15);

/// The workers of one activation.
pub(crate) struct ShardWorkers {
    pub(crate) shard: ShardId,
    pub(crate) group: RaftGroup,
    /// The committed rows, unless they are those of the group.
    pub(crate) rows: Option<Arc<dyn RowSource + Send + Sync>>,
    pub(crate) threads: BlockingPool,
    /// Bounded by the executor's queue.
    pub(crate) finished: mpsc::UnboundedSender<(FinishedRun, Duration)>,
    pub(crate) began: Moment,
    pub(crate) registry: Arc<Registry>,
    pub(crate) costs: Arc<CostProfile>,
    pub(crate) sampler: CostSampler,
    pub(crate) step: Stopwatch,
}

impl Workers for ShardWorkers {
    fn elapsed(&self) -> Duration {
        self.group.context().now() - self.began
    }

    fn start(&self, run: DetachedRun) {
        let (shard, group, rows) = (self.shard, self.group.clone(), self.rows.clone());
        let finished = self.finished.clone();
        let (costs, registry) = (Arc::clone(&self.costs), Arc::clone(&self.registry));
        let work = move || {
            if finished.is_closed() {
                return;
            }
            let (began, stopwatch) = (group.context().now(), Stopwatch::start());
            let labels = labels_of(&registry, run.address(), run.caller());
            let ticket = labels.map(|it| costs.begin_run(began, it));
            let result = match rows {
                Some(rows) => run.run(&*rows),
                None => run.run(&group.rows(shard)),
            };
            let now = group.context().now();
            let took = stopwatch.own_time(now - began);
            if let Some(ticket) = ticket {
                costs.end_run(now, ticket, took);
            }
            // The activation may have ended meanwhile.
            finished.send((result, took)).ok();
        };
        if probe::buggify!(HandlerSlow) {
            let context = self.group.context().clone();
            self.group.context().spawn(async move {
                context.sleep(LATE).await;
                work();
            });
        } else {
            self.threads.start(work);
        }
    }

    fn begin_step(&mut self) {
        self.step = Stopwatch::start();
    }

    fn own_time(&self, took: Duration) -> Duration {
        self.step.own_time(took)
    }

    fn note_wait(&self, waited: Duration) {
        if waited >= STEP_TIME {
            self.costs.note_wait(self.group.context().now(), WorkClass::Interactive, waited);
        }
    }

    fn charge(&mut self, to: &EntityAddress, caller: &Caller, took: Duration) {
        let Some(millis) = self.sampler.add(took) else { return };
        if let Some(labels) = labels_of(&self.registry, to, caller) {
            self.costs.charge(self.group.context().now(), labels, millis);
        }
    }
}

fn labels_of(registry: &Registry, to: &EntityAddress, caller: &Caller) -> Option<CostLabels> {
    let descriptor = registry.kind(to.kind)?;
    let system = descriptor.name.split_once('.').map_or(descriptor.name, |it| it.0);
    let entity = format!("{} {}", descriptor.name, (descriptor.show_key)(&to.key));
    let caller = match caller {
        Caller::Account(id) => format!("account {id}"),
        Caller::Operator => "operator".to_owned(),
        Caller::Anyone => "anonymous".to_owned(),
        Caller::Entity(_) | Caller::Itself => "messages and wake-ups".to_owned(),
    };
    Some(CostLabels { system, caller, entity })
}

#[cfg(test)]
mod tests {
    use tasks::{ClockDrift, NodeContext};

    use super::*;

    #[tokio::test]
    async fn a_rare_costly_caller_ranks_above_a_frequent_cheap_one_and_is_forgotten() {
        let (costs, mut sampler) = (CostProfile::default(), CostSampler::default());
        let began = NodeContext::new(1, ClockDrift::default()).now();
        let at = |millis| began + Duration::from_millis(millis);
        for now in 0..8_000 {
            let rare = (now % 500 == 0).then_some(("rare", 100_000));
            for (name, micros) in rare.into_iter().chain([("frequent", 20)]) {
                if let Some(millis) = sampler.add(Duration::from_micros(micros)) {
                    costs.add(at(now), "chat", name.into(), None, millis);
                }
            }
        }
        let report = costs.report(at(7_999));
        assert_eq!(report.callers, [("rare".into(), 200), ("frequent".into(), 20)]);
        assert_eq!((report.systems, report.entities), (vec![("chat".into(), 220)], vec![]));
        assert_eq!((costs.report(at(14_000)).callers, costs.totals()["chat"]), (vec![], 1_760));
    }

    #[tokio::test]
    async fn a_long_handler_is_charged_while_it_runs_and_only_once() {
        let (costs, began) =
            (CostProfile::default(), NodeContext::new(1, ClockDrift::default()).now());
        let at = |millis| began + Duration::from_millis(millis);
        let labels =
            CostLabels { system: "chat", caller: "operator".into(), entity: "room".into() };
        let ticket = costs.begin_run(began, labels);
        for tick in 1..=140 {
            costs.charge_running(at(tick * 250));
        }
        assert_eq!(costs.report(at(35_000)).entities, [("room".into(), 1_000)]);
        assert_eq!(costs.totals()["chat"], 35_000);

        costs.end_run(at(35_250), ticket, Duration::from_millis(35_250));
        costs.charge_running(at(36_500));
        assert_eq!(costs.report(at(36_500)).entities, [("room".into(), 850)]);
        assert_eq!(costs.totals()["chat"], 35_250);
    }

    #[tokio::test]
    async fn the_longest_wait_of_a_class_counts_until_it_is_old() {
        let (costs, began) =
            (CostProfile::default(), NodeContext::new(1, ClockDrift::default()).now());
        let at = |seconds| began + Duration::from_secs(seconds);
        for (second, class, millis) in [
            (0, WorkClass::Bulk, 90),
            (0, WorkClass::Bulk, 5),
            (3, WorkClass::Bulk, 7),
            (3, WorkClass::Consensus, 2),
        ] {
            costs.note_wait(at(second), class, Duration::from_millis(millis));
        }
        assert_eq!([4, 7, 10].map(|it| costs.waits(at(it))), [[2, 0, 90], [2, 0, 7], [0; 3]]);
    }
}
