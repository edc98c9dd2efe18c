//! A project outside the workspace follows "Your first actor", with the commands and the patches of that page.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::{fs, thread};

use serde_json::Value;
use testkit::{TIMEOUT, matching, skip, variable, wait_until};

use super::transcript;
use crate::backup::restore::lose;
use crate::machines::{CONFIG, Machines, curl, url};
use crate::manual::blocks_of;

const PAGE: &str = "docs/first-actor.md";
const NODES: [char; 3] = ['a', 'b', 'c'];
const SET_PRICE: &str = r#"entities call stock tea SetPrice '{"price": 2.5}'"#;

/// Writes that must succeed in each state of the cluster.
const WRITES_MIN: usize = 20;

/// Unsets the variables that a user's shell lacks: the variables of this build, and those that cargo gives to tests.
const PLAIN_SHELL: &str =
    "unset ${!CARGO_PKG_@} ${!CARGO_MANIFEST_@} CARGO_TARGET_DIR RUSTC_WORKSPACE_WRAPPER";

#[test]
fn a_project_finds_its_bug_survives_its_leader_and_adds_a_field() {
    let Some(project) = variable("ROOST_TEST_PROJECT").map(PathBuf::from) else {
        return skip("there is no project; `./dev nightly --only application` builds one");
    };
    let patches = blocks_of("diff", PAGE);
    let (bug, upgrade) = patches.split_first().unwrap();
    let old = test_and_build(&project, "release-1");
    transcript::check(PAGE, Path::new(&old), NODES.len());

    patch(&project, bug, '-', '+');
    let report = shell(&project, "cargo test").expect_err("the simulation finds the bug");
    assert!(report.contains("1 passed; 1 failed") && report.contains("Steps"), "{report}");
    let failure = report.lines().find(|it| it.contains("is violated")).expect(&report);
    let replay = report.lines().find_map(|it| it.strip_prefix("Replay: ")).expect(&report);
    let again = shell(&project, replay).expect_err("the seed fails again");
    assert!(again.contains(failure), "{report}\n{again}");
    patch(&project, bug, '+', '-');

    for change in upgrade {
        patch(&project, change, '-', '+');
    }
    let new = test_and_build(&project, "release-2");
    let mut machines = Machines::without_nodes("application");
    (machines.program, machines.shards) = (old.clone(), "1");
    machines.start("abc");
    thread::scope(|scope| {
        let (sender, writes) = channel();
        let operator = machines.operator_token();
        scope.spawn(move || add_tea(&sender, &operator));
        kill_leader(&mut machines, &writes);
        machines.program = new;
        roll_out(&mut machines, &writes);
    });

    let console = curl(&["-H", "Accept: text/html", &(url('a') + "/console/entities")]);
    assert!(String::from_utf8_lossy(&console.stdout).contains("plain console"), "{console:?}");

    let before = state(&machines);
    let target = machines.folder.join("backups").display().to_string();
    wait_until("a backup is made", || operate(&machines, &format!("backups create '{target}'")));
    lose(&mut machines, "abc", "--restore backups");
    machines.start("abc");
    assert_eq!(state(&machines), before);

    machines.stop('c');
    (machines.program, machines.flags) = (old, Vec::new());
    machines.spawn('c');
    assert!(machines.failure('c').contains("release_too_old"), "{}", machines.log('c'));
}

fn kill_leader(machines: &mut Machines, writes: &Receiver<()>) {
    wait_for_writes(writes);
    let leader = wait_until("the shard has a leader", || {
        let status = machines.json("status");
        let mut nodes = status["nodes"].as_array()?.iter();
        let leader = nodes.find(|it| it["node"] == status["shards"][0]["leader"])?;
        leader["name"].as_str()?.chars().next()
    });
    machines.kill(leader);
    wait_for_writes(writes);
    machines.start(&leader.to_string());
}

