//! Sweeps: something is done with all jobs of a partition, some at a time.

use std::time::Duration;

use entity::{Handle, Id, Never, data};

use crate::jobs::api::{Configure, JobId, Pause, QueueId, StartSweep, Sweep, SweepError};
use crate::jobs::endings::JobState;
use crate::jobs::partition::{Cx, Dead, Job, Jobs, Partition, Purged, UniquesDue};

/// Most jobs that one command sweeps. It has to read them whole.
const SWEPT_MAX: usize = 40;

/// Most bytes of jobs that one command moves, each with a copy that may come back. What one command does has to fit
/// into half a record.
const MOVED_BYTES_MAX: usize = 150_000;

/// Before a sweep is tried again that has met another one.
const BUSY_RETRY: Duration = Duration::from_secs(1);

/// A sweep under way.
#[data]
pub struct RunningSweep {
    pub(super) sweep: Sweep,
    /// Jobs before this one are done with.
    from: JobId,
    /// Number of the last job that it concerns.
    until: u64,
    pub(super) handled: u64,
}

impl Handle<StartSweep> for Partition {
    fn handle(&mut self, start: StartSweep, cx: &mut Cx<'_>) -> Result<(), SweepError> {
        self.check_sweep(&start.sweep, cx)?;
        let sweep = self.new_sweep(start.sweep, cx);
        let Ok(()) = self.handle(sweep, cx);
        Ok(())
    }
}

/// Runs a sweep that was accepted. While another one runs, the partition sends it to itself again.
impl Handle<RunningSweep> for Partition {
    fn handle(&mut self, sweep: RunningSweep, cx: &mut Cx<'_>) -> Result<(), Never> {
        if self.sweep.is_some() {
            cx.wake_at(cx.now() + BUSY_RETRY, &sweep);
        } else {
            self.sweep = Some(sweep);
            self.schedule_wake_up(cx.now(), cx);
        }
        Ok(())
    }
}

impl Handle<Configure> for Partition {
    fn handle(&mut self, configure: Configure, cx: &mut Cx<'_>) -> Result<(), Never> {
        if configure.changed_at <= self.changed_at {
            return Ok(());
        }
        let was = self.takeable(cx);
        self.changed_at = configure.changed_at;
        self.is_created = configure.settings.is_some();
        if !self.is_created {
            self.sweep = Some(self.new_sweep(Sweep::Purge, cx));
        }
        self.settings = configure.settings.unwrap_or_default();
        self.schedule_wake_up(cx.now(), cx);
        self.grant_permits(cx);
        self.announce(was, cx);
        Ok(())
    }
}

impl Handle<Pause> for Partition {
    fn handle(&mut self, pause: Pause, cx: &mut Cx<'_>) -> Result<(), Never> {
        let was = self.takeable(cx);
        self.is_paused = pause.is_paused;
        self.announce(was, cx);
        Ok(())
    }
}

impl Partition {
    pub(super) fn check_sweep(&self, sweep: &Sweep, cx: &Cx<'_>) -> Result<(), SweepError> {
        if self.sweep.is_some() {
            return Err(SweepError::Busy);
        }
        if *sweep == Sweep::Move(Some(cx.key().queue().clone())) {
            return Err(SweepError::Itself);
        }
        Ok(())
    }

    /// A sweep of the jobs that are there now. A purge voids their deduplication keys at once.
    pub(super) fn new_sweep(&self, sweep: Sweep, cx: &mut Cx<'_>) -> RunningSweep {
        if sweep == Sweep::Purge
            && !cx.scan::<UniquesDue>(&(self.uniques_from, String::new()), 1).is_empty()
        {
            cx.put::<Purged>(&(), &self.sequence);
        }
        let (from, until) = (JobId::MIN, self.sequence);
        RunningSweep { sweep, from, until, handled: 0 }
    }

    /// Sweeps some more jobs.
    pub(super) fn sweep_on(&mut self, cx: &mut Cx<'_>) {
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

    /// Hands a job that waits over to another queue. Yields whether it does.
    fn hand_over(&mut self, to: &QueueId, id: JobId, job: &Job, cx: &mut Cx<'_>) -> bool {
        if matches!(self.find(id, cx), JobState::Running(_) | JobState::Dead(_)) {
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

/// The first id behind another one.
pub(super) fn after(job: JobId) -> JobId {
    JobId(Id(job.0.0.saturating_add(1)))
}
