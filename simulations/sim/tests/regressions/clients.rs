//! Clients of a node that is isolated, is slow or has been idle.

use centrifugo::Centrifugo;
use cluster::request::{ShardFailure, ShardResponse};
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use config::Config;
use entity::Caller;
use futures::future::join_all;
use futures::{SinkExt, StreamExt};
use gateway::part::Part;
use probe::Mutant;
use runtime::client::REQUEST_DEADLINE;
use serde_json::{Value, json};
use simulations::chance::Rng;
use simulations::nodes::sockets::actions::ActionOutcome;
use simulations::nodes::sockets::http;
use simulations::nodes::sockets::pipe::{PipeBehavior, PipeFailure, SimulatedPipe};
use simulations::nodes::sockets::workload_state::SimulatedGateway;
use simulations::workloads::counter::CounterTotals;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

use super::rig::{
    SECOND, SHARD, ScriptedCluster, assert_kills, assert_passes, reply, total_query, until,
};

#[test]
fn commands_wait_for_an_id_no_longer_than_their_deadline() {
    assert_kills(Mutant::CommandIdWaitUnbounded, 3, async |cluster| {
        let node = cluster.replicas[1];
        cluster.isolate(node);
        let writes = join_all([cluster.try_write(node), cluster.try_write(node)]);
        let answers = timeout(REQUEST_DEADLINE + SECOND, writes).await.unwrap();
        assert_eq!(answers, vec![ShardResponse::Failure(ShardFailure::Moved); 2]);
    });
}

#[test]
fn requests_leave_a_leader_that_stands_still_but_receives() {
    assert_passes(4, async |cluster| {
        let (leader, spare) = (cluster.replicas[0], cluster.spares[0]);
        cluster.write(spare).await;
        cluster.node(leader).context.pause();
        // The spare has no replica, so only other nodes can redirect it to the new leader.
        assert_eq!(cluster.write(spare).await, 3);
        sleep(2 * SECOND).await;
        assert_eq!(timeout(SECOND, cluster.write(spare)).await, Ok(4));
        cluster.node(leader).context.resume();
        assert_eq!(cluster.write(leader).await, 5);
    });
}

#[test]
fn a_slow_request_is_sent_once() {
    /// The period over which a shard reports its rate of requests, in seconds.
    const LOAD_WINDOW_SECONDS: u32 = 5;
    const WRITES: u32 = 10 * LOAD_WINDOW_SECONDS;
    // Through the leader, and through a follower.
    for through in 0..2 {
        assert_kills(Mutant::SlowRequestRepeated, 3, async |mut cluster| {
            let (leader, through) = (cluster.replicas[0], cluster.replicas[through]);
            cluster.write(through).await;
            sleep(LOAD_WINDOW_SECONDS * SECOND).await;
            // One fsync takes longer than an attempt may stay silent.
            for node in [leader, cluster.replicas[1]] {
                cluster.machine(node).delay_syncs(SECOND * 3 / 2);
            }
            let writes = join_all((0..WRITES).map(|_| cluster.write(through)));
            tokio::join!(writes, sleep((LOAD_WINDOW_SECONDS + 1) * SECOND));
            let status = cluster.router(leader).hosted(SHARD).unwrap().executor().await.unwrap();
            assert_eq!(status.load.per_second, u64::from(WRITES / LOAD_WINDOW_SECONDS));
        });
    }
}

#[test]
fn answers_cached_during_an_earlier_subscription_are_not_served() {
    assert_kills(Mutant::CacheSessionReused, 3, async |cluster| {
        let [reader, writer, _] = cluster.replicas;
        for sum in 1..=2 {
            // The first read subscribes to the shard, and the second one uses the cache.
            for _ in 0..2 {
                let query = total_query();
                let answers = cluster.node(reader).client.ask_recent(Caller::Operator, query).await;
                assert_eq!(reply::<CounterTotals>(&answers[0]).sum, sum);
                sleep(SECOND / 2).await;
            }
            // An unused subscription ends after ten seconds, and the leader forgets it after five more.
            sleep(17 * SECOND).await;
            cluster.write(writer).await;
        }
    });
}

/// Opens a gateway on a node, and connects to it.
fn connect(
    cluster: &ScriptedCluster,
    node: NodeId,
    realtime: Centrifugo,
) -> (SimulatedGateway, SimulatedPipe) {
    let node = cluster.node(node);
    let gateway = SimulatedGateway::open(&node.context, &node.client, &node.clock, realtime);
    let behavior = PipeBehavior {
        bytes_max: (u64::MAX, u64::MAX),
        fate: PipeFailure::Closed,
        delay_micros: 1_000,
        window: 1 << 16,
        is_silent: (false, false),
    };
    let pipe = gateway.connect(&behavior, &mut Rng::of(0, "socket")).unwrap();
    (gateway, pipe)
}

/// An anonymous WebSocket client of the second replica. A token that cannot be verified would disconnect it too.
struct AnonymousSocket {
    stream: WebSocketStream<SimulatedPipe>,
    _gateway: SimulatedGateway,
}

impl AnonymousSocket {
    async fn connect(cluster: &ScriptedCluster) -> Self {
        let (gateway, pipe) = connect(cluster, cluster.replicas[1], Centrifugo::default());
        let (stream, _) = client_async("ws://localhost/connection/websocket", pipe).await.unwrap();
        let mut socket = Self { stream, _gateway: gateway };
        socket.send(json!({ "id": 1, "connect": {} })).await;
        socket.expect_reply("connect").await;
        socket
    }

