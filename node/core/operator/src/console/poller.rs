//! Status poller: collects the status of all nodes while an operator is subscribed.

use std::collections::BTreeMap;
use std::time::Duration;

use client::status::{CopyStatus, NodeStatus, ShardStatus};
use cluster::transport::NodeId;
use futures::Stream;
use futures::stream::unfold;
use gateway::status::StatusField;
use runtime::client::Client;
use runtime::readiness::ReplicaUnreadyReason;
use serde_json::Value;
use tokio::time::{Instant, sleep_until};

use super::status::{ClusterStatus, CopyLine, DataCopies, NodeLine, ShardLine, Totals, health};
use crate::overview::{self, ClusterSnapshot};

/// The name of the operators' status channel.
pub(crate) const CHANNEL: &str = "cluster:status";

/// Interval of publications, unless polling takes longer.
const PERIOD: Duration = Duration::from_secs(1);

/// Polls the cluster, and derives rates from consecutive polls.
pub(crate) struct StatusPoller {
    client: Client,
    figures: Vec<StatusField>,
    rates: RateTracker<CounterKey>,
    /// Since when each shard has been unserved.
    unserved: BTreeMap<u32, Instant>,
}

/// Identifies a counter of a node or a shard.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum CounterKey {
    Requests(u32),
    Errors(u32),
    Deliveries(u32),
    Commits(u32),
}

impl StatusPoller {
    pub(crate) fn new(client: Client, figures: Vec<StatusField>) -> Self {
        Self { client, figures, rates: RateTracker::default(), unserved: BTreeMap::new() }
    }

    /// An endless stream of statuses.
    pub(crate) fn into_stream(self) -> impl Stream<Item = Value> {
        unfold((self, Instant::now()), async |(mut observer, due_at)| {
            sleep_until(due_at).await;
            let next_at = Instant::now() + PERIOD;
            Some((observer.poll().await, (observer, next_at)))
        })
    }

    /// Polls once, which takes a second at most. Rates are known from the second poll on.
    async fn poll(&mut self) -> Value {
        let overview = ClusterSnapshot::take(&self.client).await;
        let now = Instant::now();
        let nodes = overview.nodes().into_iter().map(|it| self.node(&overview, it, now));
        let nodes: Vec<_> = nodes.collect();
        let shards = overview.shards().into_iter().map(|it| self.shard(&overview, it, now));
        let shards: Vec<_> = shards.collect();
        self.rates.forget(now);
        let copies = DataCopies::new(overview.copies());
        let status = ClusterStatus {
            cluster: overview.cluster().to_owned(),
            node: self.client.router().peers().me().0,
            health: health(&nodes, &shards, copies),
            copies,
            totals: Totals::of(&nodes, &shards),
            parts: self.figures.iter().map(|it| (it.name, (it.read)())).collect(),
            nodes,
            shards,
        };
        serde_json::to_value(status).expect("it is plain data")
    }

    fn node(&mut self, overview: &ClusterSnapshot, status: NodeStatus, now: Instant) -> NodeLine {
        let Some(traffic) = overview.report(status.node).map(|it| &it.traffic) else {
            return NodeLine::silent(status);
        };
        let mut rate =
            |of: fn(u32) -> CounterKey, count| self.rates.poll(of(status.node), now, count);
        NodeLine {
            requests: rate(CounterKey::Requests, traffic.requests),
            errors: rate(CounterKey::Errors, traffic.errors),
            deliveries: rate(CounterKey::Deliveries, traffic.deliveries),
            sockets: traffic.sockets,
            status,
        }
    }

    fn shard(
        &mut self,
        overview: &ClusterSnapshot,
        status: ShardStatus,
        now: Instant,
    ) -> ShardLine {
        let ShardStatus { shard, is_serving, leader, led, copies, .. } = status;
        let applied = |it: &CopyStatus| Some(it.copy.as_ref()?.applied);
        let of_leader = copies.iter().filter(|it| Some(it.node) == leader).find_map(applied);
        let head = of_leader.or_else(|| copies.iter().filter_map(applied).max());
        if is_serving {
            self.unserved.remove(&shard);
        } else {
            self.unserved.entry(shard).or_insert(now);
        }
        let unserved = self.unserved.get(&shard).map(|since| now - *since);
        ShardLine {
            shard,
            is_serving,
            unserved_ms: unserved.map(|it| u64::try_from(it.as_millis()).unwrap_or(u64::MAX)),
            leader,
            activation: led.as_ref().map(|it| it.activation),
            commits: led
                .as_ref()
                .and_then(|it| self.rates.poll(CounterKey::Commits(shard), now, it.records)),
            queued: led.as_ref().map_or(0, |it| it.queued),
            quarantined: led.as_ref().map_or(0, |it| it.quarantined),
            dead_letters: led.as_ref().map_or(0, |it| it.dead_letters),
            copies: copies.iter().map(|it| line(overview, it, head.unwrap_or(0))).collect(),
        }
    }
}

fn line(overview: &ClusterSnapshot, status: &CopyStatus, head: u64) -> CopyLine {
    let CopyStatus { node, copy } = status;
    let trouble = match copy {
        // An unresponsive node has no further details.
        None => overview.report(*node).map(|_| ReplicaUnreadyReason::NotStarted.why()),
        Some(copy) if copy.failure.is_some() => Some("replica failed: see the log of its node"),
        Some(copy) => overview::trouble(copy, NodeId(*node)).map(ReplicaUnreadyReason::why),
    };
    let applied = copy.as_ref().map(|it| it.applied);
    CopyLine { node: *node, applied, lag: applied.map(|it| head.saturating_sub(it)), trouble }
}

/// The counters at the last poll, by key.
#[derive(Debug)]
pub(super) struct RateTracker<K> {
    before: BTreeMap<K, (Instant, u64)>,
}

impl<K> Default for RateTracker<K> {
    fn default() -> Self {
        Self { before: BTreeMap::new() }
    }
}

impl<K: Ord> RateTracker<K> {
    /// The counter's rate per second since the last poll. `None` at the first poll, and after a reset of the counter.
    pub(super) fn poll(&mut self, what: K, now: Instant, count: u64) -> Option<f64> {
        let (then, before) = self.before.insert(what, (now, count))?;
        per_second(count.checked_sub(before)?, now - then)
    }

    /// Forgets the counters that were last read before `since`.
    fn forget(&mut self, since: Instant) {
        self.before.retain(|_, (then, _)| *then >= since);
    }
}

#[expect(clippy::cast_precision_loss, reason = "a rate needs no more than 15 digits")]
fn per_second(count: u64, duration: Duration) -> Option<f64> {
    let rate = count as f64 / duration.as_secs_f64();
    // One decimal is enough for display.
    rate.is_finite().then(|| (rate * 10.0).round() / 10.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_per_second_and_never_below_0() {
        let (mut rates, begun) = (RateTracker::default(), Instant::now());
        let at = |ms| begun + Duration::from_millis(ms);
        let cases = [
            (0, 100, None),
            (2_000, 103, Some(1.5)),
            (2_500, 103, Some(0.0)),
            (2_800, 104, Some(3.3)),
            (2_800, 105, None),
            (3_000, 4, None),
            (4_000, 6, Some(2.0)),
        ];
        for (ms, count, expected) in cases {
            assert_eq!(rates.poll("a", at(ms), count), expected, "{ms}");
        }
        assert_eq!(rates.poll("b", at(5_000), 7), None);
        rates.forget(at(5_000));
        assert_eq!(rates.before.keys().collect::<Vec<_>>(), [&"b"]);
    }
}
