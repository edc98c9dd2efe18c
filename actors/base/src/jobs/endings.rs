//! Endings of jobs: completion, retry, cancellation, dead letters, and handover to other queues.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::jobs::leases::check_leases;
use crate::jobs::new_job::{NewJob, Start};
use crate::jobs::partition::{
    Attempts, Blocked, Cx, Dead, DeadJob, Due, Events, GATHERED, Groups, Job, Jobs, Partition,
    Running, RunningJob, Waiting, WaitingJob,
};
use crate::jobs::pieces::release_pieces;
use crate::jobs::queue::QueueId;
use crate::jobs::types::{
    ERROR_BYTES_MAX, Ending, Enqueue, EnqueueError, Enqueued, FailedAttempt, Finish, Finished,
    FinishedJob, JobError, JobId, LeaseError, QueueEvent,
};

/// Error text of a job whose lease has expired.
const LEASE_ENDED: &str = "the lease ended: the worker is gone, or did not extend it in time";

/// Most jobs of which one command moves all that is known: its effects have to fit into half a record.
const MOVED_MAX: usize = 40;

/// Most jobs per command when their payloads move too, each with a copy that may come back.
const SENT_MAX: usize = 4;

/// State of a job in its partition.
pub(super) enum JobState {
    /// Ready or blocked, with its attempts so far.
    Queued(Attempts),
    /// It waits for its time.
    Delayed(WaitingJob),
    Running(RunningJob),
    Dead(DeadJob),
}

#[handlers(endings)]
impl Partition {
    #[command(4, frees_space)]
    fn handle_finish(&mut self, finish: Finish, cx: &mut Context) -> Result<Finished, LeaseError> {
        check_leases(finish.jobs.len(), finish.jobs.iter().map(|it| &it.checkpoint))?;

        let was = self.takeable(cx);
        let counted = finish.jobs.into_iter().map(|it| self.finish(it, cx)).collect();
        self.announce(was, cx);
        Ok(Finished { counted })
    }

    /// Cancels a job. One that runs ends when its worker says so, or its lease does; a dead letter is discarded.
    #[command(6, frees_space)]
    fn cancel_job(&mut self, cx: &mut Context, job: JobId) -> Result<(), JobError> {
        let id = job;
        let job = cx.get::<Jobs>(&id).ok_or(JobError::Unknown)?;
        if let Some(running) = cx.get::<Running>(&id) {
            cx.put::<Running>(&id, &RunningJob { is_cancelled: true, ..running });
            cx.append::<Events>(&QueueEvent::Cancelled(id));
            return Ok(());
        }
        let was = self.takeable(cx);
        self.delete(id, &job, cx);
        self.announce(was, cx);
        Ok(())
    }

    /// Makes a dead letter a job again, with all its attempts.
    #[command(7)]
    fn retry_job(&mut self, cx: &mut Context, job: JobId) -> Result<(), JobError> {
        let id = job;
        let job = cx.get::<Jobs>(&id).ok_or(JobError::Unknown)?;
        let dead = cx.get::<Dead>(&id).ok_or(JobError::Alive)?;

        let was = self.takeable(cx);
        self.revive(id, &job, dead, cx);
        self.announce(was, cx);
        Ok(())
    }

    /// Enqueues a dead letter of another queue, ready at once. Its attempts go on counting.
    #[command(13)]
    fn take_over(
        &mut self,
        cx: &mut Context,
        /// The job, with its source.
        job: NewJob,
        /// Its attempts so far.
        attempts: u32,
    ) -> Result<Enqueued, EnqueueError> {
        let (id, has_source) = (job.id, job.source.is_some());
        let jobs = vec![NewJob { start: Start::After(0), ..job }];
        let enqueued = self.handle(Enqueue { jobs }, cx)?;
        if has_source && !enqueued.jobs[0].is_duplicate {
            let past = Attempts { count: attempts, ..Attempts::default() };
            cx.put::<Waiting>(&id, &WaitingJob { past, until: None });
        }
        Ok(enqueued)
    }

    /// Takes back a job that was handed over to a queue that does not exist any more. A partition tells itself so.
    #[command(12, frees_space)]
    fn take_back(
        &mut self,
        cx: &mut Context,
        id: JobId,
        /// The job as it was.
        job: Job,
        /// The history of its attempts, if it is a dead letter. Otherwise it waits again.
        past: Option<Attempts>,
    ) {
        // This queue was deleted with all its jobs.
        if !self.is_open(cx) {
            release_pieces(id, &job.payload, cx);
            return;
        }
        // The sender has enqueued the job again.
        if cx.get::<Jobs>(&id).is_some() {
            return;
        }
        let was = self.takeable(cx);
        self.jobs_from = self.jobs_from.min(id);
        cx.put::<Jobs>(&id, &job);
        match past {
            Some(past) => {
                let error = past.error.as_deref().unwrap_or_default();
                let error = format!("there is no queue for dead letters any more; {error}");
                self.bury(id, failed(past, error), cx);
            }
            None => self.offer(id, &job, cx),
        }
        if let Some(seconds) = self.settings.retention_seconds {
            self.schedule_wake_up(
                job.enqueued_at + Duration::from_secs(seconds.into()) + GATHERED,
                cx,
            );
        }
        self.announce(was, cx);
    }
}

