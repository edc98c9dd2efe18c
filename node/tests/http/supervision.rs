//! Panics in sessions and in long-lived tasks.
//!
//! Covers: `centrifugo`, `operator`.

use std::sync::atomic::{AtomicBool, Ordering};

use config::{Config, SettingError};
use entity::channel::{Audience, View};
use entity::{Channel, Id, Problem, RequestContext, Service, streams};
use gateway::part::{Mount, OpenError, Part};
use rig::{Probe, Rig, ask, quick};
use serde_json::json;
use testkit::until;

use crate::channels::{Reader, follow, publish};
use crate::socket::Socket;

streams! {
    /// A channel that panics in the session that subscribes to it.
    1: Fuse "fuse": [u64; 1];
}

impl Channel for Fuse {
    const NAME: &'static str = "fuse";
    const KEY: &'static str = "user";
    const ABOUT: &'static str = "Nothing.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::Shared;
    type Kind = Probe;
    type Stream = Self;
    type Shown = u64;

    async fn show(items: &[u64], _: &RequestContext) -> Result<Vec<u64>, Problem> {
        Ok(items.to_vec())
    }

    async fn authorizes(_: &Id, _: &RequestContext) -> Result<bool, Problem> {
        panic!("canary: a defect of a session")
    }
}

/// How often the metrics say that a task has been restarted.
async fn restarts(rig: &Rig, task: &str) -> u64 {
    let metrics = rig.send(ask("GET /metrics").token(&rig.operator)).await;
    let name = format!("roost_task_restarts_total{{task=\"{task}\"}} ");
    let count = metrics.text().lines().find_map(|it| it.strip_prefix(&name));
    count.map_or(0, |it| it.parse().expect("a number"))
}

#[tokio::test]
async fn a_session_that_panics_costs_its_client_one_reconnect_and_no_message() {
    let rig = Rig::serving(&quick(), vec![Service::new("fuse").channel::<Fuse>()]).await;
    let alice = rig.register("alice").await;
    let (mut bob, mut cho) = (Reader::new(&rig, "bob").await, Reader::new(&rig, "cho").await);
    follow(&rig, &bob.user, &alice).await;
    follow(&rig, &cho.user, &alice).await;
    let epoch = bob.subscribe(None).await["epoch"].as_str().unwrap().to_owned();
    cho.subscribe(None).await;
    publish(&rig, &alice, "before").await;
    assert_eq!((bob.pushed().await.0, cho.pushed().await.0), (1, 1));

    bob.socket
        .say(&json!({ "id": 2, "subscribe": { "channel": format!("fuse:{}", alice.id) } }))
        .await;
    assert_eq!(
        bob.socket.rest().await,
        (Vec::new(), None),
        "clients reconnect after an end without a code"
    );
    publish(&rig, &alice, "meanwhile").await;
    assert_eq!(cho.pushed().await.1["post"]["body"], "meanwhile", "other sessions go on");

    bob.socket = Socket::connected(&rig, &bob.user.token).await;
    let begun = bob.subscribe(Some((1, &epoch))).await;
    assert_eq!(begun["recovered"], true, "{begun}");
    // It may reach this feed later than the other one.
    let missed = match begun["publications"][0].get("data") {
        Some(data) => data.clone(),
        None => bob.pushed().await.1,
    };
    assert_eq!(missed["post"]["body"], "meanwhile");
    until("the panic is counted", async || restarts(&rig, "sessions").await == 1).await;
    assert_eq!(rig.send(ask("GET /readyz")).await.status, 200);
}

/// A part with a task that panics while [`IS_BROKEN`] is set.
struct Flaky;

static IS_BROKEN: AtomicBool = AtomicBool::new(true);

impl Part for Flaky {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        node.gateway.client.supervisor().keep("flaky", async || {
            assert!(!IS_BROKEN.load(Ordering::Relaxed), "canary: a defect of a task");
            std::future::pending::<()>().await;
        });
        Ok(())
    }
}

#[tokio::test]
async fn a_task_that_keeps_failing_makes_the_node_not_ready_until_it_recovers() {
    let rig = Rig::with_part::<Flaky>(&quick()).await;
    let readiness = async || rig.send(ask("GET /readyz")).await;
    until("it is not ready", async || {
        readiness().await.field("detail").contains("keep failing: flaky")
    })
    .await;
    assert!(restarts(&rig, "flaky").await >= 5);

    IS_BROKEN.store(false, Ordering::Relaxed);
    until("it is ready again", async || readiness().await.status == 200).await;
}
