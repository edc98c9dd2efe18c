//! The same alerts go through a node and through the real Alertmanager, and their webhooks are compared.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::SocketAddr;

use rig::{Rig, ask};
use serde_json::{Value, json};
use testkit::{folder, skip, tool, until};
use tokio::process::{Child, Command};

use super::operator::{Webhook, done, eager, items};

/// Debian's build reads its templates from `/usr/share`, so it gets the unpacked folder in a mount namespace.
const START: &str = r#"mount --bind "${0%/*}/../share" /usr/share && exec "$0" --config.file=config.json \
    --storage.path=data --cluster.listen-address= --web.listen-address=127.0.0.1:0"#;

/// Both programs, with the same routes.
struct Pair {
    rig: Rig,
    _process: Child,
    address: SocketAddr,
    /// The node's webhook comes first.
    hooks: [Webhook; 2],
}

impl Pair {
    async fn start() -> Option<Self> {
        let program = runnable_program().await?;
        let ((rig, ours), theirs) = (Webhook::with_node().await, Webhook::start().await);
        let url =
            |hook: &Webhook, path: &str| format!("https://ann:p%40ss@{}/{path}", hook.sink.address);
        let receivers = [
            (
                "chat",
                json!({ "matchers": { "team": "db" }, "group_by": ["team"], "format": "slack" }),
            ),
            ("db", json!({ "matchers": { "team": "db" }, "group_by": ["team"] })),
            ("nag", json!({ "matchers": { "team!": "db|o.s" }, "repeat_seconds": 1 })),
            ("old", json!({ "is_fallback": true })),
        ];
        let mut targets = Vec::new();
        for (name, mut receiver) in receivers {
            receiver["webhook"] = url(&ours, name).into();
            done(&rig, &format!("PUT alert-receivers/{name}"), receiver).await;
            let (kind, field) = if name == "chat" {
                ("slack_configs", "api_url")
            } else {
                ("webhook_configs", "url")
            };
            let http = json!({ "tls_config": { "ca_file": "root.pem" } });
            let target =
                json!({ (field): url(&theirs, name), "send_resolved": true, "http_config": http });
            targets.push(json!({ "name": name, (kind): [target] }));
        }
        let route = json!({
            "receiver": "old", "group_by": ["alertname"], "group_wait": "0s", "group_interval": "1s",
            "routes": [
                { "receiver": "chat", "matchers": ["team=db"], "group_by": ["team"], "continue": true },
                { "receiver": "db", "matchers": ["team=db"], "group_by": ["team"] },
                { "receiver": "nag", "matchers": ["team!~db|o.s"], "repeat_interval": "1s" },
            ],
        });
        let (folder, config) =
            (folder("alertmanager"), json!({ "route": route, "receivers": targets }));
        fs::write(folder.join("config.json"), config.to_string()).expect("the folder is ours");
        fs::write(folder.join("root.pem"), &theirs.sink.certificate).expect("the folder is ours");
        let mut command = Command::new("unshare");
        command.args(["-Urm", "sh", "-c", START, &program]).current_dir(&folder).kill_on_drop(true);
        command.stderr(File::create(folder.join("log")).expect("the folder is ours"));
        let process = command.spawn().expect("it has just run");
        let address = until("Alertmanager listens", async || {
            let log = fs::read_to_string(folder.join("log")).expect("it was made");
            let found = log
                .split_whitespace()
                .find_map(|it| it.strip_prefix("address=")?.parse::<SocketAddr>().ok());
            found.ok_or(log)
        })
        .await;
        Some(Self { rig, _process: process, address, hooks: [ours, theirs] })
    }

    /// Silences an alert in both.
    async fn silence(&self, name: &str) {
        let end = "2100-01-01T00:00:00Z";
        let ours = json!({ "matchers": { "alertname": name }, "ends_at": end, "comment": "A." });
        done(&self.rig, "PUT silences/known", ours).await;
        let theirs = json!({
            "matchers": [{ "name": "alertname", "value": name, "isRegex": false }],
            "startsAt": "2000-01-01T00:00:00Z", "endsAt": end, "comment": "A.", "createdBy": "ann",
        });
        let answer = ask("POST /api/v2/silences").json(theirs.to_string()).send(self.address).await;
        assert_eq!(answer.status, 200, "{answer:?}");
    }

