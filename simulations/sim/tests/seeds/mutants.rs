//! Injected defects are detected: checks that cannot fail would be worth nothing.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use probe::Mutant;
use simulations::case::WorldKind;
use simulations::mutants::spec::MutantTrial;
use simulations::mutants::spec::{self, FOLDER};
use simulations::world::sabotage::Sabotage;

use crate::parts::{CasePart, test_in_parts};

const TEMPORARY: &str = env!("CARGO_TARGET_TMPDIR");

test_in_parts!(most_seeds_of_executors_kill);
test_in_parts!(most_seeds_of_nodes_kill);

fn most_seeds_of_executors_kill(part: CasePart) {
    most_seeds_kill(WorldKind::Executors, part);
}

fn most_seeds_of_nodes_kill(part: CasePart) {
    most_seeds_kill(WorldKind::Nodes, part);
}

fn most_seeds_kill(world_kind: WorldKind, part: CasePart) {
    let specs = spec::read(FOLDER, &[]).unwrap().into_iter().filter(|it| it.script.is_none());
    let simulations = specs.map(|it| (it.name, it.simulation.unwrap()));
    for (name, simulation) in part.of(simulations.filter(|it| it.1.case.world_kind == world_kind)) {
        let trial = MutantTrial::vote(&simulation);
        assert!(trial.is_killed(), "{name}: {trial}\n  repeat: cargo sim mutants --only {name}");
    }
}

#[test]
fn every_mutant_and_sabotage_has_exactly_one_spec() {
    let mutants = Mutant::ALL.iter().map(|it| it.name().to_owned());
    let all: BTreeSet<_> = mutants.chain(Sabotage::ALL.map(|it| format!("{it:?}"))).collect();
    let specified = spec::read(FOLDER, &[]).unwrap().into_iter().map(|it| it.name).collect();
    assert_eq!(&all ^ &specified, BTreeSet::new());
}

#[test]
fn every_script_names_its_mutant() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    for spec in spec::read(FOLDER, &[]).unwrap() {
        let Some(script) = spec.script else { continue };
        let source = fs::read_to_string(root.join(&script)).expect(&script);
        let mut named = source
            .split("Mutant::")
            .skip(1)
            .filter_map(|it| it.split(|it: char| !it.is_alphanumeric()).next());
        assert!(named.any(|it| it == spec.name), "{script} does not name Mutant::{}", spec.name);
    }
}

#[test]
fn the_command_fails_on_survivors_and_invalid_specs() {
    let small = "world = 'executors'\nworkloads = ['counter']\nfaults = []\nlasting = 1000\nfixed.calls = 200";
    let fence = |rest: &str| format!("[FenceUnchecked]\n{small}\noracles = ['counter']\n{rest}");
    let refusal = |oracle: &str| format!("[RefusalKept]\n{small}\noracles = ['{oracle}']\n");
    let rare = fence("script = 'a.rs'\nseeds_max = 4");
    let cases = [
        (refusal("counter"), "--jobs=2", 0, "killed 1/1"),
        (refusal("counter") + &fence(""), "--jobs=2", 1, "killed 1/2"),
        (refusal("bank"), "--jobs=1", 1, "unexpected oracle"),
        (refusal("load").replace("['counter']", "[]"), "--jobs=1", 1, "FAILS WITHOUT THE MUTANT"),
        (fence(""), "--jobs=1", 1, "SURVIVED, detected by 0 of 5"),
        (fence(""), "--measure=7..9", 1, "SURVIVED, detected by 0 of 2"),
        (rare.clone(), "--measure=7..9", 1, "SURVIVED, detected by 0 of 4"),
        (rare, "--jobs=1", 0, "its script is a.rs"),
        (fence(""), "--only=Missing", 1, "Missing has no spec"),
        (fence("seeds_max = 4"), "--jobs=1", 1, "single seeds"),
        (fence("fixed.percent.los = 5"), "--jobs=1", 1, "`los` is no"),
        (fence("node = 5"), "--jobs=1", 1, "unknown field `node`"),
        ("[Missing]\nscript = 'a.rs'".to_owned(), "--jobs=1", 1, "no such mutant"),
        ("[AckEarly]\nscript = 'a.rs'".to_owned(), "--jobs=1", 1, "a second spec"),
    ];
    let folder = Path::new(TEMPORARY).join("mutant-specs");
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("other.toml"), "[AckEarly]\nscript = 'b.rs'").unwrap();
    for (specs, option, code, expected) in cases {
        fs::write(folder.join("case.toml"), &specs).unwrap();
        let mut sim = Command::new(env!("CARGO_BIN_EXE_sim"));
        let output =
            sim.current_dir(&folder).args(["mutants", "--specs=.", option]).output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(
            output.status.code() == Some(code) && printed.contains(expected),
            "{specs}\n{printed}"
        );
    }
}
