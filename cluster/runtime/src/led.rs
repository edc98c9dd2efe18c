//! Work on the shards that this node leads. When a leader changes, two nodes may do it for a moment: it must be idempotent.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use cluster::events::{
    ConsumerList, ERASED_NAME, EventView, ForgetConsumer, ListConsumers, ReadEvents, StorePosition,
};
use cluster::operator::ListQuarantined;
use cluster::slots::{META, SLOTS, ShardId};
use cluster::storage::entity_of;
use entity::transaction::{EntityRowType, Range, ScanOrder};
use entity::{EntityAddress, Key, Kind, Offset, Problem, Time};
use raft::group::RaftGroup;

use crate::client::Client;

// The shards that this node leads, and tasks that run once on each.

/// Poll interval for new activations. It reads memory only.
const PERIOD: Duration = Duration::from_secs(5);

/// The shards that this node leads now, without the meta group.
pub fn shards(client: &Client) -> Vec<ShardId> {
    let hosted = client.router().all_hosted().into_iter();
    hosted.filter(|(shard, it)| it.inbox.is_some() && *shard != META).map(|it| it.0).collect()
}

/// Runs a task for each activation of a shard on this node. It never returns.
///
/// A task that fails is logged and retried. One that returns false is retried too, and the following shards wait for it.
pub async fn on_activation<F, E>(client: &Client, name: &str, task: impl Fn(ShardId) -> F)
where
    F: Future<Output = Result<bool, E>>,
    E: Display,
{
    let mut done = BTreeMap::new();
    loop {
        client.router().peers().context().sleep(PERIOD).await;
        for (shard, hosted) in client.router().all_hosted() {
            if shard.0 >= client.router().metadata().cluster.shards {
                continue;
            }
            let Some(status) = hosted.executor().await else { continue };
            if done.get(&shard) == Some(&status.activation) {
                continue;
            }
            match task(shard).await {
                Ok(true) => done.extend([(shard, status.activation)]),
                Ok(false) => break,
                Err(error) => tracing::info!(shard = shard.0, %error, "{name} will be retried"),
            }
        }
    }
}

// Consumer of event logs. Each shard stores its position, so it gets each event at least once.

/// A consumer of the event log of one shard.
#[derive(Clone, Copy, Debug)]
pub struct EventLogConsumer<'a> {
    pub client: &'a Client,
    pub shard: ShardId,
    /// Its name among the consumers of the shard.
    pub name: &'a str,
}

impl EventLogConsumer<'_> {
    /// Handles up to `pages_max` pages of events, stores the position after them, and returns whether there are more. A
    /// new consumer begins with the events from `since` on. Without `since` it is turned off, and its position is
    /// removed.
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
                target: "runtime::led::consumer",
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

// Scan of the heads or of one table of some kinds. Keys begin with slot and kind, so it skips all others.

/// A scan of a shard that this node leads. The shard serves meanwhile, so the rows are not of one instant.
#[derive(Debug)]
pub struct LeaderShardScan<'a> {
    client: &'a Client,
    shard: ShardId,
    kinds: &'a [u16],
    /// The prefix of the wanted rows' keys, after that of their entity.
    part: Vec<u8>,
    /// The first key of the next read; none at the end.
    from: Option<Vec<u8>>,
}

/// A head, or a row of a table.
#[derive(Debug)]
pub struct ScannedRow {
    /// Its entity.
    pub of: EntityAddress,
    /// Its key in the table; empty for a head.
    pub key: Bytes,
    /// Its encoded value.
    pub value: Bytes,
}

