//! Settings of a queue: attempts, back-off, leases, limits, retention.

use std::time::Duration;

use entity::data;

use crate::jobs::api::{LEASE_SECONDS_MAX, QueueId, SettingsError};

/// Settings of a queue. The default is that of the queues of the system.
#[data]
pub struct QueueSettings {
    /// Attempts before a job is a dead letter; without a limit when not given.
    pub attempts_max: Option<u32>,
    /// How long a failed job waits.
    pub backoff: Backoff,
    /// How long a lease lasts that is given without a time, in seconds.
    pub lease_seconds: u32,
    /// How long a job waits that is enqueued without a time, in seconds.
    pub delay_seconds: u32,
    /// How many jobs of the whole queue may run at once; without a limit when not given.
    pub running_max: Option<u32>,
    /// How many jobs of a group may run at once. With 1 they run in their order.
    pub running_per_group_max: u32,
    /// After how many seconds a job is deleted that is not done; never when not given.
    pub retention_seconds: Option<u32>,
    /// Which queue gets dead letters; they stay in this one when not given.
    pub dead_letters: Option<QueueId>,
}

/// Exponential back-off with full jitter: attempt `n` fails, and the next one begins after a random time of at most
/// `first_seconds` * 2^(n-1), and of at most `max_seconds`.
#[data]
#[derive(Copy)]
pub struct Backoff {
    /// Longest time after the first failure, in seconds.
    pub first_seconds: u32,
    /// Longest time after any, in seconds.
    pub max_seconds: u32,
}

impl Default for QueueSettings {
    fn default() -> Self {
        Self {
            attempts_max: Some(10),
            backoff: Backoff { first_seconds: 2, max_seconds: 600 },
            lease_seconds: 30,
            delay_seconds: 0,
            running_max: None,
            running_per_group_max: 1,
            retention_seconds: None,
            dead_letters: None,
        }
    }
}

impl QueueSettings {
    /// Checks the limits.
    pub fn check(&self) -> Result<(), SettingsError> {
        let seconds = self.lease_seconds;
        if seconds > LEASE_SECONDS_MAX {
            return Err(SettingsError::Lease { seconds });
        }
        let limits = [
            self.attempts_max,
            self.running_max,
            self.retention_seconds,
            Some(self.running_per_group_max),
        ];
        if limits.contains(&Some(0)) { Err(SettingsError::Zero) } else { Ok(()) }
    }
}

impl Backoff {
    /// How long a job waits whose attempts have failed so many times, by 64 random bits.
    pub fn after(self, failures: u32, bits: u64) -> Duration {
        let [min, max] =
            [self.first_seconds, self.max_seconds].map(|it| Duration::from_secs(it.into()));
        entity::Backoff::new(min, max).fully_jittered(failures.saturating_sub(1), bits)
    }
}
