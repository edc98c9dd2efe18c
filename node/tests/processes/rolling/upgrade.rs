//! The last release and this one side by side under load: forward, back, forward, and finalized.

use testkit::{by_day_or_night, skip, variable, wait_until};

use super::traffic::{NODES, Traffic};
use crate::machines::Machines;

#[test]
fn no_request_fails_in_an_upgrade_a_downgrade_and_a_finalized_upgrade() {
    let Some(old) = variable("ROOST_TEST_LAST_RELEASE") else {
        return skip("the last release is not built; `./dev nightly` builds it from the history");
    };
    // Users side by side, and requests with each mix of releases. A journey has about 170.
    let (users, requests) = by_day_or_night((1, 50), (4, 2_000));
    let mut machines = Machines::without_nodes("upgrade");
    let new = std::mem::replace(&mut machines.program, old.clone());
    machines.shards = "3";
    machines.start("abc");
    // One node would otherwise lead all shards.
    for (shard, name) in NODES.iter().enumerate() {
        wait_until("a shard is pinned", || machines.roost(&format!("shards move {shard} {name}")));
    }

    let traffic = Traffic::new(&machines, users);
    traffic.goes_on(requests);
    for program in [&new, &old, &new] {
        machines.program.clone_from(program);
        for (node, name) in NODES.iter().enumerate() {
            eprintln!("{name} restarts as {program}");
            let before = leaderships(&machines, *name);
            traffic.restart(&mut machines, node);
            // Requests are to meet leaders of both releases.
            wait_until("it leads again", || leaderships(&machines, *name) > before);
            traffic.goes_on(requests);
        }
    }
    let is_due = || machines.roost("status").is_ok_and(|it| it.contains("`roost finalize`"));
    wait_until("the status asks to finalize", is_due);
    wait_until("the upgrade is finalized", || machines.roost("finalize").is_ok());
    traffic.goes_on(requests);
    for shard in 0..NODES.len() {
        machines.roost(&format!("shards move {shard} --auto")).expect("the pin is removed");
    }
    wait_until("the shards have migrated to one group", || {
        machines.operator("nodes/a")["shards_to_move"] == 0
    });
    traffic.goes_on(requests);
    traffic.check();
    for name in NODES {
        assert_eq!(machines.log(name).lines().find(|it| it.contains("panicked")), None);
    }
}

/// How often a node has become the leader of a shard.
fn leaderships(machines: &Machines, name: char) -> usize {
    machines.log(name).matches("became leader of shard").count()
}