fn roll_out(machines: &mut Machines, writes: &Receiver<()>) {
    restart_each(machines, writes);
    wait_until("the new field is refused", || {
        let error = operate(machines, SET_PRICE).expect_err("release 1 cannot store a price");
        matching(error, |it| it.contains("cluster_not_finalized"))
    });
    wait_until("the upgrade is finalized", || operate(machines, "finalize"));
    wait_until("the price is set", || operate(machines, SET_PRICE));

    // No node keeps its memory, so the price comes from a disk.
    restart_each(machines, writes);
    assert_eq!(state(machines)["price"], 2.5);
}

fn state(machines: &Machines) -> Value {
    let view =
        wait_until("tea is shown", || operate(machines, "entities inspect stock tea --json"));
    serde_json::from_str::<Value>(&view).expect(&view)["state"].take()
}

fn restart_each(machines: &mut Machines, writes: &Receiver<()>) {
    for node in NODES {
        machines.stop(node);
        machines.start(&node.to_string());
        wait_for_writes(writes);
    }
}

/// Adds one at a time until the receiver is dropped. Each reply shows that no write was lost or applied twice.
fn add_tea(writes: &Sender<()>, operator: &str) {
    let call = r#"{"key": "tea", "command": "Add", "input": {"count": 1}}"#;
    let mut nodes = NODES.into_iter().cycle();
    for count in 1..u32::MAX {
        let key = format!("Idempotency-Key: {count}");
        let reply = wait_until("a node takes the write", || {
            let to = url(nodes.next().expect("a cycle")) + "/v2/operator/entities/stock/call";
            matching(curl(&["--json", call, "--oauth2-bearer", operator, "-H", &key, &to]), |it| {
                it.status.success()
            })
        });
        assert_eq!(
            String::from_utf8_lossy(&reply.stdout).trim(),
            format!(r#"{{"reply":{count}}}"#)
        );
        if writes.send(()).is_err() {
            return;
        }
    }
}

fn wait_for_writes(writes: &Receiver<()>) {
    writes.try_iter().for_each(drop);
    for _ in 0..WRITES_MIN {
        writes.recv_timeout(TIMEOUT).expect("writes go on");
    }
}

/// Runs a command of the application's own program.
fn operate(machines: &Machines, arguments: &str) -> Result<String, String> {
    let line = format!("'{}' {arguments} --to {} --config {CONFIG}", machines.program, url('a'));
    shell(&machines.folder, &line)
}

/// Returns the path of a copy of the program.
fn test_and_build(project: &Path, name: &str) -> String {
    let line = format!("cargo test 2>&1 && cargo build 2>&1 && cp target/debug/shop {name}");
    let output = shell(project, &line).unwrap_or_else(|output| panic!("{output}"));
    assert!(output.contains("2 passed") && !output.contains("warning"), "{output}");
    project.join(name).display().to_string()
}

/// Applies a `diff` block to the one source file that it fits.
fn patch(project: &Path, diff: &str, removed: char, added: char) {
    let [before, after] = [removed, added].map(|sign| {
        let lines = diff.lines().filter_map(|it| it.strip_prefix([sign, ' ']));
        lines.collect::<Vec<_>>().join("\n")
    });
    let mut matches = 0;
    for file in ["src/main.rs", "src/stock.rs"].map(|it| project.join(it)) {
        let text = fs::read_to_string(&file).expect("`roost new` wrote it");
        matches += text.matches(&before).count();
        fs::write(file, text.replace(&before, &after)).expect("it is ours");
    }
    assert_eq!(matches, 1, "{diff}");
}

/// Returns the output of a command line; after a failure, with its errors.
fn shell(folder: &Path, line: &str) -> Result<String, String> {
    let mut bash = Command::new("bash");
    bash.args(["-c", &format!("{PLAIN_SHELL}\n{line}")]).env("CARGO_NET_OFFLINE", "true");
    let Output { status, stdout, stderr } = bash.current_dir(folder).output().expect("it starts");
    let [output, errors] = [stdout, stderr].map(|it| String::from_utf8_lossy(&it).into_owned());
    if status.success() { Ok(output) } else { Err(output + &errors) }
}
