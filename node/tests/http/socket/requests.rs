//! Requests over a WebSocket.
//!
//! Covers: `centrifugo`.

use std::time::Duration;

use futures::{SinkExt, StreamExt};
use rig::{Rig, ask, quick, rig};
use serde_json::{Value, json};
use testkit::TIMEOUT;
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, client_async, connect_async_with_config};

/// A socket trusts the last check of its token for less than this.
const TOKEN_TRUSTED_MAX: Duration = Duration::from_millis(1_100);

/// The receive buffer of a narrow connection that does not read, in bytes: next to nothing.
const NARROW_BYTES: u32 = 16 * 1024;

/// Size of the read buffer, in bytes. The buffer is cleared at each poll, which is slow with the default of 128 KiB.
const READ_BYTES: usize = 4 * 1024;

/// A client of the protocol.
pub(crate) struct Socket {
    wire: WebSocketStream<MaybeTlsStream<TcpStream>>,
    /// Buffered replies that arrived in the same frame as an awaited one.
    heard: Vec<Value>,
}

impl Socket {
    pub(crate) async fn open(rig: &Rig) -> Self {
        let url = rig.url().replace("http://", "ws://");
        let url = format!("{url}/connection/websocket");
        let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
        let (wire, _) = connect_async_with_config(url, Some(config), false).await.expect("open");
        Self { wire, heard: Vec::new() }
    }

    /// An authenticated connection.
    pub(crate) async fn connected(rig: &Rig, token: &str) -> Self {
        let mut socket = Self::open(rig).await;
        socket.connect(token).await;
        socket
    }

    /// Like [`Self::connected`], with a small receive buffer.
    pub(crate) async fn narrow(rig: &Rig, token: &str) -> Self {
        let stream = TcpSocket::new_v4().expect("the system has sockets");
        stream.set_recv_buffer_size(NARROW_BYTES).expect("it is not too small");
        let stream = stream.connect(rig.address).await.expect("it listens");
        let url = format!("ws://{}/connection/websocket", rig.address);
        let (wire, _) = client_async(url, MaybeTlsStream::Plain(stream)).await.expect("open");
        let mut socket = Self { wire, heard: Vec::new() };
        socket.connect(token).await;
        socket
    }

    async fn connect(&mut self, token: &str) {
        self.say(&json!({ "id": 1, "connect": { "token": token } })).await;
        let connect = self.hear().await;
        assert_eq!((&connect["id"], &connect["connect"]["pong"]), (&json!(1), &json!(true)));
    }

    pub(crate) async fn say(&mut self, said: &Value) {
        self.send(Message::text(said.to_string())).await;
    }

    pub(crate) async fn send(&mut self, message: Message) {
        // The send fails if the server has closed the connection already.
        self.wire.send(message).await.ok();
    }

    /// The next reply.
    pub(crate) async fn hear(&mut self) -> Value {
        while self.heard.is_empty() {
            let message = timeout(TIMEOUT, self.wire.next()).await.expect("it answers");
            let message = message.expect("it is open").expect("it is sound");
            let text = message.to_text().expect("it is text");
            if text == "{}" {
                self.say(&json!({})).await;
                continue;
            }
            let replies = text.lines().map(|line| serde_json::from_str(line).expect("JSON"));
            self.heard.extend(replies.collect::<Vec<_>>().into_iter().rev());
        }
        self.heard.pop().expect("there is one")
    }

    /// The server's close code; none if it closes without one.
    pub(crate) async fn ended(&mut self) -> Option<u16> {
        self.rest().await.1
    }

    /// The remaining messages, and the close code as [`Socket::ended`] returns it.
    pub(crate) async fn rest(&mut self) -> (Vec<Value>, Option<u16>) {
        let mut rest: Vec<_> = self.heard.drain(..).rev().collect();
        loop {
            match timeout(TIMEOUT, self.wire.next()).await.expect("it ends") {
                Some(Ok(Message::Close(frame))) => return (rest, frame.map(|it| it.code.into())),
                Some(Ok(message)) => {
                    let text = message.to_text().expect("it is text");
                    rest.extend(text.lines().map(|it| serde_json::from_str(it).expect("JSON")));
                }
                Some(Err(_)) | None => return (rest, None),
            }
        }
    }

