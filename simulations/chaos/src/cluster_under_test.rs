//! A cluster under load, the faults that are injected into it, and the checks afterwards.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use cluster::slots::META;
use entity::Time;
use serde_json::Value;
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use workload::chance::Rng;

use crate::client::{ChaosAttempt, ChaosClient, ChaosRequest};
use crate::cluster::{NODES, NetworkMode, NodeAddresses, ProcessCluster};
use crate::disk::SmallFileSystem;
use crate::error::ChaosError;
use crate::load::{ChaosLoad, ClientHistory, ProbeOperationOutcome};
use crate::oracles::verdict::OracleVerdict;
use crate::oracles::{availability, posts, probes};
use crate::relay::Relays;
use crate::report::FaultOccurrence;

/// Operations of each client before a fault, and after it.
const CALM_OPERATIONS: usize = 20;

/// Timeout for the nodes to serve all shards after a fault has ended.
pub(crate) const SERVED_MAX: Duration = Duration::from_mins(1);

/// Latency that is tolerated beyond twice the usual one, for faults that clients must not notice: test machines have
/// other load.
const UNNOTICED: Duration = Duration::from_millis(500);

/// Poll interval while waiting for a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Start of a panic message in a log.
const PANIC: &str = "panicked at";

/// State shared by all faults of a run.
#[derive(Debug)]
pub(crate) struct ChaosEnvironment<'a> {
    pub(crate) roost: &'a Path,
    /// The nodes' data folder.
    pub(crate) folder: &'a Path,
    pub(crate) runtime: &'a Runtime,
    /// Turns true when the user interrupts the run.
    pub(crate) stopped: watch::Receiver<bool>,
}

/// A cluster into which a fault is injected.
#[derive(Debug)]
pub struct ClusterUnderTest<'a> {
    pub cluster: ProcessCluster,
    pub operator: ChaosOperatorClient,
    pub chance: Rng,
    /// Small disks of the nodes, by number less one. They are dropped after the nodes have ended.
    pub(crate) disks: Vec<SmallFileSystem>,
    relays: Option<Relays>,
    stage: &'a ChaosEnvironment<'a>,
    /// The running clients, once the load has started.
    load: Option<ChaosLoad>,
    /// The start of the load.
    began: Instant,
    /// Each phase, with its start relative to that time.
    phases: Vec<(String, Duration)>,
    notes: Vec<String>,
}

impl<'a> ChaosEnvironment<'a> {
    /// Injects a fault into a new cluster under load.
    ///
    /// # Errors
    ///
    /// [`ChaosError::Io`] and [`ChaosError::Stopped`]. Violations are part of the result.
    pub(crate) fn play(
        &'a self,
        fault: &ChaosFault,
        mut chance: Rng,
    ) -> Result<FaultOccurrence, ChaosError> {
        let mut happened = FaultOccurrence::default();
        let mut target = match self.open(fault, &mut chance) {
            Err(ChaosError::Broken(what)) => {
                happened.verdict.say(what);
                return Ok(happened);
            }
            opened => opened?,
        };
        let played = target.play(fault, &mut happened);
        happened.notes.append(&mut target.notes);
        match played {
            Err(ChaosError::Broken(what)) => happened.verdict.say(what),
            played => played?,
        }
        for node in 1..=NODES {
            let log = target.cluster.log(node);
            for line in log.lines().filter(|it| it.contains(PANIC)) {
                happened.verdict.say(format!("node {node}: {line}"));
            }
        }
        Ok(happened)
    }

    fn open(
        &'a self,
        fault: &ChaosFault,
        chance: &mut Rng,
    ) -> Result<ClusterUnderTest<'a>, ChaosError> {
        let places = NodeAddresses::find(fault.network_mode)?;
        let relays = match fault.network_mode {
            NetworkMode::Relays => Some(self.runtime.block_on(Relays::start(&places, chance))?),
            NetworkMode::Loopback | NetworkMode::Wires => None,
        };
        let mut cluster = ProcessCluster::new(self.roost, self.folder, places)?;
        for node in 1..=NODES {
            cluster.start(node)?;
        }
        let operator = ChaosOperatorClient::new(&cluster.operator()?);
        let mut target = ClusterUnderTest {
            cluster,
            operator,
            chance: chance.clone(),
            disks: Vec::new(),
            relays,
            stage: self,
            load: None,
            began: Instant::now(),
            phases: Vec::new(),
            notes: Vec::new(),
        };
        target.served()?;
        // One node leads all shards. A fault that is meant for it must not hit one that is about to hand them over.
        target.settled()?;
        Ok(target)
    }
}

