//! Partition entity: stores the jobs of one part of a queue in the order in which they are taken.
//!
//! Each job has one row with its payload, and one for its state. The next ready, due or blocked job is always at
//! the beginning of a table: no command reads the jobs that wait behind it.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::jobs::activities::{Rates, ReplyAddresses, rate_room, reply_address, slide_rate_window};
use crate::jobs::queue::{QueueId, QueuePartitionId};
use crate::jobs::types::{
    Counts, DeduplicationKey, ENQUEUED_MAX, Enqueue, EnqueueError, EnqueueResults, EnqueuedJob,
    JobError, JobId, JobLease, JobList, JobStage, JobView, LeaseView, ListedJobs, NewJob,
    NoteQueue, PIECE_BYTES_MAX, PIECES_MAX, PREVIEW_BYTES_MAX, PartitionView, PieceError, Priority,
    Progress, QueueError, QueueEvent, QueueOwnerId, QueueSettings, Start, Sweep, SweepError,
    SweepView, WorkerId,
};
use crate::page::PageLimit;

pub(super) type Cx<'a> = Context<'a, QueuePartition>;

/// A partition of a queue.
#[data(json)]
#[derive(Default)]
pub struct QueuePartition {
    pub(super) settings: QueueSettings,
    /// When the settings were made; never for a queue of the system that has its own.
    pub(super) changed_at: Time,
    /// Whether the queue was created. Queues of the system need not be.
    pub(super) is_created: bool,
    pub(super) is_paused: bool,
    /// Ready jobs by priority.
    pub(super) lanes: [PriorityLane; PRIORITIES.len()],
    pub(super) counts: Counts,
    /// Number of the last job.
    pub(super) sequence: u64,
    /// The fencing token of the last lease.
    pub(super) fence: u64,
    /// Time of its next wake-up.
    pub(super) looks_at: Option<Time>,
    /// Lower bounds of the keys in [`Due`], [`UniquesDue`] and [`Jobs`], so that scans skip removed rows.
    pub(super) due_from: Time,
    pub(super) uniques_from: Time,
    pub(super) jobs_from: JobId,
    pub(super) sweep: Option<RunningSweep>,
}

/// All priorities, the most urgent first.
pub(super) const PRIORITIES: [Priority; 4] =
    [Priority::Urgent, Priority::High, Priority::Normal, Priority::Low];

/// Ready jobs of a priority.
#[data(json)]
#[derive(Copy, Default)]
pub struct PriorityLane {
    pub(super) count: u64,
    /// Lower bound of the jobs' sequence numbers, so that scans skip removed rows.
    pub(super) from: u64,
}

tables! {
    /// All jobs, by their ids.
    1: pub Jobs "jobs": JobId => StoredJob;
    /// Jobs that can be taken: by priority, then by number.
    2: pub Ready "ready": (u8, u64) => QueuedJobEntry;
    /// Jobs that are delayed, or have had an attempt. Ready jobs that were never taken have no row.
    3: pub Waiting "waiting": JobId => WaitingJob;
    4: pub Running "running": JobId => RunningJob;
    5: pub Dead "dead": JobId => DeadJob;
    /// Deadlines of delays and leases.
    6: pub Due "due": (Time, JobId) => ();
    /// Groups that have jobs.
    7: pub Groups "groups": String => JobGroupCounts;
    /// Jobs that wait for others of their group, by its name and their numbers.
    8: pub Blocked "blocked": (String, u64) => QueuedJobEntry;
    /// Deduplication keys within their windows.
    9: pub Uniques "uniques": String => UniqueJob;
    /// When windows of deduplication keys and of [`Takes`] end.
    10: pub UniquesDue "uniques_due": (Time, String) => ();
    /// Number of the last job before the last purge: deduplication keys up to it do not count. Kept while there are keys.
    12: pub Purged "purged": () => u64;
    /// The number of the last control that was carried out; one row at most.
    17: pub AppliedControls "applied_controls": () => u64;
}

/// A job as it was enqueued.
#[data]
pub struct StoredJob {
    /// At most `PAYLOAD_BYTES_MAX`.
    pub(super) payload: String,
    pub(super) priority: Priority,
    /// At most `GROUP_BYTES_MAX`.
    pub(super) group: Option<String>,
    /// At most `UNIQUE_BYTES_MAX`.
    pub(super) unique: Option<String>,
    pub(super) sequence: u64,
    pub(super) enqueued_at: Time,
    pub(super) source: Option<QueueId>,
}

/// An entry of [`Ready`] or [`Blocked`].
#[data]
#[derive(Copy)]
pub struct QueuedJobEntry {
    pub(super) job: JobId,
    pub(super) priority: Priority,
    pub(super) since: Time,
}

/// A job that waits for its time, or for another attempt.
#[data]
pub struct WaitingJob {
    pub(super) past: AttemptHistory,
    /// The end of the delay; `None` once it has passed.
    pub(super) until: Option<Time>,
}

/// The history of the attempts at a job.
#[data]
#[derive(Default)]
pub struct AttemptHistory {
    #[serde(rename = "attempts")]
    pub(super) count: u32,
    /// The fencing token of the last lease.
    pub(super) fence: u64,
    pub(super) first_taken_at: Time,
    /// At most `CHECKPOINT_BYTES_MAX`.
    pub(super) checkpoint: Option<String>,
    pub(super) progress: Progress,
    /// At most `ERROR_BYTES_MAX`.
    pub(super) error: Option<String>,
}

