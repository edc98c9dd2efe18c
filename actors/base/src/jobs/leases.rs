//! Leases: jobs are handed out for a time, which their workers extend.

use std::time::Duration;

use entity::{Context, handlers};

use crate::jobs::endings::JobState;
use crate::jobs::partition::{
    Attempts, Blocked, Cx, Due, Groups, Job, Jobs, PRIORITIES, Partition, Queued, Ready, Running,
    RunningJob, Waiting, WaitingJob, after,
};
use crate::jobs::pieces::long_payload;
use crate::jobs::types::{
    CHECKPOINT_BYTES_MAX, Extend, Extended, Extension, JobId, LEASE_SECONDS_MAX, LEASES_MAX, Lease,
    LeaseError, LeaseState, PAYLOAD_BYTES_MAX, QueueError, Release, Renew, TAKEN_MAX, Take, Taken,
    TakenJob, WorkerId,
};

/// Most bytes of jobs in a [`Taken`]: a reply has 64,000. The longest job fits.
const TAKEN_BYTES_MAX: usize = 60_000;

/// Overhead of a job in a reply, in bytes, rounded up.
const TAKEN_JOB_BYTES: usize = 200;

#[handlers(leases)]
impl Partition {
    #[command(2, frees_space)]
    fn handle_take(&mut self, take: Take, cx: &mut Context) -> Result<Taken, QueueError> {
        if !self.is_open(cx) {
            return Err(QueueError::Unknown);
        }
        let wanted = u64::from(take.limit).min(TAKEN_MAX as u64).min(self.room(cx));
        let wanted = usize::try_from(wanted).expect("a hundred");

        let mut taking = PendingTake { take, wanted, bytes: 0, jobs: Vec::new() };
        for priority in PRIORITIES {
            let lane = self.lanes[priority as usize];
            let limit = lane.count.min((wanted - taking.jobs.len()) as u64);
            let limit = usize::try_from(limit).expect("a hundred");
            for ((_, sequence), queued) in cx.scan::<Ready>(&(priority as u8, lane.from), limit) {
                if !self.take(sequence, queued, &mut taking, cx) {
                    break;
                }
            }
        }
        self.report_permits(cx);
        Ok(Taken { jobs: taking.jobs, left: self.takeable(cx) })
    }

    #[command(3, frees_space)]
    fn handle_extend(&mut self, extend: Extend, cx: &mut Context) -> Result<Extended, LeaseError> {
        check_extensions(&extend.leases)?;

        let was = self.takeable(cx);
        let leases = extend.leases.into_iter().map(|it| self.extend(it, cx)).collect();
        self.announce(was, cx);
        Ok(Extended { leases })
    }

