//! Capture: repeats, wrong clocks, many names, full files, and what is refused.

use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use rig::{ask, quick};
use serde_json::{Value, json};
use testkit::{by_day_or_night, curl_signed};

use super::lake::{Lake, event};

#[tokio::test]
async fn each_event_is_in_the_files_of_its_day_once() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let (now, week_ago) = (lake.ago(0), lake.ago(7));
    let events = [
        event("1", "now", "a", &now),
        event("2", "late", "a", &week_ago),
        event("3", "next year", "a", "9000-01-01T00:00:00Z"),
    ];
    // 1,100 of these fill a file.
    let large = |id: usize| json!({ "uuid": format!("l{id}"), "event": "large", "distinct_id": "a", "timestamp": week_ago, "filling": "x".repeat(62_000) });
    for _ in 0..2 {
        assert_eq!(lake.capture(&[&events[..], &events[..2]].concat()).await.status, 200);
        lake.loaded().await;
    }
    for round in [0..14, 13..15] {
        for first in round.map(|it| it * 80) {
            assert_eq!(
                lake.capture(&(first..first + 80).map(large).collect::<Vec<_>>()).await.status,
                200
            );
        }
        assert_eq!(lake.capture(&events[..2]).await.status, 200);
        lake.loaded().await;
    }

    let counts = "SELECT COUNT(*), COUNT(DISTINCT event), COUNT(DISTINCT (day, id)) FROM events WHERE source = 'posthog' AND id <> '3'";
    assert_eq!(lake.rows(counts).await, json!([[1_202, 3, 1_202]]));
    let days = "SELECT DISTINCT day FROM events WHERE id IN ('1', '2') ORDER BY day";
    assert_eq!(lake.rows(days).await, json!([[week_ago[..10]], [now[..10]]]));
    assert_eq!(
        lake.rows("SELECT DISTINCT at_ms - received_ms FROM events WHERE id = '3'").await,
        json!([[0]])
    );
    for (day, files) in [(&now, 1), (&week_ago, 2)] {
        let list = format!("{}/lake?list-type=2&prefix=events%2Fday%3D{day:.10}", lake.rig.url());
        let listed = curl_signed("s3", [&lake.owner.token; 2].map(|it| &**it), &[&list]).await;
        assert_eq!(listed.matches(".parquet</Key>").count(), files, "{listed}");
    }
}

#[tokio::test]
async fn a_million_different_names_are_stored() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let (now, count) = (lake.ago(0), by_day_or_night(10_000, 1_000_000));
    for first in (0..count).step_by(10_000) {
        let named = |it: usize| event(&it.to_string(), &format!("name {it}"), "a", &now);
        let events: Vec<_> = (first..first + 10_000).map(named).collect();
        assert_eq!(lake.capture(&events).await.status, 200);
    }
    let counts = "SELECT COUNT(*), COUNT(DISTINCT event) FROM events WHERE source = 'posthog'";
    lake.until_rows(counts, json!([[count, count]])).await;
}

#[tokio::test]
async fn bad_requests_are_refused_and_store_nothing() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let good = event("good", "a", "a", &lake.ago(0));
    let with = |name: &str, value: Value| {
        let mut bad = event("bad", "a", "a", &lake.ago(0));
        bad[name] = value;
        json!({ "api_key": lake.key, "batch": [bad] }).to_string().into_bytes()
    };
    let mut bomb = GzEncoder::new(Vec::new(), Compression::fast());
    bomb.write_all(&vec![b' '; 64 << 20]).unwrap();
    let bomb = bomb.finish().unwrap();
    let cases = [
        (
            json!({ "api_key": "other", "batch": [good] }).to_string().into(),
            401,
            "capture_key_invalid",
        ),
        (json!({ "batch": [good] }).to_string().into(), 401, "capture_key_invalid"),
        (b"{\"batch\": [".to_vec(), 400, "malformed_json"),
        (bomb[..100].to_vec(), 400, "malformed_json"),
        (bomb, 413, "body_too_large"),
        (
            json!({ "api_key": lake.key, "batch": vec![0; 10_001] }).to_string().into(),
            413,
            "body_too_large",
        ),
        (with("event", Value::Null), 400, "event_invalid"),
        (with("event", "x".repeat(201).into()), 400, "event_invalid"),
        (with("distinct_id", "".into()), 400, "event_invalid"),
        (with("uuid", "roost:0:1".into()), 400, "event_invalid"),
        (with("timestamp", "yesterday".into()), 400, "event_invalid"),
        (with("timestamp", lake.ago(401).into()), 400, "event_invalid"),
        (with("properties", json!([1])), 400, "event_invalid"),
        (with("properties", json!({ "a": "x".repeat(70_000) })), 400, "event_invalid"),
    ];
    for (number, (body, status, code)) in cases.into_iter().enumerate() {
        let answer = lake.rig.send(ask("POST /batch/").json(body)).await;
        assert_eq!((answer.status, &*answer.code()), (status, code), "case {number}");
        assert_eq!(answer.header("access-control-allow-origin"), Some("*"));
    }
    let sql = "SELECT id FROM events WHERE source = 'posthog'";
    lake.loaded().await;
    assert_eq!(lake.rows(sql).await, json!([]));
}

