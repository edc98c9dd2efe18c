//! Handover of jobs to other queues: dead letters, and jobs that are moved. A job comes back if the other queue was
//! deleted.

use std::time::Duration;

use entity::{Handle, Never, data};

use crate::jobs::api::{Enqueue, EnqueueError, Enqueued, JobId, NewJob, QueueId, Start};
use crate::jobs::due::GATHERED;
use crate::jobs::endings::failed;
use crate::jobs::partition::{Attempts, Cx, Job, Jobs, Partition, Waiting, WaitingJob};
use crate::jobs::pieces::release_pieces;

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

/// Enqueues a dead letter of another queue, ready at once. Its attempts go on counting.
#[data]
pub struct TakeOver {
    /// The job, with its source.
    pub job: NewJob,
    /// Its attempts so far.
    pub attempts: u32,
}

impl Handle<TakeOver> for Partition {
    fn handle(&mut self, over: TakeOver, cx: &mut Cx<'_>) -> Result<Enqueued, EnqueueError> {
        let (id, has_source) = (over.job.id, over.job.source.is_some());
        let jobs = vec![NewJob { start: Start::After(0), ..over.job }];
        let enqueued = self.handle(Enqueue { jobs }, cx)?;
        if has_source && !enqueued.jobs[0].is_duplicate {
            let past = Attempts { count: over.attempts, ..Attempts::default() };
            cx.put::<Waiting>(&id, &WaitingJob { past, until: None });
        }
        Ok(enqueued)
    }
}

/// Takes back a job that was handed over to a queue that does not exist any more. A partition tells itself so.
#[data]
pub struct TakeBack {
    /// Which one.
    pub id: JobId,
    /// The job as it was.
    pub job: Job,
    /// The history of its attempts, if it is a dead letter. Otherwise it waits again.
    pub past: Option<Attempts>,
}

impl Handle<TakeBack> for Partition {
    fn handle(&mut self, back: TakeBack, cx: &mut Cx<'_>) -> Result<(), Never> {
        let TakeBack { id, job, past } = back;
        // This queue was deleted with all its jobs.
        if !self.is_open(cx) {
            release_pieces(id, &job.payload, cx);
            return Ok(());
        }
        // The sender has enqueued the job again.
        if cx.get::<Jobs>(&id).is_some() {
            return Ok(());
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
        Ok(())
    }
}
