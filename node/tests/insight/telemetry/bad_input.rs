//! Bad batches, bad searches and a full disk.

use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use rig::{ask, rig};
use serde_json::{Value, json};

use super::operator::{each, export, get, line, span};

#[tokio::test]
async fn bad_batches_are_refused_and_store_nothing() {
    let rig = rig().await;
    let mut bomb = GzEncoder::new(Vec::new(), Compression::fast());
    bomb.write_all(&vec![b' '; 17 << 20]).unwrap();
    let cases = [
        ("application/json", "gzip", bomb.finish().unwrap(), "body_too_large"),
        ("application/json", "gzip", b"{}".to_vec(), "body_incomplete"),
        ("application/json", "br", b"{}".to_vec(), "unsupported_media_type"),
        ("text/plain", "identity", b"{}".to_vec(), "unsupported_media_type"),
        ("application/json", "identity", br#"{"resourceLogs": 1}"#.to_vec(), "malformed_json"),
        ("application/x-protobuf", "identity", vec![10, 99, 1], "malformed_protobuf"),
    ];
    for (content_type, encoding, body, code) in cases {
        let request = ask("POST /v1/logs").token(&rig.operator).bytes(body);
        let request = request.header(format!("Content-Type: {content_type}"));
        assert_eq!(
            rig.send(request.header(format!("Content-Encoding: {encoding}"))).await.code(),
            code
        );
    }
    assert_eq!(get(&rig, "logs").await.json()["items"], json!([]));
    for query in
        ["limit=0", "level=loud", "text=%21", "trace=xyz", "cursor=1", "fields=a", "since=now"]
    {
        assert_eq!(get(&rig, &format!("logs?{query}")).await.code(), "invalid_input", "{query}");
    }
    assert_eq!(get(&rig, "logs?name=a").await.code(), "unknown_field");
}

#[tokio::test]
async fn odd_records_are_cut_or_counted_as_rejected() {
    let rig = rig().await;
    let (mut next_year, mut orphan) = (span(&rig, 1, 1, "early"), span(&rig, 1, 2, "orphan"));
    next_year["startTimeUnixNano"] =
        ((rig.client.now().0 + 32_000_000_000_000) * 1_000).to_string().into();
    orphan["parentSpanId"] = "f".repeat(16).into();
    let answer = export(&rig, "traces", &json!([next_year, orphan, orphan])).await.json();
    assert_eq!(answer["partialSuccess"]["rejectedSpans"], "1");
    assert_eq!(each(&get(&rig, "traces/1").await.json()["spans"], "text"), ["orphan"]);

    let names = (1..=5_000).map(|it| span(&rig, 2, it, &format!("GET /users/{it}")));
    assert_eq!(export(&rig, "traces", &names.collect::<Value>()).await.status, 200);
    let listed = get(&rig, "jaeger/api/services/shop/operations").await.json();
    assert!((1_900..=2_000).contains(&listed["total"].as_u64().unwrap()), "{}", listed["total"]);
    assert_eq!(
        each(&get(&rig, "traces?text=4999&service=shop").await.json()["items"], "text"),
        ["GET /users/4999"]
    );

    assert_eq!(get(&rig, "jaeger/api/traces?service=shop").await.json()["total"], 2);

    let markup = "<script>\u{1b}[2J\r\n\0 \u{202e}";
    let lines = json!([
        line(&"long ".repeat(2_000_000)),
        line(markup),
        line(&format!("with {}", rig.operator))
    ]);
    assert_eq!(export(&rig, "logs", &lines).await.status, 200);
    let texts = each(&get(&rig, "logs").await.json()["items"], "text");
    assert_eq!(texts[..2], ["with [redacted]", markup]);
    assert_eq!(texts[2].as_str().unwrap().len(), 32 * 1024 + '…'.len_utf8());
}

#[tokio::test]
async fn an_ingest_key_only_sends_and_accounts_do_nothing() {
    let rig = rig().await;
    let key = r#"{"name": "collector", "scopes": ["ingest"]}"#;
    let key = rig.send(ask("POST /v2/operator/keys").token(&rig.operator).json(key)).await;
    let (key, ann) = (key.field("secret"), rig.register("ann").await);
    for (token, may_send) in [(&*key, true), ("sixteen-characters", false), (&ann.token, false)] {
        let sent = rig.send(ask("POST /v1/traces").token(token).json("{}")).await;
        assert_eq!(sent.status, if may_send { 200 } else { 401 }, "{sent:?}");
        for path in ["logs", "traces", "traces/1", "service-map", "jaeger/api/services"] {
            let read = rig.send(ask(&format!("GET /v2/operator/{path}")).token(token)).await;
            let codes =
                if may_send { &["scope_missing"][..] } else { &["token_invalid", "not_found"] };
            assert!(codes.contains(&&*read.code()), "{read:?}");
        }
    }
}

#[tokio::test]
async fn what_the_disk_does_not_take_is_refused_and_counted() {
    let rig = rig().await;
    let in_the_way = rig.data.join("telemetry/logs");
    std::fs::create_dir_all(rig.data.join("telemetry")).unwrap();
    std::fs::write(&in_the_way, "").unwrap();
    let refused = export(&rig, "logs", &json!([line("one"), line("two")])).await;
    assert_eq!((refused.status, refused.header("retry-after")), (503, Some("1")));
    let metrics = rig.send(ask("GET /metrics").token(&rig.operator)).await;
    assert!(
        metrics.text().contains(r#"roost_telemetry_dropped_total{reason="disk",signal="logs"} 2"#)
    );
    std::fs::remove_file(in_the_way).unwrap();
    export(&rig, "logs", &json!([line("three")])).await;
    assert_eq!(each(&get(&rig, "logs").await.json()["items"], "text"), ["three"]);
}
