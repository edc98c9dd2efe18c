//! Rules, silences and receivers.

use std::process::Stdio;
use std::sync::atomic::Ordering;

use rig::{Rig, ask, rig};
use serde_json::{Value, json};
use testkit::{MockSite, ROOT, TIMEOUT, browse, folder, tool};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

use super::operator::{Webhook, done, eager, items, operate, until};

/// A rule that fires as long as the node runs.
fn always(severity: &str) -> Value {
    let metric = json!({ "name": "roost_resident_bytes", "by": ["instance"] });
    json!({ "summary": "Memory <is> used.", "severity": severity, "metric": metric, "above": 0 })
}

/// Waits for exactly `count` alerts, the last with these receivers. Built-in rules may be pending while a node starts.
async fn until_last_of(rig: &Rig, count: usize, notified: &[&str]) -> Value {
    let fits =
        |it: &[Value]| it.len() == count && it[count - 1]["alert"]["notified"] == json!(notified);
    until(rig, "alerts", |it| fits(items(&it["items"]))).await
}

#[tokio::test]
async fn a_counter_fires_and_resolves_and_a_failed_notification_is_repeated() {
    let (rig, mut hook) = Webhook::with_node().await;
    hook.status.store(503, Ordering::SeqCst);
    let stored =
        done(&rig, "PUT alert-receivers/hook", json!({ "webhook": hook.sink.url() })).await;
    assert_eq!(stored, json!({ "stored_on": ["n1"] }));
    let metric = json!({
        "name": "roost_requests_total",
        "matchers": { "route": "Register", "status": "2.." },
        "increase_seconds": 3_600,
        "aggregate": "sum",
        "by": ["route"],
    });
    let mut rule = json!({ "summary": "Many accounts.", "metric": metric, "above": 1 });
    done(&rig, "PUT alert-rules/SignUps", rule.clone()).await;
    rig.register("alice").await;
    rig.register("benjamin").await;

    let (mut status, first) = hook.next().await;
    hook.status.store(200, Ordering::SeqCst);
    while status != 200 {
        let again;
        (status, again) = hook.next().await;
        assert_eq!(
            (again.header("webhook-id"), &again.body),
            (first.header("webhook-id"), &first.body)
        );
    }
    let firing: Value = serde_json::from_slice(&first.body).unwrap();
    let cluster = eager().cluster;
    let labels = json!({ "alertname": "SignUps", "cluster": cluster, "route": "Register", "severity": "warning" });
    assert_eq!((&firing["status"], &firing["commonLabels"]), (&json!("firing"), &labels));
    assert_eq!(
        firing["alerts"][0]["annotations"],
        json!({ "summary": "Many accounts.", "value": "2" })
    );

    rule["metric"]["increase_seconds"] = 1.into();
    done(&rig, "PUT alert-rules/SignUps", rule).await;
    let resolved = hook.next_json().await;
    assert_eq!(resolved["status"], "resolved");
    let [began, ended] = [&firing, &resolved].map(|it| &it["alerts"][0]);
    assert_eq!(began["fingerprint"], ended["fingerprint"]);
    assert!(ended["endsAt"].as_str() > began["startsAt"].as_str(), "{resolved}");
    until_last_of(&rig, 1, &[]).await;
}

#[tokio::test]
async fn log_lines_of_another_program_make_an_alert() {
    let rig = Rig::start(&eager()).await;
    let logs =
        json!({ "service": "shop", "text": "payment", "level": "error", "within_seconds": 3_600 });
    done(&rig, "PUT alert-rules/Payments", json!({ "summary": "A.", "logs": logs, "above": 1 }))
        .await;
    let now = (rig.client.now().0 * 1_000).to_string();
    let lines =
        [(17, "payment failed"), (21, "lost a payment"), (9, "payment made"), (17, "no stock")];
    let lines = lines.map(|(level, text)| {
        json!({ "timeUnixNano": now, "severityNumber": level, "body": { "stringValue": text } })
    });
    let batches = ["shop", "other"].map(|name| {
        let service = json!({ "key": "service.name", "value": { "stringValue": name } });
        json!({ "resource": { "attributes": [service] }, "scopeLogs": [{ "logRecords": lines }] })
    });
    let request = ask("POST /v1/logs").json(json!({ "resourceLogs": batches }).to_string());
    assert_eq!(rig.send(request.token(&rig.operator)).await.status, 200);
    let all = until(&rig, "alerts", |it| it["items"][0]["alert"]["state"] == "firing").await;
    assert_eq!(all["items"][0]["alert"]["value"], 2.0);
}