impl ClusterUnderTest<'_> {
    fn play(
        &mut self,
        fault: &ChaosFault,
        happened: &mut FaultOccurrence,
    ) -> Result<(), ChaosError> {
        let (urls, token) = (self.cluster.urls().to_vec(), self.cluster.operator()?);
        let client = ChaosClient::new(fault.passing);
        let start = ChaosLoad::start(&urls, &client, &token, &mut self.chance);
        let load = self.load.insert(self.stage.runtime.block_on(start)?);
        self.began = load.began();
        self.await_progress()?;
        let from = self.began.elapsed();
        let played = (fault.inject)(self).and_then(|()| self.served());
        let to = self.began.elapsed();
        for step in [played.map(drop), self.await_progress()] {
            match step {
                Err(ChaosError::Broken(what)) => happened.verdict.say(what),
                other => other?,
            }
        }
        let end = self.began.elapsed();
        let load = self.load.take().ok_or_else(|| ChaosError::broken("there is no load"))?;
        let history = self.until_stopped(load.end())??;
        history.save(&self.stage.folder.join("ledger.jsonl"))?;
        judge(&history, from..to, Duration::ZERO..end, happened);
        if fault.unnoticed {
            check_unnoticed(happened);
        }
        self.note_phases(&history, to);
        self.until("copies are equal", SERVED_MAX, |target| {
            let urls = target.cluster.urls().to_vec();
            Ok(target.ask(target.operator.check_equal(&urls)))
        })
        .map(drop)
    }

    /// Waits until each client has finished [`CALM_OPERATIONS`] more operations.
    pub(crate) fn await_progress(&mut self) -> Result<(), ChaosError> {
        let finished = |target: &Self| target.load.as_ref().map_or_default(ChaosLoad::finished);
        let before = finished(self);
        // Each operation has its own timeout, so a slow machine only takes longer.
        for count in 1..=CALM_OPERATIONS {
            self.until("all clients go on", SERVED_MAX, |target| {
                let mut counts =
                    finished(target).into_iter().zip(&before).map(|(now, then)| now - then);
                let slow = counts.find(|it| *it < count);
                Ok(slow.map_or(Ok(()), |it| Err(format!("one has finished {it} operations"))))
            })?;
        }
        Ok(())
    }

    /// Lets a fault last for a time.
    pub fn rest(&self, duration: Duration) -> Result<(), ChaosError> {
        self.until_stopped(async { sleep(duration).await })
    }

    /// Runs `work`, unless the user interrupts the run.
    fn until_stopped<T>(&self, work: impl Future<Output = T>) -> Result<T, ChaosError> {
        let mut stopped = self.stage.stopped.clone();
        self.stage.runtime.block_on(async {
            tokio::select! {
                done = work => Ok(done),
                // A dropped sender counts as an interruption too.
                _ = stopped.wait_for(|it| *it) => Err(ChaosError::Stopped),
            }
        })
    }

    pub fn ask<T>(&self, question: impl Future<Output = T>) -> T {
        self.stage.runtime.block_on(question)
    }

    /// Restricts writes to some nodes. Reads still go to all.
    pub fn write_to(&self, nodes: &[usize]) {
        if let Some(load) = &self.load {
            load.write_to(nodes.iter().map(|it| self.cluster.url(*it).to_owned()).collect());
        }
    }

    /// Adds an observation to the report.
    pub fn note(&mut self, text: impl Into<String>) {
        self.notes.push(text.into());
    }

    /// Starts a phase, whose effects on clients are reported separately.
    pub fn phase(&mut self, name: impl Into<String>) {
        self.phases.push((name.into(), self.began.elapsed()));
    }

    fn note_phases(&mut self, history: &ClientHistory, end: Duration) {
        let ends = self.phases.iter().skip(1).map(|(_, at)| *at).chain([end]);
        let notes = self.phases.iter().zip(ends).map(|((name, start), end)| {
            let within = *start..end;
            let away = availability::longest(&history.operations, &within).as_secs_f64();
            let p99 = availability::p99(history, &within).map_or(0, |it| it.as_millis());
            format!("{name}: away {away:.2} s, p99 {p99} ms")
        });
        self.notes.extend(notes.collect::<Vec<_>>());
    }

    /// The relays that carry the traffic between nodes.
    pub fn relays(&self) -> Result<&Relays, ChaosError> {
        self.relays.as_ref().ok_or_else(|| ChaosError::broken("there are no relays"))
    }

    /// Polls until a condition holds, and returns how long it took.
    ///
    /// # Errors
    ///
    /// The condition's last error after the timeout, and [`ChaosError::Stopped`].
    pub fn until(
        &mut self,
        what: &str,
        limit: Duration,
        mut look: impl FnMut(&mut Self) -> Result<Result<(), String>, ChaosError>,
    ) -> Result<Duration, ChaosError> {
        let began = Instant::now();
        loop {
            let Err(missing) = look(self)? else { return Ok(began.elapsed()) };
            if began.elapsed() > limit {
                let what = format!("{what}: not so after {limit:?}: {missing}");
                return Err(ChaosError::Broken(what));
            }
            self.rest(POLL_INTERVAL)?;
        }
    }

    /// Waits until all nodes are ready and all shards served, and returns how long it took.
    pub fn served(&mut self) -> Result<Duration, ChaosError> {
        let urls = self.cluster.urls().to_vec();
        self.until("all serve", SERVED_MAX, |target| {
            Ok(target.ask(target.operator.check_served(&urls)))
        })
    }

    /// The leaders of the shards, according to some of the nodes.
    pub fn leaders(&mut self) -> Result<Vec<usize>, ChaosError> {
        let (urls, mut found) = (self.cluster.urls().to_vec(), Vec::new());
        self.until("somebody knows who leads", SERVED_MAX, |target| {
            let mut last = String::new();
            for url in &urls {
                match target.ask(target.operator.leaders(url)) {
                    Ok(leaders) if leaders.iter().all(Option::is_some) => {
                        found = leaders.into_iter().flatten().collect();
                        return Ok(Ok(()));
                    }
                    answer => last = format!("{answer:?}"),
                }
            }
            Ok(Err(last))
        })?;
        Ok(found)
    }

    /// The node that leads most shards.
    pub fn busiest(&mut self) -> Result<usize, ChaosError> {
        let leaders = self.leaders()?;
        let led = |node: &usize| leaders.iter().filter(|it| *it == node).count();
        Ok((1..=NODES).max_by_key(led).unwrap_or(1))
    }

    /// The sum of the terms of all shards: an election counts once for each shard of its group.
    pub fn terms(&mut self) -> Result<u64, ChaosError> {
        let (url, mut sum) = (self.cluster.url(1).to_owned(), 0);
        self.until("somebody knows the terms", SERVED_MAX, |target| {
            let terms = target.ask(target.operator.terms(&url));
            Ok(terms.map(|it| sum = it.iter().sum()))
        })?;
        Ok(sum)
    }

    /// Waits until nodes that are back lead their shards again.
    pub fn settled(&mut self) -> Result<(), ChaosError> {
        let settled = self.until("the preferred leaders serve", SERVED_MAX, |target| {
            Ok(target.ask(target.operator.check_settled(target.cluster.url(1))))
        });
        settled.map(drop)
    }

    /// A random node.
    pub fn random_node(&mut self) -> usize {
        self.chance.index(NODES) + 1
    }

    /// All nodes but one.
    pub fn others(node: usize) -> Vec<usize> {
        (1..=NODES).filter(|it| *it != node).collect()
    }
}

