//! Each scenario holds for a few seeds: `cargo sim run --scenario
//! FILE` runs more of them.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::fs;
use std::path::Path;

use simulations::case::{SeedCase, WorldKind};
use simulations::nodes::plan::PRIVACY;
use simulations::scenario::Scenario;
use testkit::{by_day_or_night, is_night};

use crate::parts::{CasePart, test_in_parts};

/// Seeds of each scenario by day.
const SEEDS: u64 = 1;

/// Duration of the fault phase by day.
const FAULT_MILLIS: u64 = 10_000;

/// Seeds of each scenario at night.
const SEEDS_AT_NIGHT: u64 = 6;

/// Every scenario, by its name.
fn scenarios() -> Vec<(String, Scenario)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
    let paths = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path());
    let is_scenario = |it: &&std::path::PathBuf| it.is_file() && !it.ends_with("regressions.toml");
    let mut paths: Vec<_> = paths.collect();
    paths.sort();
    let read = |it: &std::path::PathBuf| (it.display().to_string(), Scenario::read(it).unwrap());
    paths.iter().filter(is_scenario).map(read).collect()
}

test_in_parts!(every_scenario_holds);

fn every_scenario_holds(part: CasePart) {
    let scenarios = scenarios();
    assert!(scenarios.len() >= 5);
    for (name, mut scenario) in part.of(scenarios) {
        // The privacy workload is long however short the faults are. By day its script runs instead.
        if !is_night() && scenario.workloads.as_ref().is_some_and(|it| it.contains(PRIVACY)) {
            continue;
        }
        scenario.lasting = by_day_or_night(Some(FAULT_MILLIS), scenario.lasting);
        scenario.nodes = scenario.nodes.or(by_day_or_night(Some(3), None));
        scenario.shards = scenario.shards.or(by_day_or_night(Some(2), None));
        let world_kind = WorldKind::of(scenario.world.as_deref().unwrap()).unwrap();
        for seed in 0..by_day_or_night(SEEDS, SEEDS_AT_NIGHT) {
            let case = SeedCase { scenario: scenario.clone(), ..SeedCase::new(world_kind, seed) };
            let ran = case.run();
            let line = ran.line;
            let repeat = || case.repeat(env!("CARGO_TARGET_TMPDIR"));
            assert!(ran.finding.is_none(), "{name}: {line}\n  repeat: {}", repeat());
        }
    }
}

/// Shrinking starts from a scenario that spells out all choices of the seed.
#[test]
fn a_seed_that_is_written_out_is_the_same_world() {
    for world_kind in WorldKind::ALL {
        for seed in 20_000..by_day_or_night(20_001, 20_006) {
            let case = SeedCase::new(world_kind, seed);
            assert_eq!(case.explicit().run().line, case.run().line);
        }
    }
}

#[test]
fn scenarios_name_what_there_is() {
    for (name, scenario) in scenarios() {
        let world_kind = WorldKind::of(scenario.world.as_deref().unwrap()).unwrap();
        assert!(scenario.what.is_some(), "{name} says nothing");
        assert!(
            scenario.faults.is_some() && scenario.workloads.is_some(),
            "{name} is not narrowed"
        );
        assert_eq!(world_kind.unknown_name(&scenario), None, "{name}");
    }
}
