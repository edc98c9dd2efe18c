//! The files for Prometheus and Grafana. `UPDATE_GOLDEN=1` writes the rules anew from the built-in ones.

use std::fs;
use std::process::Command;

use regex::Regex;
use rig::{Rig, ask, quick, rig};
use serde_json::{Value, json};
use testkit::{folder, matching, tool, until, variable};

use super::operator::{done, items};

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tools/deploy/monitoring");

const HEAD: &str = "\
# The built-in alerting rules of roost, for Prometheus 2.42 or later and a scrape job with the name roost.
# Generated from node/plugins/observability/monitoring/src/built_in.toml; see docs/alerts.md.
groups:
  - name: roost
    rules:
";

/// Metrics that a node has only with a consumer, a failure, a shared cache, an outside ledger or its own copies of blobs.
const OCCASIONAL: [&str; 6] = [
    "roost_consumer_",
    "roost_task_restarts_",
    "roost_shared_cache_",
    "roost_blob",
    "roost_ledger_up",
    "roost_telemetry_dropped_",
];

fn read(name: &str) -> String {
    fs::read_to_string(format!("{FILES}/{name}")).expect("it is in the repository")
}

#[tokio::test]
async fn the_file_and_the_manual_have_the_built_in_rules() {
    let all = done(&rig().await, "GET alert-rules", Value::Null).await;
    let (mut lines, manual) = (Vec::new(), read("../../../../docs/alerts.md"));
    for it in items(&all["items"]) {
        let (name, rule) = (it["name"].as_str().expect("a name"), &it["rule"]);
        lines.extend([
            format!("      - alert: {name}\n"),
            format!("        expr: {}\n", it["expr"]),
        ]);
        for (field, ours) in [("for", "for_seconds"), ("keep_firing_for", "keep_firing_seconds")] {
            lines.extend((rule[ours] != 0).then(|| format!("        {field}: {}s\n", rule[ours])));
        }
        lines.push(format!("        labels: {{ severity: {} }}\n", rule["severity"]));
        lines.push(format!("        annotations: {{ summary: {} }}\n", rule["summary"]));
        assert!(manual.contains(&format!("| `{name}` |")), "docs/alerts.md lacks {name}");
    }
    let expected = format!("{HEAD}{}", lines.concat());
    if variable("UPDATE_GOLDEN").is_some() {
        fs::write(format!("{FILES}/rules.yaml"), &expected).unwrap();
    }
    assert_eq!(read("rules.yaml"), expected);
}

#[tokio::test]
async fn rules_and_dashboard_name_metrics_that_a_node_has() {
    let backups = folder("monitored-backups").display().to_string();
    let mut config = quick().with("backup", "target", backups);
    let made = rcgen::generate_simple_self_signed(["a.example".to_owned()]).unwrap();
    let file = folder("monitored-certificate").join("both.pem");
    fs::write(&file, made.cert.pem() + &made.signing_key.serialize_pem()).unwrap();
    (config.tls_cert_file, config.tls_key_file) = (file.clone(), file);
    let rig = Rig::start(&config).await;
    done(&rig, "PUT certificates/b.example", json!({})).await;
    rig.register("alice").await;
    let texts = read("rules.yaml") + &read("dashboard.json");
    let names = Regex::new("roost_[a-z_]+").unwrap();
    let names = names.find_iter(&texts).map(|it| it.as_str());
    let mut missing: Vec<_> =
        names.filter(|name| !OCCASIONAL.iter().any(|it| name.starts_with(it))).collect();
    // Queues are made in the background.
    until("no metric is missing", async || {
        let metrics = rig.send(ask("GET /metrics").token(&rig.operator)).await;
        missing.retain(|name| {
            ![' ', '{'].iter().any(|end| metrics.text().contains(&format!("\n{name}{end}")))
        });
        matching(missing.clone(), Vec::is_empty)
    })
    .await;
}

#[test]
fn promtool_checks_and_tests_the_rules_and_parses_the_dashboard() {
    let Some(promtool) = tool("ROOST_TEST_PROMTOOL") else { return };
    let dashboard: Value = serde_json::from_str(&read("dashboard.json")).unwrap();
    let queries = items(&dashboard["panels"]).iter().flat_map(|it| items(&it["targets"]));
    let rules = queries.enumerate().map(|(at, it)| {
        let expr = it["expr"].as_str().expect("a query").replace("$__rate_interval", "1m");
        json!({ "record": format!("panel_{at}"), "expr": expr })
    });
    let panels = folder("dashboard").join("panels.json");
    let groups = json!({ "groups": [{ "name": "panels", "rules": rules.collect::<Value>() }] });
    fs::write(&panels, groups.to_string()).unwrap();
    let panels = panels.display().to_string();
    for (verb, file) in [("check", "rules.yaml"), ("test", "rules.test.yaml"), ("check", &panels)] {
        let said = Command::new(&promtool)
            .args([verb, "rules", file])
            .current_dir(FILES)
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&[said.stdout, said.stderr].concat()).into_owned();
        assert!(said.status.success() && text.contains("SUCCESS"), "{file}: {text}");
    }
}
