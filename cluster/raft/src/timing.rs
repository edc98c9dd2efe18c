//! Timing of a group: heartbeat interval, election timeout, and log retention.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

/// Timeouts and log retention of a group. Times are by the clock of the node.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct RaftTiming {
    /// Heartbeat interval of a leader.
    pub heartbeat: Duration,
    /// Shortest time without a leader before an election. A leader's lease is the longest one.
    pub election_min: Duration,
    /// See [`RaftTiming::election_min`].
    pub election_max: Duration,
    /// Entries after which a snapshot is taken.
    pub snapshot_entries: u64,
    /// Entries before a snapshot that stay for followers that are a little behind when the log is trimmed.
    pub kept_entries: u64,
    /// Entries of one append at most.
    pub append_entries: u64,
}

impl Default for RaftTiming {
    fn default() -> Self {
        Self {
            // Long, so that an idle group costs little. Failover does not wait for it: the node's failure detector
            // starts the elections.
            heartbeat: Duration::from_millis(300),
            election_min: Duration::from_millis(1_200),
            election_max: Duration::from_millis(2_100),
            snapshot_entries: 20_000,
            kept_entries: 1_000,
            append_entries: 512,
        }
    }
}

impl RaftTiming {
    /// Converts this to openraft's configuration.
    pub(crate) fn config(&self) -> Result<Config, String> {
        let millis = |it: Duration| u64::try_from(it.as_millis()).unwrap_or(u64::MAX);
        let config = Config {
            cluster_name: "roost".to_owned(),
            heartbeat_interval: millis(self.heartbeat),
            heartbeat_min_interval: Some(millis(self.heartbeat)),
            election_timeout_min: millis(self.election_min),
            election_timeout_max: millis(self.election_max),
            max_payload_entries: self.append_entries,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_entries),
            // Only `RaftGroup` starts purges.
            max_in_snapshot_log_to_keep: u64::MAX,
            install_snapshot_timeout: 10_000,
            // Unreachable members are retried every 50 ms: the group may lose another member next. Most
            // attempts wait for a timeout first, which is cut short when the member's node is back.
            backoff: Some("50ms 50ms 50ms".to_owned()),
            // The pre-vote alone protects the lease of a leader: see `MemberClient::vote`.
            enable_pre_vote: Some(true),
            // Disabled until `returning` allows elections.
            enable_elect: false,
            // A former leader must not stand for election before its log is checked.
            enable_leader_restore: Some(false),
            // A member whose log went back may have to end: see `returning`.
            allow_log_reversion: Some(probe::mutant!(LossForgiven)),
            ..Config::default()
        };
        config.validate().map_err(|error| error.to_string())
    }
}
