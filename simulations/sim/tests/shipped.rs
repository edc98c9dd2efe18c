//! The production build has none of the simulation's injection points, knobs or mutants.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::BTreeSet;
use std::process::Command;

/// The dependency tree of a package, with its features.
fn tree(package: &str, options: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO"));
    command.args(["tree", "--offline", "--locked", "--prefix", "none"]);
    command
        .args(["--edges", "normal,build", "--format", "{p} [{f}]", "--package", package])
        .args(options);
    let output = command.current_dir(env!("CARGO_MANIFEST_DIR")).output().unwrap();
    let told = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{told}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn only_simulations_are_built_with_what_they_move() {
    let is_moved = |package| {
        let tree = tree(package, &[]);
        tree.lines().find(|it| it.starts_with("probe v")).unwrap().contains("[simulated]")
    };
    assert!(!is_moved("node"));
    assert!(is_moved("simulations"), "this test looks for what is never there");
}

/// Otherwise an application's `cargo test` builds the server again after `cargo run`.
#[test]
fn the_feature_sim_changes_no_crate_of_the_server() {
    let (plain, tested) = (tree("roost", &[]), tree("roost", &["--features", "sim"]));
    let added = tested.lines().filter(|it| !plain.contains(it.trim_end_matches(" (*)")));
    let names: BTreeSet<_> = added.filter_map(|it| it.split(' ').next()).collect();
    assert_eq!(names, BTreeSet::from(["roost", "simulator", "workload"]));
}
