//! Clients in a closed loop: each sends its next pipeline when the last one is answered.

use std::fmt::Write;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::connection::{Connection, Endpoint};
use crate::served::load::Latencies;

/// A prime above every number of keys. Its multiples visit all keys, and neighbours are far apart.
const STRIDE: u128 = 2_654_435_761;

/// The time to live of expiring keys, in seconds: a day.
const TTL_SECONDS: &str = "86400";

/// The key of the list.
pub(super) const LIST: &str = "queue";

/// The key of the sorted set.
pub(super) const BOARD: &str = "board";

/// The commands that count as one operation.
#[derive(Clone, Copy, Debug)]
pub(super) enum RedisOperation {
    Get,
    Set,
    /// `SET`, and `WAIT` for one replica, in one round trip.
    SetAndWait,
    /// `SET` with a distant expiry.
    SetExpiring,
    Push,
    /// `LPUSH` and `RPOP`.
    PushAndPop,
    /// `ZADD` of a member whose score is its number.
    AddMember,
    /// `ZREVRANK`.
    Rank,
}

/// The workload that clients send.
#[derive(Clone, Copy, Debug)]
pub(super) struct RedisLoad {
    pub(super) operation: RedisOperation,
    /// Operations in a pipeline.
    pub(super) depth: u64,
    pub(super) key_count: u64,
    /// Keys to skip at the start of the sequence.
    pub(super) skipped_count: u64,
    pub(super) value_bytes: u16,
}

/// When clients stop.
#[derive(Clone, Copy, Debug)]
pub(super) enum StopCondition {
    /// After this time, and at least one pipeline each.
    Elapsed(Duration),
    /// After this many operations of all together.
    Sent(u64),
}

#[derive(Default)]
pub(super) struct RedisClientStats {
    /// Operations without an error.
    pub(super) done: u64,
    /// Replies that were errors or nil.
    pub(super) errors: u64,
    /// Round trips of pipelines.
    pub(super) took: Latencies,
    failure: Option<String>,
}

/// Connected clients.
pub(super) struct RedisClients(Vec<Connection>);

/// State shared by the clients of one run.
struct RedisRunState {
    load: RedisLoad,
    until: StopCondition,
    began: Instant,
    /// The number of the next operation.
    next: AtomicU64,
}

impl RedisClients {
    pub(super) async fn connect(endpoint: &Endpoint, count: u16) -> io::Result<Self> {
        let mut connections = Vec::new();
        for client in 0..count {
            connections.push(endpoint.connect(client.into()).await?);
        }
        Ok(Self(connections))
    }

    /// Sends a load, and waits for all replies. Error replies are counted; a broken connection ends the run.
    pub(super) async fn run(
        &mut self,
        load: RedisLoad,
        until: StopCondition,
    ) -> io::Result<RedisClientStats> {
        let run =
            Arc::new(RedisRunState { load, until, began: Instant::now(), next: AtomicU64::new(0) });
        let mut clients: JoinSet<_> =
            self.0.drain(..).map(|it| Arc::clone(&run).work(it)).collect();
        let mut all = RedisClientStats::default();
        while let Some(ended) = clients.join_next().await {
            let (connection, tally) = ended.expect("a panic has been told already")?;
            self.0.push(connection);
            all.done += tally.done;
            all.errors += tally.errors;
            all.took.join(tally.took);
            all.failure = tally.failure.or(all.failure);
        }
        if let Some(last) = &all.failure {
            tracing::warn!(operation = ?load.operation, count = all.errors, last, "commands failed");
        }
        Ok(all)
    }
}

impl RedisRunState {
    async fn work(
        self: Arc<Self>,
        mut connection: Connection,
    ) -> io::Result<(Connection, RedisClientStats)> {
        let RedisLoad { operation, depth, key_count, skipped_count, value_bytes } = self.load;
        let (mut key, value) = (String::new(), "v".repeat(value_bytes.into()));
        let (count_max, duration) = match self.until {
            StopCondition::Elapsed(duration) => (u64::MAX, duration),
            StopCondition::Sent(count) => (count, Duration::MAX),
        };
        let mut tally = RedisClientStats::default();
        loop {
            let first = self.next.fetch_add(depth, Ordering::Relaxed);
            let count = depth.min(count_max.saturating_sub(first));
            if count == 0 {
                return Ok((connection, tally));
            }
            for number in first..first + count {
                key.clear();
                let index = u128::from(skipped_count + number) * STRIDE % u128::from(key_count);
                write!(key, "key:{index}").expect("a string grows");
                operation.push(&mut connection, &key, &value);
            }

            let sent = Instant::now();
            let replies = connection.flush().await?;
            let answered = Instant::now();

            tally.took.push(answered - sent);
            tally.done += count.saturating_sub(replies.failed);
            tally.errors += replies.failed;
            tally.failure = replies.failure.or(tally.failure);
            if answered - self.began >= duration {
                return Ok((connection, tally));
            }
        }
    }
}

impl RedisOperation {
    fn push(self, to: &mut Connection, key: &str, value: &str) {
        match self {
            Self::Get => to.push(&["GET", key]),
            Self::Set => to.push(&["SET", key, value]),
            Self::SetAndWait => {
                to.push(&["SET", key, value]);
                to.push(&["WAIT", "1", "0"]);
            }
            Self::SetExpiring => to.push(&["SET", key, value, "EX", TTL_SECONDS]),
            Self::AddMember => to.push(&["ZADD", BOARD, key.trim_start_matches("key:"), key]),
            Self::Rank => to.push(&["ZREVRANK", BOARD, key]),
            Self::Push => to.push(&["LPUSH", LIST, value]),
            Self::PushAndPop => {
                to.push(&["LPUSH", LIST, value]);
                to.push(&["RPOP", LIST]);
            }
        }
    }
}