    /// Makes an alert fire (`PUT`) or resolve (`DELETE`) in both.
    async fn change(&self, method: &str, name: &str, team: &str) {
        let mut rule = json!({ "summary": name, "metric": { "name": "up" }, "above": 0, "labels": { "team": team } });
        let labels = json!({ "alertname": name, "cluster": eager().cluster, "severity": "warning", "team": team });
        let mut alert =
            json!({ "labels": labels, "annotations": { "summary": name, "value": "1" } });
        if method == "DELETE" {
            rule = Value::Null;
            alert["endsAt"] = json!(self.rig.client.now());
        }
        done(&self.rig, &format!("{method} alert-rules/{name}"), rule).await;
        let answer =
            ask("POST /api/v2/alerts").json(json!([alert]).to_string()).send(self.address).await;
        assert_eq!(answer.status, 200, "{answer:?}");
    }
}

/// Alertmanager's program. The test is skipped where the namespace or the mount of [`START`] is refused.
async fn runnable_program() -> Option<String> {
    let program = tool("ROOST_TEST_ALERTMANAGER")?;
    let arguments = ["-Urm", "mount", "--bind", "/usr/share", "/usr/share"];
    let why = match Command::new("unshare").args(arguments).output().await {
        Ok(tried) if tried.status.success() => return Some(program),
        Ok(tried) => String::from_utf8_lossy(&tried.stderr).into_owned(),
        Err(error) => error.to_string(),
    };
    skip(&format!("no mount namespace: {why}"));
    None
}

/// The comparable part of a body. Ids, times and links are each program's own: ids are numbered as they appear.
fn comparable(mut body: Value, ids: &mut Vec<Value>) -> Value {
    if let Some(attachments) = body.get("attachments") {
        return items(attachments).iter().map(|it| json!([it["title"], it["color"]])).collect();
    }
    let mut number = |id: &mut Value| {
        ids.push(id.clone());
        *id = json!(ids.iter().position(|it| *it == *id));
    };
    number(&mut body["groupKey"]);
    body["externalURL"] = body["externalURL"].is_string().into();
    for alert in body["alerts"].as_array_mut().expect("it has alerts") {
        number(&mut alert["fingerprint"]);
        number(&mut alert["startsAt"]);
        alert["endsAt"] = (alert["endsAt"] == "0001-01-01T00:00:00Z").into();
        alert["generatorURL"] = alert["generatorURL"].is_string().into();
    }
    body
}

#[tokio::test]
async fn webhooks_are_those_of_alertmanager() {
    let Some(mut pair) = Pair::start().await else { return };
    let steps = [
        ("PUT", "Full", "db", ["/chat", "/db"]),
        ("PUT", "Slow", "db", ["/chat", "/db"]),
        ("PUT", "Other", "ops", ["/new", "/old"]),
        ("DELETE", "Full", "db", ["/chat", "/db"]),
        ("DELETE", "Slow", "db", ["/chat", "/db"]),
        ("DELETE", "Other", "ops", ["/new", "/old"]),
        ("PUT", "Muted", "db", ["/chat", "/db"]),
        ("PUT", "Loud", "db", ["/chat", "/db"]),
        ("DELETE", "Loud", "db", ["/chat", "/db"]),
        ("PUT", "Down", "web", ["/nag", "/nag"]),
    ];
    let (mut ids, mut paths_by_id) = ([Vec::new(), Vec::new()], BTreeMap::new());
    for (method, name, team, paths) in steps {
        pair.change(method, name, team).await;
        let mut seen = Vec::new();
        for (hook, ids) in pair.hooks.iter_mut().zip(&mut ids) {
            let mut requests = [hook.next().await.1, hook.next().await.1];
            requests.sort_by_key(|it| it.path.clone());
            assert_eq!([&requests[0].path, &requests[1].path], paths, "{method} {name}");
            seen.push(requests.map(|it| {
                // A receiver that drops repeated ids must not lose a reminder.
                if let id @ [_, ..] = it.header("webhook-id").as_bytes() {
                    assert_ne!(
                        paths_by_id.insert(id.to_vec(), it.path.clone()).as_ref(),
                        Some(&it.path)
                    );
                }
                let body = comparable(serde_json::from_slice(&it.body).unwrap(), ids);
                json!([it.header("authorization"), it.header("content-type"), body])
            }));
        }
        assert_eq!(seen[0], seen[1], "{method} {name}");
        if name == "Muted" {
            pair.silence(name).await;
        }
    }
}
