//! Third-party clients follow a feed while one node stops and others are killed: they get every post, once and in
//! order. They reconnect until their session is revoked. If it has only expired, they reconnect with a new one.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use axum::http::Method;
use chaos::cluster::StartOverrides;
use futures::{SinkExt, StreamExt};
use serde_json::{Value, json};
use testkit::{TIMEOUT, skip};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::Message;

use crate::author::{Author, PASSWORD};
use crate::balancer::Balancer;
use crate::client::Client;
use crate::cluster::Cluster;
use crate::follower::{Follower, script};

/// The author who is followed.
const HANDLE: &str = "author0";

/// Posts before and after each fault of a node.
const POSTS: usize = 30;

/// Pause between posts.
const PAUSE: Duration = Duration::from_millis(20);

/// Disconnect codes: reconnect to another node, reconnect with another token, and do not reconnect.
const SHUTDOWN: u64 = 3001;
const EXPIRED: u64 = 3005;
const INVALID_TOKEN: u64 = 3500;

/// The error code of an invalid request.
const BAD_REQUEST: u64 = 107;

/// Whether it has got this many posts, each once and in order, with neither gap nor duplicate.
fn check(follower: &Follower, posts: usize) {
    let got = follower.heard.iter().filter_map(|it| Some((it["offset"].as_u64()?, &it["data"])));
    let (offsets, numbers): (Vec<_>, Vec<_>) =
        got.map(|(offset, data)| (offset, number(data))).unzip();
    assert!(offsets.iter().copied().eq(1..=posts as u64), "{offsets:?}");
    assert!(numbers.iter().copied().eq((0..posts).map(Some)), "{numbers:?}");
    let begun = follower.heard.iter().filter(|it| it["subscribed"] == true);
    let states: BTreeSet<_> =
        begun.map(|it| (it["wasRecovering"] == true, it["recovered"] == true)).collect();
    assert_eq!(states, BTreeSet::from([(false, false), (true, true)]), "begun, and recovered");
}

/// The number of a post, as [`Author::publish`] writes it.
fn number(data: &Value) -> Option<usize> {
    data["post"]["body"].as_str()?.split(' ').nth(1)?.parse().ok()
}

/// The codes of all its events with this name.
fn codes(follower: &Follower, name: &str) -> Vec<u64> {
    follower.heard.iter().filter_map(|it| it[name].as_u64()).collect()
}

/// Checks that the client got a shutdown code, finally a terminal one, and has stopped reconnecting.
fn check_end(follower: &Follower) {
    let connecting = codes(follower, "connecting");
    assert!(connecting.contains(&SHUTDOWN), "{connecting:?}");
    assert_eq!(codes(follower, "disconnected"), [INVALID_TOKEN]);
    let [.., end, later] = &*follower.heard else { panic!("it says more") };
    assert!(end["disconnected"].is_u64() && later["later"] == "disconnected", "{end} {later}");
}

/// The route of the session that a token belongs to.
fn session(token: &str) -> String {
    format!("/v2/me/sessions/{}", &token["roost_".len() + 26..][..26])
}

/// Another session of the author.
async fn log_in(anybody: &Client) -> Client {
    let person = json!({ "handle": HANDLE, "password": PASSWORD });
    let made = anybody.send(Method::POST, "/v2/sessions", "session", &person).await;
    anybody.with(made.body["token"].as_str().unwrap_or_else(|| panic!("{made:?}")))
}

/// Ends a session through one node, while there is a socket of it on another one.
async fn revoke(cluster: &Cluster, anybody: &Client) {
    let somebody = log_in(anybody).await;
    let token = somebody.token();
    let url = cluster.url("n1").replace("http://", "ws://");
    let (mut socket, _) = connect_async(format!("{url}/connection/websocket")).await.expect("open");
    let connect = json!({ "id": 1, "connect": { "token": token } }).to_string();
    socket.send(Message::text(connect)).await.expect("it is open");
    socket.next().await.expect("it answers").expect("it is sound");
    let (path, other) = (session(token), cluster.url("n2"));
    let ended =
        somebody.once(&other, &Method::DELETE, &path, "", &Value::Null).await.expect("it answers");
    assert_eq!(ended.0, 204, "{}", ended.1);
    let end = timeout(TIMEOUT, socket.next()).await.expect("in time");
    let Some(Ok(Message::Close(Some(end)))) = end else { panic!("{end:?}") };
    assert_eq!(u64::from(u16::from(end.code)), INVALID_TOKEN);
}

/// The transports and encodings of the JavaScript client.
pub(crate) const IN_JAVASCRIPT: [[&str; 2]; 5] = [
    ["websocket", "json"],
    ["websocket", "protobuf"],
    ["http_stream", "json"],
    ["http_stream", "protobuf"],
    ["sse", "json"],
];

/// The encodings of the Python client.
const IN_PYTHON: [&str; 2] = ["json", "protobuf"];

