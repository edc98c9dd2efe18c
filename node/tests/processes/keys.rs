//! Keys and the audit log on three nodes: revocation everywhere, and both without a quorum and through a crash.

use std::fs;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use testkit::http::ask;
use testkit::local_cluster::Signal;
use testkit::{after_at_most, matching, program, wait_until};
use tokio::runtime::Runtime;

use crate::cluster::{Cluster, wait_until_ended};

/// A revoked key is accepted for less than this.
const REVOCATION_MAX: Duration = Duration::from_secs(1);

#[test]
fn keys_work_and_changes_are_recorded_without_a_quorum() {
    let (runtime, mut cluster) = (Runtime::new().unwrap(), Cluster::new("keys", 3));
    cluster.settle();
    let create = |name, scope| {
        cluster.operate(&["keys", "create", name, "--scope", scope]).trim().to_owned()
    };
    let (metrics, on_call) = (create("prometheus", "metrics"), create("on-call", "alerts"));
    let leaked = create("leaked", "all");
    let address = |url: &str| url[7..].parse().unwrap();
    let scrape =
        async |url: &str, key: &str| ask("GET /metrics").token(key).send(address(url)).await.status;
    let url = cluster.url("n3");
    assert_eq!(runtime.block_on(scrape(&url, &leaked)), 200);
    cluster.operate(&["keys", "revoke", &leaked]);
    runtime.block_on(after_at_most(REVOCATION_MAX, "another node refuses the key", async || {
        matching(scrape(&url, &leaked).await, |it| *it == 401)
    }));
    assert_eq!(runtime.block_on(scrape(&url, &metrics)), 200);
    wait_until("another node knows of the use", || {
        let listed: Value =
            serde_json::from_str(&cluster.operate(&["keys", "list", "--json"])).unwrap();
        matching(listed, |it| it["items"][0]["last_used_at"].is_string())
    });

    cluster.strike("n1");
    cluster.strike("n2");
    assert_eq!(runtime.block_on(scrape(&url, &metrics)), 200);
    let file = cluster.data("metrics.key");
    fs::write(&file, &metrics).unwrap();
    let status = Command::new(program("roost"))
        .args(["status", "--to", &url, "--token-file", &file])
        .output()
        .unwrap();
    assert!(status.status.success(), "{status:?}");
    fs::write(&file, cluster.operator()).unwrap();
    let mut list = Command::new(program("roost"));
    list.args(["keys", "list", "--to", &url, "--token-file", &file]);
    wait_until("a command names the cause", || {
        matching(list.output().unwrap(), |it| {
            String::from_utf8_lossy(&it.stderr).contains("docs/disasters.md")
        })
    });
    let silence = ask("DELETE /v2/operator/silences/night").token(&on_call);
    assert_eq!(runtime.block_on(silence.send(address(&url))).status, 200);

    // The last node dies as well, and starts alone.
    cluster.signal("n3", Signal::KILL);
    wait_until_ended(cluster.dev.nodes["n3"].pid);
    let log = cluster.dev.folder.join("alone.log");
    let (alone, url) = cluster.dev.join("n3", "n3", &log).unwrap();
    wait_until("it listens", || std::net::TcpStream::connect(&url[7..]).is_ok());
    wait_until("it knows the key", || {
        matching(runtime.block_on(scrape(&url, &metrics)), |it| *it == 200)
    });
    assert_eq!(runtime.block_on(scrape(&url, &leaked)), 503);
    drop(alone);

    cluster.revive(&["n1", "n2", "n3"]);
    let search = ask("GET /v2/operator/audit-log?who=on-call").token(cluster.operator());
    wait_until("the entry is replicated", || {
        let page = runtime.block_on(search.send(address(&cluster.url("n1")))).json();
        let entry = json!(["target", "node", "result"].map(|it| &page["items"][0][it]));
        matching(entry, |it| *it == json!(["name=night", "n3", "ok"]))
    });
}
