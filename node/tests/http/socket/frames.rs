//! The WebSocket layer (RFC 6455): allowed origins, and invalid frames.
//!
//! Covers: `centrifugo`.

use std::iter::{once, repeat};
use std::time::Duration;

use axum::http::header::{HeaderValue, ORIGIN, SEC_WEBSOCKET_PROTOCOL};
use config::Config;
use futures::{SinkExt, StreamExt};
use rig::{Rig, Wire, ask, frame, quick, rig};
use serde_json::json;
use testkit::TIMEOUT;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async};

use crate::socket::Socket;

/// Pace of the client that talks during a flood.
const PING_INTERVAL: Duration = Duration::from_millis(10);

/// How long a client may take to send `connect`.
const CONNECT_MAX: Duration = Duration::from_secs(10);

/// An anonymous connect command, as JSON and as Protobuf.
const CONNECT: &str = r#"{"id":1,"connect":{}}"#;
const PROTOBUF: &[u8] = &[4, 8, 1, 34, 0];

async fn open(rig: &Rig) -> Wire<TcpStream> {
    Wire::open(TcpStream::connect(rig.address).await.expect("it listens")).await
}

/// Sends bytes that the server should reject before their end. Returns the close code.
async fn say(rig: &Rig, name: &str, bytes: Vec<u8>) -> Option<u16> {
    let ended = timeout(TIMEOUT, open(rig).await.drip([bytes], Duration::ZERO)).await;
    ended.unwrap_or_else(|_late| panic!("{name} is waited for"))
}

#[tokio::test]
async fn frames_that_are_none_end_the_connection_and_nothing_else() {
    let rig = rig().await;
    let mut other = Socket::connected(&rig, "").await;
    let text = frame(0x01, b"x");
    let without_end = [text.clone(), frame(0x00, b"x").repeat(70_000)].concat();
    let cases = [
        ("not masked", vec![0x81, 2, b'{', b'}'], 1002),
        ("reserved bits", frame(0xF1, b""), 1002),
        ("an operation that there is not", frame(0x83, b""), 1002),
        ("another one", frame(0x8B, b""), 1002),
        ("longer than anything", [&[0x81, 0xFF][..], &[0x7F; 12]].concat(), 1009),
        ("longer than allowed", vec![0x81, 0xFF, 0, 0, 0, 0, 0, 1, 0, 1, 0, 0, 0, 0], 1009),
        ("pieces without end", without_end, 1009),
        ("a long ping", frame(0x89, &[0; 126]), 1002),
        ("a ping in pieces", frame(0x09, b""), 1002),
        ("no UTF-8", frame(0x81, &[0xFF]), 1007),
        ("no UTF-8 in pieces", [frame(0x01, &[0xC3]), frame(0x80, b"x")].concat(), 1007),
        ("the rest of nothing", frame(0x80, b""), 1002),
        ("a text within another", [text, frame(0x81, b"{}")].concat(), 1002),
        ("half a code for an end", frame(0x88, &[3]), 1002),
        ("noise", (0..4_000_u32).map(|it| (it * 7 % 251) as u8).collect(), 1002),
    ];
    for (name, bytes, code) in cases {
        for hello in [Vec::new(), frame(0x81, CONNECT.as_bytes())] {
            let ended = say(&rig, name, [hello, bytes.clone()].concat()).await;
            assert_eq!(ended, Some(code), "{name}");
        }
    }
    other.say(&json!({ "id": 3, "ping": {} })).await;
    assert_eq!(other.hear().await["id"], 3, "others are still there");
}

#[tokio::test]
async fn a_goodbye_is_answered() {
    let rig = rig().await;
    let cases = [("1000", &[0x03, 0xE8][..], 1000), ("a code that there is not", &[0, 1], 1002)];
    for (name, goodbye, code) in cases {
        let ended = say(&rig, name, frame(0x88, goodbye)).await;
        assert_eq!(ended, Some(code), "{name}");
    }
}

#[tokio::test]
async fn unfinished_frames_do_not_block_other_clients() {
    let rig = rig().await;
    let mut other = Socket::connected(&rig, "").await;
    // Empty fragments never reach the size limit.
    let pieces = || once(frame(0x01, b"x")).chain(repeat(frame(0x00, b"").repeat(10_000)));
    // On a slow machine the test outlasts a connection that never sends `connect`.
    let flood = async {
        loop {
            let began = Instant::now();
            let ended = open(&rig).await.drip(pieces(), Duration::ZERO).await;
            if began.elapsed() < CONNECT_MAX {
                return ended;
            }
        }
    };
    let talk = async {
        for id in 2..=50 {
            other.say(&json!({ "id": id, "ping": {} })).await;
            assert_eq!(other.hear().await["id"], id);
            sleep(PING_INTERVAL).await;
        }
    };
    tokio::select! {
        ended = flood => panic!("it ends early: {ended:?}"),
        talked = timeout(TIMEOUT, talk) => talked.expect("it is not held up"),
    }
}

