//! Drain, backup and restore of an application that has no blob store.

use serde_json::Value;
use testkit::{matching, program, wait_until};

use crate::machines::{Machines, curl, url};

#[test]
fn an_application_is_drained_backed_up_and_restored() {
    let mut machines = Machines::without_nodes("application-operations");
    machines.program = program("game-room").display().to_string();
    (machines.peers, machines.shards) = ("ab", "1");
    machines.start("ab");
    assert_eq!([join('a', "guest-ann"), join('b', "guest-bob")], ["x", "o"]);

    wait_until("b is drained", || machines.roost("nodes drain b"));
    assert_eq!(machines.operator("nodes/b")["is_empty"], true);
    machines.json(&format!("backups create {}", machines.folder.join("target").display()));
    machines.kill('a');
    machines.kill('b');

    machines.peers = "c";
    machines.flags = ["--restore", "target", "--cluster", "restored"].map(str::to_owned).into();
    machines.start("c");
    assert_eq!([join('c', "guest-bob"), join('c', "guest-ann")], ["o", "x"]);
}

/// Takes a seat or returns to it, and returns its mark.
fn join(node: char, token: &str) -> Value {
    let to = url(node) + "/rooms/lobby/players";
    let reply = wait_until("the player has a seat", || {
        matching(curl(&["--json", "{}", "--oauth2-bearer", token, &to]), |it| it.status.success())
    });
    serde_json::from_slice(&reply.stdout).expect("it is JSON")
}
