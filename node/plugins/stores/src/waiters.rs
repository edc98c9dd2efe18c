//! Blocked calls of one partition on one node. Those for a key are woken in the order in which they have blocked.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use stores::stores::api::Signal;
use tokio::time::Instant;

use crate::lane::LaneJob;

/// What a job has while its call is blocked, or tries again.
pub(crate) struct BlockedCall {
    /// Its place in the order.
    pub(crate) number: u64,
    pub(crate) marks: Vec<u64>,
    pub(crate) until: Option<Instant>,
    pub(crate) _counted: Arc<()>,
}

/// The jobs that wait for a signal.
#[derive(Default)]
pub(crate) struct BlockedCalls {
    parked: BTreeMap<u64, LaneJob>,
    by_mark: BTreeSet<(u64, u64)>,
    by_time: BTreeSet<(Instant, u64)>,
}

impl BlockedCalls {
    pub(crate) fn is_empty(&self) -> bool {
        self.parked.is_empty()
    }

    pub(crate) fn park(&mut self, job: LaneJob) {
        let BlockedCall { number, marks, until, .. } =
            job.wait.as_ref().expect("only blocked jobs wait");
        self.by_mark.extend(marks.iter().map(|it| (*it, *number)));
        self.by_time.extend(until.map(|it| (it, *number)));
        self.parked.insert(*number, job);
    }

    /// Takes out the jobs that signals are for, in their order.
    pub(crate) fn wake(&mut self, signals: &[Signal]) -> Vec<LaneJob> {
        let mut woken = BTreeMap::new();
        for Signal { mark, count } in signals {
            let marks = if *mark == Signal::ALL.mark {
                (0, 0)..=(u64::MAX, u64::MAX)
            } else {
                (*mark, 0)..=(*mark, u64::MAX)
            };
            let waiting = self.by_mark.range(marks).take((*count).try_into().unwrap_or(usize::MAX));
            for number in waiting.map(|it| it.1).collect::<Vec<_>>() {
                woken.extend(self.take(number).map(|it| (number, it)));
            }
        }
        woken.into_values().collect()
    }

    /// When the first timeout is.
    pub(crate) fn next_timeout(&self) -> Option<Instant> {
        self.by_time.first().map(|it| it.0)
    }

    /// Takes out a job whose timeout has passed.
    pub(crate) fn take_timed_out(&mut self, now: Instant) -> Option<LaneJob> {
        self.take(self.by_time.first().filter(|it| it.0 <= now)?.1)
    }

    /// Drops the jobs whose clients have gone.
    pub(crate) fn drop_abandoned(&mut self) {
        let abandoned = self.parked.iter().filter(|it| it.1.is_abandoned()).map(|it| *it.0);
        for number in abandoned.collect::<Vec<_>>() {
            self.take(number);
        }
    }

    fn take(&mut self, number: u64) -> Option<LaneJob> {
        let job = self.parked.remove(&number)?;
        let BlockedCall { marks, until, .. } = job.wait.as_ref()?;
        for mark in marks {
            self.by_mark.remove(&(*mark, number));
        }
        until.inspect(|it| _ = self.by_time.remove(&(*it, number)));
        Some(job)
    }
}