#[tokio::test]
async fn an_expired_certificate_and_a_failed_order_make_alerts() {
    let mut params = rcgen::CertificateParams::new(["old.example".to_owned()]).unwrap();
    params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let (key, file) =
        (rcgen::KeyPair::generate().unwrap(), folder("expired-certificate").join("both.pem"));
    std::fs::write(&file, params.self_signed(&key).unwrap().pem() + &key.serialize_pem()).unwrap();
    let table = format!("cert_file = '{0}'\nkey_file = '{0}'", file.display());
    let rig = Rig::start(&eager().with_table("certificates", &table)).await;
    done(&rig, "PUT certificates/new.example", json!({})).await;
    for words in [
        ["CertificateExpiring", "old.example", "firing"],
        ["CertificateOrderFailing", "new.example", "pending"],
    ] {
        let fits =
            |it: &Value| words.iter().all(|word| it.to_string().contains(&format!("\"{word}\"")));
        until(&rig, "alerts", |it| items(&it["items"]).iter().any(fits)).await;
    }
}

#[tokio::test]
async fn silenced_and_minor_alerts_are_not_sent() {
    let (rig, mut hook) = Webhook::with_node().await;
    done(&rig, "PUT alert-receivers/hook", json!({ "webhook": hook.sink.url() })).await;
    let silence = |name: &str, starts_at: &str| {
        let matchers = json!({ "alertname": name, "instance": "n[0-9]" });
        json!({ "matchers": matchers, "starts_at": starts_at, "ends_at": "3000-01-01T00:00:00Z", "comment": "Known." })
    };
    done(&rig, "PUT silences/known", silence("Muted", "2000-01-01T00:00:00Z")).await;
    done(&rig, "PUT silences/later", silence("Urgent", "2999-01-01T00:00:00Z")).await;
    for (name, severity) in [("Minor", "info"), ("Muted", "critical"), ("Urgent", "critical")] {
        done(&rig, &format!("PUT alert-rules/{name}"), always(severity)).await;
    }
    let all = until_last_of(&rig, 3, &["hook"]).await;
    let shown =
        items(&all["items"]).iter().map(|it| json!([it["alert"]["state"], it["silenced_by"]]));
    assert_eq!(
        shown.collect::<Value>(),
        json!([["firing", []], ["firing", ["known"]], ["firing", []]])
    );
    assert_eq!(hook.next_json().await["groupLabels"]["alertname"], "Urgent");
    assert!(hook.requests.is_empty());

    done(&rig, "DELETE silences/known", Value::Null).await;
    assert_eq!(hook.next_json().await["groupLabels"]["alertname"], "Muted");
    done(&rig, "DELETE alert-rules/Urgent", Value::Null).await;
    let ended = hook.next_json().await;
    assert_eq!([&ended["status"], &ended["groupLabels"]["alertname"]], ["resolved", "Urgent"]);
}

#[tokio::test]
async fn a_replaced_receiver_and_a_higher_severity_are_told() {
    let (rig, mut hook) = Webhook::with_node().await;
    let url = hook.sink.url();
    done(&rig, "PUT alert-rules/Memory", always("warning")).await;
    let changes = [
        ("PUT alert-receivers/hook", json!({ "webhook": url }), "warning"),
        ("PUT alert-receivers/hook", json!({ "webhook": format!("{url}/moved") }), "warning"),
        ("PUT alert-rules/Memory", always("critical"), "critical"),
    ];
    for (line, body, severity) in changes {
        done(&rig, line, body).await;
        let told = hook.next_json().await;
        assert_eq!([&told["status"], &told["commonLabels"]["severity"]], ["firing", severity]);
        until(&rig, "alerts", |it| it["items"][0]["alert"]["notified"][0] == "hook").await;
    }
}

