//! Replaying a failure up to a moment, drawing its timeline, and shrinking it.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use probe::Mutant;
use simulations::case::{SeedCase, WorldKind};
use simulations::scenario::Scenario;
use testkit::by_day_or_night;

/// Runs that shrinking may take, by day and at night. A time limit would depend on the machine.
const SHRINK_RUNS: [&str; 2] = ["12", "200"];

/// The arguments for a seed that fails. Its mutant takes a single refused command, which nearly any seed has.
fn failing() -> Vec<String> {
    let line = "--world executors --seed 1 --workload counter --mutant RefusalKept";
    line.split(' ').map(str::to_owned).collect()
}

fn sim(command: &str, arguments: &[String], others: &[&str]) -> Output {
    let mut sim = Command::new(env!("CARGO_BIN_EXE_sim"));
    sim.arg(command).args(arguments).args(others).output().unwrap()
}

/// The output of a run that must have found a failure, and had no other error.
fn found(output: Output) -> String {
    let printed = String::from_utf8(output.stdout).unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{printed}{errors}");
    printed
}

/// The oracle that detected the failure.
fn oracle(printed: &str) -> &str {
    let line = printed.lines().find(|it| it.contains("violations 1: ")).expect(printed);
    line.split_once("violations 1: ").and_then(|(_, it)| it.split(':').next()).unwrap()
}

/// The lines of a trace that describe an event.
fn events(trace: &str) -> Vec<&str> {
    trace.lines().filter(|it| it.starts_with("20")).collect()
}

/// When an event happened, since the world began at midnight.
fn seconds(event: &str) -> f64 {
    let clock = event.split(['T', 'Z']).nth(1).unwrap();
    clock.split(':').fold(0.0, |sum, it| 60.0 * sum + it.parse::<f64>().unwrap())
}

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join(name)
}

#[test]
fn a_replay_ends_where_it_is_told_to() {
    let failing = failing();
    let trace = found(sim("replay", &failing, &["--trace"]));
    let whole = events(&trace);
    // Half-way, because each new workload changes when the seed fails.
    let until = seconds(whole[whole.len() / 2]);
    let output = sim("replay", &failing, &["--trace", "--until", &until.to_string()]);
    let cut = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{cut}");
    let cut = events(&cut);
    assert_eq!(cut, whole[..cut.len()], "it is the beginning of the same history");
    let (last, next) = (cut[cut.len() - 1], whole[cut.len()]);
    assert!(seconds(last) <= until && until <= seconds(next), "{until}: {last}, {next}");
}

#[test]
fn the_line_that_is_printed_repeats_it() {
    let case = SeedCase {
        mutant: Some(Mutant::EnvelopesUnstored),
        ..SeedCase::new(WorldKind::Executors, 0)
    };
    let scenario = Scenario { lasting: Some(60_000), ..Scenario::default() };
    for case in [case.clone(), SeedCase { scenario, ..case }] {
        let line = case.repeat(env!("CARGO_TARGET_TMPDIR"));
        let words = line.strip_prefix("cargo sim replay ").unwrap().split(' ');
        let words: Vec<_> = words.filter(|it| *it != "--trace").map(str::to_owned).collect();
        let (output, ran) = (sim("replay", &words, &[]), case.run());
        assert_eq!(String::from_utf8(output.stdout).unwrap().trim(), ran.line);
        assert_eq!(output.status.code(), Some(ran.finding.is_some().into()));
    }
}

#[test]
fn a_failure_is_drawn() {
    let page = file("failure.html");
    let drawn = page.display().to_string();
    let printed = found(sim("replay", &failing(), &["--visual", &drawn]));
    let page = fs::read_to_string(page).unwrap();
    assert!(page.starts_with("<!doctype html>") && page.contains("<svg"), "{page:.200}");
    for drawn in ["shard 0", "executor 1", oracle(&printed)] {
        assert!(page.contains(drawn), "{drawn} is not on the page");
    }
}

#[test]
fn nodes_leaders_and_faults_are_drawn() {
    let page = file("nodes.html");
    let drawn = page.display().to_string();
    let power = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/power.toml");
    let seed = ["--seed", "0", "--scenario", power].map(str::to_owned);
    let output = sim("replay", &seed, &["--visual", &drawn]);
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{printed}");
    let page = fs::read_to_string(page).unwrap();
    for drawn in
        ["n1", "class=alive", "class=leads", "meta term", "group 10002 term", "class=fault"]
    {
        assert!(page.contains(drawn), "{drawn} is not on the page");
    }
}

#[test]
fn a_failure_gets_smaller_and_stays_the_same() {
    let (failing, to) = (failing(), file("shrunk.toml"));
    let to = to.display().to_string();
    let before = found(sim("replay", &failing, &["--trace"]));
    let [day, night] = SHRINK_RUNS;
    let runs = by_day_or_night(day, night);
    let output = sim("shrink", &failing, &["--runs", runs, "--seconds", "86400", "--to", &to]);
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success() && printed.contains(&format!("--scenario {to}")), "{printed}");
    let after = found(sim("replay", &[], &["--scenario", &to, "--trace"]));
    assert_eq!(oracle(&after), oracle(&before));
    let (small, large) = (after.lines().count(), before.lines().count());
    assert!(small < large, "{small} lines of {large}");
}

#[test]
fn nothing_is_drawn_smaller_that_does_not_fail() {
    let to = file("unused.toml");
    let arguments = ["--world", "executors", "--seed", "0"].map(str::to_owned);
    let output = sim("shrink", &arguments, &["--to", &to.display().to_string()]);
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(printed.contains("nothing is wrong"), "{printed}");
    assert!(!to.exists());
}
