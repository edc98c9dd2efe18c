//! The clock of one node is wrong, and jumps.

use std::fs;
use std::time::Duration;

use reqwest::Method;
use serde_json::json;

use crate::client::{ChaosAttempt, ChaosRequest};
use crate::cluster::{NODES, NetworkMode, StartOverrides};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest, SERVED_MAX};
use crate::error::ChaosError;
use crate::machine;

/// Clock faults: the setting for libfaketime, a description, and whether the clock is then correct.
const CLOCKS: [(&str, &str, bool); 7] = [
    ("+60", "a minute ahead", false),
    ("-60", "a minute behind", false),
    ("+3600", "an hour ahead", false),
    ("-3600", "an hour behind", false),
    ("+0 x10", "ten times as fast", false),
    ("+0 x0.1", "ten times as slow", false),
    ("+0 x1", "right", true),
];

/// Duration of each setting. libfaketime reads it once a second.
const DURATION: Duration = Duration::from_secs(5);

/// Tolerance for comparing the clocks of two nodes.
const EXACT_SECONDS: i64 = 2;

/// Enough writes to reach all shards.
const WRITES: u64 = 16;

/// Repetitions. A clock that causes elections does so each time; a machine that stalls for a second does only now and
/// then.
const TURNS: u32 = 3;

pub(super) const CLOCK: ChaosFault = ChaosFault {
    name: "clock",
    about: "the clock of the node that leads most shards jumps by a minute and by an hour, and runs ten \
            times as fast and as slow: it leads nothing then, and keeps the time of the others",
    network_mode: NetworkMode::Loopback,
    passing: &[],
    unnoticed: false,
    possible: || machine::faketime().map(drop),
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let file = target.cluster.folder().join("clock");
    let set =
        |clock: &str| fs::write(&file, clock).map_err(ChaosError::io(file.display().to_string()));
    set("+0")?;
    let specially = StartOverrides::with_clock(&file).map_err(ChaosError::Broken)?;
    let node = target.busiest()?;
    target.cluster.kill(node)?;
    target.cluster.start_specially(node, &specially)?;
    target.served()?;
    target.settled()?;
    for (clock, name, is_right) in CLOCKS {
        target.phase(name);
        let mut turn = 1;
        loop {
            set(clock)?;
            leads(target, node, is_right)?;
            let before = target.terms()?;
            is_well(target, node).map_err(|error| match error {
                ChaosError::Broken(what) => ChaosError::Broken(format!("{name}: {what}")),
                other @ (ChaosError::Io(..) | ChaosError::Stopped) => other,
            })?;
            let elections = target.terms()?.saturating_sub(before);
            if elections == 0 {
                break;
            }
            target.note(format!("{name}: {elections} new terms of shards in turn {turn}"));
            if turn == TURNS {
                return Err(ChaosError::broken(format!("{name}: elections in each turn")));
            }
            turn += 1;
            set("+0 x1")?;
            target.settled()?;
        }
    }
    Ok(())
}

/// Waits until a node leads a group, or none: it must give up leadership while its clock is wrong.
fn leads(target: &mut ClusterUnderTest<'_>, node: usize, is_right: bool) -> Result<(), ChaosError> {
    let what = if is_right { "it leads again" } else { "it leads nothing" };
    let url = target.cluster.url(node).to_owned();
    let waited = target.until(what, SERVED_MAX, |target| {
        Ok(target.ask(target.operator.check_leads(&url, node, is_right)))
    })?;
    target.note(format!("{what} after {:.1} s", waited.as_secs_f64()));
    if is_right { target.settled() } else { Ok(()) }
}

/// Checks that the node has the time of the others, and that the cluster still works.
fn is_well(target: &mut ClusterUnderTest<'_>, node: usize) -> Result<(), ChaosError> {
    target.rest(DURATION)?;
    let ahead = ahead(target, node)?;
    if ahead.abs() > EXACT_SECONDS {
        return Err(ChaosError::broken(format!("the time of the node is {ahead} s ahead")));
    }
    target.served()?;
    write(target, node).map_err(|answer| ChaosError::broken(format!("{answer:?}")))
}

/// Writes to all shards without an idempotency key. The receiving node then makes the command's id from its own time.
fn write(target: &ClusterUnderTest<'_>, node: usize) -> Result<(), ChaosAttempt> {
    for number in 0..WRITES {
        let call = ChaosRequest {
            method: Method::PUT,
            path: format!("/v2/operator/probes/{number}"),
            key: String::new(),
            body: json!({ "value": "" }),
        };
        match target.ask(target.operator.ask(target.cluster.url(node), &call)) {
            ChaosAttempt::Done(_) => {}
            other @ (ChaosAttempt::Again(_) | ChaosAttempt::Refused(..)) => return Err(other),
        }
    }
    Ok(())
}

/// How many seconds the time of a node is ahead of that of another one.
fn ahead(target: &ClusterUnderTest<'_>, node: usize) -> Result<i64, ChaosError> {
    let seconds = |node: usize| {
        let time = target.ask(target.operator.clock(target.cluster.url(node)));
        let time = time.ok_or_else(|| ChaosError::broken(format!("node {node} has no time")))?;
        Ok((time.0 / 1_000_000).cast_signed())
    };
    Ok(seconds(node)? - seconds(node % NODES + 1)?)
}
