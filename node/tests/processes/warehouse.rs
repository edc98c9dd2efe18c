//! The warehouse of a real cluster, whose nodes are killed while they take events, write files and run a report.

use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use testkit::{tool, wait_until};

use crate::cluster::{Cluster, LEADER};

/// Pause of the client after each batch.
const PAUSE: Duration = Duration::from_millis(100);

/// Sends a request, and returns the body of a success.
fn send(method: &str, url: &str, token: &str, body: &Value) -> Option<String> {
    let mut curl = Command::new("curl");
    curl.args(["-sf", "-m", "20", "--noproxy", "*", "-X", method, url, "--oauth2-bearer", token]);
    let output = curl.args(["--json", &body.to_string()]).output().expect("curl is installed");
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Kills all nodes but the second while events are sent, and returns how many were acknowledged.
fn send_and_kill(cluster: &mut Cluster, key: &str) -> u64 {
    let urls = cluster.urls();
    let (sent, is_over, at) =
        (AtomicU64::new(0), AtomicBool::new(false), boot::world::id().time().to_string());
    thread::scope(|scope| {
        // A batch is sent until some node acknowledges it.
        scope.spawn(|| {
            for url in urls.iter().cycle().take(2_000) {
                let event = |id: u64| json!({ "uuid": id, "event": "paid", "distinct_id": "a", "timestamp": at });
                let batch: Value = (sent.load(Relaxed)..).take(500).map(event).collect();
                if send("POST", &format!("{url}/batch/"), key, &batch).is_some() && sent.fetch_add(500, Relaxed) > 0 && is_over.load(Relaxed) {
                    return;
                }
                thread::sleep(PAUSE);
            }
        });
        for node in [LEADER, "n3", LEADER] {
            let before = sent.load(Relaxed);
            wait_until("events are taken", || sent.load(Relaxed) > before + 4_000);
            cluster.kill(node);
        }
        is_over.store(true, Relaxed);
    });
    sent.into_inner()
}

#[test]
fn each_acknowledged_event_counts_once_across_kills() {
    let Some(duckdb) = tool("ROOST_TEST_DUCKDB") else { return };
    let mut cluster =
        Cluster::with("warehouse", 3, &[("WAREHOUSE", &format!("{{duckdb = '{duckdb}'}}"))]);
    let (url, token) = (cluster.url("n2") + "/v2/operator/", cluster.operator().to_owned());
    let operate = |method, path, body: &Value| send(method, &(url.clone() + path), &token, body);
    let lake = json!({ "handle": "lake", "password": "correct horse" });
    let owner: Value = serde_json::from_str(&operate("POST", "accounts", &lake).unwrap()).unwrap();
    let settings = json!({ "owner": owner["user"], "bucket": "lake", "load_seconds": 1 });
    operate("PUT", "warehouse", &settings).unwrap();

    let key = cluster.operate(&["keys", "create", "pages", "--scope", "capture"]);
    let sent = send_and_kill(&mut cluster, key.trim()).to_string();
    let sql = "SELECT COUNT(*), COUNT(DISTINCT id) FROM events WHERE event = 'paid'";
    let count = || operate("POST", "sql?format=csv", &json!({ "sql": sql }));
    wait_until("all are loaded", || count().is_some_and(|it| it.contains(&format!(",{sent}\r"))));
    let table = cluster.operate(&["warehouse", "query", sql]);
    assert!(table.split_whitespace().rev().take(2).eq([&*sent; 2]), "{table}");

    let report = json!({ "sql": format!("SELECT sleep_ms(3000), * FROM ({sql})") });
    operate("PUT", "reports/paid", &report).unwrap();
    let runs = |node: &&str| {
        let folders = std::fs::read_dir(cluster.data(node) + "/warehouse").into_iter().flatten();
        folders.flatten().any(|it| it.path().join("spill").exists())
    };
    let running =
        wait_until("a node runs the report", || ["n1", "n2", "n3"].into_iter().find(runs));
    cluster.kill(running);
    let result = || cluster.operate(&["reports", "show", "paid"]);
    wait_until("the report is done", || result().contains(&sent));
}
