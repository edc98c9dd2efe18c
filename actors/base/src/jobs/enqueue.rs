//! Enqueueing: a job gets its number, and waits for its time or for a worker.

use std::time::Duration;

use entity::{Handle, Time};

use crate::jobs::api::{
    ENQUEUED_MAX, Enqueue, EnqueueError, Enqueued, EnqueuedJob, JobId, NewJob, NoteQueue,
    QueueOwnerId, Start, Unique,
};
use crate::jobs::due::GATHERED;
use crate::jobs::partition::{
    Attempts, Cx, Job, Jobs, Partition, Purged, UniqueJob, Uniques, UniquesDue, Waiting, WaitingJob,
};
use crate::jobs::pieces::claim_pieces;

impl Handle<Enqueue> for Partition {
    fn handle(&mut self, enqueue: Enqueue, cx: &mut Cx<'_>) -> Result<Enqueued, EnqueueError> {
        let count = enqueue.jobs.len();
        if !(1..=ENQUEUED_MAX).contains(&count) {
            return Err(EnqueueError::Count { count: count as u64 });
        }
        enqueue.jobs.iter().try_for_each(NewJob::check)?;
        if !self.is_open(cx) {
            return Err(EnqueueError::Unknown);
        }

        let was = self.takeable(cx);
        if self.sequence == 0 && cx.key().queue().account().is_none() {
            let queue = cx.key().queue().clone();
            cx.send(&QueueOwnerId::SYSTEM, &NoteQueue { queue });
        }
        let jobs = enqueue.jobs.into_iter().map(|it| self.enqueue(it, cx)).collect();
        self.announce(was, cx);
        Ok(Enqueued { jobs })
    }
}

impl Partition {
    fn enqueue(&mut self, new: NewJob, cx: &mut Cx<'_>) -> EnqueuedJob {
        if let Some(first) = first_of(&new, cx) {
            return first;
        }
        self.sequence += 1;
        let (id, sequence) = (new.id, self.sequence);
        if let Some(unique) = &new.unique {
            self.reserve(unique, id, cx);
        }
        let start = self.starts_at(new.start, cx.now());
        let NewJob { payload, priority, group, source, .. } = new;
        let unique = new.unique.map(|it| it.key);
        let enqueued_at = cx.now();
        let job = Job { payload, priority, group, unique, sequence, enqueued_at, source };
        self.jobs_from = self.jobs_from.min(id);
        cx.put::<Jobs>(&id, &job);
        claim_pieces(id, &job.payload, cx);
        if start > cx.now() {
            self.delay(id, Attempts::default(), start, cx);
        } else {
            self.offer(id, &job, cx);
        }
        if let Some(seconds) = self.settings.retention_seconds {
            self.schedule_wake_up(enqueued_at + Duration::from_secs(seconds.into()) + GATHERED, cx);
        }
        EnqueuedJob { job: id, sequence, is_duplicate: false }
    }

    fn starts_at(&self, start: Start, now: Time) -> Time {
        let after = |seconds: u32| now + Duration::from_secs(seconds.into());
        match start {
            Start::Usual => after(self.settings.delay_seconds),
            Start::After(seconds) => after(seconds),
            Start::At(time) => time.max(now),
        }
    }

    /// Lets a job wait for its time.
    pub(super) fn delay(&mut self, id: JobId, past: Attempts, until: Time, cx: &mut Cx<'_>) {
        self.counts.delayed += 1;
        cx.put::<Waiting>(&id, &WaitingJob { past, until: Some(until) });
        self.set_due(id, until, cx);
    }

    fn reserve(&mut self, unique: &Unique, job: JobId, cx: &mut Cx<'_>) {
        if let Some(before) = cx.get::<Uniques>(&unique.key) {
            cx.remove::<UniquesDue>(&(before.until, unique.key.clone()));
        }
        let until = cx.now() + Duration::from_secs(unique.seconds.into());
        let row = UniqueJob { job, sequence: self.sequence, until };
        cx.put::<Uniques>(&unique.key, &row);
        self.forget_key_at(unique.key.clone(), until, cx);
    }

    /// Schedules the removal of a deduplication key, or of the key of a take.
    pub(super) fn forget_key_at(&mut self, key: String, until: Time, cx: &mut Cx<'_>) {
        self.uniques_from = self.uniques_from.min(until);
        cx.put::<UniquesDue>(&(until, key), &());
        self.schedule_wake_up(until + GATHERED, cx);
    }
}

/// The job that a new one is a duplicate of.
fn first_of(new: &NewJob, cx: &Cx<'_>) -> Option<EnqueuedJob> {
    let first = |job, sequence| EnqueuedJob { job, sequence, is_duplicate: true };
    if let Some(job) = cx.get::<Jobs>(&new.id) {
        return Some(first(new.id, job.sequence));
    }
    let found = cx.get::<Uniques>(&new.unique.as_ref()?.key)?;
    let is_valid =
        cx.now() < found.until && cx.get::<Purged>(&()).is_none_or(|it| it < found.sequence);
    is_valid.then(|| first(found.job, found.sequence))
}
