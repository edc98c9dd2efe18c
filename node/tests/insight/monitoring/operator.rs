//! A node that evaluates every second, the requests of its operator, and a webhook.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use config::Config;
use rig::{Rig, TestResponse, ask, quick};
use senders::sink::{MockProvider, MockProviderReply, MockProviderRequest};
use serde_json::Value;
use tasks::{ClockDrift, NodeContext};
use testkit::{TIMEOUT, folder, matching};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::timeout;

/// A server on this machine that takes any request. It redirects `/old` to `/new`, and `/loop` to itself.
pub(super) struct Webhook {
    pub(super) sink: MockProvider,
    /// The status that it responds with.
    pub(super) status: Arc<AtomicU16>,
    pub(super) requests: UnboundedReceiver<(u16, MockProviderRequest)>,
}

impl Webhook {
    pub(super) async fn start() -> Self {
        let ((sender, requests), status) = (unbounded_channel(), Arc::new(AtomicU16::new(200)));
        let answered = Arc::clone(&status);
        let answer = move |request: MockProviderRequest| {
            let status = answered.load(Ordering::SeqCst);
            let moved = |to| MockProviderReply {
                headers: vec![("location", to)],
                ..MockProviderReply::status(308)
            };
            let reply = match request.path.as_str() {
                "/loop" => moved("/loop"),
                "/old" => moved("/new"),
                _ => MockProviderReply::status(status),
            };
            sender.send((reply.status, request)).ok().map(|()| reply)
        };
        let sink = MockProvider::start(&NodeContext::new(0, ClockDrift::default()), answer).await;
        Self { sink: sink.expect("a port is free"), status, requests }
    }

    /// Writes its certificate to a file, and returns the path.
    pub(super) fn root(&self) -> String {
        let file = folder(&format!("webhook-{}", std::process::id())).join("root.pem");
        std::fs::write(&file, &self.sink.certificate).expect("the folder is ours");
        file.display().to_string()
    }

    /// A webhook, and a node that trusts it.
    pub(super) async fn with_node() -> (Rig, Self) {
        let hook = Self::start().await;
        (Rig::start(&eager().with("gateway", "root_cert_file", hook.root())).await, hook)
    }

    /// The next request, and the status that it has got.
    pub(super) async fn next(&mut self) -> (u16, MockProviderRequest) {
        timeout(TIMEOUT, self.requests.recv()).await.expect("a request comes").expect("it listens")
    }

    pub(super) async fn next_json(&mut self) -> Value {
        serde_json::from_slice(&self.next().await.1.body).expect("it is JSON")
    }
}

pub(super) fn eager() -> Config {
    quick().with("monitoring", "interval_seconds", 1)
}

/// Sends a request such as `GET alerts`.
pub(super) async fn operate(rig: &Rig, line: &str, body: Value) -> TestResponse {
    let request = ask(&line.replacen(' ', " /v2/operator/", 1)).token(&rig.operator);
    rig.send(if body.is_null() { request } else { request.json(body.to_string()) }).await
}

/// Sends a request that has to succeed.
pub(super) async fn done(rig: &Rig, line: &str, body: Value) -> Value {
    let answer = operate(rig, line, body).await;
    assert_eq!(answer.status, 200, "{line}: {answer:?}");
    answer.json()
}

/// Waits until the answer of a path fits.
pub(super) async fn until(rig: &Rig, path: &str, fits: impl Fn(&Value) -> bool) -> Value {
    let line = format!("GET {path}");
    testkit::until(path, async || matching(done(rig, &line, Value::Null).await, &fits)).await
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().unwrap_or_else(|| panic!("no list: {list}"))
}