#[tokio::test]
async fn a_bad_event_is_dropped_alone_and_visibly() {
    let Some(lake) = Lake::start(&[]).await else { return };
    for path in ["/e/", "/i/v1/analytics/events"] {
        let batch =
            json!([event(path, "a", "a", &lake.ago(0)), event("bad", "", "a", &lake.ago(0)), 7]);
        let body = json!({ "token": lake.key, "batch": batch }).to_string();
        let expected = json!({
            "bad": { "result": "drop", "details": "Event 1 is refused: it has no name." },
            "#2": { "result": "drop", "details": "Event 2 is refused: it is no object." },
        });
        assert_eq!(
            lake.rig.send(ask(&format!("POST {path}")).json(body)).await.json()["results"],
            expected
        );
    }
    lake.loaded().await;
    let sql = "SELECT event, properties ->> 'events', COUNT(*) FROM events
        WHERE source = 'posthog' OR event = 'capture.dropped' GROUP BY ALL ORDER BY 1";
    assert_eq!(lake.rows(sql).await, json!([["a", null, 2], ["capture.dropped", "2", 2]]));
}

#[tokio::test]
async fn events_get_the_clock_correction_and_the_context_of_their_batch() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let (at, sent) = ("2001-09-09T01:46:39Z", "2001-09-09T01:46:40Z");
    let track = json!({ "messageId": "4", "event": "a", "userId": "a", "timestamp": at, "context": { "b": 2 } });
    for (path, mut body) in [
        ("/batch/", json!({ "sent_at": sent, "batch": [event("1", "a", "a", at)] })),
        ("/e/?_=1000000000000", event("2", "a", "a", at)),
        (
            "/e/",
            json!({ "sent_at": "2999-01-01T00:00:01Z", "batch": [event("3", "a", "a", "2999-01-01")] }),
        ),
        ("/v1/b", json!({ "sentAt": sent, "context": { "a": 1, "b": 1 }, "batch": [track] })),
    ] {
        body["api_key"] = lake.key.as_str().into();
        assert_eq!(
            lake.rig.send(ask(&format!("POST {path}")).json(body.to_string())).await.status,
            200
        );
    }
    lake.loaded().await;
    let sql = "SELECT received_ms - at_ms, context ->> 'context' FROM events WHERE event = 'a' ORDER BY id";
    assert_eq!(
        lake.rows(sql).await,
        json!([[1_000, null], [1_000, null], [1_000, null], [1_000, r#"{"a":1,"b":2}"#]])
    );
}

#[tokio::test]
async fn odd_values_and_times_are_read_as_their_senders_mean_them() {
    let Some(lake) = Lake::start(&[]).await else { return };
    let (day, key) = (&lake.ago(2)[..10], &lake.key);
    let properties = r#"{"cut": "hi\ud83d", "sum": NaN, "$process_person_profile": false}"#;
    for time in ["", "T00:00:01", "T05:30:02+0530"] {
        let body = format!(
            r#"{{"api_key": "{key}", "event": "odd", "distinct_id": "a", "timestamp": "{day}{time}", "properties": {properties}}}"#
        );
        assert_eq!(lake.rig.send(ask("POST /capture/").json(body)).await.status, 200, "{time}");
    }
    lake.loaded().await;
    let sql = "SELECT at_ms % 86400000, user_id, get_json_object(properties, '$.cut'), get_json_object(properties, '$.sum')
        FROM events WHERE event = 'odd' ORDER BY 1";
    assert_eq!(
        lake.rows(sql).await,
        json!([0, 1_000, 2_000].map(|it| json!([it, null, "hi\u{FFFD}", null])))
    );
}

#[tokio::test]
async fn a_node_without_duckdb_stores_events_and_says_what_to_install() {
    let lake = Lake::of(&quick().with("warehouse", "duckdb", "/missing/duckdb")).await;
    assert_eq!(lake.capture(&[event("1", "a", "a", &lake.ago(0))]).await.status, 200);
    lake.loaded().await;
    let answer = lake.sql("SELECT 1").await;
    assert!(
        answer.code() == "duckdb_missing" && answer.field("detail").contains("duckdb-cli"),
        "{answer:?}"
    );
    lake.operate("POST reports/latency/runs", Value::Null).await;
    let report = lake.until("reports/latency", |it| it["error"].is_string()).await;
    assert!(report["error"].as_str().unwrap().ends_with(&answer.field("detail")), "{report}");

    let cases = [
        (json!({ "bucket": "other" }), "warehouse_elsewhere"),
        (json!({ "kept_days": 0 }), "warehouse_invalid"),
        (json!({ "capture_keys": ["phc_shop"] }), "unknown_field"),
    ];
    for (fields, code) in cases {
        assert_eq!(lake.set(fields).await.code(), code);
    }
    assert_eq!(lake.operate("DELETE warehouse", Value::Null).await.status, 204);
    assert_eq!(lake.sql("SELECT 1").await.code(), "warehouse_off");
    assert_eq!(lake.set(json!({ "owner": "0".repeat(26) })).await.code(), "warehouse_invalid");
    lake.until("consumers", |it| !it.to_string().contains("warehouse")).await;
}