/// Checks that answers took no longer than before.
fn check_unnoticed(happened: &mut FaultOccurrence) {
    let (before, during) = happened.p99;
    if let (Some(before), Some(during)) = (before, during)
        && during > 2 * before + UNNOTICED
    {
        let sentence = format!("clients wait for {during:?}, and did for {before:?} before it");
        happened.verdict.say(sentence);
    }
}

/// Checks all answers that clients received.
fn judge(
    history: &ClientHistory,
    fault: Range<Duration>,
    load: Range<Duration>,
    happened: &mut FaultOccurrence,
) {
    let mut numbers: Vec<_> = history.operations.iter().map(|it| it.probe).collect();
    numbers.sort_unstable();
    numbers.dedup();
    let mut verdict = OracleVerdict::default();
    for probe in numbers {
        let own = history.operations.iter().filter(|it| it.probe == probe);
        verdict += probes::judge(&own.collect::<Vec<_>>());
    }
    for operation in &history.operations {
        match &operation.outcome {
            ProbeOperationOutcome::Done { .. } => {}
            ProbeOperationOutcome::Refused(code) => {
                verdict.say(format!("refused with {code}: {operation:?}"));
            }
            ProbeOperationOutcome::Unknown => verdict.say(format!("never answered: {operation:?}")),
        }
    }
    for wall in &history.walls {
        verdict += posts::judge(wall);
    }
    happened.verdict += verdict;
    happened.away = availability::longest(&history.operations, &load);
    let before = availability::p99(history, &(Duration::ZERO..fault.start));
    happened.p99 = (before, availability::p99(history, &fault));
    happened.missed.clone_from(&history.missed);
}

