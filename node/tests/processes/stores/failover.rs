//! Job systems lose no acknowledged job when the leader of their store is killed.

use std::process::Command;

use redis::{Client, cmd};
use serde_json::Value;
use testkit::wait_until;
use tokio::runtime::Runtime;

use super::site::{Site, Store, script};
use crate::balancer::Balancer;
use crate::follower::Follower;

/// Number of writes that identify the shard of a store.
const PROBE_COUNT: u64 = 20;

/// The node that leads the shard of a single store: the only shard that gets a record for each write.
pub(super) fn leader_of(site: &Site, store: &Store) -> usize {
    let connection = Client::open(site.url(store, 1)).and_then(|it| it.get_connection());
    let mut connection = connection.expect("it is served");
    let records = |shard: &Value| shard["led"]["records"].as_u64().unwrap_or_default();
    let mut leaders = Vec::new();
    wait_until("only one shard is written to", || {
        let before = site.cluster.settle();
        for _ in 0..PROBE_COUNT {
            cmd("INCR").arg("probe").exec(&mut connection).expect("it is served");
        }
        let shards = before.into_iter().zip(site.cluster.settle());
        let written = shards.filter(|(was, is)| records(is) >= records(was) + PROBE_COUNT);
        leaders = written.filter_map(|(_, is)| is["leader"].as_u64()).collect();
        leaders.len() == 1
    });
    leaders[0].try_into().expect("there are three")
}

fn python(system: &str, url: &str) -> Option<Follower> {
    Follower::start("ROOST_TEST_REDIS_PYTHON", |python| {
        let mut command = Command::new(python);
        command.args([&script("failover.py"), system, url]);
        command
    })
}

fn bullmq(mode: &str, url: &str) -> Option<Follower> {
    Follower::start("ROOST_TEST_REDIS_JS", |modules| {
        let mut command = Command::new("node");
        command.args([&script("bullmq.mjs"), modules, mode, url]);
        command
    })
}

fn wait_for(clients: &mut [Follower], stage: &str) {
    for client in clients {
        client.wait_for(|it| it == stage);
    }
}

fn send(clients: &mut [Follower], line: &str) {
    for client in clients {
        client.send(line);
    }
}

#[test]
fn celery_rq_and_bullmq_finish_every_acknowledged_job_when_the_leader_is_killed() {
    let mut site = Site::new("stores-failover", 3);
    let store = site.create("jobs", "single");
    let leader = leader_of(&site, &store);
    let [one, other] = [leader % 3 + 1, (leader + 1) % 3 + 1];
    // One client is connected to the leader itself, and reaches another node when it reconnects.
    let runtime = Runtime::new().expect("the system has threads");
    let balancer = runtime.block_on(Balancer::start(vec![site.address(leader).to_owned()]));
    let clients = [
        python("celery", &site.url(&store, one)),
        python("rq", &site.url(&store, other)),
        python("redis-py", &site.url(&store, one)),
        bullmq("stays", &site.url(&store, other)),
        bullmq("reconnects", &store.url(&balancer.address.to_string())),
    ];
    let mut clients: Vec<_> = clients.into_iter().flatten().collect();
    wait_for(&mut clients, "ready");

    send(&mut clients, "go");
    wait_for(&mut clients, "running");
    balancer.move_to(vec![site.address(one).to_owned()]);
    site.cluster.strike(&format!("n{leader}"));
    send(&mut clients, "killed");

    wait_for(&mut clients, "done");
    site.cluster.revive(&[&format!("n{leader}")]);
}
