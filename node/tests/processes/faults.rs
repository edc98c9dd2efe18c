//! Faults of machines, injected into real processes under load by `chaos`.

use std::env::current_exe;
use std::path::PathBuf;
use std::time::Duration;

use chaos::faults::FAULTS;
use chaos::run::{Plan, run};
use chaos::wires;
use testkit::skip;
use tokio::sync::watch;

/// The faults of `./dev test`, which take turns.
const ROTATING: [&str; 5] = ["clock", "fsync", "strangers", "full", "cut"];

#[test]
fn a_node_with_clock_skew_leads_nothing_and_calls_no_election() {
    if has_turn("clock") {
        inject("clock");
    }
}

#[test]
fn a_disk_that_fails_ends_a_node_and_nothing_else() {
    if has_turn("fsync") {
        inject("fsync");
    }
}

#[test]
fn strangers_are_refused_and_named_and_cost_little() {
    if has_turn("strangers") {
        inject("strangers");
    }
}

#[test]
fn disks_that_are_full_refuse_and_lose_nothing() {
    inject_in_namespaces("full", "faults::disks_are_full");
}

#[test]
#[ignore = "a part of another test"]
fn disks_are_full() {
    inject("full");
}

#[test]
fn nodes_that_are_cut_off_lose_nothing_and_say_nothing_that_is_old() {
    inject_in_namespaces("cut", "faults::nodes_are_cut_off");
}

#[test]
#[ignore = "a part of another test"]
fn nodes_are_cut_off() {
    inject("cut");
}

/// Whether a fault runs with this commit. Skips the test if not.
fn has_turn(fault: &str) -> bool {
    testkit::has_turn(ROTATING.iter().position(|it| *it == fault).expect("it is listed"))
}

/// Injects a fault into a cluster, and checks what is left.
fn inject(name: &str) {
    let fault = FAULTS.iter().find(|it| it.name == name).expect("there is such a fault");
    let plan = Plan {
        roost: env!("CARGO_BIN_EXE_roost").into(),
        folder: PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("faults"),
        faults: vec![fault],
        duration: Duration::ZERO,
        seed: std::process::id().into(),
    };
    let (_stop, stopped) = watch::channel(false);
    let report = run(&plan, &stopped, &mut |_| ()).expect("the machine plays its part");
    for (fault, why) in report.skipped() {
        skip(&format!("{fault}: {why}"));
    }
    eprintln!("{report}");
    assert_eq!(report.violations().count(), 0, "{report}");
}

/// Runs the test of a fault in the namespaces that the fault needs.
fn inject_in_namespaces(fault: &str, test: &str) {
    if has_turn(fault) {
        run_in_namespaces(test);
    }
}

/// Runs an ignored test between [`wires`]. Skips it where there can be none.
pub(crate) fn run_in_namespaces(test: &str) {
    if let Err(why) = wires::possible() {
        skip(&why);
        return;
    }
    let arguments = ["--ignored", "--exact", test, "--nocapture"].map(Into::into);
    let output = wires::run(&current_exe().expect("it runs"), &arguments).expect("it starts");
    let [said, errors] =
        [output.stdout, output.stderr].map(|it| String::from_utf8_lossy(&it).into_owned());
    assert!(output.status.success() && said.contains("running 1 test"), "{said}\n{errors}");
    eprintln!("{errors}");
}
