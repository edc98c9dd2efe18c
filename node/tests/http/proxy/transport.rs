//! Connections to servers and to clients: reuse, Unix sockets, early answers, early hints, raw queries.

use std::time::Duration;

use axum::Router;
use axum::http::Uri;
use hyper::server::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::service::TowerToHyperService;
use rig::{Rig, rig};
use serde_json::json;
use testkit::{curl, folder};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, sink};
use tokio::join;
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio::time::{sleep, timeout};

use super::servers::{set, visit};

const GET: &str = "GET / HTTP/1.1\r\nHost: shop.example\r\n\r\n";
const OK: &str = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nokay";
const HTTP2: &str = "--http2-prior-knowledge";

/// How long bytes are waited for.
const READ_MAX: Duration = Duration::from_secs(20);

/// Time for a client to react to a head whose body has not come yet.
const BODY_DELAY: Duration = Duration::from_millis(200);

/// One end of a connection, which the test drives.
struct Wire(TcpStream);

impl Wire {
    async fn to(rig: &Rig) -> Self {
        Self(TcpStream::connect(rig.address).await.expect("the node listens"))
    }

    /// Accepts a connection, and reads the head of its first request.
    async fn accept(listener: &TcpListener) -> Self {
        let accepted = timeout(READ_MAX, listener.accept()).await.expect("the node connects");
        let mut wire = Self(accepted.expect("there are file descriptors").0);
        wire.read_until("\r\n\r\n").await;
        wire
    }

    async fn write(&mut self, text: &str) {
        self.0.write_all(text.as_bytes()).await.expect("it is open");
    }

    async fn read_until(&mut self, end: &str) -> String {
        let mut text = String::new();
        while !text.ends_with(end) {
            let byte = timeout(READ_MAX, self.0.read_u8()).await;
            let Ok(Ok(byte)) = byte else { panic!("{byte:?} before {end:?} in {text:?}") };
            text.push(byte.into());
        }
        text
    }

    /// Waits until the other end closes, and returns how many bytes still came.
    async fn closed(mut self) -> u64 {
        let mut sink = sink();
        timeout(READ_MAX, copy(&mut self.0, &mut sink)).await.expect("it closes").unwrap_or(0)
    }
}

/// A node whose upstream has one server and no retries.
async fn scripted() -> (Rig, TcpListener) {
    let rig = rig().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let url = format!("http://{}", listener.local_addr().expect("it is bound"));
    set(&rig, json!({ "servers": [{ "url": url }], "retries": 0 })).await;
    (rig, listener)
}

