//! Runs a seed of whole nodes, and makes its report.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::time::Duration;
use std::{fmt, thread};

use probe::{Mutant, ProbeReport, setting};
use simulator::describe;
use tokio::runtime::{Builder, RngSeed};
use tokio::task::{JoinHandle, LocalSet};
use workload::SettledWorld;

use super::cluster::{EVENTS_PER_SECOND_MAX, NodeWorld, NodeWorldPhase};
use super::final_checks::SettledClusterClient;
use super::plan::NodeSeedPlan;
use super::readers;
use super::sockets::workload_state::SocketCounts;
use crate::case::ObservationOptions;
use crate::chance::Rng;
use crate::finding::{Finding, Oracle, Violation, ViolationContext};
use crate::timeline::Timeline;
use crate::workloads::counter::Total;

#[cfg(not(tokio_unstable))]
compile_error!(
    "simulations need --cfg tokio_unstable; a variable RUSTFLAGS replaces the flags of .cargo/config.toml"
);

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct NodeSeedReport {
    pub seed: u64,
    /// Nodes, shards, copies.
    pub shape: (u32, u32, u8),
    /// The hash of all events; missing after a panic.
    pub hash: String,
    /// Messages that arrived.
    pub messages: u64,
    /// Commands and queries of clients.
    pub calls: u64,
    /// Calls whose outcome is unknown.
    pub unknown: u64,
    /// The highest latency of a call during the fault phase.
    pub slowest: Duration,
    pub faults: u64,
    /// Nodes that were killed.
    pub kills: u64,
    /// Entries applied, by all replicas together.
    pub applied: u64,
    /// Leaderships seen in all groups.
    pub leaderships: u64,
    /// Virtual duration of the run.
    pub seconds: u64,
    /// Counts of what happened to connected clients.
    pub sockets: Option<SocketCounts>,
    pub workloads: Vec<&'static str>,
    /// Faults drawn for each class.
    pub events: BTreeMap<&'static str, u64>,
    /// Coverage: the rare states and injection points that were reached.
    pub seen: ProbeReport,
    /// The timeline, if it was recorded.
    pub timeline: Timeline,
    /// The first violation.
    pub violation: Option<Finding>,
}

/// Wall-clock timeout for one seed. A seed that does not end is in a loop.
const TIMEOUT: Duration = Duration::from_mins(10);

/// How long after the last fault a client still waits for an answer.
const ANSWERED_WITHIN: Duration = Duration::from_mins(2);

/// Time for readers to catch up after the cluster has settled.
const READING_MAX: Duration = Duration::from_secs(5);

#[expect(clippy::disallowed_methods, reason = "one world, one thread: nothing in it sees another")]
fn begin(work: impl FnOnce() + Send + 'static) {
    thread::spawn(work);
}

/// Runs a plan to its end in a new thread, so that thread-local state is seeded for this run.
pub fn run(mut plan: NodeSeedPlan, look: ObservationOptions) -> NodeSeedReport {
    // The mutant of `probe::assert_kills` is thread-local.
    let injected = Mutant::ALL.iter().copied().find(|it| setting::is_broken(*it));
    plan.setting.mutant = plan.setting.mutant.or(injected);
    let (seed, shape) = (plan.seed, (plan.nodes, plan.shards, plan.copies));
    let workloads = plan.names();
    let (sender, receiver) = mpsc::channel();
    begin(move || {
        seeded_entropy::seed(seed);
        let _in_force = plan.setting.enforce();
        let ran = catch_unwind(AssertUnwindSafe(|| simulate(plan, look)));
        // The receiver is gone if the seed timed out.
        sender.send(ran.map_err(|panic| describe::panic(&*panic).to_owned())).ok();
    });
    let ran = match receiver.recv_timeout(TIMEOUT) {
        Ok(Ok(report)) => return report,
        Ok(Err(panic)) => Oracle::Panic.finds(panic),
        Err(_) => Oracle::Patience.finds(format!("it does not end within {} s", TIMEOUT.as_secs())),
    };
    NodeSeedReport {
        seed,
        shape,
        hash: "-".to_owned(),
        messages: 0,
        calls: 0,
        unknown: 0,
        slowest: Duration::ZERO,
        faults: 0,
        kills: 0,
        applied: 0,
        leaderships: 0,
        seconds: 0,
        sockets: None,
        workloads,
        events: BTreeMap::new(),
        seen: ProbeReport::default(),
        timeline: Timeline::default(),
        violation: Some(ran),
    }
}

