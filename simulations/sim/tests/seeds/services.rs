//! Seeds for services. Every service joins a tenth of all seeds, so seeds get slower with each new one. By day the
//! sweeps therefore run the core workloads only, and each other service gets a few seeds of its own.

use simulations::case::{SeedCase, WorldKind};
use simulations::scenario::Scenario;
use simulations::workloads::catalogue::{FIRST, names};
use testkit::is_night;

use crate::parts::{CasePart, test_in_parts};

/// The seeds of each service.
const SEEDS: [(WorldKind, u64); 3] =
    [(WorldKind::Executors, 0), (WorldKind::Executors, 1), (WorldKind::Nodes, 0)];

/// A seed of a sweep: with its core workloads by day, with all of its workloads at night.
pub(crate) fn sweep_case(world_kind: WorldKind, seed: u64) -> SeedCase {
    let mut case = SeedCase::new(world_kind, seed);
    if !is_night() {
        let drawn = case.explicit().scenario.workloads.into_iter().flatten();
        let core = drawn.filter(|it| FIRST.contains(&it.as_str()));
        case.scenario.workloads = Some(core.collect());
    }
    case
}

test_in_parts!(every_service_holds_in_a_few_seeds);

fn every_service_holds_in_a_few_seeds(part: CasePart) {
    for workload in part.of(names().into_iter().filter(|it| !FIRST.contains(it))) {
        for (world_kind, seed) in SEEDS {
            let mut case = SeedCase::new(world_kind, seed);
            case.scenario.choose(Some(workload));
            if world_kind == WorldKind::Nodes && !is_night() {
                case.scenario = Scenario {
                    nodes: Some(3),
                    shards: Some(2),
                    lasting: Some(3_000),
                    ..case.scenario
                };
            }
            let ran = case.run();
            let repeat = || case.repeat(env!("CARGO_TARGET_TMPDIR"));
            assert!(ran.finding.is_none(), "{workload}: {}\n  repeat: {}", ran.line, repeat());
        }
    }
}
