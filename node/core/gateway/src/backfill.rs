//! Fills new indexes and sets new expiries: the leader of each shard refreshes the stored actors of their kinds once.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::meta::backups::RestoreStage;
use cluster::slots::ShardId;
use config::{Config, SettingError};
use entity::index::Backfill;
use entity::{EntityAddress, Problem};
use futures::future::join_all;
use runtime::client::Client;
use runtime::led::{self, LeaderShardScan, ScanError};

use crate::part::{Mount, OpenError, Part};

/// Interval between rounds. It is short, because the indexes of a new cluster are not read before the first one.
const PERIOD: Duration = Duration::from_millis(500);

/// Pause after a failure, which may repeat a whole scan.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Starts the task, if the program has an index or an expiry.
pub struct Backfills;

impl Part for Backfills {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let client = node.gateway.client.clone();
        if !client.node().registry().backfills.is_empty() {
            node.gateway.client.supervisor().keep("backfill", move || run(client.clone()));
        }
        Ok(())
    }
}

/// A backfill that is not complete, with the shards whose scan this node has noted. The notes may still be in flight.
type PendingBackfill = (Backfill, BTreeSet<u32>);

async fn run(client: Client) {
    let backfills = client.node().registry().backfills.clone();
    let mut pending: Vec<_> = backfills.into_iter().map(|it| (it, BTreeSet::new())).collect();
    let context = client.router().peers().context();
    while !pending.is_empty() {
        context.sleep(PERIOD).await;
        if let Err(error) = round(&client, &mut pending).await {
            tracing::info!(%error, "the backfill will be retried");
            context.sleep(RETRY_PAUSE).await;
        }
    }
    // The supervisor would restart a task that ends.
    std::future::pending::<()>().await;
}

/// Scans the shards that this node leads and that need it, and forgets the backfills that are complete.
async fn round(client: &Client, pending: &mut Vec<PendingBackfill>) -> Result<(), ScanError> {
    let Some(shard_count) = stable_shard_count(client) else { return Ok(()) };
    let mut shards = led::shards(client);
    shards.retain(|shard| {
        let release = client.router().hosted(*shard).and_then(|it| it.release);
        release.is_some_and(|it| Backfill::can_run(client.node().registry(), it))
    });
    if shards.is_empty() {
        return Ok(());
    }
    let (cx, mut unscanned) = (client.context(), Vec::new());
    for (backfill, _) in &*pending {
        unscanned.push(backfill.unscanned_shards(&cx, shard_count).await?);
    }

    // One shard that fails does not hold up the others.
    let mut result = Ok(());
    for shard in shards {
        let mut due = Vec::new();
        for (it, unscanned) in pending.iter_mut().zip(&unscanned) {
            if unscanned.contains(&shard.0) && !it.1.contains(&shard.0) {
                due.push(it);
            }
        }
        if !due.is_empty() {
            let filled = fill(client, shard, shard_count, due).await;
            result = result.and(filled);
        }
    }
    let mut unscanned = unscanned.iter();
    pending.retain(|_| unscanned.next().is_some_and(|it| !it.is_empty()));
    result
}

/// The number of shards, unless a split or a restore is moving actors that a scan would miss.
fn stable_shard_count(client: &Client) -> Option<u32> {
    let metadata = client.router().metadata();
    let is_stable = metadata.splitting().is_none() && metadata.restore == RestoreStage::Done;
    is_stable.then_some(metadata.cluster.shards)
}

/// Refreshes the actors of a shard, and notes that for each backfill whose actors have all accepted it.
async fn fill(
    client: &Client,
    shard: ShardId,
    shard_count: u32,
    due: Vec<&mut PendingBackfill>,
) -> Result<(), ScanError> {
    let kinds: Vec<u16> = due.iter().map(|it| it.0.kind).collect();
    let (cx, mut last) = (client.context(), Vec::new());
    let (mut failed_kinds, mut result) = (BTreeSet::new(), Ok(()));
    let mut scan = LeaderShardScan::of_entities(client, shard, &kinds).await?;
    while let Some(rows) = scan.read().await? {
        let mut actors: Vec<EntityAddress> = rows.into_iter().map(|it| it.of).collect();
        actors.dedup();
        let calls: Vec<_> = actors.iter().map(|it| Backfill::refresh(&cx, it.clone())).collect();
        let refreshed = join_all(calls).await;
        for (actor, refreshed) in actors.into_iter().zip(refreshed) {
            if let Err(problem) = refreshed
                && failed_kinds.insert(actor.kind)
            {
                warn(client, &actor, &problem);
                result = Err(problem.into());
            }
            last = actor.key;
        }
    }
    if stable_shard_count(client) != Some(shard_count) {
        return result;
    }

    for (backfill, noted) in due {
        if !failed_kinds.contains(&backfill.kind) {
            backfill.note_scan(&cx, &last, shard.0, shard_count).await?;
            noted.insert(shard.0);
            tracing::info!(backfill = backfill.name, shard = shard.0, "shard backfilled");
        }
    }
    result
}

fn warn(client: &Client, actor: &EntityAddress, problem: &Problem) {
    let kind = client.node().registry().kind(actor.kind).expect("it has a backfill");
    tracing::warn!(
        kind = kind.name,
        key = (kind.show_key)(&actor.key),
        code = problem.class.code,
        "backfill_blocked: an actor was not refreshed, so the new indexes of its kind are not read yet; see docs/indexes.md"
    );
}