fn simulate(plan: NodeSeedPlan, look: ObservationOptions) -> NodeSeedReport {
    let runtime = Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .rng_seed(RngSeed::from_bytes(&plan.seed.to_le_bytes()))
        .build()
        .expect("a runtime without sockets needs nothing that could be missing");
    let tasks = LocalSet::new();
    let (world, is_whole) = tasks.block_on(&runtime, async {
        let world = NodeWorld::new(plan, look);
        let until = look.until.unwrap_or(Duration::MAX);
        let violated = world.entry_checker.with(|it| Arc::clone(&it.violated));
        let is_whole = tokio::select! {
            biased;
            () = world.parts.livelock.overrun() => {
                let what = format!("more than {EVENTS_PER_SECOND_MAX} things happen within a second");
                world.blame(Oracle::Bounds.finds(what));
                false
            }
            () = violated.notified() => false,
            lived = tokio::time::timeout(until, live(&world)) => lived.is_ok(),
        };
        (world, is_whole)
    });
    if is_whole && !world.is_wrong() {
        check(&world, &runtime, &tasks);
    }
    let _entered = runtime.enter();
    report(&world)
}

async fn live(world: &Rc<NodeWorld>) {
    if world.parts.plan.names().is_empty() {
        return world.blame(Oracle::Load.finds("no workload runs"));
    }
    world.begin().await;
    if !world.is_wrong() {
        world.run_setup().await;
    }
    let sockets = world.sockets.clone();
    if let Some(sockets) = sockets.as_ref().filter(|_| !world.is_wrong()) {
        sockets.connect(world).await;
    }
    if !world.is_wrong() {
        // Lets the messages of the setup be delivered.
        world.settle().await;
    }
    if world.is_wrong() {
        return;
    }
    world.phase.set(NodeWorldPhase::Faults);
    world.begin_faults();
    world.inject_database_faults();
    if world.parts.plan.scenario.replica_reads {
        super::sessions::begin(world);
    }
    if let Some(sockets) = &sockets {
        sockets.begin_closing(world);
    }
    let crews: Vec<_> = world.crews.borrow().iter().map(|it| it.clients).collect();
    let mut working = Vec::new();
    for (crew, clients) in crews.into_iter().enumerate() {
        for client in 0..clients {
            working.push(tokio::task::spawn_local(Rc::clone(world).work(crew, client)));
        }
    }
    let privacy =
        world.privacy.clone().map(|it| tokio::task::spawn_local(it.run(Rc::clone(world))));
    let operations = world.parts.plan.has_operations().then(|| Rc::clone(world));
    let operations = operations.map(|it| tokio::task::spawn_local(super::operations::run(it)));
    let upgrade = world.parts.plan.scenario.upgrade.then(|| Rc::clone(world));
    let upgrade = upgrade.map(|it| tokio::task::spawn_local(super::upgrade::run(it)));
    tokio::time::sleep(world.parts.plan.duration).await;
    world.stop_faults().await;
    if let Some(privacy) = privacy
        && privacy.await.is_err()
    {
        world.blame(Oracle::Panic.finds("the privacy workload panicked"));
    }
    working.extend(upgrade);
    end_clients(world, working, operations).await;
    if let Some(sockets) = sockets.as_ref().filter(|_| !world.is_wrong()) {
        sockets.judge(world).await;
    }
    if !world.is_wrong() {
        world.settle().await;
    }
    if !world.is_wrong() {
        world.compare_all();
        // Readers are to have everything by now.
        tokio::time::sleep(READING_MAX).await;
        world.check_disks_are_freed().await;
    }
}

