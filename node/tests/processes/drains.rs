//! A drained node gives its sockets to the others, and stays drained through a crash. `jobs` tests its jobs.

use futures::{SinkExt, StreamExt};
use serde_json::{Value, json};
use testkit::{TIMEOUT, wait_until};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async};

use crate::author::Author;
use crate::client::Client;
use crate::cluster::Cluster;
use crate::machines::{Machines, is_ready};

/// The close code that sends a client to another node.
const SHUTDOWN: u16 = 3001;

pub(crate) type Socket = WebSocketStream<MaybeTlsStream<TcpStream>>;

/// Opens a socket with a subscription. Returns it with the reply to that.
async fn subscribe(url: &str, author: &Author, request: &Value) -> (Socket, Value) {
    let url = url.replace("http://", "ws://") + "/connection/websocket";
    let (mut socket, _) = connect_async(url).await.expect("it opens");
    let mut reply = Value::Null;
    let connect = json!({ "id": 1, "connect": { "token": author.token() } });
    for command in [connect, json!({ "id": 2, "subscribe": request })] {
        socket.send(Message::text(command.to_string())).await.expect("it is open");
        reply = next(&mut socket).await.expect("it stays open");
    }
    (socket, reply["subscribe"].take())
}

async fn next(socket: &mut Socket) -> Result<Value, u16> {
    next_frame(socket).await.map(|it| serde_json::from_str(&it).expect("JSON"))
}

/// The next frame that is not a ping, or the code that closes the socket.
pub(crate) async fn next_frame(socket: &mut Socket) -> Result<String, u16> {
    loop {
        match timeout(TIMEOUT, socket.next()).await.expect("in time") {
            // A node that has closed the socket accepts no reply, and the next frame reports the close.
            Some(Ok(Message::Text(text))) if text == "{}" => drop(socket.send("{}".into()).await),
            Some(Ok(Message::Text(text))) => return Ok(text.to_string()),
            Some(Ok(Message::Close(Some(end)))) => return Err(end.code.into()),
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_socket_of_a_drained_node_goes_on_elsewhere_from_its_position() {
    let cluster = Cluster::new("drained-sockets", 3);
    let (_places, urls) = watch::channel(cluster.urls());
    let author = Author::register(&Client::new(&urls), 0).await;
    let channel = format!("posts:{}", author.user());
    let first = json!({ "channel": channel });
    let (mut socket, begun) = subscribe(&cluster.url("n3"), &author, &first).await;
    author.publish(0).await;
    let offset = next(&mut socket).await.unwrap()["push"]["pub"]["offset"].take();

    cluster.operate(&["nodes", "drain", "n3"]);
    assert_eq!(next(&mut socket).await, Err(SHUTDOWN));
    author.publish(1).await;
    let from =
        json!({ "channel": channel, "recover": true, "epoch": begun["epoch"], "offset": offset });
    let (mut socket, resumed) = subscribe(&cluster.url("n1"), &author, &from).await;
    author.publish(2).await;
    let live = next(&mut socket).await.unwrap();
    let missed = resumed["publications"].as_array().unwrap().iter();
    let posts = missed.chain([&live["push"]["pub"]]).map(|it| &it["data"]["post"]["body"]);
    assert_eq!(posts.collect::<Vec<_>>(), ["post 1 of author 0", "post 2 of author 0"]);
    assert_eq!(resumed["recovered"], true);
}

#[test]
fn a_node_that_dies_while_it_drains_completes_the_drain_when_it_is_back() {
    let mut machines = Machines::new("drained-killed");
    let sizes = [20_000, 30_000, 40_000];
    for bytes in sizes {
        machines.put('c', bytes);
    }
    machines.start("d");
    assert_eq!(machines.json("nodes drain c --no-wait")["is_empty"], false);
    machines.kill('c');
    machines.spawn('c');
    // The command is not repeated. Only the node itself can report that it has no blobs left.
    wait_until("c is empty", || {
        let node = machines.operator("nodes/c");
        node["is_empty"] == true && node["blobs"] == 0
    });
    assert!(!is_ready('c'));
    machines.stop('c');
    machines.wait_for_copies(9, 0);
    machines.check(&sizes);
}
