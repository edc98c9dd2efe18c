//! Plain TCP, from an upstream of the settings.

use rig::{Rig, quick};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::{TcpListener, TcpStream};

use super::programs::free_address;
use super::servers::until;

#[tokio::test]
async fn bytes_pass_both_ways_and_around_a_dead_server() {
    let (port, server) = (free_address(1), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let servers = format!(
        "[{{url = 'tcp://127.0.0.1:1'}}, {{url = 'tcp://{}'}}]",
        server.local_addr().unwrap()
    );
    let table =
        format!("name = 'shop'\nprotocol = 'tcp'\nservers = {servers}\nbreaker = {{failures = 1}}");
    let ports: toml::Table = format!("shop = '{port}'").parse().unwrap();
    let rig =
        Rig::start(&quick().with_table("upstreams", &table).with("gateway", "tcp", ports)).await;
    // The server speaks first, as those of mail and databases do, and answers after the client has ended its half.
    let serve = async {
        let mut stream = server.accept().await.unwrap().0;
        stream.write_all(b"hello ").await.unwrap();
        let (mut from, mut to) = stream.split();
        copy(&mut from, &mut to).await.unwrap();
    };
    let visit = async {
        let (mut stream, mut echo) = (TcpStream::connect(port).await.unwrap(), Vec::new());
        stream.read_exact(&mut [0; 6]).await.unwrap();
        stream.write_all(b"\x16 is no handshake here").await.unwrap();
        stream.shutdown().await.unwrap();
        stream.read_to_end(&mut echo).await.unwrap();
        echo
    };
    assert_eq!(tokio::join!(serve, visit).1, b"\x16 is no handshake here");
    until(&rig, "/health", "/servers/0/state", json!("open")).await;
}
