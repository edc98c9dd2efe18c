//! Delivery of notifications from a node to a push service on this machine.
//!
//! Covers: `notifications`, `senders`.

use std::sync::Arc;

use rig::{Rig, User, ask, quick, rig};
use senders::sink::{MockProvider, MockProviderReply, MockProviderRequest};
use serde_json::{Value, json};
use tasks::{ClockDrift, NodeContext, Shared};
use testkit::{folder, matching};

use crate::socket::Socket;

/// The keys of the browser in the example of RFC 8291, 5.
const P256DH: &str =
    "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
const AUTH: &str = "BTBZMqHH6r4Tts7J_aSIgg";

/// A node that trusts a push service, and the requests that this receives. At `/gone` there is no browser any more, and
/// `/busy` always requests another attempt.
async fn pushing(
    context: &NodeContext,
) -> (Rig, MockProvider, Arc<Shared<Vec<MockProviderRequest>>>) {
    let received = Arc::new(Shared::new(Vec::new()));
    let noted = Arc::clone(&received);
    let answer = move |request: MockProviderRequest| {
        let reply = match request.path.as_str() {
            "/gone" => MockProviderReply::status(410),
            "/busy" => MockProviderReply {
                headers: vec![("retry-after", "1")],
                ..MockProviderReply::status(503)
            },
            _ => MockProviderReply::status(201),
        };
        noted.with(|it| it.push(request));
        Some(reply)
    };
    let sink = MockProvider::start(context, answer).await.expect("there are ports");
    let roots = folder(&format!("push-service-{}", sink.address.port())).join("roots.pem");
    std::fs::write(&roots, &sink.certificate).expect("the folder can be written");
    let config = quick().with("notifications", "allowed_networks", "127.0.0.0/8");
    let config = config.with("notifications", "root_cert_file", roots.display().to_string());
    (Rig::start(&config).await, sink, received)
}

fn browser(endpoint: &str) -> Value {
    json!({ "web_push": { "endpoint": endpoint, "p256dh": P256DH, "auth": AUTH } })
}

async fn register(rig: &Rig, user: &User, address: Value) {
    let body = json!({ "address": address, "label": "mine" }).to_string();
    let add = ask("POST /v2/me/notifications/targets").token(&user.token).json(body);
    let answer = rig.send(add).await;
    assert_eq!(answer.status, 201, "{answer:?}");
}

/// Polls until the answer is as it should be.
async fn until(rig: &Rig, user: &User, path: &str, is_right: impl Fn(&Value) -> bool) {
    let request = ask(&format!("GET {path}")).token(&user.token);
    testkit::until(path, async || matching(rig.send(request.clone()).await.json(), &is_right))
        .await;
}

#[tokio::test]
async fn a_new_follower_is_told_to_browsers_that_are_there() {
    let context = NodeContext::new(1, ClockDrift::default());
    let (rig, sink, received) = pushing(&context).await;
    let key = rig.send(ask("GET /v2/notifications/web-push-key")).await.json();
    assert_eq!(key["key"].as_str().map(str::len), Some(87), "{key}");
    let (alice, benno) = (rig.register("alice").await, rig.register("benno").await);
    for path in ["/there", "/gone"] {
        register(&rig, &alice, browser(&(sink.url() + path))).await;
    }
    let follow = ask(&format!("PUT /v2/me/following/{}", alice.id)).token(&benno.token);
    assert!(rig.send(follow).await.status < 300);

    let deliveries = "/v2/me/notifications/deliveries";
    until(&rig, &alice, deliveries, |it| {
        let states = it["items"].as_array().into_iter().flatten().map(|it| &it["state"]);
        let states: Vec<_> = states.collect();
        states.len() == 2 && states.contains(&&json!("sent")) && !states.contains(&&json!("queued"))
    })
    .await;
    let targets = "/v2/me/notifications/targets";
    until(&rig, &alice, targets, |it| it["items"].as_array().map(Vec::len) == Some(1)).await;
    let received = received.with(std::mem::take);
    assert_eq!(received.len(), 2, "each was asked once: {received:?}");
    let authorization = received[0].header("authorization");
    assert!(authorization.ends_with(key["key"].as_str().expect("text")), "{authorization}");
}