#[tokio::test]
async fn alerts_are_sent_by_mail_and_push() {
    let Some(python) = tool("ROOST_TEST_SENDERS_PYTHON") else { return };
    let mut relay = Command::new(python);
    relay.arg(format!("{ROOT}/node/plugins/social/senders/tests/channels/clients/mail_server.py"));
    let mut relay =
        relay.kill_on_drop(true).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut mails = BufReader::new(relay.stdout.take().unwrap()).lines();
    let (port, mut push) = (mails.next_line().await.unwrap().unwrap(), Webhook::start().await);
    let config = eager()
        .with("notifications", "public_url", "https://roost.example")
        .with("notifications", "mail_from", "no-reply@roost.example")
        .with("notifications", "mail_relay", format!("smtp://127.0.0.1:{port}"))
        .with("notifications", "allowed_networks", "127.0.0.1/32")
        .with("notifications", "root_cert_file", push.root());
    let rig = Rig::start(&config).await;
    // Any point of the curve will do as the key of a browser.
    let key = rig.send(ask("GET /v2/notifications/web-push-key")).await.field("key");
    let browser =
        json!({ "endpoint": push.sink.url() + "/a", "p256dh": key, "auth": "A".repeat(22) });
    done(&rig, "PUT alert-receivers/push", json!({ "address": { "web_push": browser } })).await;
    let mailbox = json!({ "mail": { "address": "ops@roost.example" } });
    done(&rig, "PUT alert-receivers/mail", json!({ "address": mailbox })).await;
    done(&rig, "PUT alert-rules/Memory", always("warning")).await;

    let pushed = push.next().await.1;
    assert_eq!(
        [pushed.header("content-encoding"), pushed.header("urgency")],
        ["aes128gcm", "high"]
    );
    let mail = timeout(TIMEOUT, mails.next_line()).await.unwrap().unwrap().unwrap();
    let mail: Value = serde_json::from_str(&mail).unwrap();
    assert_eq!(mail["headers"]["subject"], format!("[FIRING] Memory ({})", config.cluster));
    let [text, html] = ["text/plain", "text/html"].map(|it| mail["parts"][it].as_str().unwrap());
    assert!(
        text.contains("instance=n1") && text.contains("https://roost.example/console/alerts"),
        "{text}"
    );
    assert!(html.contains("Memory &lt;is&gt; used."), "{html}");
}

#[tokio::test]
async fn the_console_makes_a_rule_silences_its_alert_and_shows_charts() {
    let rig = Rig::start(&eager()).await;
    let Some(found) = browse("alerts.mjs", &[&rig.url(), &rig.operator]).await else { return };
    let expected = json!({
        "errors": [],
        "tooWide": [0, 0],
        "isReopened": true,
        "state": "firingsilenced",
        "summary": "<b>In use</b>",
        "charts": 14,
        "hasMemory": true,
    });
    assert_eq!(found, expected);
}

#[tokio::test]
async fn a_receiver_can_be_tested() {
    let (rig, mut hook) = Webhook::with_node().await;
    let test = || operate(&rig, "POST alert-receivers/hook/test", Value::Null);
    let keyed = |key| {
        rig.send(ask("POST /v2/operator/alert-receivers/hook/test").token(&rig.operator).key(key))
    };
    assert_eq!(keyed("a").await.code(), "not_found");
    done(&rig, "PUT alert-receivers/hook", json!({ "webhook": hook.sink.url() })).await;
    assert_eq!(keyed("a").await.code(), "not_found", "a repeat gets the first refusal");
    assert_eq!(keyed("b").await.status, 200);
    assert_eq!(hook.next_json().await["commonLabels"]["alertname"], "Test");
    hook.status.store(404, Ordering::SeqCst);
    assert_eq!(test().await.code(), "alert_not_sent");
    assert_eq!(keyed("b").await.status, 200, "a repeat gets the first reply");
    done(&rig, "PUT alert-receivers/hook", json!({ "webhook": hook.sink.url() + "/loop" })).await;
    assert!(test().await.field("detail").contains("too many redirects"));
}

#[tokio::test]
async fn heartbeats_repeat_and_another_origin_gets_no_password() {
    let (rig, mut hook) = Webhook::with_node().await;
    let location = format!("Location: {}\r\n", hook.sink.url());
    let front = MockSite::start(86, move |mut visit| {
        let status = if visit.head.contains("authorization: basic") { 307 } else { 401 };
        visit.respond(status, &location, "");
    });
    let receiver = json!({ "webhook": front.url.replace("//", "//a:b@"), "heartbeat_seconds": 1 });
    done(&rig, "PUT alert-rules/Memory", always("critical")).await;
    done(&rig, "PUT alert-receivers/switch", receiver).await;
    assert_eq!(hook.next().await.1.header("authorization"), "");
    for _ in 0..2 {
        let beat = hook.next_json().await;
        assert_eq!([&beat["status"], &beat["commonLabels"]["alertname"]], ["firing", "Watchdog"]);
    }
}

