//! Partition entity: the jobs of a part of a queue, in the order in which they are taken.
//!
//! Each job has one row with its payload, and one that says where it is. What is taken, due or blocked next is found at
//! the beginning of a table: no command reads the jobs that wait behind it.

use entity::registry::{Items, Rows};
use entity::{Context, Entity, Stream, Table, Time, data};

use crate::jobs::api::{
    Counts, JobId, Partitions, Priority, Progress, QueueEvent, QueueId, QueueSettings, WorkerId,
};
use crate::jobs::control::AppliedControls;
use crate::jobs::permits::Permits;
use crate::jobs::pieces::{Pieces, Unclaimed};
use crate::jobs::repeats::Takes;
use crate::jobs::sweep::RunningSweep;

/// The context of its handlers.
pub(super) type Cx<'a> = Context<'a, Partition>;

/// A partition of a queue.
#[data]
#[derive(Default)]
pub struct Partition {
    pub(super) settings: QueueSettings,
    /// When the settings were made; never for a queue of the system that has its own.
    pub(super) changed_at: Time,
    /// Whether the queue was created. Queues of the system need not be.
    pub(super) is_created: bool,
    pub(super) is_paused: bool,
    /// Ready jobs by priority.
    pub(super) lanes: [Lane; PRIORITIES.len()],
    pub(super) counts: Counts,
    /// Number of the last job.
    pub(super) sequence: u64,
    /// The last lease.
    pub(super) fence: u64,
    /// Time of its next wake-up.
    pub(super) looks_at: Option<Time>,
    /// Nothing in [`Due`], [`UniquesDue`] and [`Jobs`] is before these. What was removed there need not be read again.
    pub(super) due_from: Time,
    pub(super) uniques_from: Time,
    pub(super) jobs_from: JobId,
    pub(super) sweep: Option<RunningSweep>,
}

/// All priorities, the most urgent first.
pub(super) const PRIORITIES: [Priority; 4] =
    [Priority::Urgent, Priority::High, Priority::Normal, Priority::Low];

/// Ready jobs of a priority.
#[data]
#[derive(Copy, Default)]
pub struct Lane {
    /// How many.
    pub(super) count: u64,
    /// None has a smaller number. What was removed before it need not be read again.
    pub(super) from: u64,
}

impl Entity for Partition {
    type Kind = Partitions;
    type Tables = (
        Rows<Jobs>,
        Rows<Ready>,
        Rows<Waiting>,
        Rows<Running>,
        Rows<Dead>,
        Rows<Due>,
        Rows<Groups>,
        Rows<Blocked>,
        Rows<Uniques>,
        Rows<UniquesDue>,
        Items<Events>,
        Rows<Purged>,
        Rows<Pieces>,
        Rows<Unclaimed>,
        Rows<Takes>,
        Rows<Permits>,
        Rows<AppliedControls>,
    );
}

/// All jobs, by their ids.
pub enum Jobs {}

impl Table for Jobs {
    const NAME: &'static str = "jobs";
    const TAG: u8 = 1;
    type Key = JobId;
    type Row = Job;
}

/// A job as it was enqueued.
#[data]
pub struct Job {
    pub(super) payload: String,
    pub(super) priority: Priority,
    pub(super) group: Option<String>,
    pub(super) unique: Option<String>,
    pub(super) sequence: u64,
    pub(super) enqueued_at: Time,
    pub(super) source: Option<QueueId>,
}

/// Jobs that can be taken: by priority, then by number.
pub enum Ready {}

impl Table for Ready {
    const NAME: &'static str = "ready";
    const TAG: u8 = 2;
    type Key = (u8, u64);
    type Row = Queued;
}

/// A job in an order.
#[data]
#[derive(Copy)]
pub struct Queued {
    pub(super) job: JobId,
    pub(super) priority: Priority,
    pub(super) since: Time,
}

/// Jobs that wait for their time, or for another attempt. Those that were never taken and could be are not here.
pub enum Waiting {}

impl Table for Waiting {
    const NAME: &'static str = "waiting";
    const TAG: u8 = 3;
    type Key = JobId;
    type Row = WaitingJob;
}

/// A job that waits for its time, or for another attempt.
#[data]
pub struct WaitingJob {
    pub(super) past: Attempts,
    /// Until when; none if its time has come.
    pub(super) until: Option<Time>,
}

/// The history of the attempts at a job.
#[data]
#[derive(Default)]
pub struct Attempts {
    #[serde(rename = "attempts")]
    pub(super) count: u32,
    /// The last lease.
    pub(super) fence: u64,
    pub(super) first_taken_at: Time,
    pub(super) checkpoint: Option<String>,
    pub(super) progress: Progress,
    pub(super) error: Option<String>,
}

/// Jobs that run.
pub enum Running {}

impl Table for Running {
    const NAME: &'static str = "running";
    const TAG: u8 = 4;
    type Key = JobId;
    type Row = RunningJob;
}

/// A job with a lease.
#[data]
pub struct RunningJob {
    pub(super) past: Attempts,
    pub(super) worker: Option<WorkerId>,
    pub(super) since: Time,
    /// When the lease ends.
    pub(super) until: Time,
    /// When it is looked whether it has: an extension does not move that.
    pub(super) due_at: Time,
    pub(super) is_cancelled: bool,
}

/// Dead letters.
pub enum Dead {}

