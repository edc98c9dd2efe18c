//! Resealing: makes each shard that this node leads seal its credentials under the current key, and logs and lists those that
//! no key opens.

use std::future::ready;
use std::time::Duration;

use bytes::Bytes;
use cluster::credentials::{
    FindLocked, LockedCredential, LockedCredentials, Reseal, cursor, read_cursor,
};
use cluster::meta::MetaKey;
use cluster::meta::api::Describe;
use cluster::slots::ShardId;
use entity::builtin::prelude::*;
use entity::route::INVALID_INPUT;
use futures::future::join;
use gateway::part::Mount;
use runtime::client::Client;
use runtime::led::on_activation;

/// How long a node may take to open the probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// The log names about this many locked credentials of a shard.
const LOGGED_MAX: usize = 100;

/// The service of each node that answers with the content of a sealed probe, or with nothing if it lacks the key.
const PROBE: &str = "sealing probe";

pub(crate) fn add(node: &Mount<'_>) {
    let client = node.gateway.client.clone();
    node.gateway.client.supervisor().keep("resealing", move || keep_sealed(client.clone()));
}

async fn keep_sealed(client: Client) {
    let sealer = &client.node().registry().settings.sealer;
    let open = |probe: Bytes| ready(sealer.open(PROBE.as_bytes(), &probe).unwrap_or_default());
    // Runs for each activation: a leader in between may have had another key.
    let resealing = on_activation(&client, "resealing", |shard| reseal(&client, shard));
    join(client.node().rpc().serve(PROBE, open), resealing).await;
}

/// The name of a node that answers, and could not open what this one seals.
async fn node_without_key(client: &Client) -> Option<String> {
    let probe =
        Bytes::from(client.node().registry().settings.sealer.seal(PROBE.as_bytes(), b"open")?);
    let opened = client.node().rpc().ask_all(PROBE, |_| probe.clone(), PROBE_TIMEOUT).await;
    let mut lacking = opened.iter().filter(|it| it.1.as_ref().is_some_and(Bytes::is_empty));
    lacking.find_map(|(node, _)| Some(client.router().metadata().nodes.get(node)?.name.clone()))
}

/// Returns false if the shard has to wait until all nodes have the key.
async fn reseal(client: &Client, shard: ShardId) -> Result<bool, Problem> {
    let cx = client.context();
    let before = cx.ask(&shard, &FindLocked::default()).await?;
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
    while cx.try_call(&shard, &Reseal {}).await? == Ok(true) {}

    let (mut next, mut logged) = (Some(Vec::new()), 0);
    while let Some(from) = next.filter(|_| logged < LOGGED_MAX) {
        let page = cx.ask(&shard, &FindLocked { from }).await?;
        logged += page.credentials.len();
        for LockedCredential { kind, key, row, name, .. } in page.credentials {
            tracing::warn!(
                kind,
                key,
                row,
                name,
                "credential_locked: add the old secret to sealing_secret_files, or issue the \
                 credential anew. `roost credentials status` lists all; see docs/secrets.md"
            );
        }
        next = page.next.as_deref().and_then(read_cursor).map(|(_, from)| from);
    }
    Ok(true)
}

pub fn credentials_route() -> Route {
    Route::operation::<ListLockedCredentials>(Method::Get, "/v2/operator/credentials")
        .item_cursor("id")
        .scope(Permission::of("cluster").read_only())
}

/// Lists the credentials that no sealing key opens. They have to be issued anew, unless the old secret is found.
#[json]
struct ListLockedCredentials {
    /// The `next` of the page before.
    #[schemars(extend("pattern" = "^([0-9a-f]{2}){4,}$"))]
    cursor: Option<String>,
}

#[operation(errors(INVALID_INPUT))]
async fn list_locked_credentials(
    request: &ListLockedCredentials,
    cx: &RequestContext,
) -> Result<LockedCredentials, Problem> {
    let start = request.cursor.as_deref().map_or(Some((ShardId(0), Vec::new())), read_cursor);
    let invalid = || INVALID_INPUT.because("The field \"cursor\" is not the `next` of a page.");
    let (first, mut from) = start.ok_or_else(invalid)?;
    let cluster = cx.ask(&MetaKey, &Describe {}).await?.cluster;
    let shards = (first.0..cluster.shards).map(ShardId);
    let asked = shards.clone().map(|it| (it, FindLocked { from: std::mem::take(&mut from) }));

    let mut all = LockedCredentials::default();
    for (shard, Ok(page)) in shards.zip(cx.ask_many(asked).await?) {
        all.pending_shards.extend(page.pending_shards);
        if all.credentials.is_empty() && all.next.is_none() {
            (all.credentials, all.next) = (page.credentials, page.next);
        } else if !page.credentials.is_empty() || page.next.is_some() {
            all.next.get_or_insert_with(|| cursor(shard, &[]));
        }
    }
    Ok(all)
}
