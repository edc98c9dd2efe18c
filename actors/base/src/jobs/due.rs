//! Timers of a partition: delays, leases, deduplication windows and retention.
//!
//! There is one wake-up for the earliest of them, not one for each job.

use std::time::Duration;

use entity::{Handle, Never, Time};

use crate::jobs::api::{JobId, Look};
use crate::jobs::endings::JobState;
use crate::jobs::partition::{
    Attempts, Cx, Due, Jobs, Partition, Purged, Running, RunningJob, Uniques, UniquesDue,
};
use crate::jobs::repeats::{TAKE_PREFIX, Takes};

/// Most windows of deduplication keys that one [`Look`] ends.
const UNIQUES_MAX: usize = 100;

/// Most jobs that one [`Look`] deletes because of their age. It has to read them whole.
const AGED_MAX: usize = 20;

/// Least time between two looks of a busy partition: jobs that are due one after the other share a record.
const PACE: Duration = Duration::from_millis(5);

/// A time that is not further away is waited for in one go.
const NEAR: Duration = Duration::from_secs(2);

/// Ended windows of deduplication keys, and jobs past their retention, are removed together: they do no harm.
pub(super) const GATHERED: Duration = Duration::from_secs(10);

impl Handle<Look> for Partition {
    fn handle(&mut self, _: Look, cx: &mut Cx<'_>) -> Result<(), Never> {
        let was = self.takeable(cx);
        self.looks_at = self.looks_at.filter(|it| *it > cx.now());
        self.handle_due(cx);
        self.forget_uniques(cx);
        self.delete_aged(cx);
        self.sweep_on(cx);
        self.announce(was, cx);
        if let Some(next) = self.next_due(cx) {
            self.schedule_wake_up(next.max(cx.now() + PACE), cx);
        }
        Ok(())
    }
}

impl Partition {
    /// Looks at a time, at the latest.
    ///
    /// Wake-ups are never cancelled. So one for a time far away only leads half the way there: however many jobs come,
    /// each due before the others, few wake-ups wait.
    pub(super) fn schedule_wake_up(&mut self, due: Time, cx: &mut Cx<'_>) {
        if self.looks_at.is_some_and(|it| it <= due) {
            return;
        }
        let left = due.since(cx.now());
        let at = if left > NEAR { cx.now() + left / 2 } else { due };
        self.looks_at = Some(at);
        cx.wake_at(at, &Look {});
    }

    /// Looks at a job at a time.
    pub(super) fn set_due(&mut self, id: JobId, at: Time, cx: &mut Cx<'_>) {
        self.due_from = self.due_from.min(at);
        cx.put::<Due>(&(at, id), &());
        self.schedule_wake_up(at, cx);
    }

    fn handle_due(&mut self, cx: &mut Cx<'_>) {
        let limit = self.moved_max();
        let rows = cx.scan::<Due>(&(self.due_from, JobId::MIN), limit);
        self.due_from = behind(&rows, limit, Time::MAX, |it| it.0);
        for ((at, id), ()) in rows {
            if at > cx.now() {
                self.due_from = self.due_from.min(at);
                return;
            }
            cx.remove::<Due>(&(at, id));
            match self.find(id, cx) {
                JobState::Running(running) if running.until > cx.now() => {
                    let until = running.until;
                    cx.put::<Running>(&id, &RunningJob { due_at: until, ..running });
                    self.set_due(id, until, cx);
                }
                JobState::Running(running) => self.expire(id, running, cx),
                JobState::Delayed(waiting) => {
                    let job = cx.get::<Jobs>(&id).expect("a delayed job is there");
                    self.undelay(id, &waiting, cx);
                    if waiting.past == Attempts::default() {
                        self.offer(id, &job, cx);
                    } else {
                        self.requeue(id, &job, waiting.past, cx);
                    }
                }
                JobState::Queued(_) | JobState::Dead(_) => {
                    unreachable!("only what waits for a time is due")
                }
            }
        }
    }

    fn forget_uniques(&mut self, cx: &mut Cx<'_>) {
        let rows = cx.scan::<UniquesDue>(&(self.uniques_from, String::new()), UNIQUES_MAX);
        let had_keys = !rows.is_empty();
        self.uniques_from = behind(&rows, UNIQUES_MAX, Time::MAX, |it| it.0);
        for ((until, key), ()) in rows {
            if until > cx.now() {
                self.uniques_from = self.uniques_from.min(until);
                return;
            }
            cx.remove::<UniquesDue>(&(until, key.clone()));
            cx.remove::<Uniques>(&key);
            if key.starts_with(TAKE_PREFIX) {
                cx.remove::<Takes>(&key);
            }
        }
        if had_keys && self.uniques_from == Time::MAX && cx.get::<Purged>(&()).is_some() {
            cx.remove::<Purged>(&());
        }
    }

    fn delete_aged(&mut self, cx: &mut Cx<'_>) {
        let Some(retention) = self.retention() else { return };
        let rows = cx.scan::<Jobs>(&self.jobs_from, AGED_MAX);
        self.jobs_from = behind(&rows, AGED_MAX, JobId::MAX, |it| *it);
        for (id, job) in rows {
            if job.enqueued_at + retention > cx.now() {
                self.jobs_from = self.jobs_from.min(id);
                return;
            }
            self.delete(id, &job, cx);
        }
    }

    fn retention(&self) -> Option<Duration> {
        self.settings.retention_seconds.map(|it| Duration::from_secs(it.into()))
    }

    /// When there is something to do next.
    fn next_due(&self, cx: &Cx<'_>) -> Option<Time> {
        let job = cx.scan::<Due>(&(self.due_from, JobId::MIN), 1).pop();
        let unique = cx.scan::<UniquesDue>(&(self.uniques_from, String::new()), 1).pop();
        let aged = self.retention().and_then(|retention| {
            let (_, job) = cx.scan::<Jobs>(&self.jobs_from, 1).pop()?;
            Some(job.enqueued_at + retention + GATHERED)
        });
        let job = job.map(|((at, _), ())| at);
        let unique = unique.map(|((until, _), ())| until + GATHERED);
        let sweep = self.sweep.as_ref().map(|_| cx.now());
        [job, unique, aged, sweep].into_iter().flatten().min()
    }
}

/// Where a table begins when all of `rows` are removed from its front; `end` if it has no others.
///
/// It follows from the rows, not from the time: a handler that reads elsewhere each time it runs again never ends.
fn behind<K, R, B>(rows: &[(K, R)], limit: usize, end: B, begin: impl Fn(&K) -> B) -> B {
    rows.last().filter(|_| rows.len() == limit).map_or(end, |(key, _)| begin(key))
}
