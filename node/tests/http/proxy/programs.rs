//! Third-party programs that tests run, and requests of the operator.

use std::net::{SocketAddr, TcpListener};
use std::process::Stdio;

use rig::{Rig, TestResponse, ask};
use serde_json::Value;
use testkit::{TIMEOUT, tool};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

/// A script for Node.js that answers each line of JSON with one.
pub(super) struct Script {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Script {
    /// Skips the test without the packages.
    pub(super) fn start(name: &str) -> Option<Self> {
        let mut child = Command::new("node")
            .arg(format!("{}/proxy/clients/{name}", env!("CARGO_MANIFEST_DIR")))
            .arg(tool("ROOST_TEST_GATEWAY_JS")?)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("Node.js is installed");
        let lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
        Some(Self { child, lines })
    }

    pub(super) async fn ask(&mut self, question: Value) -> Value {
        let input = self.child.stdin.as_mut().expect("it is piped");
        input.write_all(format!("{question}\n").as_bytes()).await.expect("it reads");
        let line = timeout(TIMEOUT, self.lines.next_line()).await.expect("it answers in time");
        serde_json::from_str(&line.ok().flatten().expect("it answers")).expect("it is JSON")
    }
}

/// A request below `/v2/operator/` that succeeds.
pub(super) async fn manage(rig: &Rig, method: &str, path: &str, body: Value) -> TestResponse {
    let request = ask(&format!("{method} /v2/operator/{path}")).token(&rig.operator);
    let answer =
        rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await;
    assert!(answer.status < 300, "{answer:?}");
    answer
}

/// An address for a setting that has to name its port. Each test has its own host of the loopback network.
pub(super) fn free_address(host: u8) -> SocketAddr {
    let listener = TcpListener::bind((std::net::Ipv4Addr::new(127, 0, 60, host), 0));
    listener.and_then(|it| it.local_addr()).expect("a port is free")
}
