//! Unique ids after a restored backup: the cluster continues from an older state, and issues no id twice.

use std::path::Path;

use simulations::case::{SeedCase, WorldKind};
use simulations::scenario::Scenario;

/// Seeds, in each of which the cluster is copied or restored several times.
const SEEDS: u64 = 30;

#[test]
fn a_restored_cluster_repeats_no_id() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/restored.toml");
    let scenario = Scenario::read(&path).unwrap();
    let mut stops = 0;
    for seed in 0..SEEDS {
        let case =
            SeedCase { scenario: scenario.clone(), ..SeedCase::new(WorldKind::Executors, seed) };
        let ran = case.run();
        let repeat = case.repeat(env!("CARGO_TARGET_TMPDIR"));
        assert!(ran.finding.is_none(), "{}\n  repeat: {repeat}", ran.line);
        stops += ran.events.get("restore").copied().unwrap_or(0);
    }
    assert!(stops > 3 * SEEDS, "only {stops} copies and restores");
}
