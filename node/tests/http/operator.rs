//! Operator routes: visible to operators only.

use entity::Release;
use rig::{Rig, TestRequest, TestResponse, ask, rig};
use serde_json::{Value, json};

/// Sends a request with the operator's token.
async fn operate(rig: &Rig, request: TestRequest) -> TestResponse {
    rig.send(request.token(&rig.operator)).await
}

/// The items that every shard lists, with the shard's number.
async fn listed(rig: &Rig, what: &str) -> Vec<(usize, Value)> {
    let mut all = Vec::new();
    for shard in 0..4 {
        let answer = operate(rig, ask(&format!("GET /v2/operator/shards/{shard}/{what}"))).await;
        assert_eq!(answer.status, 200, "{answer:?}");
        let items = answer.json()["items"].as_array().expect("a list").clone();
        all.extend(items.into_iter().map(|item| (shard, item)));
    }
    all
}

#[tokio::test]
async fn a_quarantined_entity_is_seen_and_released() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let mut statuses = Vec::new();
    for shard in 0..4 {
        let line = format!("PUT /v2/operator/shards/{shard}/quarantined/test.probe/{}", alice.id);
        statuses.push(operate(&rig, ask(&line)).await.status);
    }
    statuses.sort_unstable();
    assert_eq!(statuses, [204, 404, 404, 404], "it is in one shard");
    let count = ask("POST /v2/test/count").token(&alice.token).json("{\"what\": \"a\"}");
    assert_eq!(rig.send(count.clone()).await.code(), "entity_quarantined");

    let quarantined = listed(&rig, "quarantined").await;
    let [(shard, entity)] = &*quarantined else { panic!("{quarantined:?}") };
    assert_eq!(entity["key"], *alice.id);
    let shards = operate(&rig, ask("GET /v2/operator/shards")).await.json();
    assert_eq!(shards["items"][shard]["led"]["quarantined"], 1);

    let kind = entity["kind"].as_str().expect("a name");
    let path = format!("DELETE /v2/operator/shards/{shard}/quarantined/{kind}/{}", alice.id);
    assert_eq!(operate(&rig, ask(&path)).await.status, 204);
    assert_eq!(operate(&rig, ask(&path)).await.code(), "not_quarantined");
    assert_eq!(rig.send(count).await.status, 200);
}

#[tokio::test]
async fn an_upgrade_ends_when_every_node_can_read_the_release() {
    let rig = rig().await;
    let nodes = operate(&rig, ask("GET /v2/operator/nodes")).await.json();
    let newest = Release::NEWEST.0;
    assert_eq!(nodes["items"][0]["release"], newest);
    let to = |release: u32| {
        let body = format!("{{\"release\": {release}}}");
        ask("PUT /v2/operator/release").json(&body)
    };
    let newest = u32::from(newest);
    assert_eq!(operate(&rig, to(newest)).await.status, 204);
    assert_eq!(operate(&rig, to(newest + 1)).await.code(), "nodes_behind");
    assert_eq!(operate(&rig, to(newest - 1)).await.code(), "release_lower");
    assert_eq!(operate(&rig, to(70_000)).await.code(), "invalid_input");
    assert_eq!(rig.send(to(newest)).await.code(), "not_found", "operators only");
}

#[tokio::test]
async fn probes_keep_what_was_written_last() {
    let rig = rig().await;
    let write = |key: &str, value: &str| {
        let body = format!("{{\"value\": {value:?}}}");
        ask("PUT /v2/operator/probes/7").key(key).json(&body)
    };
    assert_eq!(operate(&rig, write("one", "a")).await.json(), 1);
    assert_eq!(operate(&rig, write("one", "a")).await.json(), 1, "a repeat");
    assert_eq!(operate(&rig, write("two", "b")).await.json(), 2);
    let read = operate(&rig, ask("GET /v2/operator/probes/7")).await.json();
    assert_eq!((&read["writes"], &read["value"]), (&2.into(), &"b".into()));
    let long = "x".repeat(boot::probe::VALUE_BYTES_MAX + 1);
    assert_eq!(operate(&rig, write("three", &long)).await.code(), "probe_too_long");
    assert_eq!(rig.send(write("four", "a")).await.code(), "not_found", "operators only");
}