/// Why the scan of a shard has to be repeated.
#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    /// Another node leads the shard.
    #[error("this node does not lead the shard")]
    NotLeader,
    /// The row engine has failed.
    #[error("rows were not read: {0}")]
    Rows(#[from] io::Error),
    /// A shard has not answered.
    #[error(transparent)]
    Unanswered(#[from] Problem),
}

impl ScannedRow {
    /// The key of its entity, if that is of kind `K`.
    pub fn entity<K: Kind>(&self) -> Option<K::Key> {
        K::Key::from_bytes(&self.of.key).filter(|_| self.of.kind == K::TAG)
    }
}

impl<'a> LeaderShardScan<'a> {
    /// Rows of one read. Few, because those after the last wanted one are discarded.
    const ROWS_MAX: usize = 64;

    /// Begins at a slot. Without the tag of a table, it reads heads.
    pub async fn open(
        client: &'a Client,
        shard: ShardId,
        kinds: &'a [u16],
        table: Option<u8>,
        slot: u16,
    ) -> Result<Self, ScanError> {
        // A leader answers only when it has applied everything that was committed before.
        client.context().ask(&shard, &ListQuarantined {}).await?;
        let part = table.map_or_else(
            || vec![EntityRowType::Head as u8],
            |it| vec![EntityRowType::Row as u8, it],
        );
        Ok(Self { client, shard, kinds, part, from: Some(slot.to_bytes()) })
    }

    /// A scan that yields at least one row of each stored entity, also of those without a head.
    pub async fn of_entities(
        client: &'a Client,
        shard: ShardId,
        kinds: &'a [u16],
    ) -> Result<Self, ScanError> {
        Ok(Self { part: Vec::new(), ..Self::open(client, shard, kinds, None, 0).await? })
    }

    /// The wanted ones among the next rows, which may be none. Returns `None` at the end of the shard.
    pub async fn read(&mut self) -> Result<Option<Vec<ScannedRow>>, ScanError> {
        let Some(from) = self.from.clone() else { return Ok(None) };
        let range =
            Range { from, to: SLOTS.to_bytes(), order: ScanOrder::Up, limit: Self::ROWS_MAX };
        let rows = if let Some(fdb) = self.client.node().fdb() {
            fdb.rows(self.shard, &range).await.map_err(io::Error::other)?
        } else {
            let (group, shard) = (self.group()?, self.shard);
            let read = group.offload().clone().run(move || group.rows(shard).range(&range)).await?;
            read.map_err(io::Error::other)?
        };
        // A replica that was removed meanwhile has no rows, which looks like their end.
        self.group()?;
        self.from =
            rows.last().and_then(|it| self.behind(&it.0)).filter(|it| *it < SLOTS.to_bytes());
        let wanted = rows.into_iter().filter_map(|(key, value)| {
            let (_, kind, entity, rest) =
                entity_of(&key).filter(|it| self.kinds.contains(&it.1))?;
            let key = key.slice_ref(rest.strip_prefix(self.part.as_slice())?);
            Some(ScannedRow { of: EntityAddress { kind, key: entity.to_vec() }, key, value })
        });
        Ok(Some(wanted.collect()))
    }

    /// The slot of the next read. All earlier slots were read. None at the end.
    pub fn slot(&self) -> Option<u16> {
        self.from.as_deref().and_then(|it| u16::from_bytes(&it[..2]))
    }

    fn group(&self) -> Result<RaftGroup, ScanError> {
        let led = self.client.router().hosted(self.shard).filter(|it| it.inbox.is_some());
        led.and_then(|it| it.group).ok_or(ScanError::NotLeader)
    }

    /// The first key behind `key` that can be wanted.
    fn behind(&self, key: &[u8]) -> Option<Vec<u8>> {
        let Some((_, _, _, rest)) = entity_of(key).filter(|it| self.kinds.contains(&it.1)) else {
            let (slot, kind) = <(u16, u16)>::from_bytes(&key[..4]).expect("every key has both");
            return self
                .kinds
                .iter()
                .map(|it| (slot + u16::from(*it <= kind), *it).to_bytes())
                .min();
        };
        let (entity, part) = (&key[..key.len() - rest.len()], self.part.as_slice());
        if !part.is_empty() && rest.starts_with(part) {
            return Some([key, &[0]].concat());
        }
        Some([entity, if rest < part { part } else { &[u8::MAX] }].concat())
    }
}
