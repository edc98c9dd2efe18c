//! Partition entity: leases, under which jobs are given to workers, and the outcomes of attempts.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::jobs::activities::{reply_address, send_failure, take_reply_address};
use crate::jobs::partition::{
    AttemptHistory, Blocked, Cx, Dead, DeadJob, Due, GATHERED, Groups, JobQueueEvents, JobState,
    Jobs, PRIORITIES, QueuePartition, QueuedJobEntry, Ready, RememberedTake, Running, RunningJob,
    StoredJob, TAKE_PREFIX, Takes, UniquesDue, Waiting, WaitingJob, after, long_payload,
    release_pieces,
};
use crate::jobs::queue::QueueId;
use crate::jobs::types::{
    CHECKPOINT_BYTES_MAX, ERROR_BYTES_MAX, Ending, Enqueue, EnqueueError, EnqueueResults, Extend,
    ExtendResults, FailedAttempt, Finish, FinishResults, FinishedJob, JobError, JobId, JobLease,
    LEASE_SECONDS_MAX, LEASES_MAX, LeaseError, LeaseExtension, LeaseState, NewJob,
    PAYLOAD_BYTES_MAX, QueueError, QueueEvent, Release, Renew, Start, TAKEN_MAX, Take, TakenJob,
    TakenJobs, UNIQUE_BYTES_MAX, WorkerId,
};

/// Most bytes of jobs in a [`TakenJobs`]: a reply has 64,000. The longest job fits.
const TAKEN_BYTES_MAX: usize = 60_000;

/// Overhead of a job in a reply, in bytes, rounded up.
const TAKEN_JOB_BYTES: usize = 200;

#[handlers(leases)]
impl QueuePartition {
    #[command(2, frees_space)]
    fn take(&mut self, take: Take, cx: &mut Context) -> Result<TakenJobs, QueueError> {
        if !self.is_open(cx) {
            return Err(QueueError::Unknown);
        }
        let wanted = u64::from(take.limit).min(TAKEN_MAX as u64).min(self.room(cx));
        let wanted = usize::try_from(wanted).expect("a hundred");

        let mut pending = PendingTake { take, wanted, bytes: 0, jobs: Vec::new() };
        for priority in PRIORITIES {
            let lane = self.lanes[priority as usize];
            let limit = lane.count.min((wanted - pending.jobs.len()) as u64);
            let limit = usize::try_from(limit).expect("a hundred");
            for ((_, sequence), queued) in cx.scan::<Ready>(&(priority as u8, lane.from), limit) {
                if !self.take_ready(sequence, queued, &mut pending, cx) {
                    break;
                }
            }
        }
        self.report_permits(cx);
        Ok(TakenJobs { jobs: pending.jobs, left: self.takeable(cx) })
    }

    #[command(3, frees_space)]
    fn extend(&mut self, extend: Extend, cx: &mut Context) -> Result<ExtendResults, LeaseError> {
        check_extensions(&extend.leases)?;

        let was = self.takeable(cx);
        let leases = extend.leases.into_iter().map(|it| self.extend_lease(it, cx)).collect();
        self.announce(was, cx);
        Ok(ExtendResults { leases })
    }

    #[command(14, frees_space)]
    fn renew(&mut self, renew: Renew, cx: &mut Context) -> Result<ExtendResults, LeaseError> {
        check_extensions(&renew.leases)?;

        let was = self.takeable(cx);
        let leases = renew.leases.into_iter().map(|it| self.renew_lease(it, cx)).collect();
        self.announce(was, cx);
        Ok(ExtendResults { leases })
    }

    #[command(5, frees_space)]
    fn release(&mut self, release: Release, cx: &mut Context) {
        let was = self.takeable(cx);
        let from = release.cursor.unwrap_or(JobId::MIN);
        let limit = self.moved_max();
        let rows = cx.scan::<Running>(&from, limit);
        let next = rows.last().filter(|_| rows.len() == limit).map(|(id, _)| *id);
        for (id, running) in rows {
            let is_gone = |it: WorkerId| it.node == release.node && Some(it.life) != release.living;
            if running.worker.is_some_and(is_gone) {
                self.expire(id, running, cx);
            }
        }
        if let Some(last) = next {
            let cursor = Some(after(last));
            cx.wake_at(cx.now(), &Release { cursor, ..release });
        }
        self.announce(was, cx);
    }
}