/// A job with a lease.
#[data]
pub struct RunningJob {
    pub(super) past: AttemptHistory,
    pub(super) worker: Option<WorkerId>,
    pub(super) since: Time,
    /// When the lease ends.
    pub(super) until: Time,
    /// When the lease is next checked for expiry. An extension does not postpone that.
    pub(super) due_at: Time,
    pub(super) is_cancelled: bool,
}

#[data]
pub struct DeadJob {
    pub(super) past: AttemptHistory,
    pub(super) since: Time,
}

/// The counts of a group's jobs.
#[data]
#[derive(Copy, Default)]
pub struct JobGroupCounts {
    /// Running, or waiting for a retry.
    pub(super) running: u32,
    pub(super) ready: u32,
    /// Waiting for earlier jobs of the group.
    pub(super) blocked: u64,
    /// Lower bound of the sequence numbers of the blocked jobs.
    pub(super) from: u64,
}

/// The job that has a deduplication key.
#[data]
#[derive(Copy)]
pub struct UniqueJob {
    pub(super) job: JobId,
    pub(super) sequence: u64,
    pub(super) until: Time,
}

/// State of a job in its partition.
pub(super) enum JobState {
    /// Ready or blocked, with its attempts so far.
    Queued(AttemptHistory),
    Delayed(WaitingJob),
    Running(RunningJob),
    Dead(DeadJob),
}

/// Marks the keys of takes in [`UniquesDue`]. The deduplication ids of SQS have no spaces.
pub(super) const TAKE_PREFIX: &str = "take ";

tables! {
    /// Takes that can be repeated, by their keys with the prefix.
    15: pub Takes "takes": String => RememberedTake;
}

/// The leases that a take has granted.
#[data]
pub struct RememberedTake {
    pub(super) leases: Vec<JobLease>,
    pub(super) leased_until: Time,
    /// When its window ends.
    pub(super) until: Time,
}

/// The stream that notifies waiting workers.
pub enum JobQueueEvents {}

impl Stream for JobQueueEvents {
    const NAME: &'static str = "events";
    const TAG: u8 = 11;
    /// A node that has missed events queries the partition.
    const ITEMS_MAX: u64 = 16;
    type Item = QueueEvent;
}

impl QueuePartition {
    /// After a restore: continues leases and sequence numbers above those that the backup does not know. No partition gives
    /// out one in every microsecond.
    pub fn raise_counters(&mut self, now: Time) {
        self.fence = self.fence.max(now.0);
        // A sequence of 0 stays, because it identifies the first job of a partition.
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
        let most = self.settings.running_max.map_or(u64::MAX, u64::from);
        let spare = self.spare_permits(cx).unwrap_or(most.saturating_sub(self.counts.running));
        spare.min(rate_room(cx))
    }

    pub(super) fn ready(&self) -> u64 {
        self.lanes.iter().map(|it| it.count).sum()
    }

    /// Call at the end of a command. Reports the demand for permits, and wakes waiting workers if jobs can be taken now
    /// and none could before. `was` is the earlier [`Self::takeable`].
    pub(super) fn announce(&self, was: u64, cx: &mut Cx<'_>) {
        self.report_permits(cx);
        if was == 0 && self.takeable(cx) > 0 {
            cx.append::<JobQueueEvents>(&QueueEvent::Ready);
        }
    }

    fn add_ready(&mut self, sequence: u64, queued: QueuedJobEntry, cx: &mut Cx<'_>) {
        let lane = &mut self.lanes[queued.priority as usize];
        lane.from = if lane.count == 0 { sequence } else { lane.from.min(sequence) };
        lane.count += 1;
        cx.put::<Ready>(&(queued.priority as u8, sequence), &queued);
    }

    /// Removes the first ready job of a priority. Later scans start there, and so skip gaps in the sequence, such as
    /// the numbers of other priorities.
    pub(super) fn remove_first(&mut self, priority: Priority, sequence: u64, cx: &mut Cx<'_>) {
        self.lanes[priority as usize].from = sequence;
        self.remove_ready(priority, sequence, cx);
    }

    pub(super) fn remove_ready(&mut self, priority: Priority, sequence: u64, cx: &mut Cx<'_>) {
        let lane = &mut self.lanes[priority as usize];
        lane.count -= 1;
        if lane.from == sequence {
            lane.from += 1;
        }
        cx.remove::<Ready>(&(priority as u8, sequence));
    }
}

#[actor(
    "jobs.partition", key = QueuePartitionId, tables(Jobs, Ready, Waiting, Running, Dead, Due, Groups,
    Blocked, Uniques, UniquesDue, Purged, Pieces, Unclaimed, Takes, Permits, AppliedControls, ReplyAddresses, Rates),
    streams(JobQueueEvents), handlers(activities, endings, leases, permits, pieces, repeats)
)]
impl QueuePartition {
    #[command(1)]
    pub(super) fn enqueue(
        &mut self,
        enqueue: Enqueue,
        cx: &mut Context,
    ) -> Result<EnqueueResults, EnqueueError> {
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
        let jobs = enqueue.jobs.into_iter().map(|it| self.add_job(it, cx)).collect();
        self.announce(was, cx);
        Ok(EnqueueResults { jobs })
    }

