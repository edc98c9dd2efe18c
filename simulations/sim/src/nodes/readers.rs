//! Readers: a client on every node follows the logs of a few counters, and requests their sums now and then. A reader
//! gets every item once and in order; an answer is at most a second old.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::request::ShardResponse;
use cluster::stream::StreamId;
use cluster::transport::NodeId;
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use entity::{Caller, Data, EntityAddress, Key, Kind, Offset, Query, Stream, Time};
use runtime::client::Client;
use runtime::follow::StreamReaderEvent;
use tasks::{NodeContext, Shared};
use tokio::time::Instant;

use super::fault_injection::true_time;
use crate::chance::Rng;
use crate::workloads::counter::{Add, CounterEntity, CounterTotals, Log, Total};

/// The counters that are read: 0 to this.
const COUNTERS: u64 = 3;

/// Greatest staleness of an answer, by the clock of a slow node, with a margin.
const AGE_MAX: Duration = Duration::from_millis(1_050);

/// A reader disconnects and comes back after one in this many events.
const EVENTS_PER_RECONNECT: u64 = 30;

/// The observations of the readers on all nodes.
#[derive(Default)]
pub struct ReaderObservations {
    /// The item that the first reader saw at each position.
    items: BTreeMap<(u64, Offset), u64>,
    /// How far each node has read.
    positions: BTreeMap<(NodeId, u64), Offset>,
    /// The acknowledged additions to each counter, with their times.
    added: BTreeMap<u64, Vec<(Time, u64)>>,
    /// Items read, and answers that were compared.
    pub seen: (u64, u64),
    /// The first violation.
    pub violation: Option<String>,
}

impl ReaderObservations {
    /// Records an acknowledged command to a counter.
    pub fn added(&mut self, counter: &EntityAddress, add: &[u8], now: Time) {
        let (Some(counter), Ok(add)) = (u64::from_bytes(&counter.key), Add::decode(add)) else {
            return;
        };
        self.added.entry(counter).or_default().push((now, add.amount));
    }

    fn event(
        &mut self,
        node: NodeId,
        counter: u64,
        event: StreamReaderEvent,
    ) -> Result<(), String> {
        let position = self.positions.get(&(node, counter)).copied();
        let at = |what: &str| format!("node {}, counter {counter}: {what}", node.0);
        match (event, position) {
            (StreamReaderEvent::Begin(begin), _) => {
                self.positions.insert((node, counter), begin);
                Ok(())
            }
            (StreamReaderEvent::Silence, _) => Ok(()),
            (StreamReaderEvent::Gap(before), _) => Err(at(&format!("a gap before {}", before.0))),
            (StreamReaderEvent::Item(offset, _), None) => {
                Err(at(&format!("{} before all", offset.0)))
            }
            (StreamReaderEvent::Item(offset, item), Some(position)) => {
                if offset.0 != position.0 + 1 {
                    return Err(at(&format!("{} follows {}", offset.0, position.0)));
                }
                self.seen.0 += 1;
                self.positions.insert((node, counter), offset);
                let operation =
                    <u64 as Data>::decode(&item).map_err(|error| at(&error.to_string()))?;
                let first = *self.items.entry((counter, offset)).or_insert(operation);
                if first == operation {
                    return Ok(());
                }
                Err(at(&format!("{operation} at {}, elsewhere {first}", offset.0)))
            }
        }
    }

    /// Checks a sum that was answered to a query sent at `asked`.
    fn answered(&mut self, counter: u64, sum: u64, asked: Time) -> Result<(), String> {
        self.seen.1 += 1;
        let is_due = |(at, _): &&(Time, u64)| asked.since(*at) > AGE_MAX;
        let added = self.added.get(&counter).into_iter().flatten();
        let due: u64 = added.filter(is_due).map(|(_, amount)| amount).sum();
        if sum >= due {
            return Ok(());
        }
        Err(format!("counter {counter} is said to be {sum}, and was {due} a second before"))
    }

    /// Checks the observations once the cluster has settled.
    pub fn check(
        &self,
        nodes: &[NodeId],
        counter: u64,
        totals: &CounterTotals,
    ) -> Result<(), String> {
        for (offset, operation) in &totals.log {
            let read = self.items.get(&(counter, Offset(*offset)));
            if read.is_some_and(|it| it != operation) {
                return Err(format!("{read:?} was read at {offset} of {counter}: {operation}"));
            }
        }
        let last = totals.log.last().map_or(Offset(0), |(offset, _)| Offset(*offset));
        for node in nodes {
            let position = self.positions.get(&(*node, counter));
            if position != Some(&last) {
                let node = node.0;
                return Err(format!("node {node} has read {counter} to {position:?} of {last:?}"));
            }
        }
        Ok(())
    }

    fn note(&mut self, result: Result<(), String>) {
        if let Err(what) = result {
            self.violation.get_or_insert(what);
        }
    }
}

/// The counters that are read.
pub fn counters() -> impl Iterator<Item = u64> {
    0..COUNTERS
}

/// Reads on one node, as long as it lives.
pub fn begin(
    readers: &Arc<Shared<ReaderObservations>>,
    context: &NodeContext,
    client: &Client,
    began: Instant,
) {
    let node = client.router().peers().me();
    for counter in counters() {
        readers.with(|it| it.positions.remove(&(node, counter)));
        context.spawn(follow(Arc::clone(readers), context.clone(), client.clone(), counter));
        context.spawn(ask(Arc::clone(readers), context.clone(), client.clone(), counter, began));
    }
}

async fn follow(
    readers: Arc<Shared<ReaderObservations>>,
    context: NodeContext,
    client: Client,
    counter: u64,
) {
    let node = client.router().peers().me();
    let entity = EntityAddress { kind: CounterEntity::TAG, key: counter.to_bytes() };
    let stream = StreamId { entity, stream: Log::TAG };
    let mut chance = Rng::of(context.seed(), "reader");
    loop {
        if let Ok(mut reader) = client.follower().read(&stream) {
            while let Some(event) = reader.recv().await {
                readers.with(|it| {
                    let result = it.event(node, counter, event);
                    it.note(result);
                });
                if chance.below(EVENTS_PER_RECONNECT) == 0 {
                    break;
                }
            }
        }
        context.sleep(chance.duration(1_000..=1_000_000)).await;
    }
}

async fn ask(
    readers: Arc<Shared<ReaderObservations>>,
    context: NodeContext,
    client: Client,
    counter: u64,
    began: Instant,
) {
    let mut chance = Rng::of(context.seed(), "asker");
    loop {
        context.sleep(chance.duration(20_000..=500_000)).await;
        let body = Total {}.encoded(entity::Release::NEWEST);
        let to = EntityAddress { kind: CounterEntity::TAG, key: counter.to_bytes() };
        let request = StepRequest { to, tag: Total::TAG, body };
        let asked = true_time(began);
        let answer = client.ask_recent(Caller::Operator, vec![request]).await.pop();
        let answer = answer.expect("one for each question");
        if let ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) = answer {
            readers.with(|it| {
                let totals = CounterTotals::decode(&bytes).map_err(|error| error.to_string());
                let result = totals.and_then(|totals| it.answered(counter, totals.sum, asked));
                it.note(result);
            });
        }
    }
}
