//! Commands that wait behind long ones, or run beside them.

use std::time::Duration;

use cluster::limits::SENDER_WINDOW;
use entity::Id;
use futures::FutureExt;
use futures::future::join_all;
use rig::stores::Site;
use serde_json::json;
use stores::stores::api::{CountReads, StorePartitionId};

#[tokio::test(flavor = "multi_thread")]
async fn waiting_commands_of_a_client_that_has_timed_out_do_not_run() {
    let (site, mut client) = Site::with(json!({})).await;
    let mut other = site.other().await;
    // Each script ends its batch, and together they take many times the deadline. All calls fit into one read.
    let scripts = "EVAL \"for i=1,2e7 do end\" 0\r\n".repeat(500);
    client.send(format!("RPUSH begun 1\r\n{scripts}SET late 1\r\n")).await;
    drop(client);
    // Once the pipeline has begun, later commands wait for its end.
    other.check(&[("BLPOP begun 0", "[begun, 1]"), ("GET late", "nil")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unanswered_command_holds_up_no_others_to_its_shard() {
    const AT_ONCE: u64 = 256;
    let site = Site::start().await;
    let cx = site.rig.client.clone().retried_for(Duration::from_mins(2)).context();
    let partition = StorePartitionId { is_volatile: true, store: Id(1), number: 0, count: 1 };
    let command = CountReads::default();
    let send = || cx.call(&partition, &command);
    assert_eq!(send().await, Ok(()));
    // A command stays unanswered for its sender while it is not polled.
    let _unanswered = loop {
        let mut pending = Box::pin(send());
        if pending.as_mut().now_or_never().is_none() {
            break pending;
        }
    };
    for _ in 0..=SENDER_WINDOW / AT_ONCE {
        for answer in join_all((0..AT_ONCE).map(|_| send())).await {
            assert_eq!(answer, Ok(()));
        }
    }
}
