//! `roost entities list` and `roost workflows` on a node of an application: results, scopes and audit entries.
//!
//! Covers: `client`, `cluster`, `operator`, `workflows`.

use std::panic::resume_unwind;
use std::time::Duration;

use rig::{Rig, quick};
use roost::prelude::*;
use serde_json::{Value, json};
use testkit::{folder, matching, until};

use crate::access::keys::{Key, outcome, send};
use crate::access::login::Laptop;

#[data]
#[derive(Default)]
struct Till {
    cents: u64,
}

#[data]
struct Pay {
    cents: u64,
}

#[data]
struct Close {}

streams! {
    1: Receipts "receipts": [u64; 10];
}

#[actor("till", key = u64, streams(Receipts))]
impl Till {
    #[command(1)]
    fn pay(&mut self, Pay { cents }: Pay, cx: &mut Context<'_, Self>) {
        self.cents += cents;
        cx.append::<Receipts>(&cents);
    }

    #[command(2)]
    fn close(&mut self, _: Close, cx: &mut Context<'_, Self>) {
        self.cents = 0;
        cx.delete();
    }
}

#[data]
struct Approved {
    cents: u64,
}

const NAP: Duration = Duration::from_millis(10);

#[workflow("order", key = u64, signals(1: Approved))]
async fn order(wf: &Flow, deposit: u64) -> Result<u64, Problem> {
    wf.call(&1, &Pay { cents: deposit }).await?;
    let Approved { cents } = wf.signal::<Approved>().await;
    if cents == 13 {
        resume_unwind(Box::new("a defect of the workflow"));
    }
    wf.sleep(NAP).await;
    Ok(deposit + cents)
}

async fn shop() -> Rig {
    // An application lacks the services that these settings are for.
    let mut config = quick();
    config.settings.clear();
    let service = Service::new("shop").entity::<Till>().workflow::<Order>();
    Rig::of(&config, roost::App::new("shop").service(service)).await
}

/// The sorted keys of all pages of a list.
async fn keys(rig: &Rig, line: &str, mut body: Value) -> Vec<u64> {
    let mut keys = Vec::new();
    body["limit"] = json!(2);
    loop {
        let page = send(rig, &rig.operator, line, body.clone()).await.json();
        let items = page["items"].as_array().unwrap_or_else(|| panic!("{page}"));
        assert!(items.len() <= 2, "{page}");
        let texts = items.iter().map(|it| it["key"].as_str().expect("a key is text"));
        keys.extend(texts.map(|it| it.parse::<u64>().expect("these keys are numbers")));
        if page["next"].is_null() {
            keys.sort_unstable();
            return keys;
        }
        body["cursor"] = page["next"].clone();
    }
}

async fn await_status(rig: &Rig, status: &str, expected: &[u64]) {
    until(&format!("the runs {expected:?} are {status}"), async || {
        let found = keys(rig, "POST workflows/order/list", json!({ "status": status })).await;
        matching(found, |it| it.as_slice() == expected)
    })
    .await;
}

#[tokio::test]
async fn entities_are_listed_over_all_shards_without_the_deleted_ones() {
    let rig = shop().await;
    let cx = rig.client.context();
    for key in 0..30 {
        cx.call(&key, &Pay { cents: 1 }).await.unwrap();
    }
    // Another kind in the same slots.
    for key in 0..5 {
        cx.call(&key, &Order { deposit: 1 }).await.unwrap();
    }
    for key in 20..30 {
        cx.call(&key, &Close {}).await.unwrap();
    }
    let list = "POST entities/till/list";
    assert_eq!(keys(&rig, list, json!({})).await, (0..20).collect::<Vec<u64>>());

    let (all, other) = (&rig.operator, &Key::new(&rig, &["inspect:workflow.order"]).await.secret);
    for (token, line, body, expected) in [
        (all, list, json!({ "limit": 0 }), "invalid_input"),
        (all, list, json!({ "cursor": "AAAA" }), "invalid_input"),
        (all, "POST entities/audit.log/list", json!({}), "kind_hidden"),
        (all, "POST workflows/till/list", json!({}), "kind_unknown"),
        (other, list, json!({}), "scope_missing"),
        (other, "POST workflows/order/show", json!({ "key": "1" }), "ok"),
        (other, "POST workflows/order/cancel", json!({ "key": "1" }), "scope_missing"),
    ] {
        assert_eq!(outcome(&send(&rig, token, line, body).await), expected, "{line}");
    }
}

#[tokio::test]
async fn runs_are_listed_shown_signalled_resumed_and_cancelled() {
    let (rig, laptop) = (shop().await, Laptop(folder("workflow-runs")));
    let cx = rig.client.context();
    for key in 1..=3 {
        cx.call(&key, &Order { deposit: 5 }).await.unwrap();
    }
    laptop.shell(&format!("echo {} >key", rig.operator)).await.unwrap();
    let line = |words: &str| format!("roost workflows {words} --to {} --token-file key", rig.url());
    await_status(&rig, "running", &[1, 2, 3]).await;

    laptop.fails(&line("signal order 1 Paid"), "Known: Approved").await;
    laptop.fails(&line("signal order 1 Approved"), "missing field `cents`").await;
    laptop.fails(&line("resume order 1"), "workflow_not_parked").await;
    laptop.fails(&line("show order 9"), "workflow_unknown").await;
    laptop.prints(&line(r#"signal order 1 Approved '{"cents":7}'"#), "Done.").await;
    laptop.prints(&line(r#"signal order 2 Approved '{"cents":13}'"#), "Done.").await;
    laptop.prints(&line("cancel order 3"), "Done.").await;
    await_status(&rig, "completed", &[1]).await;
    await_status(&rig, "parked", &[2]).await;
    await_status(&rig, "cancelled", &[3]).await;

    let shown = laptop.prints(&line("show order 1"), "signal Approved").await;
    assert!(shown.lines().any(|it| it.split_whitespace().eq(["result", "12"])), "{shown}");
    laptop.prints(&line("list --status parked"), "the workflow panicked").await;
    laptop.prints(&line("resume order 2"), "Done.").await;
    laptop.prints(&line("cancel order 2 --force"), "Done.").await;
    await_status(&rig, "cancelled", &[2, 3]).await;

    until("the forced end is audited", async || {
        let search = "GET audit-log?operation=CancelWorkflowRun";
        let log = send(&rig, &rig.operator, search, Value::Null).await.json().to_string();
        matching(log, |it| it.contains("workflow=order key=2 is_forced=true"))
    })
    .await;
}

#[tokio::test]
async fn entities_are_not_listed_before_an_upgrade_is_finalized() {
    let rig = Rig::of_previous_release(&quick()).await;
    let answer = send(&rig, &rig.operator, "POST entities/ids.generator/list", json!({})).await;
    assert_eq!(outcome(&answer), "cluster_not_finalized");
}