/// Opens a socket for a client that names a sub-protocol. Returns it with the one that was chosen.
async fn offer(
    rig: &Rig,
    query: &str,
    offered: Option<&'static str>,
) -> (WebSocketStream<MaybeTlsStream<TcpStream>>, Option<HeaderValue>) {
    let url = format!("ws://{}/connection/websocket{query}", rig.address);
    let mut request = url.into_client_request().expect("it is a URL");
    let offered = offered.map(HeaderValue::from_static);
    request.headers_mut().extend(offered.map(|it| (SEC_WEBSOCKET_PROTOCOL, it)));
    let (wire, response) = connect_async(request).await.expect("it opens");
    (wire, response.headers().get(SEC_WEBSOCKET_PROTOCOL).cloned())
}

#[tokio::test]
async fn clients_choose_json_or_protobuf() {
    let rig = rig().await;
    let cases = [
        ("", Some("centrifuge-protobuf"), Some("centrifuge-protobuf"), true),
        ("?cf_protocol=protobuf", None, None, true),
        ("?format=protobuf", None, None, true),
        ("", Some("centrifuge-protobuf, centrifuge-json"), Some("centrifuge-json"), false),
        ("", Some("centrifuge-json"), Some("centrifuge-json"), false),
        ("", None, None, false),
    ];
    for (query, offered, chosen, is_protobuf) in cases {
        let (mut wire, found) = offer(&rig, query, offered).await;
        assert_eq!(found.as_ref().map(HeaderValue::as_bytes), chosen.map(str::as_bytes), "{query}");
        let connect = if is_protobuf { Message::binary(PROTOBUF) } else { Message::text(CONNECT) };
        wire.send(connect).await.expect("it is open");
        let heard = timeout(TIMEOUT, wire.next()).await.expect("it answers");
        match heard.expect("it says something").expect("it is sound") {
            // Its length, the id 1, and a `ConnectResult`.
            Message::Binary(reply) if is_protobuf => assert_eq!(reply[1..4], [0x08, 1, 0x2A]),
            Message::Text(reply) if !is_protobuf => assert!(reply.contains("\"connect\":")),
            other @ (Message::Text(_)
            | Message::Binary(_)
            | Message::Ping(_)
            | Message::Pong(_)
            | Message::Close(_)
            | Message::Frame(_)) => panic!("{query} {offered:?}: {other:?}"),
        }
    }
}

#[tokio::test]
async fn what_is_no_protobuf_ends_the_connection() {
    let rig = rig().await;
    let cases = [
        ("text", Message::text(CONNECT), 3501),
        ("a length without a message", Message::binary(vec![4, 8, 1]), 3501),
        ("noise", Message::binary(vec![0xFF; 100]), 3501),
        ("a request of nobody", Message::binary(vec![4, 8, 1, 0x6A, 0]), 3501),
        ("a token that is none", Message::binary(vec![7, 8, 1, 34, 3, 10, 1, b'x']), 3500),
        ("longer than allowed", Message::binary(vec![0; 1 << 20]), 1009),
    ];
    for (name, message, expected) in cases {
        let (mut wire, _) = offer(&rig, "?format=protobuf", None).await;
        // The send fails if the server has closed the connection already.
        wire.send(message).await.ok();
        let heard = timeout(TIMEOUT, wire.next()).await.expect("it ends");
        let Some(Ok(Message::Close(Some(end)))) = heard else { panic!("{name}: {heard:?}") };
        assert_eq!(u16::from(end.code), expected, "{name}");
    }
}

#[tokio::test]
async fn pages_of_other_sites_get_no_socket() {
    let friend = "https://friend.example";
    let rig = Rig::start(&Config { origins: vec![friend.to_owned()], ..quick() }).await;
    let own = rig.url();
    let cases = [
        (&*own, 101),
        (friend, 101),
        ("https://evil.example", 403),
        ("http://127.0.0.1:1", 403),
        ("null", 403),
    ];
    for (origin, expected) in cases {
        let url = format!("ws://{}/connection/websocket", rig.address);
        let mut request = url.into_client_request().expect("it is a URL");
        request.headers_mut().insert(ORIGIN, HeaderValue::from_str(origin).expect("ASCII"));
        let status = match connect_async(request).await {
            Ok((_socket, response)) => response.status(),
            Err(Error::Http(response)) => response.status(),
            Err(error) => panic!("{origin}: {error}"),
        };
        assert_eq!(status, expected, "{origin}");
    }
}

#[tokio::test]
async fn pages_of_other_sites_are_refused_before_anything_else() {
    let rig = rig().await;
    let from = |origin: &str| {
        rig.send(ask("GET /connection/websocket").header(format!("origin: {origin}")))
    };
    let answer = from("https://evil.example").await;
    assert_eq!((answer.status, answer.code().as_str()), (403, "origin_forbidden"));
    // As the header Host names this site.
    assert_eq!(from("http://test").await.code(), "upgrade_required");
}
