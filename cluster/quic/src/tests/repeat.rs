//! A seed is all that a simulation depends on.

use std::env::{current_exe, temp_dir};
use std::io::Write;
use std::process::Command;

use super::storm::storm;

/// Seeds that are run twice: others than those of the storms that are run once.
const SEEDS: std::ops::Range<u64> = 100..104;

/// The test that the child process runs.
const CHILD_TEST: &str = "tests::repeat::prints_the_trace";

/// Left out of the comparison: whether a packet under unknown keys looks valid before it is
/// decrypted depends on random bits that TLS draws from the system.
const REFUSED: &str = "connection refused";

/// The trace of a child process, whose padded environment shifts its memory layout.
fn elsewhere(padding: usize) -> Vec<String> {
    let mut command = Command::new(current_exe().expect("a test has a file"));
    command.args(["--exact", CHILD_TEST, "--ignored", "--nocapture"]);
    command.current_dir(temp_dir()).env("ROOST_PADDING", "x".repeat(padding));
    let output = command.output().expect("it runs");
    assert!(output.status.success(), "{output:?}");
    let lines = String::from_utf8(output.stdout).expect("it is text");
    lines.lines().filter(|line| line.starts_with("seed ")).map(str::to_owned).collect()
}

#[test]
fn a_seed_is_all_that_counts() {
    let (here, there) = (elsewhere(0), elsewhere(5_000));
    assert!(here.len() > 10_000, "{} lines", here.len());
    let parted = here.iter().zip(&there).find(|(here, there)| here != there);
    assert_eq!(parted, None, "it is not repeatable");
    assert_eq!(here.len(), there.len());
}

#[test]
#[ignore = "run by another test, in a process of its own"]
fn prints_the_trace() {
    let mut out = std::io::stdout().lock();
    for seed in SEEDS {
        for line in storm(seed).lines() {
            if !line.contains(REFUSED) {
                writeln!(out, "seed {seed} {line}").expect("somebody listens");
            }
        }
    }
}
