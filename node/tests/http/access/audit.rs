//! The audit log: its entries for every entry point, its bounds, and changes while the replicated log is unavailable.
//!
//! Covers: `audit`, `gateway`.

use std::fs;

use actors::audit::api::CHANGE_LOG;
use config::Config;
use rig::{Rig, ask, quick};
use serde_json::{Value, json};
use testkit::{matching, until};

use super::keys::{Key, outcome, send};
use crate::chat::person::NONE;
use crate::socket::Socket;

/// All entries that fit further parameters, oldest first.
pub(super) async fn entries(rig: &Rig, query: &str) -> Vec<Value> {
    let (mut all, mut cursor) = (Vec::new(), String::new());
    loop {
        let request = ask(&format!("GET /v2/operator/audit-log?limit=15{query}{cursor}"));
        let page = rig.send(request.token(&rig.operator)).await.json();
        all.extend_from_slice(page["items"].as_array().unwrap_or_else(|| panic!("{page}")));
        let Some(next) = page["next"].as_str() else { return all.into_iter().rev().collect() };
        cursor = format!("&cursor={next}");
    }
}

/// Waits until the entries have these operations, targets and results.
async fn shows(rig: &Rig, query: &str, expected: &[&str]) {
    let line = |entry: &Value| {
        ["operation", "target", "result"].map(|it| entry[it].as_str().expect("a text")).join(" ")
    };
    until(&format!("the audit log has {expected:?}"), async || {
        matching(entries(rig, query).await.iter().map(line).collect::<Vec<_>>(), |it| {
            it == expected
        })
    })
    .await;
}

#[tokio::test]
async fn a_change_is_recorded_on_every_way_in_without_its_secrets() {
    let trusted_proxies = vec!["127.0.0.1".parse().unwrap()];
    let rig = Rig::start(&Config { trusted_proxies, ..quick() }).await;
    rig.register("ann").await;
    let key = Key::new(&rig, &["all"]).await;
    let reset =
        ask("POST /v2/operator/accounts/ann/reset-code").header("X-Forwarded-For: 192.0.2.7");
    let code = rig.send(reset.token(&key.secret)).await.field("code");
    let mut socket = Socket::connected(&rig, &key.secret).await;
    socket.rpc(2, "ClearSecondFactor", json!({ "handle": "ann" })).await;
    let lines =
        ["ben", "ann"].map(|it| json!({ "handle": it, "password": "correct horse" }).to_string());
    let bulk = ask("POST /v2/operator/accounts").header("Content-Type: application/x-ndjson");
    rig.send(bulk.token(&key.secret).bytes(lines.join("\n"))).await;
    send(&rig, &key.secret, "PUT probes/1", json!({ "value": "data" })).await;
    send(&rig, &key.secret, &format!("DELETE keys/{}", key.secret), NONE).await;

    let expected = [
        "MakeResetCode handle=ann ok",
        "ClearSecondFactor handle=ann ok",
        "CreateAccount handle=ben ok",
        "CreateAccount handle=ann handle_taken",
        "RevokeKey id=(hidden) key_unknown",
    ];
    shows(&rig, "&who=app", &expected).await;
    shows(&rig, &format!("&who={}&text=%3DBEN", key.id), &expected[2..3]).await;
    shows(&rig, "&text=192.0.2.7", &expected[..1]).await;
    let created = format!("CreateKey id={} name=app scopes=[\"all\"] ok", key.id);
    shows(&rig, "&operation=CreateKey&who=operator%20token", &[&created]).await;
    let all = Value::from(entries(&rig, "").await);
    let at = all[2]["created_at"].as_str().unwrap();
    shows(&rig, &format!("&from={at}&to={at}"), &expected[1..2]).await;
    for secret in [&*code, &key.secret, &rig.operator, "correct horse"] {
        assert!(!all.to_string().contains(secret), "{all}");
    }
}

