//! A few seeds of executors. `cargo sim run --seeds 0..100000 --jobs 2` runs more.

use std::collections::BTreeSet;

use simulations::case::{ObservationOptions, WorldKind};
use simulations::executors::{ExecutorSeedPlan, SweepSummary, run};
use simulations::workloads::catalogue::FIRST;

use crate::services::sweep_case;

#[test]
fn nothing_is_wrong_in_sixty_seeds() {
    let mut summary = SweepSummary::default();
    let mut workloads = BTreeSet::new();
    for number in 0..60 {
        let case = sweep_case(WorldKind::Executors, number);
        let report =
            run(ExecutorSeedPlan::of(number, &case.scenario), ObservationOptions::default());
        let repeat = || case.repeat(env!("CARGO_TARGET_TMPDIR"));
        assert!(report.violation.is_none(), "{report}\n  repeat: {}", repeat());
        summary.add(&report);
        workloads.extend(report.workloads);
    }
    assert!(workloads.is_superset(&BTreeSet::from(FIRST)), "every workload has run");
    assert!(summary.faults > 2_500 && summary.unknown > 25 && summary.lives > 500, "{summary}");
}