    /// Timer tick of a partition: handles the delayed jobs, leases and sweeps that are due.
    #[command(11, frees_space)]
    fn look(&mut self, cx: &mut Context) {
        let was = self.takeable(cx);
        self.looks_at = self.looks_at.filter(|it| *it > cx.now());
        self.run_due(cx);
        self.forget_uniques(cx);
        self.delete_aged(cx);
        self.continue_sweep(cx);
        let slides_at = slide_rate_window(cx);
        self.announce(was, cx);
        if let Some(next) = self.next_due(cx).into_iter().chain(slides_at).min() {
            self.schedule_wake_up(next.max(cx.now() + PACE), cx);
        }
    }

    #[query(1)]
    fn read_partition(&self, cx: &Context) -> Result<PartitionView, QueueError> {
        if !self.is_open(cx) {
            return Err(QueueError::Unknown);
        }
        let sweep = self.sweep.clone();
        Ok(PartitionView {
            settings: self.settings.clone(),
            is_paused: self.is_paused,
            counts: Counts { ready: self.ready(), ..self.counts },
            oldest_ready_at: self.oldest_ready_at(cx),
            sweep: sweep.map(|it| SweepView { sweep: it.sweep, handled: it.handled }),
        })
    }

    #[query(2)]
    fn read_job(&self, cx: &Context, job: JobId) -> Result<JobView, JobError> {
        let row = cx.get::<Jobs>(&job).ok_or(JobError::Unknown)?;
        Ok(self.show(job, row, cx))
    }

    /// Reads jobs of a partition, the oldest first.
    #[query(3)]
    fn list_jobs(
        &self,
        cx: &Context,
        of: ListedJobs,
        /// The last job of the previous page.
        cursor: Option<JobId>,
        #[serde(default)] limit: PageLimit,
    ) -> JobList {
        let (from, limit) = (cursor.map_or(JobId::MIN, after), limit.items());
        // Scans no further than the last row: many tombstones may follow it.
        let rows = |count: u64| usize::try_from(count).unwrap_or(usize::MAX).min(limit + 1);
        let ids = match of {
            ListedJobs::Running => ids(cx.scan::<Running>(&from, rows(self.counts.running))),
            ListedJobs::Dead => ids(cx.scan::<Dead>(&from, rows(self.counts.dead))),
        };
        let Page { items, next } = Page::of_rows(ids, limit);
        let jobs = items.into_iter().map(|(id, ())| {
            let job = cx.get::<Jobs>(&id).expect("it is in a list");
            self.show(id, job, cx).in_list()
        });
        JobList { jobs: jobs.collect(), next }
    }

    #[command(21, frees_space)]
    fn control_queue(
        &mut self,
        control: ControlQueue,
        cx: &mut Context,
    ) -> Result<u64, SweepError> {
        if let ControlQueue::Sweep(sweep) = &control {
            self.check_sweep(sweep, cx)?;
        }

        let number = cx.get::<AppliedControls>(&()).unwrap_or(0) + 1;
        self.apply_control(cx, number, control.clone());

        let (apply, own) = (ApplyControl { number, control }, cx.key());
        cx.send_many(own.queue().partitions().filter(|it| *it != own), &apply);
        Ok(number)
    }

    /// Carries out a control that the first partition has accepted.
    #[command(22, frees_space)]
    #[data(release = 5)]
    fn apply_control(
        &mut self,
        cx: &mut Context,
        /// Its number among those of the queue, from 1.
        number: u64,
        control: ControlQueue,
    ) {
        cx.put::<AppliedControls>(&(), &number);
        match control {
            ControlQueue::Pause(is_paused) => self.pause(cx, is_paused),
            ControlQueue::Sweep(sweep) => {
                let sweep = self.new_sweep(sweep, cx);
                self.running_sweep(sweep, cx);
            }
        }
    }

    #[query(5)]
    fn is_control_applied(&self, asked: IsControlApplied, cx: &Context) -> bool {
        cx.get::<AppliedControls>(&()).unwrap_or(0) >= asked.0
    }

    /// Starts a bulk action on the jobs that the partition has now. Sweeps run in the background, one at a time.
    #[command(10, frees_space)]
    fn start_sweep(&mut self, cx: &mut Context, sweep: Sweep) -> Result<(), SweepError> {
        self.check_sweep(&sweep, cx)?;
        let sweep = self.new_sweep(sweep, cx);
        self.running_sweep(sweep, cx);
        Ok(())
    }

    /// Runs a sweep that was accepted. While another one runs, the partition sends it to itself again.
    #[command(23, frees_space)]
    fn running_sweep(&mut self, sweep: RunningSweep, cx: &mut Context) {
        if self.sweep.is_some() {
            cx.wake_at(cx.now() + BUSY_RETRY, &sweep);
        } else {
            self.sweep = Some(sweep);
            self.schedule_wake_up(cx.now(), cx);
        }
    }

    /// Applies the settings of the queue. The latest ones win, in whatever order they arrive.
    #[command(8, frees_space)]
    fn configure(
        &mut self,
        cx: &mut Context,
        /// The settings; none if the queue was deleted.
        settings: Option<QueueSettings>,
        changed_at: Time,
    ) {
        if changed_at <= self.changed_at {
            return;
        }
        let was = self.takeable(cx);
        self.changed_at = changed_at;
        self.is_created = settings.is_some();
        if !self.is_created {
            self.sweep = Some(self.new_sweep(Sweep::Purge, cx));
        }
        self.settings = settings.unwrap_or_default();
        self.schedule_wake_up(cx.now(), cx);
        self.grant_permits(cx);
        self.announce(was, cx);
    }

