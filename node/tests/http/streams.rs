//! Sessions over HTTP streams and server-sent events, for clients whose network blocks `WebSocket`.
//!
//! Covers: `centrifugo`.

use config::Config;
use rig::{Rig, TestResponse, ask, quick, rig};
use serde_json::{Value, json};
use testkit::TIMEOUT;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

const HTTP_STREAM: &str = "POST /connection/http_stream";

/// A stream that a client reads.
pub(crate) struct Stream<S> {
    wire: BufReader<S>,
    /// Names its session.
    pub(crate) session: String,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Stream<S> {
    /// Sends a request.
    pub(crate) async fn post(mut wire: S, line: &str, body: &str) -> Self {
        let length = body.len();
        let head = format!(
            "{line} HTTP/1.1\r\nhost: test\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\r\n"
        );
        wire.write_all((head + body).as_bytes()).await.expect("it reads");
        Self { wire: BufReader::new(wire), session: String::new() }
    }

    /// The status of the response, before anything else is read of it.
    pub(crate) async fn status(&mut self) -> u16 {
        let mut line = String::new();
        self.wire.read_line(&mut line).await.expect("it answers");
        line.split(' ').nth(1).and_then(|it| it.parse().ok()).unwrap_or_else(|| panic!("{line}"))
    }

    /// Requests a stream.
    async fn open(wire: S, line: &str, body: &str) -> Self {
        let mut stream = Self::post(wire, line, body).await;
        assert_eq!(stream.status().await, 200);
        stream
    }

    /// An authenticated connection.
    pub(crate) async fn connected(wire: S, line: &str, token: &str) -> Self {
        let connect = json!({ "id": 1, "connect": { "token": token } }).to_string();
        let mut stream = if line == HTTP_STREAM {
            Self::open(wire, line, &connect).await
        } else {
            let encoded =
                connect.bytes().map(|it| format!("%{it:02x}")).collect::<Vec<_>>().concat();
            Self::open(wire, &format!("{line}?cf_connect={encoded}"), "").await
        };
        let connected = stream.hear().await.expect("it is open");
        let session = connected["connect"]["session"].as_str();
        stream.session = String::from(session.unwrap_or_else(|| panic!("{connected}")));
        stream
    }

    /// The next reply; none when the stream has ended.
    pub(crate) async fn hear(&mut self) -> Option<Value> {
        loop {
            let mut line = String::new();
            let read = timeout(TIMEOUT, self.wire.read_line(&mut line)).await;
            if read.expect("it answers").expect("it is sound") == 0 {
                return None;
            }
            // The other lines are headers and chunk lengths.
            let line = line.strip_prefix("data: ").unwrap_or(&line);
            if line.starts_with('{') && line != "{}\n" {
                return Some(serde_json::from_str(line).expect("it is JSON"));
            }
        }
    }
}

async fn connected(rig: &Rig, line: &str, token: &str) -> Stream<TcpStream> {
    let wire = TcpStream::connect(rig.address).await.expect("it listens");
    Stream::connected(wire, line, token).await
}

async fn say(rig: &Rig, session: &str, commands: &str) -> TestResponse {
    let said = json!({ "session": session, "node": "n1", "data": commands });
    rig.send(ask("POST /emulation").json(said.to_string())).await
}

#[tokio::test]
async fn streams_carry_what_sockets_do() {
    let rig = rig().await;
    for (handle, line) in [("alice", HTTP_STREAM), ("benno", "GET /connection/sse")] {
        let user = rig.register(handle).await;
        let mut stream = connected(&rig, line, &user.token).await;
        let subscribe =
            json!({ "id": 2, "subscribe": { "channel": format!("posts:{}", user.id) } });
        let answer = say(&rig, &stream.session, &format!("{subscribe}\n{{}}")).await;
        assert_eq!((answer.status, answer.text()), (204, ""), "{answer:?}");
        assert_eq!(stream.hear().await.expect("it is open")["subscribe"]["recoverable"], true);
        let publish =
            json!({ "id": 3, "rpc": { "method": "CreatePost", "data": { "body": "hello" } } });
        say(&rig, &stream.session, &publish.to_string()).await;
        let mut heard =
            [stream.hear().await, stream.hear().await].map(|it| it.expect("it is open"));
        heard.sort_by_key(|it| it["id"].as_u64());
        assert_eq!(heard[0]["push"]["pub"]["data"]["post"]["body"], "hello", "{heard:?}");
        assert!(heard[1]["rpc"]["data"].is_object(), "{heard:?}");
        say(&rig, &stream.session, "what?").await;
        let end = stream.hear().await.expect("it says why it ends");
        assert_eq!(end["push"]["disconnect"], json!({ "code": 3501, "reason": "bad request" }));
        assert_eq!(stream.hear().await, None);
        // The stream has already given its client the reason.
        assert_eq!(say(&rig, &stream.session, "{}").await.status, 204);
    }
}

#[tokio::test]
async fn requests_without_a_session_or_a_command_are_refused() {
    let rig = rig().await;
    let cases = [
        (
            ask("POST /emulation").json(r#"{"session":"7.a","node":"","data":"{}"}"#),
            404,
            "not_found",
        ),
        (ask("POST /emulation").json(r#"{"session":"a","node":"","data":"{}"}"#), 404, "not_found"),
        (ask("POST /emulation").json(r#"{"session":"1.a","data":{}}"#), 400, "malformed_json"),
        (ask("POST /emulation").json("x".repeat(1 << 20)), 413, "body_too_large"),
        (ask("POST /emulation").bytes("{}"), 415, "unsupported_media_type"),
        (
            ask("POST /emulation").header("content-type: application/octet-stream").bytes([1]),
            400,
            "malformed_protobuf",
        ),
        (ask(HTTP_STREAM).json("x".repeat(1 << 20)), 413, "body_too_large"),
        (ask(HTTP_STREAM).bytes("{}"), 415, "unsupported_media_type"),
        (ask("GET /connection/sse"), 422, "invalid_input"),
    ];
    for (asked, status, code) in cases {
        let answer = rig.send(asked).await;
        assert_eq!((answer.status, &*answer.code()), (status, code));
    }
    for (body, code) in [("what?", 3501), (r#"{"id":1,"connect":{"token":"roost_nobody"}}"#, 3500)]
    {
        let wire = TcpStream::connect(rig.address).await.expect("it listens");
        let end = Stream::open(wire, HTTP_STREAM, body).await.hear().await.expect("it says why");
        assert_eq!(end["push"]["disconnect"]["code"], code, "{body}");
    }
}

#[tokio::test]
async fn pages_of_allowed_origins_read_streams() {
    let friend = "https://friend.example";
    let rig = Rig::start(&Config { origins: vec![friend.to_owned()], ..quick() }).await;
    for (origin, status, allowed) in
        [(friend, 204, Some(friend)), ("https://evil.example", 403, None)]
    {
        let origin = format!("origin: {origin}");
        let stream = rig.send(ask(HTTP_STREAM).header(&origin).json("what?")).await;
        assert_eq!(stream.status == 200, status == 204, "{stream:?}");
        assert_eq!(stream.header("access-control-allow-origin"), allowed, "{stream:?}");
        let said = json!({ "session": "1.gone", "node": "n1", "data": "{}" }).to_string();
        let said = rig.send(ask("POST /emulation").header(&origin).json(said)).await;
        assert_eq!((said.status, said.header("access-control-allow-origin")), (204, allowed));
    }
}
