//! Repeatable takes: a caller that has lost a reply gets the same jobs and leases again.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::jobs::partition::{Cx, Jobs, Partition, UniquesDue};
use crate::jobs::types::{Extension, Lease, QueueError, Take, Taken, TakenJob, UNIQUE_BYTES_MAX};

/// How long a take can be repeated. Source: `ReceiveRequestAttemptId` of SQS.
const WINDOW: Duration = Duration::from_mins(5);

/// Marks the keys of takes in [`UniquesDue`]. The deduplication ids of SQS have no spaces.
pub(super) const TAKE_PREFIX: &str = "take ";

/// Takes jobs. A repeat within five minutes gets the same jobs and restarts their leases, unless one of those has
/// ended or was extended: then it is a new take.
#[data]
pub struct TakeOnce {
    /// What to take.
    pub take: Take,
    /// Names the take. Only a key of 1 to [`UNIQUE_BYTES_MAX`] bytes is remembered.
    pub key: String,
}

tables! {
    /// Takes that can be repeated, by their keys with the prefix.
    15: pub Takes "takes": String => RememberedTake;
}

/// The leases that a take has handed out.
#[data]
pub struct RememberedTake {
    leases: Vec<Lease>,
    leased_until: Time,
    /// When its window ends.
    until: Time,
}

#[handlers(repeats)]
impl Partition {
    #[command(18, frees_space)]
    fn take_once(&mut self, it: TakeOnce, cx: &mut Context) -> Result<Taken, QueueError> {
        let TakeOnce { take, key } = it;
        let is_key = (1..=UNIQUE_BYTES_MAX).contains(&key.len());
        if !is_key || !self.is_open(cx) {
            return self.handle(take, cx);
        }
        let (key, seconds) = (format!("{TAKE_PREFIX}{key}"), self.lease_seconds(&take));
        let leased_until = cx.now() + Duration::from_secs(seconds.into());

        if let Some(first) = cx.get::<Takes>(&key) {
            if let Some(jobs) = self.unchanged_jobs(&first, cx) {
                let was = self.takeable(cx);
                for &lease in &first.leases {
                    self.extend(Extension { lease, seconds, checkpoint: None, progress: None }, cx);
                }
                cx.put::<Takes>(&key, &RememberedTake { leased_until, ..first });
                self.announce(was, cx);
                return Ok(Taken { jobs, left: self.takeable(cx) });
            }
            cx.remove::<Takes>(&key);
            cx.remove::<UniquesDue>(&(first.until, key.clone()));
        }
        let taken = <Self as Handle<Take>>::handle(self, take, cx)?;
        if !taken.jobs.is_empty() {
            let (leases, until) =
                (taken.jobs.iter().map(|it| it.lease).collect(), cx.now() + WINDOW);
            cx.put::<Takes>(&key, &RememberedTake { leases, leased_until, until });
            self.forget_key_at(key, until, cx);
        }
        Ok(taken)
    }
}

impl Partition {
    /// The jobs of a take within its window, if all their leases are as it has left them.
    fn unchanged_jobs(&self, take: &RememberedTake, cx: &Cx<'_>) -> Option<Vec<TakenJob>> {
        if take.until.min(take.leased_until) <= cx.now() {
            return None;
        }
        let unchanged = |lease: &Lease| {
            let running = Self::running(*lease, cx)
                .filter(|it| it.until == take.leased_until && !it.is_cancelled)?;
            Some(self.taken_job(lease.job, &cx.get::<Jobs>(&lease.job)?, &running.past))
        };
        take.leases.iter().map(unchanged).collect()
    }
}