/// A fault. Each has a file of its own in [`faults`](crate::faults).
#[derive(Debug)]
pub struct ChaosFault {
    pub name: &'static str,
    /// A description for the report.
    pub about: &'static str,
    /// The network that the nodes run in.
    pub network_mode: NetworkMode,
    /// Error codes that are tolerated during the fault, besides
    /// [`PASSING`](crate::client::PASSING).
    pub passing: &'static [&'static str],
    /// Whether clients must not notice it.
    pub unnoticed: bool,
    /// Checks that this machine supports it.
    pub possible: fn() -> Result<(), String>,
    /// Injects the fault, makes the checks that are specific to it, and removes it. The common checks follow
    /// afterwards.
    pub inject: fn(&mut ClusterUnderTest<'_>) -> Result<(), ChaosError>,
}

/// A client with the operator's token.
#[derive(Clone, Debug)]
pub struct ChaosOperatorClient(ChaosClient);

impl ChaosOperatorClient {
    pub fn new(token: &str) -> Self {
        Self(ChaosClient::new(&[]).with(token))
    }

    /// Sends a request to a node, without retries.
    pub async fn ask(&self, url: &str, call: &ChaosRequest) -> ChaosAttempt {
        self.0.once(url, call).await
    }

    /// The time on a node's clock.
    pub async fn clock(&self, url: &str) -> Option<Time> {
        self.0.clock(url).await
    }

    /// Whether a node says that it is ready.
    pub async fn is_ready(&self, url: &str) -> bool {
        self.get(url, "/readyz").await.is_ok()
    }

    /// The peers that a node reaches.
    pub async fn seen_by(&self, url: &str) -> Result<BTreeSet<usize>, String> {
        let nodes = self.list(url, "nodes").await?;
        let there = nodes.iter().filter(|it| it["is_there"] == true);
        Ok(there.filter_map(|it| number(&it["node"])).collect())
    }

    /// With `is_right`, checks that a node reports a correct clock and leads a group, which may be the meta group.
    /// Otherwise it must report a wrong clock and lead none.
    pub async fn check_leads(&self, url: &str, node: usize, is_right: bool) -> Result<(), String> {
        let nodes = self.list(url, "nodes").await?;
        let it = nodes.iter().find(|it| number(&it["node"]) == Some(node)).ok_or("no such node")?;
        let leads = it["leads"].as_u64().is_some_and(|it| it > 0);
        let is_so = leads == is_right && it["is_clock_wrong"] == !is_right;
        if is_so { Ok(()) } else { Err(it.to_string()) }
    }

