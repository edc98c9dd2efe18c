//! A few seeds with sockets: clients of whole nodes miss no item.

use std::num::NonZeroU64;

use simulations::case::{ObservationOptions, SeedCase, WorldKind};
use simulations::nodes::plan::{NodeSeedPlan, SOCKETS};
use simulations::nodes::run::run;
use simulations::nodes::sockets::workload_state::{CLASSES, SocketCounts};
use simulations::scenario::Scenario;
use testkit::{by_day_or_night, is_night};

/// At night the seeds that have sockets. By day a few small ones, with all faults of connections.
fn cases() -> Vec<SeedCase> {
    let cases = (20_000..).map(|it| SeedCase::new(WorldKind::Nodes, it));
    if is_night() {
        return cases.filter(|it| NodeSeedPlan::new(it.seed).sockets.is_some()).take(30).collect();
    }
    let faults = CLASSES.into_iter().chain(["cut", "delay", "kill"]).map(str::to_owned).collect();
    let mut scenario = Scenario {
        nodes: Some(3),
        shards: Some(2),
        lasting: Some(15_000),
        faults: Some(faults),
        ..Scenario::default()
    };
    scenario.choose(Some(SOCKETS));
    // Connections that break so often get few live items, so in one seed they last and have full-sized buffers.
    let mut steady = Scenario { faults: Some([].into()), ..scenario.clone() };
    (steady.fixed.calls, steady.fixed.socket_users) = (NonZeroU64::new(20), Some(3));
    steady.fixed.socket_outbox_bytes = Some(centrifugo::SessionLimits::default().outbox_bytes_max);
    let mut narrow = steady.clone();
    narrow.fixed.socket_outbox_bytes = Some(400);
    let scenarios = std::iter::repeat_n(scenario, 4).chain([steady, narrow]);
    cases.zip(scenarios).map(|(case, scenario)| SeedCase { scenario, ..case }).collect()
}

#[test]
fn nothing_is_missed_in_a_few_seeds() {
    let mut all = SocketCounts::default();
    let cases = cases();
    for case in &cases {
        let report =
            run(NodeSeedPlan::of(case.seed, &case.scenario), ObservationOptions::default());
        let repeat = || case.repeat(env!("CARGO_TARGET_TMPDIR"));
        assert!(report.violation.is_none(), "{report}\n  repeat: {}", repeat());
        all.add(&report.sockets.unwrap_or_default());
    }
    let SocketCounts { connections, pushed, recovered, gaps, lies, looks, silent, slow, stopped } =
        all;
    let often = 10 * cases.len() as u64;
    assert!(connections > often && pushed > 3 * often && recovered > often, "{all:?}");
    // A few seeds do not come to the last two.
    let rare = [gaps, lies, looks, slow, silent, stopped];
    assert!(rare[..by_day_or_night(4, 6)].iter().all(|it| *it > 5), "{all:?}");
}
