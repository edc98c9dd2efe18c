//! Slow queries go to the leader, which runs them beside their shard. A replica applies no entry while it runs one.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::request::Request;
use tasks::{Moment, Shared};

/// The time from which a query is slow.
const SLOW: Duration = Duration::from_millis(10);

/// The time after which a replica breaks its queries off.
pub(super) const RUN_MAX: Duration = Duration::from_millis(100);

/// A slow query gets at most one part in so many of a replica's time.
const PAUSE_FACTOR: u32 = 200;

/// Longest time for which it goes to the leader.
const PAUSE_MAX: Duration = Duration::from_mins(1);

/// Until when leaders answer each query, by kind and tag.
#[derive(Default)]
pub(crate) struct SlowQueries(Shared<BTreeMap<(u16, u16), Moment>>);

impl SlowQueries {
    /// Notes a run on a replica of this node.
    pub(super) fn note(&self, query: &Request, began: Moment, took: Duration) {
        if took >= SLOW {
            let until = began + PAUSE_MAX.min(PAUSE_FACTOR * took);
            self.0.with(|it| it.insert((query.to.kind, query.tag), until));
        }
    }

    pub(super) fn has_any(&self, queries: &[Request], now: Moment) -> bool {
        self.0.with(|slow| queries.iter().any(|it| slow.get(&(it.to.kind, it.tag)) > Some(&now)))
    }
}

#[cfg(test)]
mod tests {
    use cluster::request::Verb;
    use entity::{Address, Caller};
    use tasks::{ClockDrift, NodeContext};

    use super::*;

    #[tokio::test]
    async fn only_the_slow_query_goes_to_the_leader_and_only_for_a_while() {
        let (slow, now) =
            (SlowQueries::default(), NodeContext::new(1, ClockDrift::default()).now());
        let queries = [1, 2].map(|tag| {
            let (key, body, trace) = Default::default();
            let to = Address { kind: 7, key };
            Request { to, caller: Caller::Anyone, verb: Verb::Query, tag, body, trace }
        });
        slow.note(&queries[0], now, SLOW / 2);
        slow.note(&queries[1], now, SLOW);
        assert!(slow.has_any(&queries, now + SLOW) && !slow.has_any(&queries[..1], now));
        assert!(!slow.has_any(&queries, now + PAUSE_FACTOR * SLOW));
    }
}