    /// Pauses or resumes a partition. Running jobs are not interrupted.
    #[command(9)]
    fn pause(&mut self, cx: &mut Context, is_paused: bool) {
        let was = self.takeable(cx);
        self.is_paused = is_paused;
        self.announce(was, cx);
    }
}

impl QueuePartition {
    fn add_job(&mut self, new: NewJob, cx: &mut Cx<'_>) -> EnqueuedJob {
        if let Some(first) = find_duplicate(&new, cx) {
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
        let job = StoredJob { payload, priority, group, unique, sequence, enqueued_at, source };
        self.jobs_from = self.jobs_from.min(id);
        cx.put::<Jobs>(&id, &job);
        claim_pieces(id, &job.payload, cx);
        if start > cx.now() {
            self.delay(id, AttemptHistory::default(), start, cx);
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

    pub(super) fn delay(&mut self, id: JobId, past: AttemptHistory, until: Time, cx: &mut Cx<'_>) {
        self.counts.delayed += 1;
        cx.put::<Waiting>(&id, &WaitingJob { past, until: Some(until) });
        self.set_due(id, until, cx);
    }

    fn reserve(&mut self, unique: &DeduplicationKey, job: JobId, cx: &mut Cx<'_>) {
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

/// The earlier job that a new one duplicates.
fn find_duplicate(new: &NewJob, cx: &Cx<'_>) -> Option<EnqueuedJob> {
    let first = |job, sequence| EnqueuedJob { job, sequence, is_duplicate: true };
    if let Some(job) = cx.get::<Jobs>(&new.id) {
        return Some(first(new.id, job.sequence));
    }
    let found = cx.get::<Uniques>(&new.unique.as_ref()?.key)?;
    let is_valid =
        cx.now() < found.until && cx.get::<Purged>(&()).is_none_or(|it| it < found.sequence);
    is_valid.then(|| first(found.job, found.sequence))
}

// Timers of a partition: delays, leases, deduplication windows and retention.
//
// There is one wake-up for the earliest of them, not one for each job.

/// Most windows of deduplication keys that one [`Look`] ends.
const UNIQUES_MAX: usize = 100;

/// Most jobs that one [`Look`] deletes because of their age. It has to read them whole.
const AGED_MAX: usize = 20;

/// Least time between two ticks of a busy partition, so that jobs which are due in quick succession share a record.
const PACE: Duration = Duration::from_millis(5);

/// A deadline within this time gets a direct wake-up.
const NEAR: Duration = Duration::from_secs(2);

/// Expired deduplication keys and jobs past their retention are removed in batches this much later, which does no harm.
pub(super) const GATHERED: Duration = Duration::from_secs(10);

impl QueuePartition {
    /// Schedules a tick no later than `due`.
    ///
    /// Wake-ups are never cancelled, so one for a distant deadline is set halfway there. Few are then pending, even if
    /// each new job is due before all others.
    pub(super) fn schedule_wake_up(&mut self, due: Time, cx: &mut Cx<'_>) {
        if self.looks_at.is_some_and(|it| it <= due) {
            return;
        }
        let left = due.since(cx.now());
        let at = if left > NEAR { cx.now() + left / 2 } else { due };
        self.looks_at = Some(at);
        cx.wake_at(at, &Look {});
    }

    /// Sets the deadline of a job.
    pub(super) fn set_due(&mut self, id: JobId, at: Time, cx: &mut Cx<'_>) {
        self.due_from = self.due_from.min(at);
        cx.put::<Due>(&(at, id), &());
        self.schedule_wake_up(at, cx);
    }

    fn run_due(&mut self, cx: &mut Cx<'_>) {
        let limit = self.moved_max();
        let rows = cx.scan::<Due>(&(self.due_from, JobId::MIN), limit);
        self.due_from = next_scan_start(&rows, limit, Time::MAX, |it| it.0);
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
                    if waiting.past == AttemptHistory::default() {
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
        self.uniques_from = next_scan_start(&rows, UNIQUES_MAX, Time::MAX, |it| it.0);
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
        self.jobs_from = next_scan_start(&rows, AGED_MAX, JobId::MAX, |it| *it);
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

    /// The earliest deadline of any kind.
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

/// The start of a table after `rows` are removed from its front; `end` if it has no others.
///
/// It depends on the rows and not on the time: a handler that reads different rows on each rerun never finishes.
fn next_scan_start<K, R, B>(rows: &[(K, R)], limit: usize, end: B, begin: impl Fn(&K) -> B) -> B {
    rows.last().filter(|_| rows.len() == limit).map_or(end, |(key, _)| begin(key))
}

/// Most jobs of a group that become ready at once. The others follow when one of these ends.
const UNBLOCKED_MAX: usize = 100;

impl QueuePartition {
    /// Makes a job ready, or blocks it behind others of its group.
    pub(super) fn offer(&mut self, id: JobId, job: &StoredJob, cx: &mut Cx<'_>) {
        let queued = QueuedJobEntry { job: id, priority: job.priority, since: cx.now() };
        let Some(name) = &job.group else { return self.add_ready(job.sequence, queued, cx) };
        let mut group = cx.get::<Groups>(name).unwrap_or_default();
        let is_next = group.blocked == 0 || job.sequence < group.from;
        if is_next && self.room_in(group) > 0 {
            group.ready += 1;
            self.add_ready(job.sequence, queued, cx);
        } else {
            group.from =
                if group.blocked == 0 { job.sequence } else { group.from.min(job.sequence) };
            group.blocked += 1;
            self.counts.blocked += 1;
            cx.put::<Blocked>(&(name.clone(), job.sequence), &queued);
            // Of jobs that were taken together, the last to return finds a free slot, which belongs to the first.
            self.make_ready(name, &mut group, 1, cx);
        }
        cx.put::<Groups>(name, &group);
    }

    /// How many more jobs of a group may become ready.
    fn room_in(&self, group: JobGroupCounts) -> u32 {
        self.settings.running_per_group_max.saturating_sub(group.running + group.ready)
    }

    /// Changes the counts of a job's group, if it has one, without unblocking other jobs.
    pub(super) fn count_in_group(
        job: &StoredJob,
        cx: &mut Cx<'_>,
        count: impl FnOnce(&mut JobGroupCounts),
    ) {
        if let Some(name) = &job.group {
            let mut group = cx.get::<Groups>(name).unwrap_or_default();
            count(&mut group);
            cx.put::<Groups>(name, &group);
        }
    }

    /// Unblocks the next jobs of a job's group as far as there is room, and removes the group if it is empty.
    pub(super) fn unblock_group(&mut self, job: &StoredJob, cx: &mut Cx<'_>) {
        let Some(name) = &job.group else { return };
        let mut group = cx.get::<Groups>(name).unwrap_or_default();
        self.make_ready(name, &mut group, UNBLOCKED_MAX, cx);
        if group == (JobGroupCounts { from: group.from, ..JobGroupCounts::default() }) {
            cx.remove::<Groups>(name);
        } else {
            cx.put::<Groups>(name, &group);
        }
    }

    /// Makes the first blocked jobs of a group ready, as far as there is room: at most `limit`.
    fn make_ready(
        &mut self,
        name: &str,
        group: &mut JobGroupCounts,
        limit: usize,
        cx: &mut Cx<'_>,
    ) {
        let count = u64::from(self.room_in(*group)).min(group.blocked);
        let count = usize::try_from(count).unwrap_or(usize::MAX).min(limit);
        if count == 0 {
            return;
        }
        for ((_, sequence), queued) in cx.scan::<Blocked>(&(name.to_owned(), group.from), count) {
            // Missing sequence numbers below this one belong to other groups.
            group.from = sequence;
            self.unblock(name, sequence, group, cx);
            group.ready += 1;
            self.add_ready(sequence, QueuedJobEntry { since: cx.now(), ..queued }, cx);
        }
    }

    /// Removes a job from [`Blocked`].
    pub(super) fn unblock(
        &mut self,
        name: &str,
        sequence: u64,
        group: &mut JobGroupCounts,
        cx: &mut Cx<'_>,
    ) {
        group.blocked -= 1;
        if group.from == sequence {
            group.from += 1;
        }
        self.counts.blocked -= 1;
        cx.remove::<Blocked>(&(name.to_owned(), sequence));
    }

    /// Since when the job waits that has been ready for longest.
    pub(super) fn oldest_ready_at(&self, cx: &Cx<'_>) -> Option<Time> {
        let first = |(priority, lane): (usize, &PriorityLane)| {
            let from = (u8::try_from(priority).expect("a few"), lane.from);
            cx.scan::<Ready>(&from, usize::from(lane.count > 0)).pop()
        };
        self.lanes.iter().enumerate().filter_map(first).map(|(_, it)| it.since).min()
    }
}

fn ids<R>(rows: Vec<(JobId, R)>) -> Vec<(JobId, ())> {
    rows.into_iter().map(|(id, _)| (id, ())).collect()
}

impl QueuePartition {
    fn show(&self, id: JobId, job: StoredJob, cx: &Cx<'_>) -> JobView {
        let (stage, past) = match self.find(id, cx) {
            JobState::Queued(past) => {
                let place = job.group.clone().map(|it| (it, job.sequence));
                let is_blocked = place.is_some_and(|it| cx.get::<Blocked>(&it).is_some());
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
    /// Shortens the job for a list.
    fn in_list(mut self) -> Self {
        self.payload.truncate(self.payload.floor_char_boundary(PREVIEW_BYTES_MAX));
        Self { checkpoint: None, ..self }
    }
}

// Controls of a whole queue: the first partition orders pauses and sweeps, and forwards them to the others.

/// Pauses, resumes or sweeps all partitions of a queue. It goes to the first one, and returns the number of the control.
#[data(release = 5)]
pub enum ControlQueue {
    /// Pauses if true, and resumes if false.
    Pause(bool),
    Sweep(Sweep),
}

/// Checks whether a partition has carried out the controls up to a number.
#[data(release = 5)]
pub struct IsControlApplied(pub u64);

/// Most jobs that one command sweeps. It has to read them whole.
const SWEPT_MAX: usize = 40;

/// Most bytes of jobs that one command moves, each with a copy that may come back. The effects of one command have to
/// fit into half a record.
const MOVED_BYTES_MAX: usize = 150_000;

/// Delay before a sweep is retried while another one runs.
const BUSY_RETRY: Duration = Duration::from_secs(1);

/// A sweep under way.
#[data(json)]
pub struct RunningSweep {
    pub(super) sweep: Sweep,
    /// Jobs before this one have been processed.
    from: JobId,
    /// Sequence number of the last job that the sweep covers.
    until: u64,
    pub(super) handled: u64,
}

impl QueuePartition {
    fn check_sweep(&self, sweep: &Sweep, cx: &Cx<'_>) -> Result<(), SweepError> {
        if self.sweep.is_some() {
            return Err(SweepError::Busy);
        }
        if *sweep == Sweep::Move(Some(cx.key().queue().clone())) {
            return Err(SweepError::Itself);
        }
        Ok(())
    }

    /// A sweep of the jobs that exist now. A purge voids their deduplication keys at once.
    fn new_sweep(&self, sweep: Sweep, cx: &mut Cx<'_>) -> RunningSweep {
        if sweep == Sweep::Purge
            && !cx.scan::<UniquesDue>(&(self.uniques_from, String::new()), 1).is_empty()
        {
            cx.put::<Purged>(&(), &self.sequence);
        }
        let (from, until) = (JobId::MIN, self.sequence);
        RunningSweep { sweep, from, until, handled: 0 }
    }

    /// Runs the next page of the sweep.
    fn continue_sweep(&mut self, cx: &mut Cx<'_>) {
        let Some(mut running) = self.sweep.take() else { return };
        let is_over = match &running.sweep {
            Sweep::Purge | Sweep::Move(_) => self.sweep_jobs(&mut running, cx),
            Sweep::RetryDead | Sweep::DiscardDead => self.sweep_dead(&mut running, cx),
        };
        if !is_over {
            self.sweep = Some(running);
        }
    }

    fn sweep_jobs(&mut self, running: &mut RunningSweep, cx: &mut Cx<'_>) -> bool {
        let (rows, mut bytes) = (cx.scan::<Jobs>(&running.from, SWEPT_MAX), 0);
        let is_last = rows.len() < SWEPT_MAX;
        for (id, job) in rows {
            bytes += job.payload.len();
            if bytes > MOVED_BYTES_MAX {
                return false;
            }
            running.from = after(id);
            let is_swept = job.sequence <= running.until
                && match &running.sweep {
                    Sweep::Move(to) => {
                        let to = to.clone().or(job.source.clone());
                        to.is_some_and(|to| self.hand_over(&to, id, &job, cx))
                    }
                    Sweep::Purge | Sweep::RetryDead | Sweep::DiscardDead => {
                        self.delete(id, &job, cx);
                        true
                    }
                };
            running.handled += u64::from(is_swept);
        }
        is_last
    }

    /// Hands a job that waits over to another queue. Returns whether it does.
    fn hand_over(&mut self, to: &QueueId, id: JobId, job: &StoredJob, cx: &mut Cx<'_>) -> bool {
        // The caller of an activity waits for its outcome from this partition.
        if matches!(self.find(id, cx), JobState::Running(_) | JobState::Dead(_))
            || reply_address(id, cx).is_some()
        {
            return false;
        }
        self.withdraw(id, job, cx);
        Self::send_to(to, id, job, None, cx);
        true
    }

    fn sweep_dead(&mut self, running: &mut RunningSweep, cx: &mut Cx<'_>) -> bool {
        let rows = cx.scan::<Dead>(&running.from, SWEPT_MAX);
        let is_last = rows.len() < SWEPT_MAX;
        for (id, dead) in rows {
            running.from = after(id);
            running.handled += 1;
            let job = cx.get::<Jobs>(&id).expect("a dead letter is there");
            if running.sweep == Sweep::RetryDead {
                self.revive(id, &job, dead, cx);
            } else {
                self.delete(id, &job, cx);
            }
        }
        is_last
    }
}

/// The next id in order.
pub(super) fn after(job: JobId) -> JobId {
    JobId(Id(job.0.0.saturating_add(1)))
}

// Permits: they make `running_max` hold for all partitions of a queue together.
//
// The first partition has as many permits as the limit. A partition requests one for each ready job, spends one when it
// leases a job, and returns it when the lease ends. So the partitions take turns, also under a backlog.
//
// Rows and messages name the settings that they belong to, by the time of those. New settings void all permits, and none
// is granted until every partition has reported the jobs that still run.

/// Returns permits to the first partition, and requests more.
#[data(release = 5)]
pub struct ReportPermits {
    /// The version of the settings that it belongs to.
    pub changed_at: Time,
    /// How many more permits the sender has than the first partition knows; negative for those that it returns.
    pub change: i64,
    /// How many it wants from now on.
    pub demand: PermitDemand,
}

/// The permits that a partition waits for.
#[data]
pub struct PermitDemand {
    pub partition: QueuePartitionId,
    pub count: u64,
}

/// Gives a partition permits. With zero permits it requests the first report.
#[data(release = 5)]
pub struct GrantPermits {
    /// The version of the settings that it belongs to.
    pub changed_at: Time,
    pub count: u64,
}

tables! {
    /// The permits of a partition of a limited queue; one row at most.
    16: pub Permits "permits": () => PermitState;
}

/// The permits of a partition.
#[data]
#[derive(Default)]
pub struct PermitState {
    held: HeldPermits,
    /// Only the first partition uses it.
    pool: PermitPool,
}

/// The permits that a partition was granted.
#[data]
#[derive(Copy, Default)]
pub struct HeldPermits {
    changed_at: Time,
    is_reported: bool,
    /// Granted, and not spent.
    spare: u64,
    /// As the first partition counts them once all messages have arrived: spare ones, and those of running jobs.
    counted: u64,
    /// Lower bound on the permits that the first partition owes.
    wanted: u64,
}

/// The permits of a whole queue.
#[data]
#[derive(Default)]
pub struct PermitPool {
    changed_at: Time,
    /// One bit for each partition that has reported.
    reporters: u32,
    granted: u64,
    /// In the order of their turns, at most one for each partition.
    demands: Vec<PermitDemand>,
}

#[handlers(permits)]
impl QueuePartition {
    #[command(19, frees_space)]
    fn receive_report(&mut self, report: ReportPermits, cx: &mut Context) {
        let ReportPermits { changed_at, change, demand } = report;
        let mut state = cx.get::<Permits>(&()).unwrap_or_default();
        let pool = &mut state.pool;
        if changed_at < pool.changed_at {
            return;
        }
        // The sender may know new settings before this partition does.
        if changed_at > pool.changed_at {
            *pool = PermitPool { changed_at, ..PermitPool::default() };
            // A partition without ready jobs would not notice that the cluster was finalized.
            cx.send_many(
                demand.partition.queue().partitions(),
                &GrantPermits { changed_at, count: 0 },
            );
        }

        pool.reporters |= 1 << demand.partition.number();
        pool.granted = pool.granted.saturating_add_signed(change);
        match pool.demands.iter_mut().find(|it| it.partition == demand.partition) {
            Some(earlier) => *earlier = demand,
            None => pool.demands.push(demand),
        }
        pool.demands.retain(|it| it.count > 0);
        cx.put::<Permits>(&(), &state);

        self.grant_permits(cx);
    }

    #[command(20, frees_space)]
    fn receive_grant(&mut self, grant: GrantPermits, cx: &mut Context) {
        if grant.changed_at != self.changed_at {
            return;
        }

        let (was, mut state) = (self.takeable(cx), self.permits(cx));
        state.held.spare += grant.count;
        state.held.counted += grant.count;
        state.held.wanted = state.held.wanted.saturating_sub(grant.count);
        cx.put::<Permits>(&(), &state);

        self.announce(was, cx);
    }
}

impl QueuePartition {
    /// How many jobs its permits allow it to lease; none if it needs no permits.
    fn spare_permits(&self, cx: &Cx<'_>) -> Option<u64> {
        self.shared_limit(cx).map(|_| self.permits(cx).held.spare)
    }

    /// Spends a permit on a job that begins to run.
    pub(super) fn spend_permit(&self, cx: &mut Cx<'_>) {
        if self.shared_limit(cx).is_some() {
            let mut state = self.permits(cx);
            state.held.spare = state.held.spare.checked_sub(1).expect("there was room for the job");
            cx.put::<Permits>(&(), &state);
        }
    }

    /// Returns the permits that neither a running nor a ready job needs, and requests those that are missing.
    pub(super) fn report_permits(&self, cx: &mut Cx<'_>) {
        let Some(limit) = self.shared_limit(cx) else { return };
        let state = self.permits(cx);
        let ready = if self.is_paused { 0 } else { self.ready().min(limit) };
        let spare = state.held.spare.min(ready);
        let (counted, wanted) = (self.counts.running + spare, ready - spare);
        // A demand that has shrunk needs no message: a needless permit is returned when it comes.
        let is_known = state.held.is_reported && counted == state.held.counted;
        if is_known && spare == state.held.spare && wanted <= state.held.wanted {
            return;
        }

        let (changed_at, partition) = (self.changed_at, cx.key());
        let change = counted.cast_signed() - state.held.counted.cast_signed();
        let held = HeldPermits { changed_at, is_reported: true, spare, counted, wanted };
        cx.put::<Permits>(&(), &PermitState { held, ..state });

        let first = partition.queue().first_partition();
        let demand = PermitDemand { partition, count: wanted };
        cx.send(&first, &ReportPermits { changed_at, change, demand });
    }

    /// Grants the free permits of the queue to the partitions whose turn it is.
    fn grant_permits(&self, cx: &mut Cx<'_>) {
        let Some(limit) = self.shared_limit(cx) else { return };
        let (mut state, changed_at) = (self.permits(cx), self.changed_at);
        let pool = &mut state.pool;
        let has_all_reports =
            pool.reporters.count_ones() == u32::from(cx.key().queue().partition_count());
        if pool.changed_at != changed_at || !has_all_reports {
            return;
        }
        while pool.granted < limit && !pool.demands.is_empty() {
            let mut demand = pool.demands.remove(0);
            let count = demand.count.min(limit - pool.granted);
            cx.send(&demand.partition, &GrantPermits { changed_at, count });
            pool.granted += count;
            demand.count -= count;
            if demand.count > 0 {
                pool.demands.push(demand);
            }
        }
        cx.put::<Permits>(&(), &state);
    }

    /// The limit, if it is shared with other partitions. Release 4 applies it to each of them.
    fn shared_limit(&self, cx: &Cx<'_>) -> Option<u64> {
        let limit = self.settings.running_max?;
        let is_shared = cx.release().is_finalized() && cx.key().queue().partition_count() > 1;
        is_shared.then_some(limit.into())
    }

    /// The partition's permits, without those of earlier settings.
    fn permits(&self, cx: &Cx<'_>) -> PermitState {
        let mut state = cx.get::<Permits>(&()).unwrap_or_default();
        if state.held.changed_at != self.changed_at {
            state.held = HeldPermits { changed_at: self.changed_at, ..HeldPermits::default() };
        }
        state
    }
}

// Long payloads of the queues of accounts, in pieces.
//
// The sender stores the pieces in a partition, then enqueues a job there whose payload refers to them. They stay in that
// partition when the job moves to another queue, and are removed when the job ends, or if it is never enqueued.

/// For how long pieces wait for their job: much longer than the request that sends both may take.
const UNCLAIMED_TTL: Duration = Duration::from_hours(1);

/// Begins a payload that is a reference: ASCII's end of text.
const REFERENCE: char = '\u{3}';

/// Reference to the pieces of a job's payload.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LongPayload {
    /// The partition that has them.
    pub partition: QueuePartitionId,
    /// How many there are: at most [`PIECES_MAX`].
    pub count: u32,
}

impl LongPayload {
    /// The payload that `job` is enqueued with.
    pub fn reference(&self, job: JobId) -> String {
        format!("{REFERENCE}{job} {} {}", self.count, self.partition)
    }

    /// Reads the payload of a job of `queue`; none if it is no reference. One that names another job or another
    /// account is none: schedules let accounts enqueue any text.
    pub fn read(payload: &str, job: JobId, queue: &QueueId) -> Option<Self> {
        let rest = payload.strip_prefix(REFERENCE)?.strip_prefix(&format!("{job} "))?;
        let (count, partition) = rest.split_once(' ')?;
        let it = Self { partition: partition.parse().ok()?, count: count.parse().ok()? };
        let is_own = it.partition.queue().account()? == queue.account()?;
        (is_own && it.count <= PIECES_MAX).then_some(it)
    }
}

tables! {
    /// Pieces, by job and number.
    13: pub Pieces "pieces": (JobId, u32) => String;
    /// Jobs that have pieces and are not enqueued yet, with the count of their pieces.
    14: pub Unclaimed "unclaimed": JobId => u32;
}

#[handlers(pieces)]
impl QueuePartition {
    /// Stores a piece of the payload of a job that is about to be enqueued. A repeat replaces it.
    #[command(15)]
    fn store_piece(
        &mut self,
        cx: &mut Context,
        job: JobId,
        /// Counted from 0: below [`PIECES_MAX`].
        number: u32,
        /// At most [`PIECE_BYTES_MAX`].
        text: String,
    ) -> Result<(), PieceError> {
        if !self.is_created {
            return Err(PieceError::Unknown);
        }
        if number >= PIECES_MAX || text.len() > PIECE_BYTES_MAX {
            return Err(PieceError::Size);
        }
        let before = cx.get::<Unclaimed>(&job);
        if before.is_none() && cx.get::<Jobs>(&job).is_some() {
            return Err(PieceError::Enqueued);
        }

        cx.put::<Pieces>(&(job, number), &text);
        cx.put::<Unclaimed>(&job, &before.unwrap_or(0).max(number + 1));
        if before.is_none() {
            cx.wake_at(cx.now() + UNCLAIMED_TTL, &ExpirePieces { job });
        }
        Ok(())
    }

    /// Removes the pieces of a job that has ended. The partition in which it ended sends this.
    #[command(16, frees_space)]
    #[derive(Copy)]
    fn remove_pieces(&mut self, cx: &mut Context, job: JobId, count: u32) {
        for number in 0..count.min(PIECES_MAX) {
            cx.remove::<Pieces>(&(job, number));
        }
    }

    /// Timer: removes the pieces of a job that was never enqueued.
    #[command(17, frees_space)]
    #[derive(Copy)]
    fn expire_pieces(&mut self, cx: &mut Context, job: JobId) {
        let Some(count) = cx.get::<Unclaimed>(&job) else { return };
        cx.remove::<Unclaimed>(&job);
        self.remove_pieces(cx, job, count);
    }

    /// Reads a piece. It is unknown once its job has ended.
    #[query(4)]
    #[derive(Copy)]
    fn read_piece(
        &self,
        cx: &Context,
        job: JobId,
        /// Counted from 0.
        number: u32,
    ) -> Result<String, JobError> {
        cx.get::<Pieces>(&(job, number)).ok_or(JobError::Unknown)
    }
}

/// Parses a job's payload as a reference to pieces.
pub(super) fn long_payload(id: JobId, payload: &str, cx: &Cx<'_>) -> Option<LongPayload> {
    // Decoding the key costs more than this test, which nearly every job fails.
    if !payload.starts_with(REFERENCE) {
        return None;
    }
    LongPayload::read(payload, id, cx.key().queue())
}

/// Keeps the pieces of a job that is being enqueued.
fn claim_pieces(id: JobId, payload: &str, cx: &mut Cx<'_>) {
    if long_payload(id, payload, cx).is_some_and(|it| it.partition == cx.key()) {
        cx.remove::<Unclaimed>(&id);
    }
}

/// Requests the removal of the pieces of a job that has ended.
pub(super) fn release_pieces(id: JobId, payload: &str, cx: &mut Cx<'_>) {
    if let Some(LongPayload { partition, count }) = long_payload(id, payload, cx) {
        cx.send(&partition, &RemovePieces { job: id, count });
    }
}
