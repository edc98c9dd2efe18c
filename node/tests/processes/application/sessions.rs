//! The sessions of the example's maps, while their actors move and a node dies.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::Duration;

use futures::SinkExt;
use futures::future::join;
use serde_json::{Value, json};
use testkit::program;
use tokio::runtime::Runtime;
use tokio_tungstenite::connect_async;

use crate::cluster::Cluster;
use crate::drains::{Socket, next_frame};

/// Enough for a split to move one of them.
const MAPS: [&str; 6] = ["map:a", "map:b", "map:c", "map:d", "map:e", "map:f"];

/// Pause of the speaker after each round of the maps.
const PAUSE: Duration = Duration::from_millis(10);

/// How long the talk goes on after the leader has died.
const AFTER_DEATH: Duration = Duration::from_secs(2);

/// A connection that has a session on each map.
struct Player {
    socket: Socket,
    commands: u64,
    /// The pushes that are not taken yet, by channel.
    pushes: BTreeMap<String, Vec<Value>>,
    /// Its sessions, by channel.
    ids: BTreeMap<&'static str, Value>,
}

impl Player {
    async fn join(cluster: &Cluster, node: &str) -> Self {
        let url = cluster.url(node).replace("http://", "ws://") + "/connection/websocket";
        let (socket, _) = connect_async(url).await.expect("it opens");
        let mut player = Self { socket, commands: 0, pushes: [].into(), ids: [].into() };
        player.command("connect", json!({ "token": format!("guest-{node}") })).await;
        for map in MAPS {
            assert_eq!(player.command("subscribe", json!({ "channel": map })).await, Value::Null);
            let id = player.next(map).await["welcome"]["you"].take();
            assert_eq!(player.next(map).await["joined"]["who"], id);
            player.ids.insert(map, id);
        }
        player
    }

    /// Returns the error of the reply.
    async fn command(&mut self, name: &str, fields: Value) -> Value {
        self.commands += 1;
        let command = json!({ "id": self.commands, name: fields }).to_string();
        self.socket.send(command.into()).await.expect("it is open");
        loop {
            if let Some(mut reply) = self.read().await {
                return reply["error"].take();
            }
        }
    }

    async fn act(&mut self, map: &str, action: Value) -> Value {
        self.command("publish", json!({ "channel": map, "data": action })).await
    }

    /// Reads a frame, keeps its pushes, and returns its reply.
    async fn read(&mut self) -> Option<Value> {
        let mut reply = None;
        for line in next_frame(&mut self.socket).await.expect("it stays open").lines() {
            let mut line: Value = serde_json::from_str(line).expect("it is JSON");
            let Some(channel) = line["push"]["channel"].as_str().map(str::to_owned) else {
                reply = Some(line);
                continue;
            };
            let data = line.pointer_mut("/push/pub/data").map(Value::take);
            self.pushes
                .entry(channel)
                .or_default()
                .push(data.unwrap_or_else(|| line["push"].take()));
        }
        reply
    }

    /// Takes the next push that is no `left`. Those may come at any time.
    async fn next(&mut self, map: &str) -> Value {
        self.take(map, |it| it["left"].is_null()).await
    }

    async fn take(&mut self, map: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
        loop {
            let pushes = self.pushes.entry(map.to_owned()).or_default();
            if let Some(at) = pushes.iter().position(&is_wanted) {
                return pushes.remove(at);
            }
            self.read().await;
        }
    }

    /// Takes the next push, which has to say that a player has joined or left.
    async fn sees(&mut self, map: &str, what: &str, other: &Self) {
        assert_eq!(self.take(map, |_| true).await, json!({ what: { "who": other.ids[map] } }));
    }
}

/// `ann` talks to all, and whispers to herself, until it is over. Each of the two gets exactly their texts, in order.
async fn talk(ann: &mut Player, ben: &mut Player, is_over: &AtomicBool) {
    for number in (0..).take_while(|_| !is_over.load(Relaxed)) {
        for map in MAPS {
            let (text, who) = (format!("text {number}"), ann.ids[map].clone());
            for action in [json!({ "text": "whisper", "to": who }), json!({ "text": text })] {
                assert_eq!(ann.act(map, json!({ "say": action })).await, Value::Null);
                assert_eq!(ann.next(map).await["said"]["text"], action["text"]);
            }
            assert_eq!(ben.next(map).await, json!({ "said": { "who": who, "text": text } }));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

#[test]
fn sessions_follow_their_actors_and_end_with_their_node() {
    let runtime = Runtime::new().unwrap();
    let cluster = Cluster::of(&program("game-room"), "sessions", 3, |_| {});
    // All shards have one leader, which comes last.
    let (leader, mut nodes) = (format!("n{}", cluster.settle()[1]["leader"]), ["n1", "n2", "n3"]);
    nodes.sort_by_key(|it| *it == leader);
    assert_eq!(nodes[2], leader);
    let [mut ann, mut ben, cat] = nodes.map(|it| runtime.block_on(Player::join(&cluster, it)));
    for map in MAPS {
        runtime.block_on(async {
            ann.sees(map, "joined", &ben).await;
            ann.sees(map, "joined", &cat).await;
            ben.sees(map, "joined", &cat).await;
        });
    }

    let is_over = AtomicBool::new(false);
    let disturb = || {
        for shard in ["0", "1", "2", "3"] {
            cluster.operate(&["shards", "split", shard]);
        }
        cluster.operate(&["shards", "move", "0", nodes[0]]);
        cluster.strike(nodes[2]);
        thread::sleep(AFTER_DEATH);
    };
    thread::scope(|scope| {
        let talking = scope.spawn(|| runtime.block_on(talk(&mut ann, &mut ben, &is_over)));
        // On a thread, so that the talk ends also if it panics.
        let done = scope.spawn(disturb).join();
        is_over.store(true, Relaxed);
        done.and(talking.join()).unwrap();
    });

    runtime.block_on(async {
        for map in MAPS {
            // Both have to answer pings while the lease runs out.
            join(ann.sees(map, "left", &cat), ben.sees(map, "left", &cat)).await;
        }
        let [map, other, ..] = MAPS;
        assert_eq!(ben.act(map, json!({ "fly": {} })).await["code"], 422);
        assert_eq!(ben.command("history", json!({ "channel": map })).await["code"], 108);
        assert_eq!(ben.act(map, json!({ "walk": { "x": 1, "y": 2.5 } })).await, Value::Null);
        assert_eq!(ann.next(map).await["walked"]["y"], 2.5);
        assert_eq!(ben.next(map).await["walked"]["y"], 2.5);

        assert_eq!(ben.act(map, json!("quit")).await, Value::Null);
        assert_eq!(ben.next(map).await["unsubscribe"]["code"], 2000);
        ann.sees(map, "left", &ben).await;
        ben.socket.close(None).await.unwrap();
        ann.sees(other, "left", &ben).await;
    });
}
