//! `SLOWLOG`: the latest slow calls that a node has served for one store.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;

use resp::Reply;
use resp::number::parse_integer;
use resp::request::split_call;
use stores::stores::api::Unit;
use stores::stores::commands::dispatch::{Command, NO_PERMISSION, subcommand_error};
use stores::stores::commands::table;
use tasks::Shared;
use tokio::time::Instant;

use crate::connection::RedisConnection;
use crate::errors::Error;
use crate::statistics::{CallOrigin, redacted};

/// Highest `slowlog-max-len`. An entry takes up to 6 KB.
pub(crate) const ENTRIES_MAX: i64 = 10_000;

/// Most words of an entry, and most bytes of each. Source: Redis.
const WORDS_MAX: usize = 32;
const LOGGED_WORD_BYTES_MAX: usize = 128;

/// A call as it is logged: abbreviated, and without secrets.
pub(crate) type Words = Vec<Vec<u8>>;

pub(crate) struct SlowLog {
    /// `slowlog-log-slower-than`; negative: nothing is logged.
    pub(crate) threshold_micros: AtomicI64,
    /// `slowlog-max-len`
    pub(crate) entries_max: AtomicI64,
    /// The next id, and the entries with the latest first.
    entries: Shared<(u64, VecDeque<SlowlogEntry>)>,
}

struct SlowlogEntry {
    id: u64,
    ended_at: Instant,
    micros: u64,
    words: Words,
    address: SocketAddr,
    name: String,
}

/// With the default settings of Redis.
impl Default for SlowLog {
    fn default() -> Self {
        let (threshold_micros, entries_max) = (AtomicI64::new(10_000), AtomicI64::new(128));
        Self { threshold_micros, entries_max, entries: Shared::default() }
    }
}

impl SlowLog {
    /// Logs a call if it was slow.
    pub(crate) fn offer(&self, origin: &CallOrigin, micros: u64, words: impl FnOnce() -> Words) {
        if !u64::try_from(self.threshold_micros.load(Relaxed)).is_ok_and(|it| micros >= it) {
            return;
        }
        let (words, address, name) = (words(), origin.address, origin.name.with(|it| it.clone()));
        self.entries.with(|(id, entries)| {
            entries.push_front(SlowlogEntry {
                id: *id,
                ended_at: Instant::now(),
                micros,
                words,
                address,
                name,
            });
            entries.truncate(
                self.entries_max.load(Relaxed).try_into().expect("checked by CONFIG SET"),
            );
            *id += 1;
        });
    }
}

/// The words of an entry for a call.
pub(crate) fn words_of(command: &Command, words: &[&[u8]]) -> Words {
    let count = if words.len() > WORDS_MAX { WORDS_MAX - 1 } else { words.len() };
    let rest =
        (count < words.len()).then(|| format!("... ({} more arguments)", words.len() - count));
    redacted(command, &words[..count], LOGGED_WORD_BYTES_MAX)
        .chain(rest.map(String::into_bytes))
        .collect()
}

/// The words of an entry for a unit. A transaction is `EXEC` with its calls behind it, but not its watched keys.
pub(crate) fn words_of_unit(command: &Command, mut calls: &[u8]) -> Words {
    Unit::split_client(&mut calls);
    let calls =
        std::iter::from_fn(|| split_call(&mut calls)).filter(|it| table::find(it[0]).is_some());
    let head = (command.name == "exec").then_some(&b"EXEC"[..]);
    words_of(command, &head.into_iter().chain(calls.flatten()).collect::<Vec<_>>())
}

impl RedisConnection {
    pub(crate) fn slowlog(&self, words: &[&[u8]]) -> Result<Reply, Error> {
        let entries = &self.statistics().slow_log.entries;
        let count = match (&*words[1].to_ascii_lowercase(), &words[2..]) {
            (b"len", []) => return Ok(entries.with(|it| it.1.len()).into()),
            // Entries have arguments that no key holds, such as those of scripts.
            _ if self.granted().is_read_only => return Err(NO_PERMISSION.to_owned()),
            (b"reset", []) => {
                entries.with(|it| it.1.clear());
                return Ok(Reply::ok());
            }
            (b"get", []) => Some(10),
            (b"get", [count]) => parse_integer(count).filter(|it| *it >= -1),
            _ => return Err(subcommand_error(words)),
        };
        let count = count.ok_or("ERR count should be greater than or equal to -1")?;
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        let now = self.server.unix_time();
        let show = |entry: &SlowlogEntry| {
            Reply::Array(vec![
                entry.id.into(),
                now.saturating_sub(entry.ended_at.elapsed()).as_secs().into(),
                entry.micros.into(),
                Reply::array(entry.words.iter().map(Reply::bulk)),
                Reply::bulk(entry.address.to_string()),
                Reply::bulk(&entry.name),
            ])
        };
        Ok(entries.with(|it| Reply::array(it.1.iter().take(count).map(show))))
    }
}