    pub(crate) async fn rpc(&mut self, id: u64, method: &str, data: Value) -> Value {
        self.say(&json!({ "id": id, "rpc": { "method": method, "data": data } })).await;
        let reply = self.hear().await;
        assert_eq!(reply["id"], id, "{reply}");
        reply
    }
}

#[tokio::test]
async fn many_requests_are_on_their_way_at_once() {
    let rig = rig().await;
    let mut socket = Socket::connected(&rig, &rig.operator).await;
    let write = |id: u64| {
        let data = json!({ "number": id % 7, "value": format!("v{id}") });
        json!({ "id": id, "rpc": { "method": "WriteProbe", "data": data } }).to_string()
    };
    for frame in (100..1_100).collect::<Vec<_>>().chunks(50) {
        let lines: Vec<_> = frame.iter().map(|id| write(*id)).collect();
        socket.send(Message::text(lines.join("\n"))).await;
    }
    let mut answered = Vec::new();
    for _ in 100..1_100 {
        let reply = socket.hear().await;
        assert!(reply["rpc"]["data"].is_u64(), "{reply}");
        answered.push(reply["id"].as_u64().expect("a number"));
    }
    answered.sort_unstable();
    assert!(answered.into_iter().eq(100..1_100), "each once");
    let mut writes = 0;
    for number in 0..7 {
        let probe = socket.rpc(2, "ReadProbe", json!({ "number": number })).await;
        writes += probe["rpc"]["data"]["writes"].as_u64().expect("a number");
    }
    assert_eq!(writes, 1_000);
}

#[tokio::test]
async fn routes_are_the_same_as_over_http() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let mut socket = Socket::connected(&rig, &alice.token).await;
    let post = json!({ "body": "hello", "idempotency_key": "one" });
    let first = socket.rpc(2, "CreatePost", post.clone()).await;
    assert!(first["rpc"]["data"].is_object(), "{first}");
    assert_eq!(socket.rpc(3, "CreatePost", post).await["rpc"], first["rpc"], "a repeat");
    let other = json!({ "body": "other", "idempotency_key": "one" });
    let refused = socket.rpc(4, "CreatePost", other).await;
    assert_eq!(refused["error"]["code"], 422, "{refused}");
    let unknown = socket.rpc(5, "CreatePost", json!({ "body": "a", "colour": "red" })).await;
    let message = unknown["error"]["message"].as_str().expect("a sentence");
    assert!(message.starts_with("unknown_field: "), "{unknown}");
    assert_eq!(socket.rpc(6, "Nothing", json!({})).await["error"]["code"], 104);
    for data in [json!("hello"), json!(["hello"]), json!(1)] {
        assert_eq!(socket.rpc(6, "CreatePost", data).await["error"]["code"], 107);
    }
    let hidden = socket.rpc(7, "WriteProbe", json!({ "number": 1, "value": "a" })).await;
    assert_eq!(hidden["error"]["code"], 404, "operators only");
    let mut anybody = Socket::connected(&rig, "").await;
    assert_eq!(anybody.rpc(2, "CreatePost", json!({ "body": "a" })).await["error"]["code"], 401);
}

#[tokio::test]
async fn a_revoked_token_closes_its_connection() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let mut socket = Socket::connected(&rig, &alice.token).await;
    assert!(socket.rpc(2, "CreatePost", json!({ "body": "a" })).await["rpc"].is_object());
    let session = alice.token["roost_".len() + 26..][..26].to_owned();
    let out = ask(&format!("DELETE /v2/me/sessions/{session}")).token(&alice.token);
    let out = rig.send(out).await;
    assert!(out.status < 300, "{out:?}");
    tokio::time::sleep(TOKEN_TRUSTED_MAX).await;
    let publish = json!({ "id": 3, "rpc": { "method": "CreatePost", "data": { "body": "b" } } });
    socket.say(&publish).await;
    assert_eq!(socket.ended().await, Some(3500));
}

