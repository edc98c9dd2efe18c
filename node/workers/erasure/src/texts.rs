//! Deleted posts, messages and conversations: the leader of the first shard finds their events, and sweeps for all of them.
//!
//! It stores no position. A new leader reads the logs from their beginning, and repeats what was done.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::erasure::{TextSource, deleted_by};
use base::released::RELEASE_5;
use cluster::events::{ListConsumers, ReadEvents};
use cluster::slots::ShardId;
use entity::{Offset, Problem};
use runtime::calls::{ask, reply};
use runtime::client::Client;
use runtime::led;
use tokio::time::Instant;

use crate::sweep::{Sweep, own_events};

/// Poll interval for deletions.
const PERIOD: Duration = Duration::from_secs(3);

/// A deletion waits so long, in which the deliveries and calls that are under way end.
const DELAY_MIN: Duration = Duration::from_secs(5);

/// Up to this age it also waits for the consumers of its shard, so that those that keep up miss no event.
const DELAY_MAX: Duration = Duration::from_mins(1);

/// With so many deletions a sweep begins, however many more there are. They take 5 MB.
const SOURCES_MAX: usize = 100_000;

/// A pause lasts this many times as long as the work before it: a busy site has deletions all the time.
const PAUSE_FACTOR: u32 = 9;

/// The last event of each shard that was looked at.
type Positions = BTreeMap<ShardId, Offset>;

/// Runs until the node ends.
pub(crate) async fn erase(client: Client) {
    let (mut positions, mut unfinished) = (Positions::new(), None);
    let context = client.router().peers().context();
    loop {
        context.tick(PERIOD).await;
        let is_leader = led::shards(&client).contains(&ShardId(0));
        if !is_leader || client.router().roster().release() < RELEASE_5 {
            continue;
        }
        let began = Instant::now();
        match Box::pin(step(&client, &mut positions, &mut unfinished)).await {
            Ok(()) => context.sleep(began.elapsed() * PAUSE_FACTOR).await,
            Err(problem) => {
                tracing::info!(error = problem.detail, "erasing deleted texts will be retried");
            }
        }
    }
}

async fn step<'a>(
    client: &'a Client,
    positions: &mut Positions,
    unfinished: &mut Option<Sweep<'a>>,
) -> Result<(), Problem> {
    if unfinished.is_none() {
        let (mut reached, mut found) = (positions.clone(), BTreeSet::new());
        for shard in (0..client.router().roster().cluster.shards).map(ShardId) {
            find_deleted(client, shard, reached.entry(shard).or_insert(Offset(0)), &mut found)
                .await?;
        }
        *positions = reached;
        *unfinished = (!found.is_empty()).then(|| Sweep::of_texts(client, found));
    }
    if let Some(sweep) = unfinished {
        sweep.run().await?;
    }
    *unfinished = None;
    Ok(())
}

/// Reads a log from a position up to the first event that has to wait.
async fn find_deleted(
    client: &Client,
    shard: ShardId,
    position: &mut Offset,
    found: &mut BTreeSet<TextSource>,
) -> Result<(), Problem> {
    let (log, now) = (reply(ask(client, &shard, &ListConsumers {}).await)?, client.now());
    let handled = log.consumers.iter().map(|it| it.position).min().unwrap_or(log.last);
    while *position < log.last && found.len() < SOURCES_MAX {
        let page = reply(ask(client, &shard, &ReadEvents { after: Some(*position) }).await)?;
        for event in page.events {
            let deleted = deleted_by(&event.name, &event.body);
            if let Some(source) = deleted.filter(|_| own_events(client).any(|it| it == event.name))
            {
                let delay = if event.offset <= handled { DELAY_MIN } else { DELAY_MAX };
                if now.since(event.at) < delay {
                    return Ok(());
                }
                found.insert(source);
            }
            *position = event.offset;
        }
        if page.next.is_none() {
            break;
        }
    }
    Ok(())
}
