//! The warehouse of a real cluster, whose nodes are killed while they take events, write files and run a report.

use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread;

use serde_json::{Value, json};
use testkit::{tool, wait_until};

use crate::cluster::Cluster;

/// Sends a request, and yields the body of a success.
fn send(method: &str, url: &str, token: &str, body: &Value) -> Option<String> {
    let mut curl = Command::new("curl");
    curl.args(["-sf", "-m", "20", "--noproxy", "*", "-X", method, url, "--oauth2-bearer", token]);
    let output = curl.args(["--json", &body.to_string()]).output().expect("curl is installed");
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Kills all nodes but the first while events are sent, and yields how many were acknowledged.
fn send_and_kill(cluster: &mut Cluster) -> u64 {
    let urls = cluster.urls();
    let (sent, is_over, at) =
        (AtomicU64::new(0), AtomicBool::new(false), boot::world::id().time().to_string());
    thread::scope(|scope| {
        // A batch is sent until some node acknowledges it.
        scope.spawn(|| {
            for url in urls.iter().cycle().take(10_000) {
                let event = |id: u64| json!({ "uuid": id, "event": "paid", "distinct_id": "a", "timestamp": at });
                let batch: Value = (sent.load(Relaxed)..).take(500).map(event).collect();
                if send("POST", &format!("{url}/batch/"), "key", &batch).is_some() && sent.fetch_add(500, Relaxed) > 0 && is_over.load(Relaxed) {
                    return;
                }
                thread::sleep(testkit::POLL_INTERVAL * 2);
            }
        });
        for node in ["n2", "n3", "n2"] {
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
    let (urls, operator) = (cluster.urls(), cluster.operator().to_owned());
    let operate = |method, path, body| {
        send(method, &format!("{}/v1/operator/{path}", urls[0]), &operator, &body).expect(path)
    };
    let owner: Value = serde_json::from_str(&operate(
        "POST",
        "accounts",
        json!({ "handle": "lake", "password": "correct horse" }),
    ))
    .unwrap();
    operate(
        "PUT",
        "warehouse",
        json!({ "owner": owner["user"], "bucket": "lake", "capture_keys": ["key"], "load_seconds": 1 }),
    );

    let sent = send_and_kill(&mut cluster);
    let sql = "SELECT COUNT(*), COUNT(DISTINCT id) FROM events WHERE event = 'paid'";
    let count = || {
        send(
            "POST",
            &format!("{}/v1/operator/sql?format=csv", urls[0]),
            &operator,
            &json!({ "sql": sql }),
        )
    };
    wait_until("all are loaded", || {
        count().is_some_and(|it| it.ends_with(&format!(",{sent}\r\n")))
    });
    assert!(
        cluster
            .operate(&["sql", sql])
            .split_whitespace()
            .skip_while(|it| it.parse::<u64>().is_err())
            .eq([&*sent.to_string(); 2])
    );

    operate(
        "PUT",
        "reports/paid",
        json!({ "sql": format!("SELECT sleep_ms(3000), * FROM ({sql})") }),
    );
    let runs = |node: &&str| {
        let folders = std::fs::read_dir(format!("{}/warehouse", cluster.data(node)))
            .into_iter()
            .flatten()
            .flatten();
        folders.into_iter().any(|it| it.path().join("spill").exists())
    };
    let mut running = None;
    wait_until("a node runs the report", || {
        running = ["n1", "n2", "n3"].into_iter().find(runs);
        running.is_some()
    });
    cluster.kill(running.unwrap());
    wait_until("the report is done", || {
        cluster.operate(&["sql", "--report", "paid"]).contains(&sent.to_string())
    });
}
