//! Answers of a partition: its counts, and its jobs for people.

use entity::{Answer, Never};

use crate::jobs::api::{
    Counts, JobError, JobId, JobList, JobStage, JobView, LeaseView, ListJobs, ListedJobs,
    PREVIEW_BYTES_MAX, PartitionView, QueueError, ReadJob, ReadPartition, SweepView,
};
use crate::jobs::endings::JobState;
use crate::jobs::partition::{Blocked, Cx, Dead, Job, Jobs, Partition, Running, RunningJob};
use crate::jobs::sweep::after;
use crate::page::page;

impl Answer<ReadPartition> for Partition {
    fn answer(&self, _: ReadPartition, view: &Cx<'_>) -> Result<PartitionView, QueueError> {
        if !self.is_open(view) {
            return Err(QueueError::Unknown);
        }
        let sweep = self.sweep.clone();
        Ok(PartitionView {
            settings: self.settings.clone(),
            is_paused: self.is_paused,
            counts: Counts { ready: self.ready(), ..self.counts },
            oldest_ready_at: self.oldest_ready_at(view),
            sweep: sweep.map(|it| SweepView { sweep: it.sweep, handled: it.handled }),
        })
    }
}

impl Answer<ReadJob> for Partition {
    fn answer(&self, read: ReadJob, view: &Cx<'_>) -> Result<JobView, JobError> {
        let job = view.get::<Jobs>(&read.job).ok_or(JobError::Unknown)?;
        Ok(self.show(read.job, job, view))
    }
}

impl Answer<ListJobs> for Partition {
    fn answer(&self, list: ListJobs, view: &Cx<'_>) -> Result<JobList, Never> {
        let (from, limit) = (list.cursor.map_or(JobId::MIN, after), list.limit.items());
        // Behind the last row may be many that were removed.
        let rows = |count: u64| usize::try_from(count).unwrap_or(usize::MAX).min(limit + 1);
        let ids = match list.of {
            ListedJobs::Running => ids(view.scan::<Running>(&from, rows(self.counts.running))),
            ListedJobs::Dead => ids(view.scan::<Dead>(&from, rows(self.counts.dead))),
        };
        let (ids, next) = page(ids, limit);
        let jobs = ids.into_iter().map(|(id, ())| {
            let job = view.get::<Jobs>(&id).expect("it is in a list");
            self.show(id, job, view).in_list()
        });
        Ok(JobList { jobs: jobs.collect(), next })
    }
}

fn ids<R>(rows: Vec<(JobId, R)>) -> Vec<(JobId, ())> {
    rows.into_iter().map(|(id, _)| (id, ())).collect()
}

impl Partition {
    fn show(&self, id: JobId, job: Job, view: &Cx<'_>) -> JobView {
        let (stage, past) = match self.find(id, view) {
            JobState::Queued(past) => {
                let place = job.group.clone().map(|it| (it, job.sequence));
                let is_blocked = place.is_some_and(|it| view.get::<Blocked>(&it).is_some());
                (if is_blocked { JobStage::Blocked } else { JobStage::Ready }, past)
            }
            JobState::Delayed(it) => (JobStage::Delayed(it.until.unwrap_or_default()), it.past),
            JobState::Running(it) => {
                let RunningJob { past, worker, since, until, is_cancelled, .. } = it;
                (JobStage::Running(LeaseView { since, until, worker, is_cancelled }), past)
            }
            JobState::Dead(it) => (JobStage::Dead(it.since), it.past),
        };
        JobView {
            job: id,
            stage,
            attempts: past.count,
            payload: job.payload,
            priority: job.priority,
            group: job.group,
            progress: past.progress,
            checkpoint: past.checkpoint,
            error: past.error,
        }
    }
}

impl JobView {
    /// Shortens it for a list.
    fn in_list(mut self) -> Self {
        self.payload.truncate(self.payload.floor_char_boundary(PREVIEW_BYTES_MAX));
        Self { checkpoint: None, ..self }
    }
}
