//! Handover of jobs to other queues: dead letters, and jobs that are moved. A job comes back if the other queue was
//! deleted.

use std::time::Duration;

use entity::{Handle, Never, data};

use crate::jobs::api::{Enqueue, JobId, NewJob, QueueId, Start};
use crate::jobs::due::GATHERED;
use crate::jobs::endings::failed;
use crate::jobs::partition::{Attempts, Cx, Job, Jobs, Partition};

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
        let back = TakeBack { id, job: job.clone(), past };
        cx.send_or(&new.partition(queue), &Enqueue { jobs: vec![new] }, &back);
    }
}

/// Takes back a job that was handed over to a queue that does not exist any more. A partition tells itself so.
#[data]
pub struct TakeBack {
    /// Which one.
    pub id: JobId,
    /// The job as it was.
    pub job: Job,
    /// What is known of its attempts, if it is a dead letter. Otherwise it waits again.
    pub past: Option<Attempts>,
}

impl Handle<TakeBack> for Partition {
    fn handle(&mut self, back: TakeBack, cx: &mut Cx<'_>) -> Result<(), Never> {
        let TakeBack { id, job, past } = back;
        // This queue was deleted with all its jobs, or the sender has enqueued the job again.
        if !self.is_open(cx) || cx.get::<Jobs>(&id).is_some() {
            return Ok(());
        }
        let was = self.takeable();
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
