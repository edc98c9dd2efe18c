//! Faults of machines, injected into real processes under load by `chaos`.

use std::env::current_exe;
use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use chaos::cli::{ChaosPlan, run};
use chaos::faults::FAULTS;
use chaos::wires;
use testkit::{folder, program, skip, variable};
use tokio::sync::watch;

/// The variable that is set for a test in its namespaces.
const IN_NAMESPACES: &str = "TEST_IN_NAMESPACES";

#[test]
fn a_disk_that_fails_ends_a_node_and_nothing_else() {
    inject("fsync");
}

#[test]
fn disks_that_are_full_refuse_and_lose_nothing() {
    in_namespaces("faults::disks_that_are_full", || inject("full"));
}

#[test]
fn a_node_with_clock_skew_leads_nothing_and_calls_no_election() {
    inject("clock");
}

#[test]
fn strangers_are_refused_and_named_and_cost_little() {
    inject("strangers");
}

#[test]
fn nodes_that_are_cut_off_lose_nothing_and_say_nothing_that_is_old() {
    in_namespaces("faults::nodes_that_are_cut_off", || inject("cut"));
}

/// Injects a fault into a cluster, and checks what is left.
fn inject(name: &str) {
    let fault = FAULTS.iter().find(|it| it.name == name).expect("there is such a fault");
    let plan = ChaosPlan {
        roost: program("roost"),
        folder: folder(&format!("fault-{name}")),
        faults: vec![fault],
        duration: Duration::ZERO,
        seed: 7,
    };
    let (_stop, stopped) = watch::channel(false);
    let report = run(&plan, &stopped, &mut |_| ()).expect("the machine plays its part");
    for (fault, why) in report.skipped() {
        skip(&format!("{fault}: {why}"));
    }
    eprintln!("{report}");
    assert_eq!(report.violations().count(), 0, "{report}");
}

/// Starts the calling test again between [`wires`], and runs its body there. Skips it where there can be none.
/// `filter` must match the name of that test only.
pub(crate) fn in_namespaces(filter: &str, body: impl FnOnce()) {
    if variable(IN_NAMESPACES).is_some() {
        return body();
    }
    if let Err(why) = wires::possible() {
        skip(&why);
        return;
    }
    let mut words =
        vec![format!("{IN_NAMESPACES}=1").into(), current_exe().expect("it runs").into()];
    words.extend(["--include-ignored", filter, "--nocapture"].map(OsString::from));
    let output = wires::run(Path::new("env"), &words).expect("it starts");
    let [said, errors] =
        [output.stdout, output.stderr].map(|it| String::from_utf8_lossy(&it).into_owned());
    assert!(output.status.success() && said.contains("running 1 test"), "{said}\n{errors}");
    eprintln!("{errors}");
}