    async fn send(&mut self, command: Value) {
        self.stream.send(Message::text(command.to_string())).await.unwrap();
    }

    async fn receive(&mut self) -> Message {
        timeout(7 * SECOND, self.stream.next()).await.unwrap().unwrap().unwrap()
    }

    async fn expect_reply(&mut self, method: &str) {
        let reply: Value = serde_json::from_slice(&self.receive().await.into_data()).unwrap();
        assert!(reply[method].is_object(), "{reply}");
    }

    /// Expects the close code that makes a client reconnect.
    async fn expect_disconnect(&mut self) {
        let message = self.receive().await;
        assert!(
            matches!(&message, Message::Close(Some(it)) if it.code == 3010.into()),
            "{message:?}"
        );
    }
}

#[test]
fn an_isolated_node_disconnects_its_subscribers() {
    assert_kills(Mutant::SilenceUnreported, 3, async |cluster| {
        let mut socket = AnonymousSocket::connect(&cluster).await;
        socket.send(json!({ "id": 2, "subscribe": { "channel": "public:all" } })).await;
        socket.expect_reply("subscribe").await;
        cluster.isolate(cluster.replicas[1]);
        socket.expect_disconnect().await;
    });
}

#[test]
fn an_isolated_node_disconnects_a_client_without_subscriptions_at_its_next_command() {
    assert_kills(Mutant::IsolationUnnoticed, 3, async |cluster| {
        let mut socket = AnonymousSocket::connect(&cluster).await;
        cluster.isolate(cluster.replicas[1]);
        sleep(5 * SECOND).await;
        socket.send(json!({ "id": 2, "ping": {} })).await;
        socket.expect_disconnect().await;
    });
}

/// Moves shards to the second replica alone, and returns that node.
async fn gather(cluster: &ScriptedCluster, shards: &[ShardId]) -> NodeId {
    let node = cluster.replicas[1];
    for shard in shards {
        cluster.assign_shard(*shard, &[node]).await;
        let status = || cluster.group(node, *shard).unwrap().status();
        until("it is the only voter", &|| status().voters.len() == 1 && !status().is_changing)
            .await;
    }
    node
}

#[test]
fn an_isolated_node_keeps_its_clients_only_if_it_holds_every_group_alone() {
    for shards in [&[SHARD, META][..], &[SHARD], &[META]] {
        assert_passes(3, async |cluster| {
            let node = gather(&cluster, shards).await;
            let mut socket = AnonymousSocket::connect(&cluster).await;
            cluster.isolate(node);
            sleep(5 * SECOND).await;
            socket.send(json!({ "id": 2, "subscribe": { "channel": "public:all" } })).await;
            if shards == [SHARD, META] {
                socket.expect_reply("subscribe").await;
                assert_eq!(cluster.write(node).await, 2);
            } else {
                socket.expect_disconnect().await;
            }
        });
    }
}

#[test]
fn an_isolated_node_disconnects_its_clients_while_its_last_move_is_under_way() {
    assert_passes(3, async |cluster| {
        let node = gather(&cluster, &[META]).await;
        let mut socket = AnonymousSocket::connect(&cluster).await;
        for other in [cluster.replicas[0], cluster.replicas[2]] {
            cluster.block(node, other, SHARD);
        }
        cluster.assign_shard(SHARD, &[node]).await;
        cluster.isolate(node);
        sleep(5 * SECOND).await;
        assert!(cluster.router(node).metadata().is_sole_member(node));
        socket.send(json!({ "id": 2, "ping": {} })).await;
        socket.expect_disconnect().await;
    });
}

/// Orders a user's clients to disconnect, and returns the code of the error, if there is one.
async fn disconnect(cluster: &ScriptedCluster, through: NodeId) -> Option<u64> {
    let key = SimulatedGateway::operator_token().text().to_owned();
    let (_gateway, pipe) = connect(cluster, through, Centrifugo::read(&Config::default()).unwrap());
    let order = ("POST", format!("/api/disconnect?api_key={key}"), Some(json!({ "user": "ann" })));
    let ActionOutcome::Done(reply) = http::request(pipe, order, "", "order").await else {
        panic!("the server API answers with 200");
    };
    reply["error"]["code"].as_u64()
}

#[test]
fn an_order_to_disconnect_fails_only_if_it_misses_a_node_that_keeps_its_clients() {
    assert_passes(3, async |cluster| {
        let [sender, node, third] = cluster.replicas;
        cluster.isolate(node);
        sleep(15 * SECOND).await;
        assert_eq!(disconnect(&cluster, sender).await, None);
        cluster.heal();
        sleep(15 * SECOND).await;

        // The sender does not learn of the last move, which leaves the node alone.
        cluster.assign_shard(META, &[node, sender, third]).await;
        until("it leads the meta group", &|| cluster.leads(node, META)).await;
        gather(&cluster, &[SHARD]).await;
        for other in [node, third] {
            cluster.block(sender, other, META);
        }
        gather(&cluster, &[META]).await;
        cluster.isolate(node);
        sleep(15 * SECOND).await;
        assert!(!cluster.router(sender).metadata().is_sole_member(node));
        assert!(cluster.router(third).metadata().is_sole_member(node));
        for (through, code) in [(node, None), (sender, Some(100)), (third, Some(100))] {
            assert_eq!(disconnect(&cluster, through).await, code, "through {through:?}");
        }

        // The node answers for the meta group again, after it has missed the order.
        let heal = async {
            sleep(5 * SECOND).await;
            cluster.heal();
        };
        assert_eq!(tokio::join!(disconnect(&cluster, third), heal).0, Some(100));
    });
}
