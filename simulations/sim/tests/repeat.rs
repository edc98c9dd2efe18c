//! Determinism: a simulation depends on its seed alone. The other tests rely on this, so run it first.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::path::Path;
use std::process::Command;
use std::{env, thread};

use simulations::nodes::plan::NodeSeedPlan;
use testkit::by_day_or_night;

/// The environment of a process: its working directory, and padding that shifts its memory addresses.
struct ProcessEnvironment<'a> {
    folder: &'a Path,
    padding: usize,
}

impl ProcessEnvironment<'_> {
    fn run(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
        command.args(arguments);
        command.current_dir(self.folder).env("ROOST_PADDING", "x".repeat(self.padding));
        String::from_utf8(command.output().unwrap().stdout).unwrap()
    }
}

/// Runs a seed in two environments, and reports where the traces diverge.
fn compare(world: &str, seed: u64, here: &ProcessEnvironment<'_>, there: &ProcessEnvironment<'_>) {
    let seed = seed.to_string();
    let line = ["replay", "--world", world, "--seed", &seed];
    let (first, second) = thread::scope(|scope| {
        let second = scope.spawn(|| there.run(&line));
        (here.run(&line), second.join().unwrap())
    });
    assert!(first.starts_with(&format!("{world} seed {seed} hash ")), "{first}");
    if first == second {
        return;
    }
    let trace = [&line[..], &["--trace"]].concat();
    let (first, second) = (here.run(&trace), there.run(&trace));
    panic!("seed {seed} of `{world}` is not repeatable: {:#?}", parted(&first, &second));
}

/// The first line in which two traces differ, or that only one of them has.
fn parted<'t>(first: &'t str, second: &'t str) -> Option<(Option<&'t str>, Option<&'t str>)> {
    let (mut first, mut second) = (first.lines(), second.lines());
    loop {
        match (first.next(), second.next()) {
            (None, None) => return None,
            (one, other) if one == other => {}
            parted => return Some(parted),
        }
    }
}

fn compare_all(world: &str, seeds: impl Iterator<Item = u64>) {
    let elsewhere = env::temp_dir();
    for seed in seeds {
        let here = ProcessEnvironment { folder: Path::new(env!("CARGO_MANIFEST_DIR")), padding: 0 };
        let padding = 5_000 + usize::try_from(seed).unwrap();
        compare(world, seed, &here, &ProcessEnvironment { folder: &elsewhere, padding });
    }
}

#[test]
fn a_seed_is_all_that_counts_for_nodes() {
    let first = by_day_or_night(2, 1_000);
    let with_sockets = (first..).filter(|it| NodeSeedPlan::new(*it).sockets.is_some());
    compare_all("nodes", (0..first).chain(with_sockets.take(by_day_or_night(1, 3))));
}

#[test]
fn a_seed_is_all_that_counts_for_executors() {
    compare_all("executors", 0..by_day_or_night(10, 100));
}

/// State that one seed leaves in a thread or a process does not affect the next.
#[test]
fn a_seed_among_others_is_the_same() {
    let here = ProcessEnvironment { folder: Path::new(env!("CARGO_MANIFEST_DIR")), padding: 0 };
    let count = by_day_or_night(2, 4);
    let seeds = format!("0..{count}");
    for world in ["executors", "nodes"] {
        let row = here.run(&["run", "--world", world, "--seeds", &seeds, "--all"]);
        for (seed, line) in (0..count).zip(row.lines()) {
            let alone = here.run(&["replay", "--world", world, "--seed", &seed.to_string()]);
            assert_eq!(alone.lines().next(), Some(line));
        }
    }
}

#[test]
fn where_traces_part_is_found() {
    assert_eq!(parted("a\nb", "a\nb"), None);
    assert_eq!(parted("a\nb", "a\nc\nd"), Some((Some("b"), Some("c"))));
    assert_eq!(parted("a", "a\nb"), Some((None, Some("b"))));
}

#[test]
fn other_seeds_are_other_worlds() {
    let here = ProcessEnvironment { folder: Path::new(env!("CARGO_MANIFEST_DIR")), padding: 0 };
    let hash = |seed| {
        here.run(&["replay", "--seed", seed, "--until", "1"]).split(' ').nth(4).unwrap().to_owned()
    };
    assert_ne!(hash("1"), hash("2"));
}