#[tokio::test]
async fn an_expired_session_asks_for_a_new_token() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let mut socket = Socket::open(&rig).await;
    let connect = json!({ "id": 1, "connect": { "token": alice.expired() } });
    // Clients send their subscriptions right after connecting.
    let subscribe = json!({ "id": 2, "subscribe": { "channel": format!("feed:{}", alice.id) } });
    socket.send(Message::text(format!("{connect}\n{subscribe}"))).await;
    let reply = socket.hear().await;
    assert_eq!((&reply["id"], &reply["error"]["code"]), (&json!(1), &json!(109)), "{reply}");
    socket.connect(&alice.token).await;
    socket.say(&json!({ "id": 2, "refresh": { "token": alice.expired() } })).await;
    assert_eq!(socket.ended().await, Some(3005));
}

#[tokio::test]
async fn what_is_no_protocol_ends_the_connection() {
    let rig = rig().await;
    let rpc = json!({ "id": 1, "rpc": { "method": "CreatePost" } }).to_string();
    let wrong = json!({ "id": 1, "connect": { "token": "roost_nobody" } }).to_string();
    let cases = [
        (Message::text("what?"), 3501),
        (Message::text(rpc), 3501),
        (Message::text(wrong), 3500),
        (Message::binary(vec![1, 2, 3]), 3501),
        (Message::text("[".repeat(10_000)), 3501),
        (Message::text("x".repeat(1 << 20)), 1009),
    ];
    for (message, expected) in cases {
        let mut socket = Socket::open(&rig).await;
        socket.send(message.clone()).await;
        assert_eq!(socket.ended().await, Some(expected), "{message:.60}");
    }
    let mut twice = Socket::connected(&rig, "").await;
    twice.say(&json!({ "id": 2, "connect": {} })).await;
    assert_eq!(twice.ended().await, Some(3501));
    assert_eq!(rig.send(ask("GET /connection/websocket")).await.code(), "upgrade_required");
}

#[tokio::test]
async fn a_node_that_stops_answers_what_was_asked_and_says_goodbye() {
    let rig = rig().await;
    let mut socket = Socket::connected(&rig, &rig.operator).await;
    let write = |id: u64| {
        let data = json!({ "number": id, "value": "v" });
        json!({ "id": id, "rpc": { "method": "WriteProbe", "data": data } }).to_string()
    };
    let lines: Vec<_> = (100..300).map(write).collect();
    socket.send(Message::text(lines.join("\n"))).await;
    // The first answer proves that all requests were read: they came in one frame.
    let first = socket.hear().await;
    assert!(first["rpc"]["data"].is_u64(), "{first}");
    let rest = async {
        for _ in 101..300 {
            let reply = socket.hear().await;
            assert!(reply["rpc"]["data"].is_u64(), "{reply}");
        }
        assert_eq!(socket.ended().await, Some(3001));
    };
    timeout(TIMEOUT, async { tokio::join!(rig.stop(), rest) }).await.expect("it stops");
}

#[tokio::test]
async fn sockets_count_as_connections() {
    let rig = Rig::start(&config::Config { connections_max: Some(1), ..quick() }).await;
    let mut socket = Socket::connected(&rig, "").await;
    let livez = || rig.send(ask("GET /livez"));
    let pings = async {
        for id in 2..=50 {
            socket.say(&json!({ "id": id, "ping": {} })).await;
            assert_eq!(socket.hear().await["id"], id);
        }
    };
    tokio::select! {
        biased;
        answer = livez() => panic!("it does not wait for the socket: {answer:?}"),
        () = pings => {}
    }
    drop(socket);
    let answer = timeout(TIMEOUT, livez()).await.expect("there is room");
    assert_eq!(answer.status, 200, "{answer:?}");
}