#[tokio::test]
async fn a_channel_without_settings_says_so() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    register(&rig, &alice, json!({ "phone": { "number": "+49301234567" } })).await;
    until(&rig, &alice, "/v2/me/notifications/deliveries", |it| {
        let reason = it["items"][0]["state"]["failed"].as_str();
        reason.is_some_and(|it| it.starts_with("the channel has no settings"))
    })
    .await;
}

#[tokio::test]
async fn a_push_that_waits_for_its_next_attempt_ends_with_its_post() {
    let context = NodeContext::new(1, ClockDrift::default());
    let (rig, sink, _) = pushing(&context).await;
    let (alice, benno) = (rig.register("alice").await, rig.register("benno").await);
    register(&rig, &alice, browser(&(sink.url() + "/busy"))).await;
    let publish = ask("POST /v2/posts").token(&benno.token).json(r#"{"body": "Oops @alice"}"#);
    let post = rig.send(publish).await.json()["post"].as_str().expect("an id").to_owned();
    let deliveries = "/v2/me/notifications/deliveries";
    until(&rig, &alice, deliveries, |it| it["items"][0]["state"] == "queued").await;

    let delete = ask(&format!("DELETE /v2/posts/{post}")).token(&benno.token);
    assert_eq!(rig.send(delete).await.status, 204);
    until(&rig, &alice, deliveries, |it| {
        let reason = it["items"][0]["state"]["failed"].as_str();
        reason.is_some_and(|it| it.contains("it was read or withdrawn"))
    })
    .await;
}

#[tokio::test]
async fn one_trace_shows_a_post_from_its_request_to_the_socket_and_the_push() {
    let context = NodeContext::new(1, ClockDrift::default());
    let (rig, sink, _) = pushing(&context).await;
    let (alice, benno) = (rig.register("alice").await, rig.register("benno").await);
    register(&rig, &alice, browser(&(sink.url() + "/there"))).await;
    rig.send(ask(&format!("PUT /v2/me/following/{}", benno.id)).token(&alice.token)).await;
    until(&rig, &benno, "/v2/me/notifications", |it| it["unread"] == 1).await;
    let mut socket = Socket::connected(&rig, &alice.token).await;
    socket.say(&json!({ "id": 2, "subscribe": { "channel": format!("feed:{}", alice.id) } })).await;
    socket.hear().await;

    let id = "4bf92f3577b34da6a3ce929d0e0e4736";
    let publish =
        ask("POST /v2/posts").token(&benno.token).json(r#"{"body": "Confidential, @alice"}"#);
    rig.send(publish.header(format!("traceparent: 00-{id}-00f067aa0ba902b7-01"))).await;
    let operator = User { id: String::new(), token: rig.operator.clone() };
    until(&rig, &operator, &format!("/v2/operator/traces/{id}"), |trace| {
        let text = trace.to_string();
        assert!(
            !["Confidential", "alice", &alice.id, &benno.id].iter().any(|it| text.contains(it)),
            "{text}"
        );
        let spans = || trace["spans"].as_array().into_iter().flatten();
        let is_linked = |it: &Value| {
            it["is_root"] == true || spans().any(|other| other["span"] == it["parent"])
        };
        let has = |name: &str| {
            spans().any(|it| it["text"].as_str().is_some_and(|it| it.starts_with(name)))
        };
        let steps = ["POST /v2/posts", "commit", "feeds.", "send to sockets", "job notifications."];
        steps.into_iter().all(has) && spans().all(|it| is_linked(it) && it["node"] == "n1")
    })
    .await;
}