struct PendingTake {
    take: Take,
    wanted: usize,
    bytes: usize,
    jobs: Vec<TakenJob>,
}

impl PendingTake {
    /// Reserves room in the reply for a job. Returns whether it fits.
    fn admits(
        &mut self,
        job: &StoredJob,
        payload_bytes: usize,
        waiting: Option<&WaitingJob>,
    ) -> bool {
        let checkpoint = waiting.and_then(|it| it.past.checkpoint.as_ref());
        let texts = [checkpoint, job.group.as_ref(), job.unique.as_ref()];
        let texts: usize = texts.into_iter().flatten().map(String::len).sum();
        let bytes = payload_bytes + texts + TAKEN_JOB_BYTES;
        let is_admitted = self.jobs.len() < self.wanted
            && (self.jobs.is_empty() || self.bytes + bytes <= TAKEN_BYTES_MAX);
        self.bytes += if is_admitted { bytes } else { 0 };
        is_admitted
    }
}

impl QueuePartition {
    /// Leases a ready job, and those of its group that may come with it. Returns whether it fitted into the reply.
    fn take_ready(
        &mut self,
        sequence: u64,
        queued: QueuedJobEntry,
        pending: &mut PendingTake,
        cx: &mut Cx<'_>,
    ) -> bool {
        let Some((job, waiting)) = Self::fetch(queued, pending, cx) else { return false };
        self.remove_first(queued.priority, sequence, cx);
        Self::count_in_group(&job, cx, |it| {
            it.ready -= 1;
            it.running += 1;
        });
        let taken = self.lease(queued.job, &job, waiting, &pending.take, cx);
        pending.jobs.push(taken);
        if pending.take.is_group_whole {
            self.take_followers(&job, pending, cx);
        }
        true
    }

    fn take_followers(&mut self, first: &StoredJob, pending: &mut PendingTake, cx: &mut Cx<'_>) {
        let Some(name) = &first.group else { return };
        let mut group = cx.get::<Groups>(name).expect("it has a job");
        let limit = usize::try_from(group.blocked).unwrap_or(usize::MAX);
        let limit = limit.min(pending.wanted - pending.jobs.len());
        for ((name, sequence), queued) in cx.scan::<Blocked>(&(name.clone(), group.from), limit) {
            let Some((job, waiting)) = Self::fetch(queued, pending, cx) else { break };
            group.from = sequence;
            self.unblock(&name, sequence, &mut group, cx);
            group.running += 1;
            let taken = self.lease(queued.job, &job, waiting, &pending.take, cx);
            pending.jobs.push(taken);
        }
        cx.put::<Groups>(name, &group);
    }

    /// Reads a waiting job, if it fits into the reply.
    fn fetch(
        queued: QueuedJobEntry,
        pending: &mut PendingTake,
        cx: &Cx<'_>,
    ) -> Option<(StoredJob, Option<WaitingJob>)> {
        let id = queued.job;
        let job = cx.get::<Jobs>(&id).expect("a job that waits is there");
        // Each command has a distinct time, so a job that has been queued since it was enqueued has had no attempt
        // here.
        let is_new = queued.since == job.enqueued_at && job.source.is_none();
        let waiting = if is_new { None } else { cx.get::<Waiting>(&id) };
        // A reply has at most one long payload, which bounds what its caller reads next.
        let is_long = long_payload(id, &job.payload, cx).is_some();
        let bytes = if is_long { PAYLOAD_BYTES_MAX } else { job.payload.len() };
        pending.admits(&job, bytes, waiting.as_ref()).then_some((job, waiting))
    }

    /// Begins an attempt, which is counted before the worker starts.
    fn lease(
        &mut self,
        id: JobId,
        job: &StoredJob,
        waiting: Option<WaitingJob>,
        take: &Take,
        cx: &mut Cx<'_>,
    ) -> TakenJob {
        let now = cx.now();
        if waiting.is_some() {
            cx.remove::<Waiting>(&id);
        }
        let mut past = waiting.map_or_default(|it| it.past);
        // A dead letter of another queue has attempts, and has had no lease here.
        if past.count == 0 || past.fence == 0 {
            past.first_taken_at = now;
        }
        past.count = past.count.saturating_add(1);
        self.fence += 1;
        past.fence = self.fence;
        self.counts.running += 1;
        self.spend_permit(cx);
        self.count_attempt(cx);

        let until = now + Duration::from_secs(self.lease_seconds(take).into());
        let taken = self.taken_job(id, job, &past);
        let (worker, is_cancelled) = (take.worker, false);
        let running = RunningJob { past, worker, since: now, until, due_at: until, is_cancelled };
        cx.put::<Running>(&id, &running);
        self.set_due(id, until, cx);
        taken
    }

