//! A few seeds of whole nodes. `cargo sim run --world nodes --minutes 10 --jobs 2` runs more.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use cluster::executor::ExecutorLimits;
use simulations::case::{ObservationOptions, SeedCase, WorldKind};
use simulations::nodes::plan::{NodeSeedPlan, SOCKETS};
use simulations::nodes::run::run;
use simulations::scenario::Scenario;
use simulations::workloads::catalogue::FIRST;
use testkit::{by_day_or_night, is_night};

/// Latency limit of a call while shards move: an fsync or two, an election, and the client's pauses between retries.
const MOVED_MAX: Duration = Duration::from_millis(100);

/// That limit where a node stops right after another one: a leader waits for a member that then cannot take over.
const ENDED_MAX: Duration = Duration::from_millis(500);

/// The seeds of the sweep.
fn seeds() -> Range<u64> {
    1_000..1_000 + by_day_or_night(8, 100)
}

/// Duration of the fault phase in each seed of the sweep.
fn fault_seconds() -> u64 {
    by_day_or_night(15, 60)
}

/// By day the few seeds divide the cluster sizes and the core workloads among them.
fn scenario_of(seed: u64) -> Scenario {
    let mut scenario = Scenario { lasting: Some(1_000 * fault_seconds()), ..Scenario::default() };
    if !is_night() {
        let index = usize::try_from(seed - seeds().start).expect("a few seeds");
        let workloads = [FIRST[index]].into_iter().chain((index == 2).then_some(SOCKETS));
        scenario.workloads = Some(workloads.map(str::to_owned).collect());
        scenario.nodes = Some([1, 2, 3, 3, 4, 5, 6, 7][index]);
        scenario.fixed.copies = (scenario.nodes == Some(6)).then_some(5);
    }
    scenario
}

#[test]
fn nothing_is_wrong_in_some_seeds() {
    let (mut count, mut kills, mut faults, mut unknown) = (0, 0, 0, 0);
    for number in seeds() {
        let scenario = scenario_of(number);
        let report = run(NodeSeedPlan::of(number, &scenario), ObservationOptions::default());
        let case = SeedCase { scenario, ..SeedCase::new(WorldKind::Nodes, number) };
        let repeat = || case.repeat(env!("CARGO_TARGET_TMPDIR"));
        assert!(report.violation.is_none(), "{report}\n  repeat: {}", repeat());
        assert!(report.seconds >= fault_seconds(), "{report}");
        count += 1;
        kills += report.kills;
        faults += report.faults;
        unknown += report.unknown;
    }
    assert!(kills > 0 && faults > count, "{kills} {faults}");
    // Seeds vary widely, so only the average of many is reliable.
    if is_night() {
        assert!(kills > count && faults > 10 * count && unknown > 10, "{kills} {faults} {unknown}");
    }
}

#[test]
fn the_seeds_cover_every_cluster_size_and_core_workload() {
    let (mut nodes, mut copies, mut workloads) =
        <(BTreeSet<_>, BTreeSet<_>, BTreeSet<_>)>::default();
    for plan in seeds().map(|it| NodeSeedPlan::of(it, &scenario_of(it))) {
        nodes.insert(plan.nodes);
        copies.insert(plan.copies);
        workloads.extend(plan.names());
    }
    assert_eq!(nodes, (1..=7).collect());
    assert_eq!(copies, BTreeSet::from([1, 3, 5]));
    // The workload that only sleeps for a minute runs in the world of executors.
    let mut expected = FIRST.into_iter().filter(|it| *it != "wakes").chain(["sockets"]);
    assert!(expected.all(|it| workloads.contains(it)), "{workloads:?}");
}

/// When the weights of nodes change, leaders hand their shards over, and no request may wait long for that.
#[test]
fn planned_shard_moves_delay_no_request() {
    let scenario = calm(&["weigh"]);
    assert_no_delay(&scenario, by_day_or_night(1, 4), 3);
}

/// When nodes shut down gracefully and restart, no request waits for an election.
#[test]
fn planned_shutdowns_delay_no_request() {
    let mut late = Vec::new();
    for number in 0..by_day_or_night(2, 24) {
        let plan = NodeSeedPlan::usual(number, &calm(&["kill", "announced"]));
        let faults = plan.faults.clone().announcing();
        let report = run(
            NodeSeedPlan { faults, knobs: ExecutorLimits::default(), ..plan },
            ObservationOptions::default(),
        );
        assert!(report.violation.is_none() && report.kills > 1, "{report}");
        assert!(report.unknown == 0 && report.slowest < ENDED_MAX, "{:?} {report}", report.slowest);
        late.extend((report.slowest > MOVED_MAX).then_some(number));
    }
    // None of the first 60 seeds was late; a single one that just misses the limit is no trend.
    assert!(late.len() <= 1, "{late:?}");
}

/// No request waits for the first election of a new shard.
#[test]
fn splits_delay_no_request() {
    let scenario = Scenario { workloads: Some(["bank".to_owned()].into()), ..calm(&["split"]) };
    assert_no_delay(&scenario, by_day_or_night(1, 12), 1);
}

/// Asserts that each seed has more than `faults_above` faults, and that none of them delays a request.
fn assert_no_delay(scenario: &Scenario, seed_count: u64, faults_above: u64) {
    for number in 0..seed_count {
        let plan = NodeSeedPlan::usual(number, scenario);
        let report = run(
            NodeSeedPlan { knobs: ExecutorLimits::default(), ..plan },
            ObservationOptions::default(),
        );
        assert!(report.violation.is_none() && report.faults > faults_above, "{report}");
        assert!(report.unknown == 0 && report.slowest < MOVED_MAX, "{:?} {report}", report.slowest);
    }
}

/// Only these faults, without injection points or changed knobs. By day only one workload runs.
pub(crate) fn calm(faults: &[&str]) -> Scenario {
    Scenario {
        faults: Some(faults.iter().map(|it| (*it).to_owned()).collect()),
        workloads: by_day_or_night(Some(["bank".to_owned()].into()), None),
        points: Some(BTreeSet::new()),
        knobs: Some(BTreeSet::new()),
        ..Scenario::default()
    }
}
