//! Seeds for services. Every service joins a tenth of all seeds, so seeds get slower with each new one. By day the
//! sweeps therefore run the core workloads only, and each other service gets a few seeds of its own.

use simulations::case::{Case, Realm};
use simulations::nodes::plan::SOCKETS;
use simulations::workloads::catalogue::{FIRST, names};
use testkit::{is_due, is_night};

/// The seeds of each service, of which each commit runs one.
const SEEDS: [(Realm, u64); 3] = [(Realm::Executors, 0), (Realm::Executors, 1), (Realm::Nodes, 0)];

/// A seed of a sweep: with its core workloads by day, with all of its workloads at night.
pub(crate) fn sweep_case(realm: Realm, seed: u64) -> Case {
    let mut case = Case::new(realm, seed);
    if !is_night() {
        let drawn = case.explicit().scenario.workloads.into_iter().flatten();
        let core = drawn.filter(|it| FIRST.contains(&it.as_str()) || it == SOCKETS);
        case.scenario.workloads = Some(core.collect());
    }
    case
}

#[test]
fn every_service_holds_in_a_few_seeds() {
    for (place, workload) in names().into_iter().filter(|it| !FIRST.contains(it)).enumerate() {
        // Seeds of whole nodes cost most, so services have them with different commits.
        for (_, (realm, seed)) in (place..).zip(SEEDS).filter(|(turn, _)| is_due(*turn)) {
            let mut case = Case::new(realm, seed);
            case.scenario.choose(Some(workload));
            let ran = case.run();
            let repeat = || case.repeat(env!("CARGO_TARGET_TMPDIR"));
            assert!(ran.finding.is_none(), "{workload}: {}\n  repeat: {}", ran.line, repeat());
        }
    }
}
