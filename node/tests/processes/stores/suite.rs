//! Redis' own test suite passes, but for the known differences.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use testkit::{skip, tool};

use super::site::{Site, script};

/// The tests that may fail, as `UNIT: NAME`, below their reasons.
const DIFFERENCES: &str = include_str!("differences.txt");

/// The release of Redis whose tests are counted and listed here.
const VERSION: &str = "7.0.15";

/// The units, with the number of tests that pass on Redis 7.4.
const UNITS: [(&str, usize); 28] = [
    ("bitfield", 16),
    ("bitops", 45),
    ("dump", 9),
    ("expire", 56),
    ("functions", 86),
    ("geo", 59),
    ("hyperloglog", 16),
    ("info-command", 3),
    ("keyspace", 42),
    ("multi", 32),
    ("protocol", 19),
    ("pubsub", 29),
    ("pubsubshard", 9),
    ("quit", 3),
    ("scan", 17),
    ("scripting", 168),
    ("slowlog", 9),
    ("sort", 48),
    ("tracking", 50),
    ("type/hash", 72),
    ("type/incr", 23),
    ("type/list", 219),
    ("type/list-3", 9),
    ("type/set", 94),
    ("type/stream", 63),
    ("type/stream-cgroups", 44),
    ("type/string", 72),
    ("type/zset", 270),
];

/// Units that take seconds, and do not depend on the speed of the machine.
const QUICK_UNITS: [&str; 4] = ["keyspace", "pubsub", "quit", "type/incr"];

/// Least share of those tests that have to pass.
const PASS_PERCENT_MIN: usize = 97;

/// Longest run of one unit. Within it, `suite.tcl` limits the wait for each reply.
const UNIT_SECONDS_MAX: &str = "900";

/// Runs units against one node, and fails if a test does that is not listed. Returns the number of passes.
fn run(name: &str, units: &[&str]) -> Option<usize> {
    let (tclsh, tests) = (tool("ROOST_TEST_TCLSH")?, tool("ROOST_TEST_REDIS_SOURCE")?);
    let source = Path::new(&tests).parent().expect("the tests are in the source tree");
    let version = fs::read_to_string(source.join("src/version.h")).expect("it is Redis");
    if !version.contains(&format!("\"{VERSION}\"")) {
        skip(&format!("the source of Redis is not that of {VERSION}"));
        return None;
    }
    let site = Site::new(name, 1);
    let (_, port) = site.address(1).rsplit_once(':').expect("it has a port");

    let (mut pass_count, mut failures) = (0, BTreeMap::new());
    for unit in units {
        let mut command = Command::new("timeout");
        command.args([UNIT_SECONDS_MAX, &tclsh, &script("suite.tcl"), port]);
        command.arg(format!("unit/{unit}")).current_dir(source);
        let (count, mut failed) = run_unit(&mut command, unit);
        pass_count += count;
        failures.append(&mut failed);
    }
    eprintln!("{pass_count} tests of Redis pass");
    assert!(failures.is_empty(), "not in differences.txt: {failures:#?}");
    Some(pass_count)
}

/// Returns the number of passes, and the failures that are not listed, with their messages.
fn run_unit(command: &mut Command, unit: &str) -> (usize, BTreeMap<String, String>) {
    let output = command.output().expect("it starts");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{unit} ended with {}: {errors}", output.status);
    let (mut pass_count, mut failures) = (0, BTreeMap::new());
    for line in String::from_utf8_lossy(&output.stdout).lines() {
        let ["result", status, test, message] = line.split('\t').collect::<Vec<_>>()[..] else {
            continue;
        };
        let test = format!("{}: {}", unit.trim_start_matches("type/"), test.trim_end());
        if status == "ok" {
            pass_count += 1;
        } else if !DIFFERENCES.lines().any(|it| it == test) {
            failures.insert(test, message.to_owned());
        }
    }
    (pass_count, failures)
}

/// How many tests of a unit are listed as different.
fn difference_count(unit: &str) -> usize {
    let prefix = format!("{}: ", unit.trim_start_matches("type/"));
    DIFFERENCES.lines().filter(|it| it.starts_with(&prefix)).count()
}

#[test]
fn quick_units_pass() {
    let Some(pass_count) = run("stores-suite-quick", &QUICK_UNITS) else { return };
    let units = UNITS.iter().filter(|(unit, _)| QUICK_UNITS.contains(unit));
    let expected: usize = units.map(|(unit, count)| count - difference_count(unit)).sum();
    assert!(pass_count >= expected, "{pass_count} of {expected} have run");
}

#[test]
fn all_units_pass() {
    let Some(pass_count) = run("stores-suite", &UNITS.map(|(unit, _)| unit)) else { return };
    let all: usize = UNITS.iter().map(|it| it.1).sum();
    assert!(100 * pass_count >= PASS_PERCENT_MIN * all, "{pass_count} of {all} pass");
}
