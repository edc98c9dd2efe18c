//! Timeouts for clients that send nothing, or never finish sending.
//!
//! The gateway runs on a paused clock, which advances whenever all tasks are idle. The node behind it has its own clock.
//!
//! Covers: `centrifugo`, `gateway`.

use axum::body::Body;
use axum::http::Request;
use http_body_util::BodyExt;
use hyper::client::conn::http2::handshake;
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::iter::{once, repeat};
use std::time::Duration;

use boot::secret::ClusterSecret;
use centrifugo::Centrifugo;
use config::Config;
use futures::{SinkExt, StreamExt};
use gateway::part::ConfiguredPart;
use gateway::{ConnectionTracker, Gateway, GatewaySetup, Ports, RemoteAddress, Responder};
use rig::{Rig, TestResponse, Wire, frame, quick, rig};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::client_async;
use tokio_tungstenite::tungstenite::Message;

use crate::streams::Stream;

/// Far above what the end of any connection takes.
const TIMEOUT: Duration = Duration::from_mins(5);

const SECOND: Duration = Duration::from_secs(1);

/// Buffer of a connection for data that is sent and not yet read, in bytes.
const WINDOW_BYTES: usize = 16 * 1024;

/// An anonymous connect command.
const CONNECT: &str = r#"{"id":1,"connect":{}}"#;

/// A text of 60,000 bytes begins.
const TEXT: [u8; 8] = [0x81, 0xFE, 0xEA, 0x60, 0, 0, 0, 0];

/// A gateway in front of a node.
struct Door {
    tracker: ConnectionTracker,
    router: Responder,
    connections: JoinSet<()>,
}

impl Door {
    fn open(rig: &Rig) -> Self {
        Self::with(rig, &quick())
    }

    fn with(rig: &Rig, config: &Config) -> Self {
        let connections = JoinSet::new();
        let setup = GatewaySetup {
            services: actors::services(),
            parts: vec![
                ConfiguredPart::of(Centrifugo::default()),
                ConfiguredPart::of(operator::Operator),
            ],
            limits: gateway::limits(config).expect("the defaults are sound"),
            client: rig.client.clone(),
            ports: Ports::machine(),
        };
        let router =
            Gateway::open(setup, config, &ClusterSecret::random()).expect("it opens").router;
        Self { tracker: ConnectionTracker::new(config), router, connections }
    }

