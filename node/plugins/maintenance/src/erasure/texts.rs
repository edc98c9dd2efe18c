//! Deleted posts, messages and conversations, and edited messages: the leader of the first shard finds them, and sweeps.
//!
//! It stores no position. A new leader reads the logs from their beginning, and repeats what was done.

use std::collections::BTreeMap;
use std::time::Duration;

use base::erasure::{TextSource, deleted_by};
use cluster::events::{EventView, EventsKeptHours, ListConsumers, ReadEvents};
use cluster::slots::ShardId;
use entity::{Id, Offset, Problem, Time};
use runtime::client::Client;
use runtime::led;
use serde_json::Value;
use tokio::time::Instant;

use crate::erasure::sweep::{DeletedTexts, ErasureSweep, all_nodes_erase_texts, own_events};

/// Poll interval for deletions.
const PERIOD: Duration = Duration::from_secs(3);

/// Minimum delay of a deletion, so that deliveries and calls in flight can end.
const DELAY_MIN: Duration = Duration::from_secs(5);

/// Up to this age it also waits for the consumers of its shard, so that those that keep up miss no event.
const DELAY_MAX: Duration = Duration::from_mins(1);

/// This many deletions start a sweep, however many more are pending. They take 5 MB.
const SOURCES_MAX: usize = 100_000;

/// A pause lasts this many times as long as the work before it: a busy site has deletions all the time.
const PAUSE_FACTOR: u32 = 9;

/// The event of a message that is sent or edited.
const MESSAGE_WRITTEN: &str = "chat.written";

/// The progress through the event logs.
struct DeletionScanner<'a> {
    client: &'a Client,
    /// The last event of each shard that was looked at.
    positions: BTreeMap<ShardId, Offset>,
    /// The newest message of each conversation, and its time. An event up to that position is an edit.
    newest: BTreeMap<Id, (u64, Time)>,
    found: DeletedTexts,
    unfinished: Option<ErasureSweep<'a>>,
}

/// Runs until the node ends.
pub(crate) async fn erase(client: Client) {
    let (positions, newest, found, unfinished) = Default::default();
    let mut finder = DeletionScanner { client: &client, positions, newest, found, unfinished };
    let context = client.router().peers().context();
    loop {
        context.tick(PERIOD).await;
        let is_leader = led::shards(&client).contains(&ShardId(0));
        if !is_leader || !all_nodes_erase_texts(&client) {
            continue;
        }
        let began = Instant::now();
        match Box::pin(finder.step()).await {
            Ok(()) => context.sleep(began.elapsed() * PAUSE_FACTOR).await,
            Err(problem) => {
                tracing::info!(error = problem.detail, "erasing deleted texts will be retried");
            }
        }
    }
}

impl DeletionScanner<'_> {
    async fn step(&mut self) -> Result<(), Problem> {
        let client = self.client;
        if self.unfinished.is_none() {
            let shard_count = client.router().metadata().cluster.shards;
            for shard in 0..shard_count {
                self.read(ShardId(shard)).await?;
            }
            let hours = client.node().registry().settings.get::<EventsKeptHours>();
            let (now, found) = (client.now(), std::mem::take(&mut self.found));
            self.newest.retain(|_, (_, at)| now.since(*at) <= Duration::from_hours(hours));
            self.unfinished = (!found.is_empty()).then(|| ErasureSweep::of_texts(client, found));
        }
        if let Some(sweep) = &mut self.unfinished {
            sweep.run().await?;
        }
        self.unfinished = None;
        Ok(())
    }

    /// Reads a log up to the first deletion that has to wait.
    async fn read(&mut self, shard: ShardId) -> Result<(), Problem> {
        let cx = self.client.context();
        let (log, now) = (cx.ask(&shard, &ListConsumers {}).await?, self.client.now());
        let handled = log.consumers.iter().map(|it| it.position).min().unwrap_or(log.last);
        let position = |it: &Self| it.positions.get(&shard).copied().unwrap_or(Offset(0));
        while position(self) < log.last && self.found.len() < SOURCES_MAX {
            let read = ReadEvents { after: Some(position(self)) };
            let page = cx.ask(&shard, &read).await?;
            for event in page.events {
                if let Some((source, before)) = self.deleted_by(&event) {
                    let delay = if event.offset <= handled { DELAY_MIN } else { DELAY_MAX };
                    if now.since(event.at) < delay {
                        return Ok(());
                    }
                    let known = self.found.entry(source).or_insert(before);
                    *known = before.max(*known);
                }
                self.positions.insert(shard, event.offset);
            }
            if page.next.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// The text that an event deletes, and up to when. Posts show their earlier versions, so only the edit of a message does.
    fn deleted_by(&mut self, event: &EventView) -> Option<(TextSource, Time)> {
        if event.name != MESSAGE_WRITTEN {
            let source = deleted_by(&event.name, &event.body)?;
            return own_events(self.client)
                .any(|it| it == event.name)
                .then_some((source, Time::MAX));
        }
        let fields: Value = serde_json::from_str(&event.body).ok()?;
        let (conversation, seq) =
            (fields["conversation"].as_str()?.parse().ok()?, fields["seq"].as_u64()?);
        let (newest, at) = self.newest.entry(conversation).or_insert((0, event.at));
        let is_edit = seq <= *newest;
        (*newest, *at) = (seq.max(*newest), event.at.max(*at));
        is_edit.then_some((TextSource::Message(conversation, seq), event.at))
    }
}