#[tokio::test]
async fn a_built_in_rule_is_replaced_and_restored() {
    let rig = rig().await;
    let read = async || {
        let all = done(&rig, "GET alert-rules", Value::Null).await;
        items(&all["items"]).iter().find(|it| it["name"] == "NodeDown").cloned().unwrap()
    };
    let built_in = read().await;
    let mut rule = built_in["rule"].clone();
    rule["is_disabled"] = true.into();
    done(&rig, "PUT alert-rules/NodeDown", rule.clone()).await;
    let replaced = read().await;
    assert_eq!((&replaced["rule"], &replaced["is_custom"]), (&rule, &json!(true)));
    done(&rig, "DELETE alert-rules/NodeDown", Value::Null).await;
    assert_eq!(read().await, built_in);
}

#[tokio::test]
async fn bad_input_is_refused_and_changes_nothing() {
    let rig = rig().await;
    let silence =
        json!({ "matchers": { "a": "b" }, "ends_at": "3000-01-01T00:00:00Z", "comment": "A." });
    let (rule, receiver) = (always("info"), json!({ "webhook": "http://127.0.0.1/" }));
    let up = |field: &str, value: Value| json!({ "metric": { "name": "up", (field): value } });
    let cases = [
        ("alert-rules/a-b", &rule, json!({}), "A name"),
        ("alert-rules/A", &rule, json!({ "summary": "a\u{1b}[2J" }), "`summary`"),
        ("alert-rules/A", &rule, json!({ "summary": "a".repeat(201) }), "`summary`"),
        ("alert-rules/A", &rule, json!({ "below": 1 }), "`above` or `below`"),
        ("alert-rules/A", &rule, json!({ "expr": "up" }), "unknown field"),
        ("alert-rules/A", &rule, json!({ "metric": null }), "`metric` or `logs`"),
        (
            "alert-rules/A",
            &rule,
            json!({ "metric": null, "logs": { "within_seconds": 0 } }),
            "`within_seconds`",
        ),
        ("alert-rules/A", &rule, up("name", json!("node_load1")), "`name`"),
        ("alert-rules/A", &rule, up("name", json!("roost_storage_fre_bytes")), "free_bytes`"),
        ("alert-rules/A", &rule, up("name", json!("roost_request_seconds")), "_sum`"),
        ("alert-rules/A", &rule, up("increase_seconds", json!(60)), "no counter"),
        ("alert-rules/A", &rule, up("by", json!(["a b"])), "`by`"),
        ("alert-rules/A", &rule, up("matchers", json!({ "a": "b)|(c" })), "regular expression"),
        (
            "alert-rules/A",
            &rule,
            up("matchers", json!({ "a": "(b{999}){999}" })),
            "regular expression",
        ),
        ("silences/a", &silence, json!({ "matchers": {} }), "at least one"),
        ("silences/a", &silence, json!({ "ends_at": "2000-01-01T00:00:00Z" }), "future"),
        ("silences/a", &silence, json!({ "starts_at": "3001-01-01T00:00:00Z" }), "`starts_at`"),
        ("silences/a", &silence, json!({ "matchers": { "instnace": ".*" } }), "at least one"),
        ("silences/a", &silence, json!({ "matchers": { "cluster": "roost" } }), "`cluster`"),
        ("alert-receivers/a", &receiver, json!({ "webhook": "http://127.0.0.1:99999" }), "port"),
        ("alert-receivers/a", &receiver, json!({ "webhook": "127.0.0.1" }), "`webhook`"),
        ("alert-receivers/a", &receiver, json!({ "matchers": { "a": "(" } }), "regular expression"),
        ("alert-receivers/a", &receiver, json!({ "group_by": ["a b"] }), "`group_by`"),
        ("alert-receivers/a", &receiver, json!({ "heartbeat_seconds": 0 }), "takes 1 to"),
        ("alert-rules/A", &rule, json!({ "labels": { "severity": "page" } }), "`labels`"),
        ("alert-receivers/a", &receiver, json!({ "webhook": null }), "either"),
        (
            "alert-receivers/a",
            &json!({}),
            json!({ "address": { "mail": { "address": "a@b.example" } } }),
            "no settings",
        ),
    ];
    for (path, sound, changes, expected) in cases {
        let mut body = sound.as_object().unwrap().clone();
        body.extend(changes.as_object().unwrap().clone());
        let answer = operate(&rig, &format!("PUT {path}"), body.into()).await;
        assert_eq!(answer.code(), "invalid_input", "{changes}");
        assert!(answer.field("detail").contains(expected), "{changes}: {answer:?}");
    }
    assert!(!rig.data.join("alerts.json").exists());

    for number in 0..50 {
        done(&rig, &format!("PUT silences/s{number}"), silence.clone()).await;
    }
    assert_eq!(operate(&rig, "PUT silences/more", silence.clone()).await.code(), "alerting_limit");
    done(&rig, "PUT silences/s0", silence).await;
}
