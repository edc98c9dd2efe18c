//! Views of partitions and jobs, for operators and adapters.

use entity::{Time, data};

use crate::jobs::new_job::Priority;
use crate::jobs::owner::QueueSettings;
use crate::jobs::types::{JobId, Progress, Sweep, WorkerId};

/// How a partition is doing.
#[data]
pub struct PartitionView {
    pub settings: QueueSettings,
    /// Whether it hands out nothing.
    pub is_paused: bool,
    /// Its jobs.
    pub counts: Counts,
    /// Since when the job waits that has been ready for longest.
    pub oldest_ready_at: Option<Time>,
    /// The bulk action that is running.
    pub sweep: Option<SweepView>,
}

/// Jobs of a partition by what they are doing, and how many have ended.
#[data(json)]
#[derive(Copy, Default)]
pub struct Counts {
    /// Can be taken.
    pub ready: u64,
    /// Wait for others of their group.
    pub blocked: u64,
    /// Wait for their time.
    pub delayed: u64,
    /// Run.
    pub running: u64,
    /// Are dead letters.
    pub dead: u64,
    /// Were done, ever.
    pub done: u64,
    /// Failed attempts, ever.
    pub failed: u64,
}

impl Counts {
    /// Those of two partitions together.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            ready: self.ready + other.ready,
            blocked: self.blocked + other.blocked,
            delayed: self.delayed + other.delayed,
            running: self.running + other.running,
            dead: self.dead + other.dead,
            done: self.done + other.done,
            failed: self.failed + other.failed,
        }
    }
}

/// A sweep that is under way.
#[data(json)]
pub struct SweepView {
    /// The bulk action.
    pub sweep: Sweep,
    /// With how many jobs it was done so far.
    pub handled: u64,
}

/// Asks for a job.
#[data]
pub struct ReadJob {
    pub job: JobId,
}

/// The state of a job.
#[data(json)]
#[derive(Copy)]
pub enum JobStage {
    /// It can be taken.
    Ready,
    /// It waits for others of its group.
    Blocked,
    /// It waits until then.
    Delayed(Time),
    /// It runs.
    Running(LeaseView),
    /// It is a dead letter since then.
    Dead(Time),
}

/// A lease, for people.
#[data(json)]
#[derive(Copy)]
pub struct LeaseView {
    /// Since when the job runs.
    pub since: Time,
    /// When the lease ends, unless it is extended.
    pub until: Time,
    /// In which worker pool the job runs; none if a client of a protocol has it.
    pub worker: Option<WorkerId>,
    /// Whether the job should stop.
    pub is_cancelled: bool,
}

/// A job, for people.
#[data(json)]
pub struct JobView {
    /// Which one.
    pub job: JobId,
    /// Its state.
    pub stage: JobStage,
    /// Attempts so far, the present one included.
    pub attempts: u32,
    /// The input of the job: at most 50,000 bytes; in a list the first 500.
    pub payload: String,
    /// How urgent it is.
    pub priority: Priority,
    /// Its group, at most 128 bytes.
    pub group: Option<String>,
    /// How far it is.
    pub progress: Progress,
    /// How far the next attempt need not begin anew: at most 8,000 bytes; none in a list.
    pub checkpoint: Option<String>,
    /// Why the last attempt failed, at most 1,000 bytes.
    pub error: Option<String>,
}

/// Which jobs are listed.
#[data(json)]
#[derive(Copy)]
pub enum ListedJobs {
    /// Those that run.
    Running,
    /// Dead letters.
    Dead,
}

/// Jobs of a partition.
#[data]
pub struct JobList {
    /// At most as many as were wanted.
    pub jobs: Vec<JobView>,
    /// The cursor of the next page, if there is one.
    pub next: Option<JobId>,
}