#[tokio::test]
async fn the_oldest_entries_go_and_bulk_traffic_is_sampled() {
    let mut config = quick();
    config.settings.insert("audit.entries_kept".to_owned(), 10);
    let rig = Rig::start(&config).await;
    for number in 1..=25 {
        let purged =
            send(&rig, &rig.operator, "POST purges", json!({ "tag": number.to_string() })).await;
        assert_eq!(outcome(&purged), "ok");
    }
    let mut kept: Vec<_> = (12..20).map(|it| format!("OrderPurge tag={it} ok")).collect();
    kept.push("OrderPurge tag=20 (no more of these are recorded in this hour) ok".to_owned());
    kept.push("OrderPurge (5 more in this hour) unknown".to_owned());
    shows(&rig, "", &kept.iter().map(String::as_str).collect::<Vec<_>>()).await;
}

#[tokio::test]
async fn each_token_and_query_is_named_and_pushes_no_change_out() {
    let mut config = quick();
    config.settings.insert("audit.entries_kept".to_owned(), 30);
    let rig = Rig::start(&config).await;
    let key = Key::new(&rig, &["events", "users", "warehouse"]).await.secret;
    send(&rig, &key, "PUT users/7", json!({})).await;
    for _ in 0..35 {
        send(&rig, &key, "POST users/7/tokens", json!({})).await;
    }
    for _ in 0..2 {
        send(&rig, &key, "GET shards/0/events", NONE).await;
        rig.send(ask("GET /v2/me").token(&key).header("Roost-Act-As: 7")).await;
    }
    let query = send(&rig, &key, "POST sql", json!({ "sql": "SELECT 1" })).await;
    let query = format!("RunSql sql=\"SELECT 1\" {}", outcome(&query));
    let mut expected = vec!["PutExternalUser external_id=7 ok"];
    expected.extend(["IssueUserToken external_id=7 ok"; 27]);
    expected.extend(["ReadEvents shard=0 ok", "Me for=7 ok", &query]);
    shows(&rig, "&who=app", &expected).await;
}

#[tokio::test]
async fn entries_wait_for_the_log_and_only_repairs_go_on_without_a_disk() {
    let rig = Rig::start(&Config { shards: 1, ..quick() }).await;
    let operate = async |line: &str, body| outcome(&send(&rig, &rig.operator, line, body).await);
    let (spool, aside) = (rig.data.join("audit.jsonl"), rig.data.join("aside"));
    let quarantine = format!("shards/0/quarantined/audit.log/{}", CHANGE_LOG.0);
    assert_eq!(operate(&format!("PUT {quarantine}"), NONE).await, "ok");
    fs::write(&spool, "\n{\"id\": \"cut short by a cra").unwrap();
    assert_eq!(operate("PUT reserved-handles/heron", json!({})).await, "ok");

    // Replaces the spool with a folder, so that appends fail.
    fs::rename(&spool, &aside).and_then(|()| fs::create_dir(&spool)).unwrap();
    assert_eq!(operate("PUT reserved-handles/kestrel", json!({})).await, "not_ready");
    assert_eq!(operate("DELETE silences/night", NONE).await, "ok");
    fs::remove_dir(&spool).and_then(|()| fs::rename(&aside, &spool)).unwrap();
    rig.register("kestrel").await;

    assert_eq!(operate(&format!("DELETE {quarantine}"), NONE).await, "ok");
    let expected =
        ["AddReservedHandle handle=heron ok", "AddReservedHandle handle=kestrel not_ready"];
    shows(&rig, "&operation=AddReservedHandle", &expected).await;
    shows(&rig, "&operation=DeleteSilence", &["DeleteSilence name=night ok"]).await;
    until("the spool is removed", async || !spool.exists()).await;
}

#[tokio::test]
async fn a_key_cannot_flood_the_log_and_a_search_goes_past_its_entries() {
    let rig = Rig::start(&quick()).await;
    let key = Key::new(&rig, &["flags"]).await;
    let bulk = ask("PUT /v2/operator/flags/a").header("Content-Type: application/x-ndjson");
    let answer = rig.send(bulk.token(&key.secret).bytes("{}\n".repeat(1_003))).await;
    assert_eq!(answer.text().matches("too_many_requests").count(), 3);
    assert_eq!(entries(&rig, "&operation=CreateKey").await.len(), 1);
}
