//! Scripts for mutants of WebSocket connections, which random clients seldom reveal.

use actors::accounts::token::Token;
use futures::{SinkExt, StreamExt};
use probe::{Mutant, Point};
use serde_json::{Value, json};
use simulations::chance::Rng;
use simulations::nodes::sockets::actions::{ActionOutcome, ClientAction};
use simulations::nodes::sockets::http::request;
use simulations::nodes::sockets::pipe::{PipeBehavior, SimulatedPipe};
use simulations::nodes::sockets::workload_state::SimulatedGateway;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

use super::rig::{SECOND, ScriptedCluster, assert_kills, inject};

#[test]
fn a_connection_is_closed_soon_after_its_session_has_ended() {
    assert_kills(Mutant::RevocationLate, 3, async |cluster| {
        let mut user = ConnectedUser::connect(&cluster).await;
        let token: Token = user.token.parse().unwrap();
        perform(&user.gateway, &user.token, "out", ClientAction::LogOut { session: token.session })
            .await;
        let next = timeout(10 * SECOND, user.socket.next()).await;
        assert!(matches!(next, Ok(Some(Ok(Message::Close(_))))), "{next:?}");
    });
}

#[test]
fn items_from_before_and_during_a_recovery_arrive_once() {
    for mutant in [Mutant::RecoveryDoubled, Mutant::RecoverySkipped] {
        assert_kills(mutant, 3, async |cluster| {
            let _in_force = inject([Point::PlacementSkipped, Point::PastLate]);
            let mut user = ConnectedUser::connect(&cluster).await;
            user.publish("first").await;
            user.receive().await;

            let channel = format!("posts:{}", user.id);
            let subscribe =
                json!({ "channel": channel, "recover": true, "epoch": "", "offset": 0 });
            user.send(json!({ "id": 2, "subscribe": subscribe })).await;
            // `PastLate` delays the recovery by 100 ms.
            sleep(SECOND / 25).await;
            user.publish("second").await;
            let mut lines = user.receive().await;
            lines.retain(|it| !it.contains("\"channel\":\"feed:"));
            let counts = ["\"first\"", "\"second\""].map(|it| lines.concat().matches(it).count());
            assert_eq!(counts, [1, 1], "{lines:?}");
        });
    }
}

#[test]
fn an_item_does_not_overtake_one_that_is_still_rendered() {
    assert_kills(Mutant::TopicInTwoBatches, 3, async |cluster| {
        let mut user = ConnectedUser::connect(&cluster).await;
        user.send(subscribe_to_posts(2, &user.id)).await;
        user.receive().await;

        // `RenderingLate` delays the first item by 100 ms.
        let _in_force = inject([Point::PlacementSkipped, Point::RenderingLate]);
        user.publish("first").await;
        sleep(SECOND / 50).await;
        let _in_force = inject([Point::PlacementSkipped]);
        user.publish("second").await;
        let lines = user.receive().await;
        assert_eq!(pushed_posts(&lines, &user.id), ["first", "second"], "{lines:?}");
    });
}

#[test]
fn topics_in_one_batch_get_their_own_items() {
    assert_kills(Mutant::UnequalItemsGrouped, 3, async |cluster| {
        let mut ann = ConnectedUser::connect(&cluster).await;
        let register = ClientAction::Register { handle: "ben".to_owned() };
        let account = perform(&ann.gateway, "", "register-ben", register).await;
        let [ben, token] = ["user", "token"].map(|it| account[it].as_str().unwrap());
        ann.send(subscribe_to_posts(2, &ann.id)).await;
        ann.send(subscribe_to_posts(3, ben)).await;
        ann.receive().await;

        // `DispatchLate` gathers the items of 100 ms.
        let _in_force = inject([Point::PlacementSkipped, Point::DispatchLate]);
        ann.publish("first").await;
        let publish = ClientAction::Publish { body: "second".to_owned() };
        perform(&ann.gateway, token, "second", publish).await;
        let lines = ann.receive().await;
        assert_eq!(pushed_posts(&lines, &ann.id), ["first"], "{lines:?}");
        assert_eq!(pushed_posts(&lines, ben), ["second"], "{lines:?}");
    });
}

fn subscribe_to_posts(id: u32, author: &str) -> Value {
    json!({ "id": id, "subscribe": { "channel": format!("posts:{author}") } })
}

/// The texts that some lines push on the channel of an author.
fn pushed_posts(lines: &[String], author: &str) -> Vec<Value> {
    let channel = format!("posts:{author}");
    let messages = lines.iter().map(|it| serde_json::from_str::<Value>(it).unwrap());
    let pushes = messages.filter(|it| it["push"]["channel"] == channel);
    pushes.map(|it| it["push"]["pub"]["data"]["post"]["body"].clone()).collect()
}

/// An account with a connection to the leader's gateway.
struct ConnectedUser {
    gateway: SimulatedGateway,
    id: String,
    token: String,
    socket: WebSocketStream<SimulatedPipe>,
}

impl ConnectedUser {
    async fn connect(cluster: &ScriptedCluster) -> Self {
        let node = cluster.node(cluster.replicas[0]);
        let gateway = SimulatedGateway::open(
            &node.context,
            &node.client,
            &node.clock,
            centrifugo::Centrifugo::default(),
        );
        let account =
            perform(&gateway, "", "register", ClientAction::Register { handle: "ann".to_owned() })
                .await;
        let [id, token] = ["user", "token"].map(|it| account[it].as_str().unwrap().to_owned());
        let (socket, _) =
            client_async("ws://roost/connection/websocket", pipe(&gateway)).await.unwrap();
        let mut user = Self { gateway, id, token, socket };
        user.send(json!({ "id": 1, "connect": { "token": user.token } })).await;
        assert!(user.receive().await[0].contains("\"connect\""));
        user
    }

    async fn publish(&self, body: &str) {
        perform(&self.gateway, &self.token, body, ClientAction::Publish { body: body.to_owned() })
            .await;
    }

    async fn send(&mut self, command: Value) {
        self.socket.send(Message::text(command.to_string())).await.unwrap();
    }

    /// The lines that arrive until the node is silent for a second.
    async fn receive(&mut self) -> Vec<String> {
        let mut lines = Vec::new();
        while let Ok(frame) = timeout(SECOND, self.socket.next()).await {
            lines.extend(frame.unwrap().unwrap().to_text().unwrap().lines().map(str::to_owned));
        }
        lines
    }
}

async fn perform(
    gateway: &SimulatedGateway,
    token: &str,
    key: &str,
    action: ClientAction,
) -> Value {
    let outcome = request(pipe(gateway), action.http(), token, key).await;
    let ActionOutcome::Done(reply) = outcome else { panic!("{action:?}: {outcome:?}") };
    reply
}

fn pipe(gateway: &SimulatedGateway) -> SimulatedPipe {
    gateway.connect(&PipeBehavior::calm(), &mut Rng::of(0, "pipe")).unwrap()
}