impl Table for Dead {
    const NAME: &'static str = "dead";
    const TAG: u8 = 5;
    type Key = JobId;
    type Row = DeadJob;
}

/// A job that was given up.
#[data]
pub struct DeadJob {
    pub(super) past: Attempts,
    pub(super) since: Time,
}

/// Times at which something is to be done with a job.
pub enum Due {}

impl Table for Due {
    const NAME: &'static str = "due";
    const TAG: u8 = 6;
    type Key = (Time, JobId);
    type Row = ();
}

/// Groups that have jobs.
pub enum Groups {}

impl Table for Groups {
    const NAME: &'static str = "groups";
    const TAG: u8 = 7;
    type Key = String;
    type Row = Group;
}

/// Jobs of a group.
#[data]
#[derive(Copy, Default)]
pub struct Group {
    /// Run, or wait for another attempt.
    pub(super) running: u32,
    /// Can be taken.
    pub(super) ready: u32,
    /// Wait for those before them.
    pub(super) blocked: u64,
    /// None of the blocked ones has a smaller number.
    pub(super) from: u64,
}

/// Jobs that wait for others of their group, by its name and their numbers.
pub enum Blocked {}

impl Table for Blocked {
    const NAME: &'static str = "blocked";
    const TAG: u8 = 8;
    type Key = (String, u64);
    type Row = Queued;
}

/// Deduplication keys within their windows.
pub enum Uniques {}

impl Table for Uniques {
    const NAME: &'static str = "uniques";
    const TAG: u8 = 9;
    type Key = String;
    type Row = UniqueJob;
}

/// The job that has a deduplication key.
#[data]
#[derive(Copy)]
pub struct UniqueJob {
    pub(super) job: JobId,
    pub(super) sequence: u64,
    pub(super) until: Time,
}

/// When windows of deduplication keys and of [`Takes`] end.
pub enum UniquesDue {}

impl Table for UniquesDue {
    const NAME: &'static str = "uniques_due";
    const TAG: u8 = 10;
    type Key = (Time, String);
    type Row = ();
}

/// Number of the last job before the last purge: deduplication keys up to it do not count. Kept while there are keys.
pub enum Purged {}

impl Table for Purged {
    const NAME: &'static str = "purged";
    const TAG: u8 = 12;
    type Key = ();
    type Row = u64;
}

/// The stream that notifies waiting workers.
pub enum Events {}

impl Stream for Events {
    const NAME: &'static str = "events";
    const TAG: u8 = 11;
    /// A node that has missed some asks the partition.
    const ITEMS_MAX: u64 = 16;
    type Item = QueueEvent;
}

impl Partition {
    /// After a restore: continues leases and sequence numbers above those that the backup does not know. No partition gives
    /// out one in every microsecond.
    pub fn raise_counters(&mut self, now: Time) {
        self.fence = self.fence.max(now.0);
        // The first job of a partition is known by this 0.
        if self.sequence > 0 {
            self.sequence = self.sequence.max(now.0);
        }
    }

    /// Whether the queue exists.
    pub(super) fn is_open(&self, cx: &Cx<'_>) -> bool {
        self.is_created || cx.key().queue().account().is_none()
    }

    /// How many jobs can be taken now.
    pub(super) fn takeable(&self, cx: &Cx<'_>) -> u64 {
        self.ready().min(self.room(cx))
    }

    /// How many more jobs may run.
    pub(super) fn room(&self, cx: &Cx<'_>) -> u64 {
        if self.is_paused {
            return 0;
        }
        if let Some(spare) = self.spare_permits(cx) {
            return spare;
        }
        let most = self.settings.running_max.map_or(u64::MAX, u64::from);
        most.saturating_sub(self.counts.running)
    }

    /// How many jobs are ready.
    pub(super) fn ready(&self) -> u64 {
        self.lanes.iter().map(|it| it.count).sum()
    }

    /// Ends a command: reports its need of permits, and tells those who wait when there is something to take, and there
    /// `was` nothing.
    pub(super) fn announce(&self, was: u64, cx: &mut Cx<'_>) {
        self.report_permits(cx);
        if was == 0 && self.takeable(cx) > 0 {
            cx.append::<Events>(&QueueEvent::Ready);
        }
    }

    /// Makes a job ready to be taken.
    pub(super) fn add_ready(&mut self, sequence: u64, queued: Queued, cx: &mut Cx<'_>) {
        let lane = &mut self.lanes[queued.priority as usize];
        lane.from = if lane.count == 0 { sequence } else { lane.from.min(sequence) };
        lane.count += 1;
        cx.put::<Ready>(&(queued.priority as u8, sequence), &queued);
    }

    /// Removes the first ready job of a priority. What was removed before it is not read again, even if numbers are
    /// missing there: those of other priorities, for example.
    pub(super) fn remove_first(&mut self, priority: Priority, sequence: u64, cx: &mut Cx<'_>) {
        self.lanes[priority as usize].from = sequence;
        self.remove_ready(priority, sequence, cx);
    }

    /// Removes a ready job.
    pub(super) fn remove_ready(&mut self, priority: Priority, sequence: u64, cx: &mut Cx<'_>) {
        let lane = &mut self.lanes[priority as usize];
        lane.count -= 1;
        if lane.from == sequence {
            lane.from += 1;
        }
        cx.remove::<Ready>(&(priority as u8, sequence));
    }
}