    /// The leader of each shard with entities, according to one node; `None` where it knows none.
    pub async fn leaders(&self, url: &str) -> Result<Vec<Option<usize>>, String> {
        let shards = self.list(url, "shards").await?;
        let shards = shards.iter().filter(|it| it["shard"] != META.0);
        Ok(shards.map(|it| number(&it["leader"])).collect())
    }

    /// The highest term of each shard, according to one node.
    pub async fn terms(&self, url: &str) -> Result<Vec<u64>, String> {
        let shards = self.list(url, "shards").await?;
        let term = |shard: &Value| {
            let copies = shard["copies"].as_array().map_or(&[][..], |it| it);
            copies.iter().filter_map(|it| it["copy"]["term"].as_u64()).max().unwrap_or(0)
        };
        Ok(shards.iter().map(term).collect())
    }

    /// Checks that all nodes are ready, that all answer each other, and that all shards are served.
    pub async fn check_served(&self, urls: &[String]) -> Result<(), String> {
        for url in urls {
            self.get(url, "/readyz").await?;
            let seen = self.seen_by(url).await?;
            if seen.len() < NODES {
                return Err(format!("{url} sees {seen:?}"));
            }
            let shards = self.list(url, "shards").await?;
            let away = shards.iter().find(|it| it["is_serving"] != true);
            away.map_or(Ok(()), |it| Err(format!("a shard is not served: {it}")))?;
        }
        Ok(())
    }

    /// Checks that each shard is served by its preferred leader, whose replica is listed first.
    async fn check_settled(&self, url: &str) -> Result<(), String> {
        let shards = self.list(url, "shards").await?;
        let moves =
            |it: &&Value| it["is_serving"] != true || it["leader"] != it["copies"][0]["node"];
        shards.iter().find(moves).map_or(Ok(()), |it| Err(it.to_string()))
    }

    /// Checks that the cluster is healthy, that all nodes name the same leaders, and that all replicas
    /// are equal. Writes must have stopped.
    pub async fn check_equal(&self, urls: &[String]) -> Result<(), String> {
        self.check_served(urls).await?;
        let mut leaders = BTreeSet::new();
        for url in urls {
            let shards = self.list(url, "shards").await?;
            shards.iter().try_for_each(whole)?;
            leaders.insert(shards.iter().map(|it| number(&it["leader"])).collect::<Vec<_>>());
        }
        if leaders.len() == 1 { Ok(()) } else { Err(format!("there are leaders {leaders:?}")) }
    }

    /// The value of a node's metric.
    pub async fn metric(&self, url: &str, name: &str) -> Result<f64, String> {
        let answer = self.0.text(url, "/metrics").await?;
        let line = answer.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(' '));
        line.and_then(|it| it.parse().ok()).ok_or_else(|| format!("{url} has no {name}"))
    }

    async fn list(&self, url: &str, name: &str) -> Result<Vec<Value>, String> {
        let answer = self.get(url, &format!("/v2/operator/{name}")).await?;
        answer["items"]
            .as_array()
            .cloned()
            .ok_or_else(|| format!("there is no list of {name}: {answer}"))
    }

    async fn get(&self, url: &str, path: &str) -> Result<Value, String> {
        match self.ask(url, &ChaosRequest::get(path)).await {
            ChaosAttempt::Done(body) => Ok(body),
            other @ (ChaosAttempt::Again(_) | ChaosAttempt::Refused(..)) => {
                Err(format!("{url}{path}: {other:?}"))
            }
        }
    }
}

/// Checks that there are copies of a shard on all nodes, and that they are equal.
fn whole(shard: &Value) -> Result<(), String> {
    let copies = shard["copies"].as_array().map_or(&[][..], |it| it);
    let applied: BTreeSet<_> = copies.iter().map(|it| it["copy"]["applied"].as_u64()).collect();
    let is_equal = applied.len() == 1 && !applied.contains(&None);
    if copies.len() == NODES && is_equal {
        Ok(())
    } else {
        Err(format!("a shard is not whole: {shard}"))
    }
}

fn number(value: &Value) -> Option<usize> {
    usize::try_from(value.as_u64()?).ok()
}
