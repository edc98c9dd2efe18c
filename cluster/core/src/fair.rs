//! Self-clocked fair queuing: flows take turns according to the cost of their work, and each flow is FIFO.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The cost of an item apart from what is [charged](FairQueue::charge) for it.
pub(crate) const ITEM_COST: Duration = Duration::from_micros(10);

/// A virtual time, and a sequence number that breaks ties.
type FairQueueTag = (Duration, u64);

/// Items that wait, by flow.
#[derive(Debug)]
pub struct FairQueue<F, T> {
    /// A flow stays until its next turn also when it is empty, so a short pause does not clear its debt.
    flows: BTreeMap<F, (FairQueueTag, VecDeque<T>)>,
    turns: BTreeMap<FairQueueTag, F>,
    now: Duration,
    sequence: u64,
    len: usize,
}

impl<F, T> Default for FairQueue<F, T> {
    fn default() -> Self {
        let (flows, turns) = Default::default();
        Self { flows, turns, now: Duration::ZERO, sequence: 0, len: 0 }
    }
}

impl<F: Copy + Ord, T> FairQueue<F, T> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The items of a flow, the oldest first.
    pub fn of(&self, flow: F) -> Option<&VecDeque<T>> {
        self.flows.get(&flow).map(|it| &it.1)
    }

    /// Adds an item behind the others of its flow.
    pub fn push(&mut self, flow: F, item: T) {
        let (_, items) = self.flows.entry(flow).or_insert_with(|| {
            self.sequence += 1;
            // The tag is later than now, or a stream of new flows could stall the virtual time.
            let tag = (self.now + ITEM_COST, self.sequence);
            self.turns.insert(tag, flow);
            (tag, VecDeque::new())
        });
        items.push_back(item);
        self.len += 1;
    }

    /// Takes the next item among the flows that `may_go`.
    pub fn pop(&mut self, may_go: impl Fn(F) -> bool) -> Option<(F, T)> {
        loop {
            let (&tag, &flow) = self.turns.iter().find(|it| may_go(*it.1))?;
            if let Some(item) = self.flows.get_mut(&flow)?.1.pop_front() {
                (self.now, self.len) = (self.now.max(tag.0), self.len - 1);
                self.charge(flow, ITEM_COST);
                return Some((flow, item));
            }
            self.turns.remove(&tag);
            self.flows.remove(&flow);
        }
    }

    /// Delays the next turn of a flow by the cost of one of its items.
    pub fn charge(&mut self, flow: F, cost: Duration) {
        if self.flows.len() > 1
            && let Some((tag, _)) = self.flows.get_mut(&flow)
        {
            self.turns.remove(tag);
            self.sequence += 1;
            *tag = (tag.0.max(self.now) + cost, self.sequence);
            self.turns.insert(*tag, flow);
        }
    }

    /// Removes the oldest items of each flow for as long as they are `stale`.
    pub fn shed(&mut self, is_stale: impl Fn(&T) -> bool) {
        for (_, items) in self.flows.values_mut() {
            while items.pop_front_if(|it| is_stale(it)).is_some() {
                self.len -= 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flows_share_by_cost_and_keep_their_order() {
        let (mut queue, mut served) = (FairQueue::default(), [0_u32; 2]);
        (0..2).for_each(|flow| (0..1_000).for_each(|item| queue.push(flow, item)));
        for _ in 0..110 {
            let (flow, item) = queue.pop(|_| true).unwrap();
            assert_eq!(item, served[flow]);
            served[flow] += 1;
            queue.charge(flow, [ITEM_COST * 9, Duration::ZERO][flow]);
        }
        assert_eq!((served, queue.len()), ([10, 100], 1_890));
    }

    #[test]
    fn a_stream_of_new_flows_starves_nobody_and_is_forgotten() {
        let mut queue = FairQueue::default();
        for flow in [0, 0, 1] {
            queue.push(flow, ());
        }
        queue.charge(0, ITEM_COST * 20);
        for flow in 2..100 {
            queue.push(flow, ());
            queue.pop(|_| true);
        }
        assert!(queue.of(0).is_none() && queue.flows.len() < 10, "{queue:?}");
    }
}
