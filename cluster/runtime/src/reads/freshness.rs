//! Freshness of replicas: what the leader of a shard has said of its last record, and when.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use cluster::operator::ReadState;
use cluster::slots::ShardId;
use entity::Time;
use tasks::{Moment, Shared};

use super::consistency::Reads;
use crate::calls::ask_directly;
use crate::router::Router;

/// Interval between polls of a leader.
const PERIOD: Duration = Duration::from_millis(250);

/// Time without reads after which a leader is asked no more.
const IDLE_MAX: Duration = Duration::from_secs(30);

/// Answers that are kept of a shard. A replica that is behind all of them is dated by the time of day.
const ANSWERS_MAX: usize = 64;

/// Polls leaders for the time of their last record, to bound the staleness of replicas. Clones share state.
#[derive(Clone, Default)]
pub(super) struct Freshness(Arc<Shared<BTreeMap<ShardId, ShardFreshness>>>);

pub(super) struct ShardFreshness {
    /// Oldest first, each of another record.
    answers: VecDeque<FreshnessSample>,
    /// Whether the last poll was unanswered.
    pub(super) is_leaderless: bool,
    read_at: Moment,
}

#[derive(Clone, Copy)]
struct FreshnessSample {
    /// Time of the last record.
    time: Time,
    /// When the first answer with this time came: the record had committed by then.
    known: Moment,
    /// When the last poll with this answer was sent: no later record had committed by then.
    asked: Moment,
}

impl Freshness {
    /// Calls a closure with the state of a shard, and starts polling its leader.
    pub(super) fn of<R>(
        &self,
        router: &Router,
        shard: ShardId,
        look: impl FnOnce(&ShardFreshness) -> R,
    ) -> R {
        let context = router.peers().context();
        let read_at = context.now();
        let (found, is_new) = self.0.with(|all| {
            let is_new = !all.contains_key(&shard);
            let new = ShardFreshness { answers: VecDeque::new(), is_leaderless: false, read_at };
            let polled = all.entry(shard).or_insert(new);
            polled.read_at = read_at;
            (look(polled), is_new)
        });
        if is_new {
            context.spawn(self.clone().poll(router.clone(), shard));
        }
        found
    }

    /// Whether a shard has had no record since the one of this time. Asks its leader, unless its last answer says otherwise.
    pub(super) async fn is_last_record(&self, router: &Router, shard: ShardId, time: Time) -> bool {
        let is_quiet =
            |it: &ShardFreshness| it.answers.back().is_some_and(|last| last.time == time);
        let asking = Reads::outside(ask_directly(router, &shard, &ReadState {}));
        self.of(router, shard, is_quiet) && asking.await.is_some_and(|it| it.time == time)
    }

    async fn poll(self, router: Router, shard: ShardId) {
        let context = router.peers().context();
        loop {
            let asked = context.now();
            let state = ask_directly(&router, &shard, &ReadState {}).await;
            let known = context.now();
            let is_idle = self.0.with(|all| {
                let polled = all.get_mut(&shard).expect("only this task removes it");
                polled.note(state.map(|it| FreshnessSample { time: it.time, known, asked }));
                known - polled.read_at > IDLE_MAX && all.remove(&shard).is_some()
            });
            if is_idle {
                return;
            }
            context.sleep(PERIOD).await;
        }
    }
}

impl ShardFreshness {
    fn note(&mut self, answer: Option<FreshnessSample>) {
        self.is_leaderless = answer.is_none();
        let Some(answer) = answer else { return };
        match self.answers.back_mut() {
            Some(last) if last.time == answer.time => last.asked = answer.asked,
            Some(_) | None => self.answers.push_back(answer),
        }
        if self.answers.len() > ANSWERS_MAX {
            self.answers.pop_front();
        }
    }

    /// A moment before which every commit is in a replica whose last record has this time.
    pub(super) fn complete_until(&self, time: Time) -> Option<Moment> {
        let is_applied = |it: &&FreshnessSample| it.time <= time || probe::mutant!(AgeUnderstated);
        self.answers.iter().rfind(is_applied).map(|it| it.asked)
    }

    /// A moment by which all records of such a replica had committed, if one before now is known.
    pub(super) fn committed_by(&self, time: Time) -> Option<Moment> {
        self.answers.iter().find(|it| it.time >= time).map(|it| it.known)
    }
}
