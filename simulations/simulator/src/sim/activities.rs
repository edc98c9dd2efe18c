//! Activities in a [`TestCluster`]: the test plays their attempts.

use base::jobs::api::{
    CompleteActivities, CompletedActivity, Ending, Finish, FinishedJob, JobLease, QueueId,
    QueuePartitionId, Take, TakenJob, activity_input,
};
use entity::Activity;
use entity::activity::{Failure, encoded_output};

use super::TestCluster;
use super::history::value;

/// Most attempts in one [`TestCluster::run_activities`]. More is a loop.
const ATTEMPTS_MAX: usize = 100_000;

/// An attempt at an activity that has begun.
#[derive(Clone, Debug)]
pub struct TakenActivity<A> {
    pub input: A,
    /// Its number, from 1.
    pub number: u32,
    /// Whether no other attempt follows a failure.
    pub is_last: bool,
    pub(crate) partition: QueuePartitionId,
    pub(crate) lease: JobLease,
}

impl<A: Activity> TakenActivity<A> {
    pub(crate) fn of(partition: QueuePartitionId, job: &TakenJob) -> Self {
        let input = value(&activity_input(&job.payload).expect("a handler has enqueued it"));
        Self { input, number: job.attempt, is_last: job.is_last, partition, lease: job.lease }
    }

    /// The idempotency key for outside effects. It is the same for every attempt.
    pub fn key(&self) -> String {
        format!("job-{}", self.lease.job)
    }
}

impl TestCluster {
    /// Begins an attempt at an activity, if one is ready. Unless it is [finished](Self::finish_activity), it is lost
    /// when its timeout has passed, and counts as failed.
    #[track_caller]
    pub fn take_activity<A: Activity>(&mut self) -> Option<TakenActivity<A>> {
        let queue = QueueId::of_activity(A::NAME);
        let settings = base::jobs::api::activity_settings(&A::OPTIONS);
        let lease_seconds = u32::try_from(A::OPTIONS.timeout.as_secs().max(1)).ok();
        let take = Take { limit: 1, lease_seconds, worker: None, is_group_whole: false };
        self.open_queue(&queue, settings);
        queue.partitions().find_map(|partition| {
            let job =
                self.call(&partition, &take).expect("it is a queue of the system").jobs.pop()?;
            Some(TakenActivity::of(partition, &job))
        })
    }

    /// Reports the end of an attempt.
    #[track_caller]
    pub fn finish_activity<A: Activity>(
        &mut self,
        attempt: &TakenActivity<A>,
        result: Result<A::Output, Failure>,
    ) {
        let TakenActivity { partition, lease, .. } = attempt;
        match result {
            Ok(output) => {
                let jobs = vec![CompletedActivity::new(*lease, &encoded_output(&output))];
                let Ok(()) = self.call(partition, &CompleteActivities { jobs });
            }
            Err(failure) => {
                let jobs = vec![FinishedJob {
                    lease: *lease,
                    ending: Ending::from(failure),
                    checkpoint: None,
                }];
                self.call(partition, &Finish { jobs }).expect("one lease is within the limits");
            }
        }
    }

    /// Makes attempts at an activity until none is ready, and returns their number.
    ///
    /// `stand_in` takes the place of its function. One that has failed is ready again once [`advance`](Self::advance) has
    /// let its back-off pass.
    #[track_caller]
    pub fn run_activities<A: Activity>(
        &mut self,
        mut stand_in: impl FnMut(&TakenActivity<A>) -> Result<A::Output, Failure>,
    ) -> usize {
        for attempts in 0..ATTEMPTS_MAX {
            let Some(attempt) = self.take_activity() else { return attempts };
            self.finish_activity(&attempt, stand_in(&attempt));
        }
        panic!("the queue of {} does not become empty", A::NAME)
    }
}