#[tokio::test]
async fn what_is_not_there_is_not_found() {
    let rig = rig().await;
    assert_eq!(listed(&rig, "dead-letters").await, []);
    let id = "0".repeat(26);
    let cases = [
        ("GET /v2/operator/shards/4/quarantined".to_owned(), "shard_unknown"),
        ("GET /v2/operator/shards/x/quarantined".to_owned(), "not_found"),
        (format!("POST /v2/operator/shards/0/dead-letters/{id}/redrive"), "dead_letter_unknown"),
        (format!("DELETE /v2/operator/shards/0/dead-letters/{id}"), "dead_letter_unknown"),
    ];
    for (line, code) in cases {
        let answer = operate(&rig, ask(&line)).await;
        assert_eq!((answer.status, &*answer.code()), (404, code), "{line}");
    }
}

#[tokio::test]
async fn operator_routes_are_hidden_from_users() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let line = "GET /v2/operator/shards/0/dead-letters";
    for request in [ask(line), ask(line).token(&alice.token)] {
        let answer = rig.send(request).await;
        assert_eq!((answer.status, &*answer.code()), (404, "not_found"));
    }
}

#[tokio::test]
async fn programs_consume_events_from_their_own_position() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    let post = ask("POST /v2/posts").token(&alice.token).json("{\"body\": \"Hi\"}");
    assert_eq!(rig.send(post).await.status, 201);

    let events = listed(&rig, "events").await;
    let published = events.iter().find(|(_, it)| it["name"] == "posts.published");
    let (shard, event) = published.expect("it is in a log");
    let body: Value = serde_json::from_str(event["body"].as_str().expect("text")).expect("JSON");
    assert_eq!((&body["author"], &body["body"]), (&Value::from(alice.id.as_str()), &"Hi".into()));

    let consumer = format!("/v2/operator/shards/{shard}/consumers/search");
    let store = |position: &Value| {
        ask(&format!("PUT {consumer}")).json(format!("{{\"position\": {position}}}"))
    };
    assert_eq!(operate(&rig, store(&event["offset"])).await.status, 204);
    assert_eq!(operate(&rig, store(&1_000_000.into())).await.code(), "position_unknown");
    let path = format!("GET /v2/operator/shards/{shard}/consumers");
    let consumers = operate(&rig, ask(&path)).await.json();
    assert_eq!(consumers["items"][0]["name"], "search");
    assert_eq!(consumers["items"][0]["is_behind"], false);
    let path = format!("GET /v2/operator/shards/{shard}/events?cursor={}", event["offset"]);
    let later = operate(&rig, ask(&path)).await.json();
    assert!(!later["items"].as_array().expect("a list").contains(event));
    assert_eq!(operate(&rig, ask(&format!("DELETE {consumer}"))).await.status, 204);
    assert_eq!(rig.send(ask(&path)).await.code(), "not_found", "operators only");
}

#[tokio::test]
async fn the_lag_of_consumers_is_known() {
    let rig = rig().await;
    let alice = rig.register("alice").await;
    for body in ["{\"body\": \"One\"}", "{\"body\": \"Two\"}"] {
        let post = ask("POST /v2/posts").token(&alice.token).json(body);
        assert_eq!(rig.send(post).await.status, 201);
    }
    let events = listed(&rig, "events").await;
    let posts: Vec<_> = events.iter().filter(|it| it.1["name"] == "posts.published").collect();
    let [(shard, first), (_, second)] = &*posts else { panic!("{events:?}") };

    let cases = [(first, 1, &second["created_at"]), (second, 0, &Value::Null)];
    for (handled, lag, oldest_at) in cases {
        let line = format!("PUT /v2/operator/shards/{shard}/consumers/search");
        let store = ask(&line).json(json!({ "position": handled["offset"] }).to_string());
        assert_eq!(operate(&rig, store).await.status, 204);
        let expected = json!({ "name": "search", "shard": shard, "position": handled["offset"],
            "lag": lag, "oldest_at": oldest_at, "is_behind": false });
        let list = operate(&rig, ask("GET /v2/operator/consumers")).await.json();
        assert_eq!(list, json!({ "items": [expected], "next": null, "silent_shards": [] }));

        let metrics = operate(&rig, ask("GET /metrics")).await.text().to_owned();
        let figure = |name: &str| {
            let start = format!("roost_consumer_{name}{{consumer=\"search\",shard=\"{shard}\"}} ");
            let figure = metrics.lines().find_map(|it| it.strip_prefix(&start)?.parse().ok());
            figure.unwrap_or_else(|| panic!("{start}in {metrics}"))
        };
        assert_eq!((figure("lag_events"), figure("behind")), (f64::from(lag), 0.0));
        assert_eq!(figure("lag_seconds") > 0.0, lag > 0, "{metrics}");
    }
    let list = ask("GET /v2/operator/consumers").token(&alice.token);
    assert_eq!(rig.send(list).await.code(), "not_found", "operators only");
}
