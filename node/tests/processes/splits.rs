//! Shards are split while they serve, and leaders go to the region that is preferred.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use axum::http::Method;
use futures::future::join_all;
use futures::{StreamExt, stream};
use serde_json::{Value, json};
use testkit::wait_until;
use tokio::runtime::Runtime;

use crate::author::Author;
use crate::backup::restore::{client, lose};
use crate::machines::{Machines, url};

/// Size of an object, whose row names a blob.
const OBJECT_BYTES: usize = 20_000;

/// Size of the value of a probe.
const VALUE_BYTES: usize = 4_000;

/// Pause of a client after each write.
const PAUSE: Duration = Duration::from_millis(20);

/// Publishes until it is over, each post in one attempt. Returns how many.
async fn publish_without_retries(author: &Author, node: char, is_over: &AtomicBool) -> usize {
    let (client, mut posts) = (client("a").with(author.token()), 0);
    while !is_over.load(Relaxed) {
        let body = json!({ "body": posts.to_string() });
        let answer =
            client.once(&url(node), &Method::POST, "/v2/posts", &posts.to_string(), &body).await;
        assert!(matches!(answer, Ok((201, _))), "{answer:?}");
        posts += 1;
        tokio::time::sleep(PAUSE).await;
    }
    posts
}

fn shards(machines: &Machines) -> Vec<Value> {
    machines.json("shards hot")["shards"].as_array().expect("a list").clone()
}

#[test]
fn no_request_fails_in_splits_and_a_backup_restores_them() {
    let (runtime, mut machines) = (Runtime::new().unwrap(), Machines::new("split"));
    machines.put('a', OBJECT_BYTES);
    let (anybody, is_over) = (client("abc"), AtomicBool::new(false));
    let authors = runtime.block_on(join_all((0..6).map(|it| Author::register(&anybody, it))));
    let (consumer, position) = ("/v2/operator/shards/0/consumers/search", json!({ "position": 0 }));
    let operator = anybody.with(&machines.operator_token());
    assert!(
        runtime.block_on(operator.send(Method::PUT, consumer, "first", &position)).status < 300
    );
    machines.json("backups create target");
    let split = || {
        for (shard, new_shard) in [(0, 2), (1, 3), (2, 4)] {
            assert_eq!(machines.json(&format!("shards split {shard}"))["new_shard"], new_shard);
        }
        machines.refuses("shards split 5", "shard_unknown");
        machines.refuses("shards split meta", "shard_indivisible");
        wait_until("an author is hot", || {
            machines.roost("shards hot").unwrap().contains("posts.author")
        });
        assert!(machines.roost("shards hot").unwrap().contains("interactive"), "waits are listed");
    };
    let counts = thread::scope(|scope| {
        let publishing = authors.iter().zip("abcabc".chars());
        let publishing = publishing.map(|(it, node)| publish_without_retries(it, node, &is_over));
        let publishing = scope.spawn(|| runtime.block_on(join_all(publishing)));
        // On a thread, so that the authors end also if it panics.
        let done = scope.spawn(split).join();
        is_over.store(true, Relaxed);
        done.and(publishing.join()).unwrap()
    });
    let check = |machines: &Machines| {
        for (author, count) in authors.iter().zip(&counts) {
            let expected: Vec<_> = (0..*count).map(|it| it.to_string()).collect();
            assert_eq!(runtime.block_on(author.posts()), expected);
        }
        machines.check(&[OBJECT_BYTES]);
    };
    check(&machines);
    let column = |list: &str, field: &str| {
        let items = machines.operator(list)["items"].take();
        items.as_array().unwrap().iter().filter_map(|it| it[field].as_u64()).collect::<Vec<_>>()
    };
    assert_eq!(column("shards", "parent"), [0, 1, 2]);
    assert_eq!(column("consumers", "shard"), [0, 2, 4], "children have the parent's consumers");

    machines.json("shards split 4 --no-wait");
    machines.json("backups create target");
    lose(&mut machines, "abc", "--restore target");
    machines.start("abc");
    check(&machines);
    assert_eq!(machines.json("shards split 5")["new_shard"], 6);
    check(&machines);
}

/// Writes to one entity after the other, this many at a time, until the only shard has split by itself. Returns the log.
fn split_by_itself(name: &str, settings: &'static str, writes: u64, at_once: usize) -> String {
    let mut machines = Machines::without_nodes(name);
    (machines.peers, machines.shards) = ("a", "1");
    machines.settings = vec![("ROOST_SETTINGS", settings), ("ROOST_ROWS_MEMORY_MIB", "128")];
    machines.start("a");
    let operator = client("a").with(&machines.operator_token());
    let value = json!({ "value": "v".repeat(VALUE_BYTES) });
    let write = async |probe: u64| {
        let path = format!("/v2/operator/probes/{probe}");
        let answer =
            operator.once(&url('a'), &Method::PUT, &path, &probe.to_string(), &value).await;
        assert!(matches!(answer, Ok((200, _))), "{answer:?}");
        tokio::time::sleep(PAUSE).await;
    };
    let writing = stream::iter(0..writes).for_each_concurrent(at_once, write);
    Runtime::new().expect("it starts").block_on(writing);
    wait_until("a shard is split", || machines.log('a').contains("shard split"));
    machines.log('a')
}

#[test]
fn a_shard_splits_above_its_size() {
    let log = split_by_itself("large", "shards.split_above_mib=1", 400, 16);
    assert!(log.lines().any(|it| it.contains("splitting") && it.contains("size")), "{log}");
}

#[test]
fn a_shard_splits_above_its_load() {
    // The pauses alone last for two polls of the balancer.
    let log = split_by_itself("busy", "shards.split_above_per_second=5", 1_800, 1);
    assert!(log.lines().any(|it| it.contains("splitting") && it.contains("load")), "{log}");
}

#[test]
fn leaders_go_to_the_preferred_region_and_leave_it_when_it_is_lost() {
    let mut machines = Machines::without_nodes("regions");
    for (name, zone) in [('a', "eu/1"), ('b', "us/1"), ('c', "asia/1")] {
        machines.flags = vec!["--zone".to_owned(), zone.to_owned()];
        machines.spawn(name);
    }
    let led_by = |machines: &Machines, names: &str| {
        let is_there = |it: &Value| names.contains(it["leader"].as_str().unwrap());
        wait_until(&format!("{names} lead"), || {
            shards(machines).iter().filter(|it| is_there(it)).count() == 2
        });
    };
    assert_eq!(machines.json("regions prefer asia")["region"], "asia");
    machines.refuses("regions prefer mars", "region_unknown");
    led_by(&machines, "c");
    machines.kill('c');
    led_by(&machines, "ab");
    wait_until("the closed port is noticed", || {
        (machines.log('a') + &machines.log('b')).contains("its port is closed")
    });
    assert_eq!(machines.json("regions clear")["region"], Value::Null);
}