async fn fetch(rig: &Rig, arguments: &[&str]) -> String {
    let url = format!("{}/", rig.url());
    curl(&[arguments, &["--header", "Host: shop.example", url.as_str()]].concat()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_is_reused_until_its_server_closes_it_or_sends_too_much() {
    let (rig, listener) = scripted().await;
    let mut client = Wire::to(&rig).await;
    for surplus in ["", OK] {
        client.write(GET).await;
        let mut server = Wire::accept(&listener).await;
        for (response, end) in [
            (OK, "okay"),
            ("HTTP/1.1 204 No Content\r\n\r\n", "\r\n\r\n"),
            (
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
                "a\r\n0\r\n\r\n",
            ),
        ] {
            server.write(response).await;
            assert!(client.read_until(end).await.starts_with(&response[..12]));
            client.write(GET).await;
            server.read_until("\r\n\r\n").await;
        }
        server.write(&[OK, surplus].concat()).await;
        client.read_until("okay").await;
        if surplus.is_empty() {
            server.0.shutdown().await.unwrap();
        } else {
            client.write(GET).await;
            Wire::accept(&listener).await;
        }
        assert_eq!(server.closed().await, 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_response_that_one_side_breaks_off_ends_on_the_other_side() {
    let (rig, listener) = scripted().await;
    for server_dies in [true, false] {
        let mut client = Wire::to(&rig).await;
        client.write(GET).await;
        let mut server = Wire::accept(&listener).await;
        server.write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n").await;
        client.read_until("half\r\n").await;
        let (dead, other) = if server_dies { (server, client) } else { (client, server) };
        drop(dead);
        assert_eq!(other.closed().await, 0, "no last chunk makes it look whole");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_post_that_a_reused_connection_has_sent_is_not_repeated() {
    let (rig, listener) = scripted().await;
    let mut client = Wire::to(&rig).await;
    client.write(GET).await;
    let mut server = Wire::accept(&listener).await;
    server.write(OK).await;
    client.read_until("okay").await;
    client.write("POST / HTTP/1.1\r\nHost: shop.example\r\nContent-Length: 0\r\n\r\n").await;
    server.read_until("\r\n\r\n").await;
    drop(server);
    tokio::select! {
        biased;
        _ = listener.accept() => panic!("the node has connected again"),
        line = client.read_until("\r\n") => assert_eq!(line, "HTTP/1.1 502 Bad Gateway\r\n"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_goes_on_after_an_early_answer() {
    let (rig, listener) = scripted().await;
    let mut client = Wire::to(&rig).await;
    client.write("PUT / HTTP/1.1\r\nHost: shop.example\r\nContent-Length: 6\r\n\r\none").await;
    let mut server = Wire::accept(&listener).await;
    server.write(OK).await;
    client.read_until("okay").await;
    client.write("two").await;
    assert_eq!(server.read_until("two").await, "onetwo");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_that_pauses_after_an_early_answer_is_ended() {
    let (rig, listener) = (rig().await, TcpListener::bind("127.0.0.1:0").await.unwrap());
    let url = format!("http://{}", listener.local_addr().unwrap());
    set(&rig, json!({ "servers": [{ "url": url }], "timeout_seconds": 2 })).await;
    let mut client = Wire::to(&rig).await;
    client.write("PUT / HTTP/1.1\r\nHost: shop.example\r\nContent-Length: 99\r\n\r\none").await;
    let mut server = Wire::accept(&listener).await;
    server.write(OK).await;
    client.read_until("okay").await;
    for _ in 0..15 {
        sleep(BODY_DELAY).await;
        client.write("two").await;
        server.read_until("two").await;
    }
    assert_eq!(server.closed().await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn curl_gets_the_refusal_of_an_upload_whose_body_comes_after_its_head() {
    let ((rig, listener), file) = (scripted().await, folder("refused-late").join("file"));
    std::fs::write(&file, vec![0; 3_000_000]).unwrap();
    let refuse = async {
        let mut server = Wire::accept(&listener).await;
        server.write("HTTP/1.1 403 Forbidden\r\nContent-Length: 7\r\n\r\n").await;
        sleep(BODY_DELAY).await;
        server.write("refused").await;
        server.closed().await
    };
    let body = format!("@{}", file.display());
    let arguments = [HTTP2, "--limit-rate", "1M", "--data-binary", &body];
    let (answer, _) = join!(fetch(&rig, &arguments), refuse);
    assert!(answer.starts_with("HTTP/2 403") && answer.ends_with("refused"), "{answer}");
    assert!(answer.contains("content-length: 7") && answer.contains("date: "), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn early_hints_come_before_the_response() {
    const HINT: &str = "HTTP/1.1 103 Early Hints\r\nlink: </a.css>; rel=preload\r\n\r\n";
    let (rig, listener) = scripted().await;
    let mut client = Wire::to(&rig).await;
    client.write(GET).await;
    let mut server = Wire::accept(&listener).await;
    server.write("HTTP/1.1 103 Early Hints\r\nset-cookie: a=b\r\n\r\n").await;
    server.write(HINT).await;
    assert_eq!(client.read_until("\r\n\r\n").await, HINT);
    server.write(OK).await;
    client.read_until("okay").await;

    for (version, hints) in [(["--http1.1"], 2), (["--http1.0"], 0), ([HTTP2], 2)] {
        let respond = async {
            server.read_until("\r\n\r\n").await;
            server.write(&[HINT, HINT, OK].concat()).await;
        };
        let (answer, ()) = join!(fetch(&rig, &version), respond);
        let counts = [" 103 ", "link: </a.css>"].map(|it| answer.matches(it).count());
        assert!(counts == [hints; 2] && answer.ends_with("okay"), "{answer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_raw_query_passes_encoded_and_a_body_unchanged() {
    const LINE: &str = "PUT /?q=\"<a>\" HTTP/1.1\r\n";
    let (rig, listener) = scripted().await;
    let request =
        format!("{LINE}Host: shop.example\r\nContent-Length: {}\r\n\r\n{LINE}", LINE.len());
    let mut client = Wire::to(&rig).await;
    client.write(&request).await;
    let mut server = Wire::accept(&listener).await;
    assert_eq!(server.read_until("\r\n").await, LINE);
    server.write(OK).await;
    client.read_until("okay").await;
    client.write(&request).await;
    assert_eq!(server.read_until("\r\n").await, "PUT /?q=%22%3Ca%3E%22 HTTP/1.1\r\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn both_versions_of_http_reach_a_unix_socket() {
    let (rig, path) = (rig().await, folder("unix-upstream").join("socket"));
    let (listener, url) = (UnixListener::bind(&path).unwrap(), format!("unix:{}", path.display()));
    for (protocol, uri) in [("http1", "/a?b"), ("http2", "http://localhost/a?b")] {
        set(&rig, json!({ "servers": [{ "url": url }], "protocol": protocol })).await;
        let app: Router =
            Router::new().fallback(async |uri: Uri| json!({ "uri": uri.to_string() }).to_string());
        let serve = async {
            let stream = TokioIo::new(listener.accept().await.unwrap().0);
            let service = TowerToHyperService::new(app);
            if protocol == "http1" {
                http1::Builder::new().serve_connection(stream, service).await
            } else {
                http2::Builder::new(TokioExecutor::new()).serve_connection(stream, service).await
            }
        };
        tokio::select! {
            answer = visit(&rig, "GET /a?b", "") => assert_eq!(answer.field("uri"), uri),
            ended = serve => panic!("the connection has ended: {ended:?}"),
        }
    }
}
