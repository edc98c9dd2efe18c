//! Purges reach the edge caches of all nodes.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread::Builder as Thread;
use std::time::Duration;

use axum::http::Method;
use serde_json::json;
use testkit::{is_night, until};
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::client::Client;
use crate::cluster::Cluster;

/// The upstream's response. It stays fresh for longer than the test lasts.
const RESPONSE: &str = "HTTP/1.1 200 OK\r\nConnection: close\r\nCache-Control: max-age=86400\r\nCache-Tag: news\r\n\
                        Content-Length: 2\r\n\r\n{}";

/// The time within which a purge is promised to hold on all nodes.
const PURGE_DELAY_MAX: Duration = Duration::from_secs(1);

/// Starts a web server that ends with the tests.
fn upstream() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = listener.local_addr().expect("it is bound");
    let serve = |mut stream: TcpStream| {
        let head = BufReader::new(&stream).lines().map_while(Result::ok);
        head.take_while(|line| !line.is_empty()).for_each(drop);
        stream.write_all(RESPONSE.as_bytes()).ok();
    };
    let serving = move || listener.incoming().flatten().for_each(serve);
    Thread::new().spawn(serving).expect("the system has threads");
    address
}

/// Whether each node has a stored response. It has one afterwards.
async fn hits(client: &Client, cluster: &Cluster) -> Vec<bool> {
    let mut hits = Vec::new();
    for url in cluster.urls() {
        // The upstream has another host than the API.
        let url = url.replace("127.0.0.1", "localhost");
        let (head, _) = client.ask(&format!("{url}/a"), "").await;
        let status = head.headers["cache-status"].to_str().expect("it is ASCII");
        hits.push(status.contains("hit"));
    }
    hits
}

/// Waits until each node has once had a hit, or once a miss.
async fn wait_for(client: &Client, cluster: &Cluster, is_hit: bool) {
    let mut seen = [false; 3];
    until(if is_hit { "each node has a hit" } else { "each node has a miss" }, async || {
        for (seen, hit) in seen.iter_mut().zip(hits(client, cluster).await) {
            *seen |= hit == is_hit;
        }
        if seen == [true; 3] { Ok(()) } else { Err(seen) }
    })
    .await;
}

#[test]
fn purges_reach_all_nodes() {
    let table = format!("[{{host = \"localhost\", url = \"http://{}\"}}]", upstream());
    let cluster = Cluster::with("purged", 3, &[("UPSTREAMS", &table)]);
    let client = Client::new(&watch::channel(cluster.urls()).1);
    let runtime = Builder::new_current_thread().enable_all().build();
    runtime.expect("the system has threads").block_on(async {
        assert_eq!(hits(&client, &cluster).await, [false; 3]);
        let operator = client.with(cluster.operator());
        for order in [json!({ "tag": "news" }), json!({ "url": "http://localhost/a" })] {
            wait_for(&client, &cluster, true).await;
            let key = order.to_string();
            let answered = operator.send(Method::POST, "/v2/operator/purges", &key, &order).await;
            assert_eq!(answered.status, 204, "{answered:?}");
            // The time limit needs a machine that does nothing else.
            if is_night() {
                sleep(PURGE_DELAY_MAX).await;
                assert_eq!(hits(&client, &cluster).await, [false; 3], "after a second");
            } else {
                wait_for(&client, &cluster, false).await;
            }
        }
    });
}
