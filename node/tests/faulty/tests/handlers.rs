//! A handler that crashes or hangs has its entity quarantined, and all others serve again without an operator.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use serde_json::Value;
use testkit::local_cluster::{DevClusterProcess, SMALL, Signal};
use testkit::{folder, matching, wait_until};

const PROGRAM: &str = env!("CARGO_BIN_EXE_faulty");

/// The file with settings that gives commands the secret.
const CONFIG: &str = "operator.toml";

/// `faulty dev` with one shard on all nodes. It restarts those that end.
struct Cluster(DevClusterProcess);

impl Cluster {
    fn start(name: &str, nodes: usize) -> Self {
        let dev = DevClusterProcess::start(Path::new(PROGRAM), &folder(name), nodes, |command| {
            command.args(["--shards", "1"]).envs(SMALL).env("ROOST_COPIES", nodes.to_string());
        });
        let mut dev = dev.unwrap();
        let settings = format!("secret_file = '{}'", dev.folder.join("secret").display());
        fs::write(dev.folder.join(CONFIG), settings).unwrap();
        wait_until("all nodes serve", || dev.poll().unwrap());
        Self(dev)
    }

    /// Runs a verb of `faulty entities`, and returns its output or its error.
    fn entities(&mut self, words: &str) -> Result<String, String> {
        self.0.poll().unwrap();
        let mut command = Command::new(PROGRAM);
        command.arg("entities").args(words.split(' ')).args(["--to", &self.0.nodes["n1"].url]);
        let output = command.arg("--config").arg(self.0.folder.join(CONFIG)).output();
        let output = output.unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap().trim().to_owned();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }

