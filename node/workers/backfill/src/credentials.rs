//! Has each shard that this node leads seal its credentials under the current key, and logs those that no key opens.

use std::collections::BTreeMap;
use std::future::ready;

use bytes::Bytes;
use cluster::credentials::{FindLocked, LockedCredential, Reseal, read_cursor};
use cluster::request::Failure;
use cluster::slots::ShardId;
use entity::sealing::SEALED_SINCE;
use futures::future::join;
use runtime::calls::{ask, call};
use runtime::client::Client;
use tokio::time::sleep;
use upstreams::certificates::api::{AcmeAccount, KeepAcmeAccount};
use upstreams::upstreams::api::CatalogId;

use crate::part::PERIOD;

/// The log names about so many locked credentials of a shard.
const LOGGED_MAX: usize = 100;

/// The service of each node that answers with the content of a sealed probe, or with nothing if it lacks the key.
const PROBE: &str = "sealing probe";

pub(crate) async fn keep_sealed(client: Client) {
    let sealer = &client.node().registry().settings.sealer;
    let open = |probe: Bytes| ready(sealer.open(PROBE.as_bytes(), &probe).unwrap_or_default());
    join(client.node().rpc().serve(PROBE, open), watch(&client)).await;
}

/// The name of a node that answers, and could not open what this one seals.
async fn node_without_key(client: &Client) -> Option<String> {
    let probe =
        Bytes::from(client.node().registry().settings.sealer.seal(PROBE.as_bytes(), b"open")?);
    for (node, record) in &client.router().roster().nodes {
        let opened = client.node().rpc().call(*node, PROBE, probe.clone(), PERIOD).await;
        if opened.is_ok_and(|it| it.is_empty()) {
            return Some(record.name.clone());
        }
    }
    None
}

async fn watch(client: &Client) {
    // By activation: the leader in between may have had another key.
    let mut done = BTreeMap::new();
    loop {
        sleep(PERIOD).await;
        for (shard, hosted) in client.router().all_hosted() {
            let is_whole = shard.0 < client.router().roster().cluster.shards;
            if hosted.release < Some(SEALED_SINCE) || !is_whole {
                continue;
            }
            let Some(status) = hosted.executor().await else { continue };
            if done.get(&shard) == Some(&status.activation) {
                continue;
            }
            match reseal(client, shard).await {
                Ok(true) => done.extend([(shard, status.activation)]),
                Ok(false) => break,
                Err(error) => tracing::info!(shard = shard.0, %error, "resealing will be retried"),
            }
        }
    }
}

/// Returns false if the shard has to wait until all nodes have the key.
async fn reseal(client: &Client, shard: ShardId) -> Result<bool, Failure> {
    let Ok(before) = ask(client, &shard, &FindLocked::default()).await?;
    if before.pending_shards.is_empty() {
        return Ok(true);
    }
    if let Some(other) = node_without_key(client).await {
        tracing::error!(
            other,
            "sealing_key_unshared: another node cannot open what this one seals. Give all nodes \
             the same sealing_secret_files; see docs/secrets.md"
        );
        return Ok(false);
    }
    // Release 3 kept the ACME account in a head. Asking for it moves it to a row.
    let none = AcmeAccount { directory: String::new(), credentials: String::new() };
    let Ok(_) = call(client, &CatalogId::ONLY, &KeepAcmeAccount(none)).await?;
    while call(client, &shard, &Reseal {}).await? == Ok(true) {}

    let (mut next, mut logged) = (Some(Vec::new()), 0);
    while let Some(from) = next.filter(|_| logged < LOGGED_MAX) {
        let Ok(page) = ask(client, &shard, &FindLocked { from }).await?;
        logged += page.credentials.len();
        for LockedCredential { kind, key, row, name, .. } in page.credentials {
            tracing::warn!(
                kind,
                key,
                row,
                name,
                "credential_locked: add the old secret to sealing_secret_files, or issue the \
                 credential anew. `roost credentials` lists all; see docs/secrets.md"
            );
        }
        next = page.next.as_deref().and_then(read_cursor).map(|(_, from)| from);
    }
    Ok(true)
}
