//! Load of a shard: its rate of requests and messages, and the entities that get most of them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::mem::take;
use std::time::Duration;

use entity::{EntityAddress, Time, data};

/// The window over which rates are measured.
const WINDOW: Duration = Duration::from_secs(5);

/// One in this many requests is sampled. A prime, so that periodic traffic does not hide an entity.
const SAMPLED_EVERY: u64 = 7;

/// Most entities that are tracked at a time. Any entity with more than `1 / COUNTED_MAX` of the load is among them.
const COUNTED_MAX: usize = 32;

/// Most hot entities that are reported.
const HOT_MAX: usize = 5;

/// The load of a shard in the last seconds.
#[data]
#[derive(Default)]
pub struct ShardLoadSample {
    /// Requests and messages per second.
    pub per_second: u64,
    /// The entities that get most of them, the hottest first; five at most.
    pub hot: Vec<HotEntitySample>,
}

/// An entity that gets much of the load of its shard.
#[data(json)]
pub struct HotEntitySample {
    /// Its kind and key.
    pub entity: String,
    /// Requests and messages per second, estimated from a sample.
    pub per_second: u64,
}

/// Measures the load in fixed windows.
#[derive(Debug, Default)]
pub(super) struct LoadMeter {
    open: LoadWindow,
    closed: LoadWindow,
}

#[derive(Debug, Default)]
struct LoadWindow {
    began: Time,
    count: u64,
    /// Misra-Gries summary of the most frequent entities.
    sampled: BTreeMap<EntityAddress, u64>,
}

impl LoadMeter {
    /// Counts a request or a message.
    pub(super) fn count(&mut self, to: &EntityAddress, now: Time) {
        if now < self.open.began || now.since(self.open.began) >= WINDOW {
            self.closed = take(&mut self.open);
            self.open.began = now;
        }
        let LoadWindow { count, sampled, .. } = &mut self.open;
        *count += 1;
        if !count.is_multiple_of(SAMPLED_EVERY) {
            return;
        }
        if let Some(count) = sampled.get_mut(to) {
            *count += 1;
        } else if sampled.len() < COUNTED_MAX {
            sampled.insert(to.clone(), 1);
        } else {
            sampled.retain(|_, it| {
                *it -= 1;
                *it > 0
            });
        }
    }

    /// The last whole window, if that is recent.
    pub(super) fn report(
        &self,
        now: Time,
        show: impl Fn(&EntityAddress) -> String,
    ) -> ShardLoadSample {
        let is_last = |it: &&LoadWindow| (WINDOW..=2 * WINDOW).contains(&now.since(it.began));
        let Some(window) = [&self.open, &self.closed].into_iter().find(is_last) else {
            return ShardLoadSample::default();
        };
        let mut hot: Vec<_> = window.sampled.iter().filter(|(_, count)| **count > 1).collect();
        hot.sort_by_key(|(_, count)| Reverse(**count));
        let entity = |(to, count): (&EntityAddress, &u64)| HotEntitySample {
            entity: show(to),
            per_second: count * SAMPLED_EVERY / WINDOW.as_secs(),
        };
        let hot = hot.into_iter().take(HOT_MAX).map(entity).collect();
        ShardLoadSample { per_second: window.count.div_ceil(WINDOW.as_secs()), hot }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hottest_entity_is_found_among_many_and_forgotten_later() {
        let (mut meter, at) = (LoadMeter::default(), |millis: u64| Time((9_000 + millis) * 1_000));
        for millis in 0..6_000_u64 {
            let key = if millis % 4 == 0 { vec![] } else { millis.to_be_bytes().to_vec() };
            meter.count(&EntityAddress { kind: 1, key }, at(millis));
        }
        let load = meter.report(at(6_000), |it| it.key.len().to_string());
        assert_eq!((load.per_second, load.hot.len(), &*load.hot[0].entity), (1_000, 1, "0"));
        assert!((200..=250).contains(&load.hot[0].per_second), "{load:?}");
        assert_eq!(meter.report(at(16_000), |_| String::new()), ShardLoadSample::default());
    }
}