    fn set_timer(&mut self, robot: u64, act: &str) {
        self.entities(&format!(r#"call robot {robot} Later {{"act":"{act}"}}"#)).unwrap();
    }

    /// Waits until a robot is quarantined for a reason, and another one of its shard serves.
    fn expect_quarantine(&mut self, robot: u64, reason: &str) {
        let is_it = |it: &Value| it["key"] == *robot.to_string() && it["panic"] == reason;
        wait_until(reason, || {
            let list = self.entities("list-quarantined 0 --json")?.parse::<Value>().unwrap();
            matching(list, |it| it["items"].as_array().unwrap().iter().any(is_it))
                .map_err(|it| it.to_string())
        });
        wait_until("another entity serves", || self.entities(r#"call robot 0 Act "count""#));
        let logs = self.0.nodes.keys().map(|it| self.0.folder.join(format!("{it}.log")));
        let log: String = logs.map(|it| fs::read_to_string(it).unwrap()).collect();
        let (key, command) = (format!("\"{robot}\""), reason.split(' ').next().unwrap());
        let parts = ["entity quarantined", "robot", &key, command];
        assert!(log.lines().any(|line| parts.iter().all(|it| line.contains(it))), "{log}");
    }

    fn restart_count(&mut self) -> usize {
        self.0.poll().unwrap();
        self.0.output.matches("has ended").count()
    }
}

#[test]
fn a_timer_that_overflows_is_quarantined_again_until_it_is_discarded() {
    let mut cluster = Cluster::start("faulty-timer", 1);
    cluster.set_timer(1, "overflow");
    cluster.expect_quarantine(1, "Act overflowed its stack");
    // The timer may end the node before it has replied.
    cluster.entities("release 0 robot 1").ok();
    wait_until("the node ends again", || cluster.restart_count() == 2);
    cluster.expect_quarantine(1, "Act overflowed its stack");

    let pending = cluster.entities("list-pending 0 robot 1 --json").unwrap();
    let id = pending.parse::<Value>().unwrap()["items"][0]["id"].take();
    cluster.entities(&format!("discard 0 robot 1 {}", id.as_str().unwrap())).unwrap();
    let released = cluster.entities("release 0 robot 1").unwrap();
    assert!(
        released.contains("in this order") && released.matches("Act").count() == 1,
        "{released}"
    );
    assert_eq!(cluster.entities(r#"call robot 1 Act "count""#).unwrap(), "101");
    cluster.entities("quarantine 0 robot 1").unwrap();
    let refused = cluster.entities(r#"call robot 1 Act "count""#).unwrap_err();
    assert!(refused.contains("entity_quarantined"), "{refused}");
    assert_eq!(cluster.restart_count(), 2);
}

#[test]
fn timers_that_are_due_together_end_the_node_once_each() {
    let mut cluster = Cluster::start("faulty-timers", 1);
    let faults = [(1, "abort"), (2, "exit")];
    for (robot, act) in faults {
        cluster.set_timer(robot, act);
    }
    for (robot, _) in faults {
        cluster.expect_quarantine(robot, "Act aborted the process");
    }
    assert_eq!(cluster.restart_count(), 2);
}

#[test]
fn a_handler_that_crashes_for_many_entities_is_disabled_until_a_restart() {
    const ROBOTS: u64 = 8;
    let mut cluster = Cluster::start("faulty-many", 1);
    // A message within a shard may end the node before the command has committed.
    wait_until("it commits", || cluster.entities(&format!("call robot 0 Infect {ROBOTS}")));
    let reasons = |cluster: &mut Cluster| {
        let list = cluster.entities("list-quarantined 0 --json").unwrap_or_default();
        ["aborted the process", "is disabled"].map(|it| list.matches(it).count() as u64)
    };
    wait_until("all robots wait", || matching(reasons(&mut cluster), |it| *it == [3, ROBOTS - 3]));
    let refused = cluster.entities(r#"call robot 0 Act "count""#).unwrap_err();
    assert!(refused.contains("entity_quarantined"), "{refused}");
    assert_eq!(cluster.entities(r#"call robot 0 Ask {"act":"count"}"#).unwrap(), "0");
    assert!(cluster.entities("inspect robot 1").unwrap().contains("(not shown"));
    assert_eq!(cluster.restart_count(), 3);

    cluster.0.signal("n1", Signal::KILL).unwrap();
    wait_until("it has run again", || matching(reasons(&mut cluster), |it| it[0] > 3));
}

#[test]
fn a_query_that_overflows_ends_each_node_once_at_most() {
    let mut cluster = Cluster::start("faulty-query", 3);
    let ask = r#"call robot 1 Ask {"act":"overflow"}"#;
    cluster.entities(ask).unwrap_err();
    cluster.expect_quarantine(1, "Ask overflowed its stack");
    let refused = cluster.entities(ask).unwrap_err();
    assert!(refused.contains("entity_quarantined"), "{refused}");
    assert!(cluster.restart_count() <= 3, "{}", cluster.0.output);
}

#[test]
fn a_timer_that_never_returns_does_not_end_all_of_five_replicas() {
    let mut cluster = Cluster::start("faulty-hang", 5);
    cluster.set_timer(1, "hang");
    cluster.expect_quarantine(1, "Act did not return in time");
    assert!(cluster.restart_count() < 5, "{}", cluster.0.output);
}

#[test]
fn a_long_handler_in_a_paused_process_is_left_alone() {
    const UNTIL_IT_RUNS: Duration = Duration::from_secs(2);
    const PAUSE: Duration = Duration::from_secs(8);
    let mut cluster = Cluster::start("faulty-long", 1);
    cluster.set_timer(1, "work");
    for (wait, signal) in [(UNTIL_IT_RUNS, Signal::STOP), (PAUSE, Signal::CONT)] {
        sleep(wait);
        cluster.0.signal("n1", signal).unwrap();
    }
    wait_until("the timer has run", || {
        let count = cluster.entities(r#"call robot 1 Ask {"act":"count"}"#);
        count.and_then(|count| matching(count, |it| it == "101"))
    });
    assert_eq!(cluster.restart_count(), 0);
}