/// Sends a command through one node to a stream that another one holds.
async fn emulate(cluster: &Cluster, anybody: &Client) {
    let (here, there) = (cluster.url("n1"), cluster.url("n2"));
    let mut wire = TcpStream::connect(here.trim_start_matches("http://")).await.expect("open");
    let connect = r#"{"id":1,"connect":{}}"#;
    let request = format!(
        "POST /connection/http_stream HTTP/1.1\r\nhost: n1\r\ncontent-type: application/json\r\n\
         content-length: {}\r\n\r\n{connect}",
        connect.len()
    );
    wire.write_all(request.as_bytes()).await.expect("it is open");
    let mut lines = BufReader::new(wire).lines();
    let mut reply = async || loop {
        let line = timeout(TIMEOUT, lines.next_line()).await.expect("in time");
        let line = line.expect("it is sound").expect("it is open");
        // The other lines are headers and chunk lengths.
        if line.starts_with('{') {
            return serde_json::from_str::<Value>(&line).expect("it is JSON");
        }
    };
    let session = reply().await["connect"]["session"].clone();
    let said = json!({ "session": session, "node": "n1", "data": r#"{"id":2,"ping":{}}"# });
    let passed_on = anybody.once(&there, &Method::POST, "/emulation", "", &said).await;
    assert_eq!(passed_on, Ok((204, Value::Null)));
    assert_eq!(reply().await, json!({ "id": 2, "ping": {} }));
}

/// Makes third-party clients follow the feed of the author, and waits until they do.
fn follow(url: &str, author: &Author) -> Vec<Follower> {
    let what = [url, author.token(), &format!("feed:{}", author.user()), HANDLE, PASSWORD];
    let in_javascript = IN_JAVASCRIPT.into_iter().map(|how| {
        Follower::start("ROOST_TEST_CENTRIFUGE_JS", |modules| {
            let mut command = Command::new("node");
            // Only browsers have server-sent events without that.
            command.args((how[0] == "sse").then_some("--experimental-eventsource"));
            command.args([&script("follow.mjs"), modules]).args(how).args(what);
            command
        })
    });
    let in_python = IN_PYTHON.into_iter().map(|encoding| {
        Follower::start("ROOST_TEST_CENTRIFUGE_PYTHON", |python| {
            let mut command = Command::new(python);
            command.args([&script("follow.py"), encoding]).args(what);
            command
        })
    });
    let mut followers: Vec<_> = in_javascript.chain(in_python).flatten().collect();
    for follower in &mut followers {
        follower.wait_for(|it| it["subscribed"] == true);
    }
    followers
}

/// Publishes [`POSTS`] more posts.
async fn publish_some(author: &Author, posts: &mut usize) {
    for _ in 0..POSTS {
        author.publish(*posts).await;
        *posts += 1;
        tokio::time::sleep(PAUSE).await;
    }
}

/// Publishes while the first node stops and the others are killed in turn: so whichever node the clients reconnect to
/// is killed too.
async fn publish(cluster: &mut Cluster, balancer: &Balancer, author: &Author) -> usize {
    let mut posts = 0;
    publish_some(author, &mut posts).await;
    for node in ["n1", "n2", "n3"] {
        balancer.move_to(cluster.urls());
        tokio::task::block_in_place(|| match node {
            "n1" => cluster.stop_one(node),
            _ => cluster.kill(node),
        });
        balancer.move_to(cluster.urls());
        publish_some(author, &mut posts).await;
    }
    posts
}

#[test]
fn clients_of_others_follow_a_feed_while_nodes_stop_and_are_killed() {
    let mut cluster = Cluster::new("followed", 3);
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.expect("the system has threads");
    runtime.block_on(async {
        // All clients begin at the node that stops.
        let balancer = Balancer::start(vec![cluster.url("n1")]).await;
        let (_places, behind) = watch::channel(vec![format!("http://{}", balancer.address)]);
        let anybody = Client::new(&behind);
        let author = Author::register(&anybody, 0).await;
        revoke(&cluster, &anybody).await;
        emulate(&cluster, &anybody).await;
        let mut followers = follow(&format!("http://{}", balancer.address), &author);
        let posts = publish(&mut cluster, &balancer, &author).await;
        for follower in &mut followers {
            follower.wait_for(|it| number(&it["data"]) == Some(posts - 1));
            check(follower, posts);
        }
        let (somebody, path) = (anybody.with(author.token()), session(author.token()));
        let ended = somebody.send(Method::DELETE, &path, "", &Value::Null).await;
        assert_eq!(ended.status, 204, "{ended:?}");
        for follower in &mut followers {
            follower.wait_for(|it| it["later"].is_string());
            check_end(follower);
        }
    });
}

#[test]
fn clients_of_others_ask_and_go_on_with_another_token_when_theirs_has_expired() {
    let clock = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("expired.clock");
    let specially = match StartOverrides::with_clock(&clock) {
        Ok(specially) => specially,
        Err(why) => return skip(&why),
    };
    fs::write(&clock, "+0").expect("it is ours");
    let cluster = Cluster::start("expired", 1, |command| {
        command.envs(specially.settings);
    });
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.expect("the system has threads");
    runtime.block_on(async {
        let (_places, behind) = watch::channel(cluster.urls());
        let anybody = Client::new(&behind);
        let author = Author::register(&anybody, 0).await;
        author.publish(0).await;
        let mut followers = follow(&cluster.url("n1"), &author);
        let answers = json!({ "me": author.user(), "past": [1], "refused": BAD_REQUEST });
        for follower in &mut followers {
            follower.wait_for(|it| *it == answers);
        }
        // A day longer than a session lasts.
        fs::write(&clock, "+31d").expect("it is ours");
        for follower in &mut followers {
            follower.wait_for(|it| it["subscribed"] == true);
            follower.wait_for(|it| *it == answers);
            assert_eq!(codes(follower, "connecting").last(), Some(&EXPIRED));
        }
        let post = json!({ "body": "post 1" });
        let sent = log_in(&anybody).await.send(Method::POST, "/v2/posts", "later", &post).await;
        assert_eq!(sent.status, 201, "{sent:?}");
        for follower in &mut followers {
            follower.wait_for(|it| number(&it["data"]) == Some(1));
            assert!(codes(follower, "disconnected").is_empty(), "{:?}", follower.heard);
        }
    });
}