    /// The client's end of a connection.
    async fn connect(&mut self) -> DuplexStream {
        let (here, there) = duplex(WINDOW_BYTES);
        let held = self.tracker.enter().await;
        let (tracker, router) = (self.tracker.clone(), self.router.clone());
        self.connections.spawn(tracker.serve(there, RemoteAddress::LOCAL, router, held));
        here
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_sends_no_complete_request_times_out() {
    let rig = rig().await;
    let mut door = Door::open(&rig);
    let (text, rest, ping) = (frame(0x01, b"x"), frame(0x00, b""), frame(0x89, b""));
    let cases = [
        ("nothing", Vec::new(), Vec::new()),
        ("half a head", vec![0x81], Vec::new()),
        ("a text that comes byte by byte", TEXT.to_vec(), b" ".to_vec()),
        ("pieces of nothing", text, rest),
        ("pings of the protocol below", ping.clone(), ping),
    ];
    for (name, first, next) in cases {
        let hello = frame(0x81, CONNECT.as_bytes());
        for (hello, code, seconds) in [(Vec::new(), 3502, 10), (hello, 3012, 35)] {
            let more = repeat(next.clone()).take_while(|it| !it.is_empty());
            let pieces = once([hello, first.clone()].concat()).chain(more);
            let (wire, began) = (Wire::open(door.connect().await).await, Instant::now());
            let ended = timeout(TIMEOUT, wire.drip(pieces, SECOND)).await;
            let ended = ended.unwrap_or_else(|_late| panic!("{name} is waited for"));
            assert_eq!(ended, Some(code), "{name}");
            let took = began.elapsed().as_secs();
            assert!((seconds..=seconds + 1).contains(&took), "{name} took {took} s");
        }
    }
    rig.stop().await;
}

#[tokio::test(start_paused = true)]
async fn slow_requests_time_out_as_configured() {
    let rig = rig().await;
    let config = Config { header_timeout: SECOND, request_timeout: 2 * SECOND, ..quick() };
    let mut door = Door::with(&rig, &config);
    let late_body = "POST /v2/accounts HTTP/1.1\r\nHost: test\r\nContent-Type: application/json\r\n\
        Content-Length: 17\r\nConnection: close\r\n\r\n{";
    let cases = [
        ("GET /livez HTTP/1.1\r\nHost: te", 1, None),
        (late_body, 2, Some((408, "body_timeout".to_owned()))),
    ];
    for (request, seconds, expected) in cases {
        let (mut wire, began, mut text) = (door.connect().await, Instant::now(), String::new());
        wire.write_all(request.as_bytes()).await.unwrap();
        timeout(TIMEOUT, wire.read_to_string(&mut text)).await.expect("it ends").unwrap();
        let answer = TestResponse::parse(&text).map(|it| (it.status, it.code()));
        assert_eq!((began.elapsed().as_secs(), answer), (seconds, expected), "{text}");
    }
    rig.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_connection_stays_open_between_requests_for_longer_than_balancers_keep_theirs() {
    let rig = rig().await;
    let mut door = Door::open(&rig);
    let request = b"GET /livez HTTP/1.1\r\nhost: test\r\n\r\n";
    // The bytes sent after the last response, and the seconds until the connection ends.
    for (rest, seconds) in [(&b""[..], 75), (&request[..10], 10)] {
        let mut wire = door.connect().await;
        for idle in [74, 74, 0] {
            wire.write_all(request).await.unwrap();
            let mut answer = [0; 4_096];
            let bytes = wire.read(&mut answer).await.unwrap();
            assert!(answer[..bytes].starts_with(b"HTTP/1.1 200 "), "{bytes} bytes");
            sleep(idle * SECOND).await;
        }
        let began = Instant::now();
        wire.write_all(rest).await.unwrap();
        let ended = timeout(TIMEOUT, wire.read(&mut [0])).await.expect("it ends");
        assert_eq!((ended.unwrap(), began.elapsed().as_secs()), (0, seconds));
    }
    rig.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_client_that_answers_pings_stays_connected() {
    let rig = rig().await;
    let mut door = Door::open(&rig);
    let url = "ws://roost/connection/websocket";
    let (mut wire, _) = client_async(url, door.connect().await).await.unwrap();
    wire.send(Message::text(CONNECT)).await.unwrap();
    wire.next().await.unwrap().unwrap();
    let mut began = Instant::now();
    for _ in 0..20 {
        let ping = timeout(TIMEOUT, wire.next()).await.unwrap().unwrap().unwrap();
        assert_eq!((ping.to_text().unwrap(), began.elapsed().as_secs()), ("{}", 25));
        began = Instant::now();
        sleep(9 * SECOND).await;
        wire.send(Message::text("{}")).await.unwrap();
    }
    wire.next().await.unwrap().unwrap();
    let began = Instant::now();
    let end = timeout(TIMEOUT, wire.next()).await.unwrap().unwrap().unwrap();
    let Message::Close(Some(end)) = end else { panic!("{end:?}") };
    assert_eq!((u16::from(end.code), began.elapsed().as_secs()), (3012, 10));
    drop(wire);
    rig.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_busy_client_is_pinged_at_the_same_interval_and_answers_with_any_command() {
    let rig = rig().await;
    let mut door = Door::open(&rig);
    let url = "ws://roost/connection/websocket";
    let (mut wire, _) = client_async(url, door.connect().await).await.unwrap();
    wire.send(Message::text(CONNECT)).await.unwrap();
    wire.next().await.unwrap().unwrap();
    let (began, mut pings) = (Instant::now(), Vec::new());
    while pings.len() < 5 {
        match timeout(7 * SECOND, wire.next()).await {
            Ok(heard) if heard.as_ref().unwrap().as_ref().unwrap().to_text().unwrap() == "{}" => {
                pings.push(began.elapsed().as_secs());
            }
            Ok(heard) => assert!(heard.unwrap().unwrap().is_text(), "a reply"),
            Err(_late) => wire.send(Message::text(r#"{"id":2,"ping":{}}"#)).await.unwrap(),
        }
        assert!(began.elapsed() < TIMEOUT, "{pings:?}");
    }
    assert_eq!(pings, [25, 50, 75, 100, 125]);
    drop(wire);
    rig.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_client_that_does_not_read_replies_is_disconnected() {
    let rig = rig().await;
    let mut door = Door::open(&rig);
    let ping = frame(0x81, br#"{"id":2,"ping":{}}"#);
    let asked = [frame(0x81, CONNECT.as_bytes()), ping.repeat(10_000)].concat();
    for (waits, expected) in [(15, Some(3008)), (60, None)] {
        let wire = Wire::open(door.connect().await).await;
        let ended = timeout(TIMEOUT, wire.read_late(&asked, waits * SECOND)).await.unwrap();
        assert_eq!(ended, expected, "{waits} s");
    }
    rig.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_write_that_is_blocked_when_a_heartbeat_is_due_does_not_prolong_the_end() {
    let rig = rig().await;
    let mut door = Door::open(&rig);
    let url = "ws://roost/connection/websocket";
    let (mut wire, _) = client_async(url, door.connect().await).await.unwrap();
    wire.send(Message::text(CONNECT)).await.unwrap();
    wire.next().await.unwrap().unwrap();
    let began = Instant::now();
    sleep(24 * SECOND).await;
    let pings = frame(0x81, br#"{"id":2,"ping":{}}"#).repeat(10_000);
    timeout(TIMEOUT, wire.get_mut().write_all(&pings)).await.unwrap().unwrap_err();
    assert_eq!(began.elapsed().as_secs(), 35);
    rig.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_is_not_read_is_cut() {
    let rig = rig().await;
    let mut door = Door::open(&rig);
    let line = "POST /connection/http_stream";
    let stream = Stream::connected(door.connect().await, line, "").await;
    // Far more replies than the connection holds.
    let data = r#"{"id":2,"ping":{}}"#.to_owned() + &"\n{\"id\":2,\"ping\":{}}".repeat(1_000);
    let said = json!({ "session": stream.session, "node": "", "data": data }).to_string();
    let mut other = Stream::post(door.connect().await, "POST /emulation", &said).await;
    assert_eq!(other.status().await, 204);
    drop(other);
    let began = Instant::now();
    while door.connections.join_next().await.is_some() {}
    // A ping, no answer to it, and some time to read the rest.
    assert_eq!(began.elapsed().as_secs(), 45);
    drop(stream);
    rig.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_http2_connection_outlasts_its_event_stream_and_ends_when_it_is_idle() {
    let rig = rig().await;
    let mut door = Door::open(&rig);
    let wire = TokioIo::new(door.connect().await);
    let (mut client, connection) = handshake(TokioExecutor::new(), wire).await.unwrap();
    let asking = async {
        let request =
            Request::post("http://test/connection/sse").header("content-type", "application/json");
        let events = client.send_request(request.body(Body::from(CONNECT)).unwrap()).await.unwrap();
        // It answers no ping.
        let events = events.into_body().collect().await.unwrap().to_bytes();
        assert!(String::from_utf8_lossy(&events).contains("3012"), "{events:?}");
        sleep(30 * SECOND).await;
        let request = Request::get("http://test/livez").body(Body::empty()).unwrap();
        assert_eq!(client.send_request(request).await.unwrap().status(), 200);
        Instant::now()
    };
    let (asked_at, ended) =
        timeout(TIMEOUT, async { tokio::join!(asking, connection) }).await.unwrap();
    ended.expect("it ends in order");
    assert_eq!(asked_at.elapsed().as_secs(), quick().idle_timeout.as_secs());
    rig.stop().await;
}