/// Waits for the clients, and repeats what they have sent under a key.
async fn end_clients(
    world: &NodeWorld,
    working: Vec<JoinHandle<()>>,
    operations: Option<JoinHandle<()>>,
) {
    for client in working {
        match tokio::time::timeout(ANSWERED_WITHIN, client).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => world.blame(Oracle::Panic.finds("a client panicked")),
            Err(_) => world.blame(Oracle::Settling.finds("a client is not answered")),
        }
    }
    if let Some(operations) = operations
        && operations.await.is_err()
    {
        world.blame(Oracle::Panic.finds("a client of operations panicked"));
    }
    world.repeat_calls().await;
}

fn check(world: &Rc<NodeWorld>, runtime: &tokio::runtime::Runtime, tasks: &LocalSet) {
    let mut chance = Rng::of(world.parts.plan.seed, "check");
    let Some(client) = world.any_client(&mut chance) else { return };
    let mut gate = SettledClusterClient { runtime, tasks, client };
    for crew in &mut std::mem::take(&mut *world.crews.borrow_mut()) {
        let view = &mut SettledWorld::of(&mut gate);
        if let Err(what) = crew.workload.check(view) {
            world.blame(Oracle::Workload(crew.name).finds(what));
        } else if crew.name == "counter"
            && let Err(what) = check_readers(world, view)
        {
            world.blame(Oracle::Readers.finds(what));
        }
    }
}

fn check_readers(world: &NodeWorld, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
    let nodes: Vec<_> = world.going().into_keys().collect();
    for counter in readers::counters() {
        let totals = view.ask(&counter, &Total {})?;
        world.readers.with(|it| it.check(&nodes, counter, &totals)).under(&counter)?;
    }
    Ok(())
}

fn report(world: &NodeWorld) -> NodeSeedReport {
    let (plan, counts) = (&world.parts.plan, &world.counts);
    let seen = setting::seen();
    let overfull = seen.overfull.as_ref().map(|it| Oracle::Bounds.finds(it.as_str()));
    let (applied, violation) = world.entry_checker.with(|it| (it.applied, it.violation.clone()));
    NodeSeedReport {
        seed: plan.seed,
        shape: (plan.nodes, plan.shards, plan.copies),
        hash: world.trace.with(|it| it.to_string()),
        messages: counts.messages.get(),
        calls: counts.calls.get(),
        unknown: counts.unknown.get(),
        slowest: counts.slowest.get(),
        faults: counts.faults.get(),
        kills: counts.kills.get(),
        applied,
        leaderships: world.laws.with(|it| it.leaderships()),
        seconds: world.parts.began.elapsed().as_secs(),
        sockets: world.sockets.as_ref().map(|it| it.counts.get()),
        workloads: plan.names(),
        events: counts.events.borrow().clone(),
        seen,
        timeline: world.recorder.take(),
        violation: violation.or(overfull),
    }
}

impl NodeSeedReport {
    /// The counters of the run, by name.
    pub fn sums(&self) -> Vec<(&'static str, u64)> {
        let SocketCounts { connections, pushed, recovered, gaps, .. } =
            self.sockets.unwrap_or_default();
        vec![
            ("seconds", self.seconds),
            ("messages", self.messages),
            ("commands", self.calls),
            ("unknown", self.unknown),
            ("entries", self.applied),
            ("leaders", self.leaderships),
            ("faults", self.faults),
            ("restarts", self.kills),
            ("connections", connections),
            ("pushes", pushed),
            ("resumes", recovered),
            ("gaps", gaps),
        ]
    }
}

impl fmt::Display for NodeSeedReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, hash, messages, calls, unknown, faults, kills, applied, .. } = self;
        let (nodes, shards, copies) = self.shape;
        write!(f, "seed {seed} hash {hash} nodes {nodes} shards {shards} copies {copies} ")?;
        write!(f, "messages {messages} applied {applied} commands {calls} unknown {unknown} ")?;
        write!(f, "faults {faults} kills {kills} virtual {} s ", self.seconds)?;
        if let Some(sockets) = &self.sockets {
            write!(f, "{sockets}")?;
        }
        write!(
            f,
            "{} violations {}",
            self.workloads.join("+"),
            u8::from(self.violation.is_some())
        )?;
        match &self.violation {
            Some(what) => write!(f, ": {what}"),
            None => Ok(()),
        }
    }
}
