//! Injected defects are detected: checks that cannot fail would be worth nothing.

use std::ops::Range;
use std::process::Command;

use simulations::mutants::list::GAMES;
use simulations::sweep::first_to_find;
use simulations::world::sabotage::Sabotage;
use testkit::due;

/// The rarest sabotage is found in about one of a hundred seeds.
const SEEDS: Range<u64> = 0..1_500;

#[test]
fn every_sabotage_is_found() {
    for sabotage in due(Sabotage::ALL) {
        let found = first_to_find(sabotage, SEEDS);
        assert!(found.is_some(), "{sabotage:?} was not found");
    }
}

#[test]
fn every_mutant_is_detected() {
    let names: Vec<_> = due(GAMES).map(|it| it.mutant.name()).collect();
    let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
    command.args(["mutants", "--jobs", "2", "--only", &names.join(",")]);
    let output = command.output().unwrap();
    let table = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{table}{}", String::from_utf8_lossy(&output.stderr));
    let count = names.len();
    assert!(table.ends_with(&format!("killed {count}/{count}\n")), "{table}");
}