    #[command(14, frees_space)]
    fn handle_renew(&mut self, renew: Renew, cx: &mut Context) -> Result<Extended, LeaseError> {
        check_extensions(&renew.leases)?;

        let was = self.takeable(cx);
        let leases = renew.leases.into_iter().map(|it| self.renew(it, cx)).collect();
        self.announce(was, cx);
        Ok(Extended { leases })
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

/// A [`Take`] that is being handled.
struct PendingTake {
    take: Take,
    wanted: usize,
    bytes: usize,
    jobs: Vec<TakenJob>,
}

impl PendingTake {
    /// Whether there is room for a job whose payload counts for so many bytes.
    fn admits(&mut self, job: &Job, payload_bytes: usize, waiting: Option<&WaitingJob>) -> bool {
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

impl Partition {
    /// Hands out a ready job, and those of its group that may come with it. Yields whether there was room.
    fn take(
        &mut self,
        sequence: u64,
        queued: Queued,
        taking: &mut PendingTake,
        cx: &mut Cx<'_>,
    ) -> bool {
        let Some((job, waiting)) = Self::fetch(queued, taking, cx) else { return false };
        self.remove_first(queued.priority, sequence, cx);
        Self::count_in_group(&job, cx, |it| {
            it.ready -= 1;
            it.running += 1;
        });
        let taken = self.lease(queued.job, &job, waiting, &taking.take, cx);
        taking.jobs.push(taken);
        if taking.take.is_group_whole {
            self.take_followers(&job, taking, cx);
        }
        true
    }

    fn take_followers(&mut self, first: &Job, taking: &mut PendingTake, cx: &mut Cx<'_>) {
        let Some(name) = &first.group else { return };
        let mut group = cx.get::<Groups>(name).expect("it has a job");
        let limit = usize::try_from(group.blocked).unwrap_or(usize::MAX);
        let limit = limit.min(taking.wanted - taking.jobs.len());
        for ((name, sequence), queued) in cx.scan::<Blocked>(&(name.clone(), group.from), limit) {
            let Some((job, waiting)) = Self::fetch(queued, taking, cx) else { break };
            group.from = sequence;
            self.unblock(&name, sequence, &mut group, cx);
            group.running += 1;
            let taken = self.lease(queued.job, &job, waiting, &taking.take, cx);
            taking.jobs.push(taken);
        }
        cx.put::<Groups>(name, &group);
    }

    /// Reads a job that waits, if there is room for it.
    fn fetch(
        queued: Queued,
        taking: &mut PendingTake,
        cx: &Cx<'_>,
    ) -> Option<(Job, Option<WaitingJob>)> {
        let id = queued.job;
        let job = cx.get::<Jobs>(&id).expect("a job that waits is there");
        // Each command has a time of its own: a job that has its place since it was enqueued has had no attempt here.
        let is_new = queued.since == job.enqueued_at && job.source.is_none();
        let waiting = if is_new { None } else { cx.get::<Waiting>(&id) };
        // So a reply has at most one long payload, which bounds what its caller reads next.
        let is_long = long_payload(id, &job.payload, cx).is_some();
        let bytes = if is_long { PAYLOAD_BYTES_MAX } else { job.payload.len() };
        taking.admits(&job, bytes, waiting.as_ref()).then_some((job, waiting))
    }

    /// Begins an attempt: it counts before anything is done.
    fn lease(
        &mut self,
        id: JobId,
        job: &Job,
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

        let until = now + Duration::from_secs(self.lease_seconds(take).into());
        let taken = self.taken_job(id, job, &past);
        let (worker, is_cancelled) = (take.worker, false);
        let running = RunningJob { past, worker, since: now, until, due_at: until, is_cancelled };
        cx.put::<Running>(&id, &running);
        self.set_due(id, until, cx);
        taken
    }

    /// How long the leases of a take last.
    pub(super) fn lease_seconds(&self, take: &Take) -> u32 {
        take.lease_seconds.unwrap_or(self.settings.lease_seconds).min(LEASE_SECONDS_MAX)
    }

    /// A running job as its worker gets it.
    pub(super) fn taken_job(&self, id: JobId, job: &Job, past: &Attempts) -> TakenJob {
        TakenJob {
            lease: Lease { job: id, fence: past.fence },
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

    /// Whether a job that was tried so often is not tried again.
    pub(super) fn is_last(&self, attempts: u32) -> bool {
        self.settings.attempts_max.is_some_and(|it| attempts >= it)
    }

    /// The job that runs under a lease.
    pub(super) fn running(lease: Lease, cx: &Cx<'_>) -> Option<RunningJob> {
        let running = cx.get::<Running>(&lease.job)?;
        (running.past.fence == lease.fence || probe::mutant!(LeaseUnchecked)).then_some(running)
    }
}

fn check_extensions(leases: &[Extension]) -> Result<(), LeaseError> {
    check_leases(leases.len(), leases.iter().map(|it| &it.checkpoint))?;
    let long = leases.iter().find(|it| it.seconds > LEASE_SECONDS_MAX);
    long.map_or(Ok(()), |it| Err(LeaseError::Lasting { seconds: it.seconds }))
}

/// Checks what [`Extend`] and [`Finish`](crate::jobs::api::Finish) have in common.
pub(super) fn check_leases<'a>(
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

impl Partition {
    fn renew(&mut self, it: Extension, cx: &mut Cx<'_>) -> LeaseState {
        let Lease { job: id, fence } = it.lease;
        let Some(job) = cx.get::<Jobs>(&id) else { return LeaseState::Lost };
        let JobState::Queued(past) = self.find(id, cx) else { return self.extend(it, cx) };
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
        self.extend(it, cx)
    }

    pub(super) fn extend(&mut self, it: Extension, cx: &mut Cx<'_>) -> LeaseState {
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
