//! Consumer of [event logs](cluster::events). Each shard stores its position, so it gets each event at least once.

use cluster::events::{
    ConsumerList, ERASED_NAME, EventView, ForgetConsumer, ListConsumers, ReadEvents, StorePosition,
};
use cluster::slots::ShardId;
use entity::{Offset, Problem, Time};

use crate::client::Client;

/// A consumer of the event log of one shard.
#[derive(Clone, Copy, Debug)]
pub struct Consumer<'a> {
    pub client: &'a Client,
    pub shard: ShardId,
    /// Its name among the consumers of the shard.
    pub name: &'a str,
}

impl Consumer<'_> {
    /// Has up to `pages_max` pages of events handled, stores the position behind them, and says whether there are more.
    /// A new consumer begins with the events from `since` on. Without `since` it is turned off, and its position is removed.
    ///
    /// # Errors
    ///
    /// The shard does not answer, or `handle` fails. The next step has the same events again.
    pub async fn step<F: Future<Output = Result<(), Problem>>>(
        self,
        since: Option<Time>,
        pages_max: usize,
        handle: impl FnOnce(Vec<EventView>) -> F,
    ) -> Result<bool, Problem> {
        let (cx, shard, consumer) = (self.client.context(), &self.shard, self.name.to_owned());
        let Some(since) = since else {
            return cx.call(shard, &ForgetConsumer { consumer }).await.map(|()| false);
        };
        let log = cx.ask(shard, &ListConsumers {}).await?;
        let own = log.consumers.iter().find(|it| it.name == consumer);
        if own.is_some_and(|it| it.is_behind) {
            tracing::error!(
                shard = shard.0,
                consumer = self.name,
                "events have expired before their consumer got them"
            );
        }
        let mut position = match own {
            Some(own) if own.lag == 0 => return Ok(false),
            Some(own) => own.position,
            None => self.last_before(&log, since).await?,
        };
        let (mut events, mut has_more) = (Vec::new(), false);
        for _ in 0..pages_max {
            let page = cx.ask(shard, &ReadEvents { after: Some(position) }).await?;
            position = page.events.last().map_or(page.last, |it| it.offset);
            events.extend(page.events.into_iter().filter(|it| it.name != ERASED_NAME));
            has_more = page.next.is_some();
            if !has_more {
                break;
            }
        }
        handle(events).await?;
        cx.call(shard, &StorePosition { consumer, position }).await.map(|()| has_more)
    }

    /// Bisects the log for the last event before a time.
    async fn last_before(self, log: &ConsumerList, since: Time) -> Result<Offset, Problem> {
        let cx = self.client.context();
        let mut range = log.first.0.saturating_sub(1)..log.last.0;
        while !range.is_empty() {
            let middle = range.start.midpoint(range.end);
            let read = ReadEvents { after: Some(Offset(middle)) };
            let page = cx.ask(&self.shard, &read).await?;
            let is_early = page.events.first().is_some_and(|it| it.at < since);
            range = if is_early { middle + 1..range.end } else { range.start..middle };
        }
        Ok(Offset(range.start))
    }
}