impl Partition {
    /// Yields whether the report counted.
    fn finish(&mut self, it: FinishedJob, cx: &mut Cx<'_>) -> bool {
        let id = it.lease.job;
        let Some(job) = cx.get::<Jobs>(&id) else { return false };
        let Some(mut running) = Self::running(it.lease, cx) else {
            return it.ending == Ending::Done && self.finish_late(it.lease.fence, id, &job, cx);
        };
        running.past.checkpoint = it.checkpoint.or(running.past.checkpoint);
        if it.ending == Ending::Done || running.is_cancelled {
            self.counts.done += u64::from(it.ending == Ending::Done);
            self.delete(id, &job, cx);
            return true;
        }
        let mut past = self.stop(id, running, cx);
        match it.ending {
            Ending::Done => unreachable!("see above"),
            Ending::Returned => {
                past.count -= 1;
                self.requeue(id, &job, past, cx);
            }
            Ending::Permanent(error) => self.give_up(id, &job, failed(past, error), cx),
            Ending::Failed(FailedAttempt { error, retry_seconds }) => {
                self.counts.failed += 1;
                let past = failed(past, error);
                if self.is_last(past.count) {
                    self.give_up(id, &job, past, cx);
                    return true;
                }
                let pause = match retry_seconds {
                    Some(seconds) => Duration::from_secs(seconds.into()),
                    None => self.settings.backoff.after(past.count, cx.entropy()),
                };
                // Its group goes on waiting for it: the order of the group is a promise.
                self.delay(id, past, cx.now() + pause, cx);
            }
        }
        true
    }

    /// The lease had ended, but no other was given since: what is done need not be done again.
    fn finish_late(&mut self, fence: u64, id: JobId, job: &Job, cx: &mut Cx<'_>) -> bool {
        let past = match self.find(id, cx) {
            JobState::Queued(past) => past,
            JobState::Delayed(waiting) => waiting.past,
            JobState::Dead(dead) => dead.past,
            JobState::Running(_) => return false,
        };
        if past.fence != fence {
            return false;
        }
        self.counts.done += 1;
        self.delete(id, job, cx);
        true
    }

    /// How many jobs one command may end or offer again.
    pub(super) fn moved_max(&self) -> usize {
        if self.settings.dead_letters.is_some() { SENT_MAX } else { MOVED_MAX }
    }

    /// A lease has ended without a report.
    pub(super) fn expire(&mut self, id: JobId, running: RunningJob, cx: &mut Cx<'_>) {
        let job = cx.get::<Jobs>(&id).expect("a running job is there");
        if running.is_cancelled {
            self.delete(id, &job, cx);
            return;
        }
        self.counts.failed += 1;
        let mut past = failed(self.stop(id, running, cx), LEASE_ENDED.to_owned());
        if probe::mutant!(CrashUncounted) {
            past.count -= 1;
        }
        if self.is_last(past.count) {
            self.give_up(id, &job, past, cx);
        } else {
            self.requeue(id, &job, past, cx);
        }
    }

    /// Ends a lease. The job is nowhere then, and still has its place in its group.
    fn stop(&mut self, id: JobId, running: RunningJob, cx: &mut Cx<'_>) -> Attempts {
        self.counts.running -= 1;
        cx.remove::<Running>(&id);
        cx.remove::<Due>(&(running.due_at, id));
        running.past
    }

    /// Offers a job again that had a place in its group.
    pub(super) fn requeue(&mut self, id: JobId, job: &Job, past: Attempts, cx: &mut Cx<'_>) {
        Self::count_in_group(job, cx, |it| it.running -= 1);
        cx.put::<Waiting>(&id, &WaitingJob { past, until: None });
        self.offer(id, job, cx);
    }

    /// Makes a job that had a place in its group a dead letter, here or in another queue.
    fn give_up(&mut self, id: JobId, job: &Job, past: Attempts, cx: &mut Cx<'_>) {
        Self::count_in_group(job, cx, |it| it.running -= 1);
        self.follow(job, cx);
        match self.settings.dead_letters.clone() {
            Some(queue) => Self::send_to(&queue, id, job, Some(past), cx),
            None => self.bury(id, past, cx),
        }
    }

    /// Keeps a job as a dead letter of this queue.
    fn bury(&mut self, id: JobId, past: Attempts, cx: &mut Cx<'_>) {
        self.counts.dead += 1;
        cx.put::<Dead>(&id, &DeadJob { past, since: cx.now() });
    }

