//! Size of a shard, counted over several turns of the placement loop. A sample would miss a single huge entity.

use std::ops::Range;
use std::time::Duration;

use cluster::operator::{MeasureSlot, Measured};
use entity::Key;
use tasks::NodeContext;

/// Time after which a turn reads no further page.
const TURN: Duration = Duration::from_millis(250);

/// The rows that were counted so far.
#[derive(Default)]
pub(super) struct ShardSizeCounter {
    next: Vec<u8>,
    bytes: u64,
}

impl ShardSizeCounter {
    /// Counts on, and returns whether the rows of some slots are known to have at most `bytes_max`. None if that
    /// takes another turn.
    pub(super) async fn fits<F: Future<Output = Option<Measured>>>(
        &mut self,
        context: &NodeContext,
        slots: Range<u16>,
        bytes_max: u64,
        measure: impl Fn(MeasureSlot) -> F,
    ) -> Option<bool> {
        let until = context.now() + TURN;
        while self.bytes <= bytes_max {
            if context.now() >= until {
                return None;
            }
            let from = self.next.clone().max(slots.start.to_bytes());
            let Some(page) = measure(MeasureSlot { from, end: slots.end }).await else { break };
            let Some(slot) = page.slot else { return Some(true) };
            self.next = page.next.unwrap_or_else(|| (slot + 1).to_bytes());
            self.bytes += page.bytes;
        }
        Some(false)
    }
}

#[cfg(test)]
mod tests {
    use tasks::ClockDrift;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_huge_entity_counts_in_full_and_no_turn_is_long() {
        let context = &NodeContext::new(1, ClockDrift::default());
        // Each slot has one byte, but slot 90 has a hundred pages of 1,000.
        let measure = |MeasureSlot { from, end }| async move {
            context.sleep(TURN / 10).await;
            let (slot, page) = (u16::from_bytes(&from[..2])?, from.get(2).map_or(0, |it| *it));
            let next = (slot == 90 && page < 99).then(|| vec![from[0], from[1], page + 1]);
            let bytes = if slot == 90 { 1_000 } else { 1 };
            Some(Measured { slot: (slot < end).then_some(slot), bytes, next })
        };
        for (bytes_max, expected) in [(100_089, true), (100_088, false)] {
            let (mut size, mut fits) = (ShardSizeCounter::default(), None);
            while fits.is_none() {
                let began = context.now();
                fits = size.fits(context, 10..100, bytes_max, measure).await;
                assert!(context.now() - began < 2 * TURN);
            }
            assert_eq!(fits, Some(expected), "{bytes_max}");
        }
    }
}