    /// How long the leases of a take last.
    fn lease_seconds(&self, take: &Take) -> u32 {
        take.lease_seconds.unwrap_or(self.settings.lease_seconds).min(LEASE_SECONDS_MAX)
    }

    /// A running job as its worker gets it.
    fn taken_job(&self, id: JobId, job: &StoredJob, past: &AttemptHistory) -> TakenJob {
        TakenJob {
            lease: JobLease { job: id, fence: past.fence },
            attempt: past.count,
            is_last: self.is_last(past.count),
            payload: job.payload.clone(),
            checkpoint: past.checkpoint.clone(),
            group: job.group.clone(),
            unique: job.unique.clone(),
            sequence: job.sequence,
            enqueued_at: job.enqueued_at,
            first_taken_at: past.first_taken_at,
            source: job.source.clone(),
        }
    }

    /// Whether a job has used up its attempts.
    fn is_last(&self, attempts: u32) -> bool {
        self.settings.attempts_max.is_some_and(|it| attempts >= it)
    }

    /// The job that runs under a lease.
    fn running(lease: JobLease, cx: &Cx<'_>) -> Option<RunningJob> {
        let running = cx.get::<Running>(&lease.job)?;
        (running.past.fence == lease.fence || probe::mutant!(LeaseUnchecked)).then_some(running)
    }
}

fn check_extensions(leases: &[LeaseExtension]) -> Result<(), LeaseError> {
    check_leases(leases.len(), leases.iter().map(|it| &it.checkpoint))?;
    let long = leases.iter().find(|it| it.seconds > LEASE_SECONDS_MAX);
    long.map_or(Ok(()), |it| Err(LeaseError::Lasting { seconds: it.seconds }))
}

/// The checks that [`Extend`] and [`Finish`] share.
fn check_leases<'a>(
    count: usize,
    checkpoints: impl Iterator<Item = &'a Option<String>>,
) -> Result<(), LeaseError> {
    if count > LEASES_MAX {
        return Err(LeaseError::Count { count: count as u64 });
    }
    match checkpoints.flatten().map(String::len).find(|it| *it > CHECKPOINT_BYTES_MAX) {
        Some(bytes) => Err(LeaseError::Checkpoint { bytes: bytes as u64 }),
        None => Ok(()),
    }
}

impl QueuePartition {
    fn renew_lease(&mut self, it: LeaseExtension, cx: &mut Cx<'_>) -> LeaseState {
        let JobLease { job: id, fence } = it.lease;
        let Some(job) = cx.get::<Jobs>(&id) else { return LeaseState::Lost };
        let JobState::Queued(past) = self.find(id, cx) else { return self.extend_lease(it, cx) };
        let is_last = fence > 0 && past.fence == fence && past.count > 0;
        let is_ready = cx.get::<Ready>(&(job.priority as u8, job.sequence)).is_some();
        if !is_last || !is_ready || self.room(cx) == 0 {
            return LeaseState::Lost;
        }
        if it.seconds == 0 {
            return LeaseState::Held;
        }

        self.dequeue(&job, cx);
        Self::count_in_group(&job, cx, |it| it.running += 1);
        self.counts.running += 1;
        self.spend_permit(cx);
        cx.remove::<Waiting>(&id);
        let (since, until) = (cx.now(), cx.now() + Duration::from_secs(it.seconds.into()));
        let (worker, is_cancelled) = (None, false);
        let running = RunningJob { past, worker, since, until, due_at: until, is_cancelled };
        cx.put::<Running>(&id, &running);
        self.set_due(id, until, cx);
        self.extend_lease(it, cx)
    }

