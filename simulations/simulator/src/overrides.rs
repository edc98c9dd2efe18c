//! Overrides: values that a scenario fixes instead of drawing them from the seed.
//!
//! They make a rare situation frequent, so that nearly every seed of a small scenario reaches it.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use workload::chance::Probability;

/// The table `fixed` of a scenario. The strength of a class of faults counts only where the class is on.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Overrides {
    /// Operations that each workload, and each device with a socket, spreads over the time of the faults.
    pub calls: Option<NonZeroU64>,
    /// Share of commands that have an `Idempotency-Key`.
    pub keyed_percent: Option<u8>,
    /// Entries between two Raft snapshots. As many are kept behind a snapshot.
    pub snapshot_entries: Option<NonZeroU64>,
    /// Users with sockets. Each of them has two devices.
    pub socket_users: Option<usize>,
    /// Most bytes that wait for a socket.
    pub socket_outbox_bytes: Option<usize>,
    /// Replicas of each shard in a cluster of five nodes or more.
    pub copies: Option<u8>,
    /// Mean time between two faults of a recurring class, such as `kill`.
    pub interval_millis: BTreeMap<String, NonZeroU64>,
    /// Probability of a class that hits single messages, records or restarts, such as `loss`.
    pub percent: BTreeMap<String, u8>,
    /// Longest delay or clock error of `delay`, `slow-sync`, `skew` and `clock`.
    pub max_millis: BTreeMap<String, NonZeroU64>,
    /// Injection points that fire, each once in this many hits.
    pub points: BTreeMap<String, u32>,
    /// Values of knobs.
    pub knobs: BTreeMap<String, u64>,
}

impl Overrides {
    /// Whether nothing is fixed.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The number of operations.
    pub fn calls(&self, drawn: u64) -> u64 {
        self.calls.map_or(drawn, NonZeroU64::get)
    }

    /// The probability that a command has an `Idempotency-Key`.
    pub fn keyed(&self, drawn: Probability) -> Probability {
        self.keyed_percent.map_or(drawn, odds)
    }

    /// The mean time between two faults of a class.
    pub fn interval(&self, class: &str, drawn: Duration) -> Duration {
        self.interval_millis.get(class).map_or(drawn, |it| Duration::from_millis(it.get()))
    }

    /// The probability of a class of faults.
    pub fn odds(&self, class: &str, drawn: Probability) -> Probability {
        self.percent.get(class).copied().map_or(drawn, odds)
    }

    /// The longest delay or clock error of a class of faults, in microseconds.
    pub fn max_micros(&self, class: &str, drawn: u64) -> u64 {
        self.max_millis.get(class).map_or(drawn, |it| it.get().saturating_mul(1_000))
    }

    /// The classes of faults whose strength is fixed.
    pub fn classes(&self) -> impl Iterator<Item = &String> {
        self.interval_millis.keys().chain(self.percent.keys()).chain(self.max_millis.keys())
    }
}

fn odds(percent: u8) -> Probability {
    Probability(10_000 * u32::from(percent))
}
