//! Client-side caches are invalidated by writes through other nodes, and flushed when a leader is killed.

use std::sync::mpsc::channel;

use redis::{Client, Connection, Value, cmd};
use serde_json::json;
use testkit::wait_until;

use super::failover::leader_of;
use super::site::{Site, Store};

fn connect(site: &Site, store: &Store, node: usize) -> Connection {
    let client = Client::open(site.url(store, node) + "/?protocol=resp3");
    client.and_then(|it| it.get_connection()).expect("it is served")
}

#[test]
fn caches_are_invalidated_across_nodes_and_failovers() {
    let mut site = Site::new("stores-caching", 3);
    let durable = site.create("durable", "single");
    let volatile =
        site.create_with("volatile", json!({ "layout": "sharded", "durability": "volatile" }));
    let leader = leader_of(&site, &durable);
    let mut clients = [durable, volatile].map(|store| {
        let [mut reader, writer] = [0, 1].map(|it| connect(&site, &store, (leader + it) % 3 + 1));
        let (sender, pushes) = channel();
        reader.set_push_sender(sender);
        cmd("CLIENT").arg(&["TRACKING", "ON"]).exec(&mut reader).unwrap();
        (reader, writer, pushes)
    });
    let key = Value::Array(vec![Value::BulkString(b"k".to_vec())]);

    for wanted in [key.clone(), Value::Nil, key] {
        if wanted == Value::Nil {
            site.cluster.strike(&format!("n{leader}"));
        }
        for (reader, writer, pushes) in &mut clients {
            wait_until(&format!("{wanted:?} is invalidated"), || {
                cmd("GET").arg("k").exec(reader).is_ok()
                    && (wanted == Value::Nil || cmd("INCR").arg("k").exec(writer).is_ok())
                    && pushes.try_iter().any(|it| it.data[0] == wanted)
            });
        }
    }
    site.cluster.revive(&[&format!("n{leader}")]);
}