    fn extend_lease(&mut self, it: LeaseExtension, cx: &mut Cx<'_>) -> LeaseState {
        let Some(mut running) = Self::running(it.lease, cx) else { return LeaseState::Lost };
        if running.is_cancelled {
            return LeaseState::Cancelled;
        }
        let id = it.lease.job;
        running.past.checkpoint = it.checkpoint.or(running.past.checkpoint);
        running.past.progress = it.progress.unwrap_or(running.past.progress);
        if it.seconds == 0 {
            self.expire(id, running, cx);
            return LeaseState::Held;
        }
        running.until = cx.now() + Duration::from_secs(it.seconds.into());
        if running.until < running.due_at {
            cx.remove::<Due>(&(running.due_at, id));
            running.due_at = running.until;
            self.set_due(id, running.until, cx);
        }
        cx.put::<Running>(&id, &running);
        LeaseState::Held
    }
}

// Repeatable takes: a caller that has lost a reply gets the same jobs and leases again.

/// How long a take can be repeated. Source: `ReceiveRequestAttemptId` of SQS.
const WINDOW: Duration = Duration::from_mins(5);

#[handlers(repeats)]
impl QueuePartition {
    /// Takes jobs. A repeat within five minutes gets the same jobs and restarts their leases, unless one of those has
    /// ended or was extended: then it is a new take.
    #[command(18, frees_space)]
    fn take_once(
        &mut self,
        cx: &mut Context,
        take: Take,
        /// Names the take. Only a key of 1 to [`UNIQUE_BYTES_MAX`] bytes is remembered.
        key: String,
    ) -> Result<TakenJobs, QueueError> {
        let is_key = (1..=UNIQUE_BYTES_MAX).contains(&key.len());
        if !is_key || !self.is_open(cx) {
            return self.take(take, cx);
        }
        let (key, seconds) = (format!("{TAKE_PREFIX}{key}"), self.lease_seconds(&take));
        let leased_until = cx.now() + Duration::from_secs(seconds.into());

        if let Some(first) = cx.get::<Takes>(&key) {
            if let Some(jobs) = self.unchanged_jobs(&first, cx) {
                let was = self.takeable(cx);
                for &lease in &first.leases {
                    self.extend_lease(
                        LeaseExtension { lease, seconds, checkpoint: None, progress: None },
                        cx,
                    );
                }
                cx.put::<Takes>(&key, &RememberedTake { leased_until, ..first });
                self.announce(was, cx);
                return Ok(TakenJobs { jobs, left: self.takeable(cx) });
            }
            cx.remove::<Takes>(&key);
            cx.remove::<UniquesDue>(&(first.until, key.clone()));
        }
        let taken = self.take(take, cx)?;
        if !taken.jobs.is_empty() {
            let (leases, until) =
                (taken.jobs.iter().map(|it| it.lease).collect(), cx.now() + WINDOW);
            cx.put::<Takes>(&key, &RememberedTake { leases, leased_until, until });
            self.forget_key_at(key, until, cx);
        }
        Ok(taken)
    }
}

impl QueuePartition {
    /// The jobs of a take within its window, if all their leases are as it has left them.
    fn unchanged_jobs(&self, take: &RememberedTake, cx: &Cx<'_>) -> Option<Vec<TakenJob>> {
        if take.until.min(take.leased_until) <= cx.now() {
            return None;
        }
        let unchanged = |lease: &JobLease| {
            let running = Self::running(*lease, cx)
                .filter(|it| it.until == take.leased_until && !it.is_cancelled)?;
            Some(self.taken_job(lease.job, &cx.get::<Jobs>(&lease.job)?, &running.past))
        };
        take.leases.iter().map(unchanged).collect()
    }
}

/// Error text of a job whose lease has expired.
const LEASE_ENDED: &str = "the lease ended: the worker is gone, or did not extend it in time";

/// Error text of an activity whose worker has given it back.
const INTERRUPTED: &str = "the attempt was interrupted: its node was drained";

/// The failure of a job that has used up its attempts, and whether one of them may have had an effect.
const EXHAUSTED: (ActivityFailure, bool) = (ActivityFailure::AttemptsExhausted, true);

/// Most jobs whose state one command moves: its effects have to fit into half a record.
const MOVED_MAX: usize = 40;

/// Most jobs per command when their payloads move too, each with a copy that may come back.
const SENT_MAX: usize = 4;