    /// Makes a dead letter a job again.
    pub(super) fn revive(&mut self, id: JobId, job: &Job, dead: DeadJob, cx: &mut Cx<'_>) {
        self.counts.dead -= 1;
        cx.remove::<Dead>(&id);
        let past = Attempts { count: 0, ..dead.past };
        cx.put::<Waiting>(&id, &WaitingJob { past, until: None });
        self.offer(id, job, cx);
    }

    /// Finds a job that is there. Tables that the counts know to be empty are not read.
    pub(super) fn find(&self, id: JobId, cx: &Cx<'_>) -> JobState {
        if self.counts.running > 0
            && let Some(running) = cx.get::<Running>(&id)
        {
            return JobState::Running(running);
        }
        if self.counts.dead > 0
            && let Some(dead) = cx.get::<Dead>(&id)
        {
            return JobState::Dead(dead);
        }
        match cx.get::<Waiting>(&id) {
            None => JobState::Queued(Attempts::default()),
            Some(WaitingJob { past, until: None }) => JobState::Queued(past),
            Some(waiting) => JobState::Delayed(waiting),
        }
    }

    /// Deletes a job for good, wherever it is.
    pub(super) fn delete(&mut self, id: JobId, job: &Job, cx: &mut Cx<'_>) {
        self.withdraw(id, job, cx);
        cx.remove::<Jobs>(&id);
        release_pieces(id, &job.payload, cx);
    }

    /// Takes a job away from wherever it is. Only its row in [`Jobs`] is left.
    pub(super) fn withdraw(&mut self, id: JobId, job: &Job, cx: &mut Cx<'_>) {
        match self.find(id, cx) {
            JobState::Running(running) => {
                self.stop(id, running, cx);
                Self::count_in_group(job, cx, |it| it.running -= 1);
            }
            JobState::Dead(_) => {
                self.counts.dead -= 1;
                return cx.remove::<Dead>(&id);
            }
            JobState::Delayed(waiting) => {
                self.undelay(id, &waiting, cx);
                if waiting.past.count > 0 {
                    Self::count_in_group(job, cx, |it| it.running -= 1);
                }
            }
            JobState::Queued(past) => {
                if past != Attempts::default() {
                    cx.remove::<Waiting>(&id);
                }
                self.dequeue(job, cx);
            }
        }
        self.follow(job, cx);
    }

    /// Removes a job from those that wait for their time.
    pub(super) fn undelay(&mut self, id: JobId, waiting: &WaitingJob, cx: &mut Cx<'_>) {
        self.counts.delayed -= 1;
        cx.remove::<Waiting>(&id);
        if let Some(until) = waiting.until {
            cx.remove::<Due>(&(until, id));
        }
    }

    /// Removes a job from those that are ready or blocked.
    pub(super) fn dequeue(&mut self, job: &Job, cx: &mut Cx<'_>) {
        if let Some(name) = &job.group {
            let place = (name.clone(), job.sequence);
            if cx.get::<Blocked>(&place).is_some() {
                let mut group = cx.get::<Groups>(name).expect("it has a job");
                self.unblock(name, job.sequence, &mut group, cx);
                return cx.put::<Groups>(name, &group);
            }
        }
        Self::count_in_group(job, cx, |it| it.ready -= 1);
        self.remove_ready(job.priority, job.sequence, cx);
    }
}

/// The attempts at a job, after the last one has failed.
pub(super) fn failed(past: Attempts, mut error: String) -> Attempts {
    error.truncate(error.floor_char_boundary(ERROR_BYTES_MAX));
    Attempts { error: Some(error), ..past }
}

// Handover of jobs to other queues: dead letters, and jobs that are moved. A job comes back if the other queue was
// deleted.

impl Partition {
    /// Hands a job over to another queue. With a `past` it is a dead letter, and stays one if it comes back.
    pub(super) fn send_to(
        queue: &QueueId,
        id: JobId,
        job: &Job,
        past: Option<Attempts>,
        cx: &mut Cx<'_>,
    ) {
        cx.remove::<Jobs>(&id);
        let Job { payload, priority, group, .. } = job.clone();
        let (start, source) = (Start::After(0), Some(cx.key().queue().clone()));
        let new = NewJob { id, payload, priority, start, group, unique: None, source };
        let (to, attempts) = (new.partition(queue), past.as_ref().map(|it| it.count));
        let back = TakeBack { id, job: job.clone(), past };
        // The worker of a queue of the system gets all the attempts of its own queue.
        match attempts.filter(|_| queue.account().is_some()) {
            Some(attempts) => cx.send_or(&to, &TakeOver { job: new, attempts }, &back),
            None => cx.send_or(&to, &Enqueue { jobs: vec![new] }, &back),
        }
    }
}
