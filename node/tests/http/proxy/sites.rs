//! Wildcard hosts, redirects, compression and Unix sockets.

use std::io::Write;

use flate2::write::GzDecoder;
use rig::{Rig, TestResponse, quick, rig};
use serde_json::json;
use testkit::{TIMEOUT, curl, folder};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpStream, UnixListener};
use tokio::time::timeout;

use super::programs::free_address;
use super::servers::{Server, set, visit};

async fn get(rig: &Rig, host: &str, path: &str) -> TestResponse {
    let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    TestResponse::parse(&rig.exchange(request).await).expect("it is a response")
}

async fn read_head(from: &mut (impl AsyncBufRead + Unpin)) -> String {
    let mut head = String::new();
    while from.read_line(&mut head).await.expect("it is text") > 2 {}
    head
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wildcard_takes_one_label_and_caches_each_host_apart() {
    let (rig, server) = (rig().await, Server::start("a"));
    let routes = json!([{ "host": "*.shop.example", "is_cached": true }, { "host": "own.shop.example", "rewrite": "/own" }]);
    set(&rig, json!({ "routes": routes, "servers": [{ "url": server.url }] })).await;
    for host in ["a.shop.example", "b.shop.example", "a.shop.example"] {
        assert_eq!(get(&rig, host, "/a").await.json()["headers"]["host"], host);
    }
    assert_eq!(get(&rig, "own.shop.example", "/a").await.field("uri"), "/own/a");
    for host in ["shop.example", ".shop.example", "a.b.shop.example", "a/b.shop.example"] {
        assert_eq!(get(&rig, host, "/v2/none").await.code(), "not_found", "{host}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn redirects_need_no_server_and_stay_on_their_host() {
    let directory = format!("https://{}/dir", free_address(42));
    let rig = Rig::start(&quick().with("acme", "directory", directory)).await;
    let routes = json!([
        { "host": "a.example", "redirect": { "to": "https://b.example" } },
        { "host": "a.example", "path": "/old", "redirect": { "to": "/", "status": 301 } },
        { "host": "a.example", "path": "/sale", "redirect": { "to": "/?sale", "status": 302, "is_exact": true } },
        { "host": "b.example", "https": true, "redirect": { "to": "https://c.example" } },
    ]);
    set(&rig, json!({ "routes": routes })).await;
    for (host, path, status, location) in [
        ("a.example", "/a%20b?c", 308, Some("https://b.example/a%20b?c")),
        ("a.example", "/old?a", 301, Some("/?a")),
        ("a.example", "/old//other.example", 301, Some("/other.example")),
        ("a.example", "/sale/a?b", 302, Some("/?sale")),
        ("b.example:80", "/a?b", 308, Some("https://b.example/a?b")),
        ("b.example:8443", "/", 308, Some("https://b.example:8443/")),
        ("b.example", "/.well-known/acme-challenge/a", 404, None),
    ] {
        let answer = get(&rig, host, path).await;
        assert_eq!((answer.status, answer.header("location")), (status, location), "{host}{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn long_text_is_compressed_for_clients_that_accept_it() {
    let (rig, server) = (rig().await, Server::start("a"));
    let routes = json!([{ "host": "shop.example", "is_compressed": true }]);
    set(&rig, json!({ "routes": routes, "servers": [{ "url": server.url }] })).await;
    let (url, text) = (format!("http://{}/", rig.address), "long ".repeat(20_000));
    let response =
        curl(&["--compressed", "--header", "Host: shop.example", "--data", &text, &url]).await;
    assert!(
        response.contains("content-encoding: gzip") && response.contains(&text),
        "{response:.500}"
    );
    for (bytes, codings, vary) in
        [(1, "gzip", None), (2_000, "br, gzip;q=0", Some("Accept-Encoding"))]
    {
        let headers = format!("Accept-Encoding: {codings}\r\nX-Text: {}\r\n", &text[..bytes]);
        let answer = visit(&rig, "GET /", &headers).await;
        assert_eq!((answer.header("content-encoding"), answer.header("vary")), (None, vary));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_compressed_stream_from_a_unix_socket_flows_and_breaks_with_its_server() {
    let (rig, socket) = (rig().await, folder("unix").join("s"));
    let listener = UnixListener::bind(&socket).unwrap();
    let routes = json!([{ "host": "shop.example", "is_compressed": true }]);
    set(
        &rig,
        json!({ "routes": routes, "servers": [{ "url": format!("unix:{}", socket.display()) }] }),
    )
    .await;
    let exchange = async |kind: &str| {
        let mut client = BufReader::new(TcpStream::connect(rig.address).await.unwrap());
        client
            .write_all(b"GET / HTTP/1.1\r\nHost: shop.example\r\nAccept-Encoding: gzip\r\n\r\n")
            .await
            .unwrap();
        let mut server = BufReader::new(listener.accept().await.unwrap().0);
        read_head(&mut server).await;
        let start = format!(
            "HTTP/1.1 200 OK\r\nContent-Type: {kind}\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nfirst\r\n"
        );
        server.write_all(start.as_bytes()).await.unwrap();
        let is_gzip = read_head(&mut client).await.contains("content-encoding: gzip");
        let mut decoder = GzDecoder::new(Vec::<u8>::new());
        while decoder.get_ref() != b"first" {
            let mut line = String::new();
            client.read_line(&mut line).await.unwrap();
            let mut chunk = vec![0; usize::from_str_radix(line.trim(), 16).unwrap()];
            client.read_exact(&mut chunk).await.unwrap();
            client.read_line(&mut line).await.unwrap();
            if is_gzip {
                decoder.write_all(&chunk).and_then(|()| decoder.flush()).unwrap();
            } else {
                decoder.get_mut().append(&mut chunk);
            }
        }
        drop(server);
        assert!(client.read_u8().await.is_err(), "the response looks whole");
        is_gzip
    };
    assert!(timeout(TIMEOUT, exchange("text/html")).await.unwrap());
    assert!(!timeout(TIMEOUT, exchange("text/event-stream")).await.unwrap());
}