#[handlers(endings)]
impl QueuePartition {
    #[command(4, frees_space)]
    fn finish(&mut self, finish: Finish, cx: &mut Context) -> Result<FinishResults, LeaseError> {
        check_leases(finish.jobs.len(), finish.jobs.iter().map(|it| &it.checkpoint))?;

        let was = self.takeable(cx);
        let counted = finish.jobs.into_iter().map(|it| self.finish_job(it, cx)).collect();
        self.announce(was, cx);
        Ok(FinishResults { counted })
    }

    /// Cancels a job. A running job ends when its worker reports, or its lease expires; a dead letter is discarded.
    #[command(6, frees_space)]
    pub(super) fn cancel_job(&mut self, cx: &mut Context, job: JobId) -> Result<(), JobError> {
        let id = job;
        let job = cx.get::<Jobs>(&id).ok_or(JobError::Unknown)?;
        if let Some(running) = cx.get::<Running>(&id) {
            cx.put::<Running>(&id, &RunningJob { is_cancelled: true, ..running });
            cx.append::<JobQueueEvents>(&QueueEvent::Cancelled(id));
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

    /// Enqueues a dead letter of another queue, ready at once. It keeps its count of attempts.
    #[command(13)]
    fn take_over(
        &mut self,
        cx: &mut Context,
        /// The job, with its source.
        job: NewJob,
        /// Its attempts so far.
        attempts: u32,
    ) -> Result<EnqueueResults, EnqueueError> {
        let (id, has_source) = (job.id, job.source.is_some());
        let jobs = vec![NewJob { start: Start::After(0), ..job }];
        let enqueued = self.enqueue(Enqueue { jobs }, cx)?;
        if has_source && !enqueued.jobs[0].is_duplicate {
            let past = AttemptHistory { count: attempts, ..AttemptHistory::default() };
            cx.put::<Waiting>(&id, &WaitingJob { past, until: None });
        }
        Ok(enqueued)
    }

    /// Takes back a job that was handed over to a deleted queue. It is the refusal callback of the handover.
    #[command(12, frees_space)]
    fn take_back(
        &mut self,
        cx: &mut Context,
        id: JobId,
        /// The job as it was.
        job: StoredJob,
        /// The history of its attempts, if it is a dead letter. Otherwise it waits again.
        past: Option<AttemptHistory>,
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

impl QueuePartition {
    /// Returns whether the report was applied.
    pub(super) fn finish_job(&mut self, it: FinishedJob, cx: &mut Cx<'_>) -> bool {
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
                // A later failure has to tell its caller that this attempt may have had an effect.
                if reply_address(id, cx).is_some() {
                    past.error.get_or_insert_with(|| INTERRUPTED.to_owned());
                }
                self.requeue(id, &job, past, cx);
            }
            Ending::Permanent(error) => {
                let failure = (ActivityFailure::Permanent, past.error.is_some());
                self.give_up(id, &job, failed(past, error), failure, cx);
            }
            Ending::Failed(FailedAttempt { error, retry_seconds }) => {
                self.counts.failed += 1;
                let past = failed(past, error);
                if self.is_last(past.count) {
                    self.give_up(id, &job, past, EXHAUSTED, cx);
                    return true;
                }
                let pause = match retry_seconds {
                    Some(seconds) => Duration::from_secs(seconds.into()),
                    None => self.settings.backoff.after(past.count, cx.entropy()),
                };
                // Its group stays blocked, because the order within a group is guaranteed.
                self.delay(id, past, cx.now() + pause, cx);
            }
        }
        true
    }

    /// Accepts a completion under an expired lease if no later lease was granted, so that the job does not run again.
    fn finish_late(&mut self, fence: u64, id: JobId, job: &StoredJob, cx: &mut Cx<'_>) -> bool {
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

    /// Handles a lease that has expired without a report.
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
            self.give_up(id, &job, past, EXHAUSTED, cx);
        } else {
            self.requeue(id, &job, past, cx);
        }
    }

    /// Ends a lease. The job is then in no state table, and still counts as running in its group.
    fn stop(&mut self, id: JobId, running: RunningJob, cx: &mut Cx<'_>) -> AttemptHistory {
        self.counts.running -= 1;
        cx.remove::<Running>(&id);
        cx.remove::<Due>(&(running.due_at, id));
        running.past
    }

    /// Queues a job again that counted as running in its group.
    pub(super) fn requeue(
        &mut self,
        id: JobId,
        job: &StoredJob,
        past: AttemptHistory,
        cx: &mut Cx<'_>,
    ) {
        Self::count_in_group(job, cx, |it| it.running -= 1);
        cx.put::<Waiting>(&id, &WaitingJob { past, until: None });
        self.offer(id, job, cx);
    }

    /// Makes a job that counted as running in its group a dead letter, here or in another queue, unless a caller
    /// is told of the failure.
    fn give_up(
        &mut self,
        id: JobId,
        job: &StoredJob,
        past: AttemptHistory,
        (cause, may_have_effect): (ActivityFailure, bool),
        cx: &mut Cx<'_>,
    ) {
        Self::count_in_group(job, cx, |it| it.running -= 1);
        self.unblock_group(job, cx);
        if let Some(reply_to) = take_reply_address(id, cx) {
            let error = past.error.unwrap_or_default();
            send_failure(reply_to, &ActivityError { cause, error, may_have_effect }, cx);
            return cx.remove::<Jobs>(&id);
        }
        match self.settings.dead_letters.clone() {
            Some(queue) => Self::send_to(&queue, id, job, Some(past), cx),
            None => self.bury(id, past, cx),
        }
    }

    /// Keeps a job as a dead letter of this queue.
    fn bury(&mut self, id: JobId, past: AttemptHistory, cx: &mut Cx<'_>) {
        self.counts.dead += 1;
        cx.put::<Dead>(&id, &DeadJob { past, since: cx.now() });
    }

    /// Makes a dead letter a job again.
    pub(super) fn revive(&mut self, id: JobId, job: &StoredJob, dead: DeadJob, cx: &mut Cx<'_>) {
        self.counts.dead -= 1;
        cx.remove::<Dead>(&id);
        let past = AttemptHistory { count: 0, ..dead.past };
        cx.put::<Waiting>(&id, &WaitingJob { past, until: None });
        self.offer(id, job, cx);
    }

    /// The state of an existing job. Skips tables whose counts are zero.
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
            None => JobState::Queued(AttemptHistory::default()),
            Some(WaitingJob { past, until: None }) => JobState::Queued(past),
            Some(waiting) => JobState::Delayed(waiting),
        }
    }

    /// Deletes a job in any state.
    pub(super) fn delete(&mut self, id: JobId, job: &StoredJob, cx: &mut Cx<'_>) {
        self.report_cancelled(id, cx);
        self.withdraw(id, job, cx);
        cx.remove::<Jobs>(&id);
        release_pieces(id, &job.payload, cx);
    }

    /// Removes a job from its state table. Only its row in [`Jobs`] is left.
    pub(super) fn withdraw(&mut self, id: JobId, job: &StoredJob, cx: &mut Cx<'_>) {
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
                if past != AttemptHistory::default() {
                    cx.remove::<Waiting>(&id);
                }
                self.dequeue(job, cx);
            }
        }
        self.unblock_group(job, cx);
    }

    /// Removes a job from the delayed ones.
    pub(super) fn undelay(&mut self, id: JobId, waiting: &WaitingJob, cx: &mut Cx<'_>) {
        self.counts.delayed -= 1;
        cx.remove::<Waiting>(&id);
        if let Some(until) = waiting.until {
            cx.remove::<Due>(&(until, id));
        }
    }

    /// Removes a job from those that are ready or blocked.
    fn dequeue(&mut self, job: &StoredJob, cx: &mut Cx<'_>) {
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

/// Records the error of the last attempt.
fn failed(past: AttemptHistory, mut error: String) -> AttemptHistory {
    error.truncate(error.floor_char_boundary(ERROR_BYTES_MAX));
    AttemptHistory { error: Some(error), ..past }
}

// Handover of jobs to other queues: dead letters, and jobs that are moved. A job comes back if the other queue was
// deleted.

impl QueuePartition {
    /// Hands a job over to another queue. With a `past` it is a dead letter, and stays one if it comes back.
    pub(super) fn send_to(
        queue: &QueueId,
        id: JobId,
        job: &StoredJob,
        past: Option<AttemptHistory>,
        cx: &mut Cx<'_>,
    ) {
        cx.remove::<Jobs>(&id);
        let StoredJob { payload, priority, group, .. } = job.clone();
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
