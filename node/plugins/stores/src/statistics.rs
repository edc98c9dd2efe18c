//! Statistics of the commands that a node has served for one store. They outlive its connections.
//!
//! Partitions have no clock. A lane measures each batch, and its units share that time by the steps that they have spent.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64};
use std::sync::{Arc, Weak};
use std::time::Duration;

use entity::Id;
use resp::RespReply;
use resp::number::parse_integer;
use resp::request::split_call;
use stores::stores::api::{BatchUnit, INLINE_BYTES_MAX, STORES_MAX, UnitOutcome};
use stores::stores::commands::dispatch::{NO_PERMISSION, RedisCommandSpec, subcommand_error};
use stores::stores::commands::info::InfoReply;
use stores::stores::commands::table::{self, COMMANDS};
use tasks::Shared;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::connection::RedisConnection;
use crate::errors::{RedisCallError, RedisErrorText};
use crate::lane::PendingUnit;
use crate::part::RedisServer;

/// Most error codes that are counted apart, and the longest of them in bytes. Scripts can make up any number.
const ERROR_CODES_MAX: usize = 128;
const ERROR_CODE_BYTES_MAX: usize = 32;

/// Binary places of the time of a step, so that a batch takes one division.
const FRACTION_BITS: u32 = 20;

/// A node's statistics of one store.
#[derive(Default)]
pub(crate) struct StoreStatistics {
    /// In the order of the command table.
    commands: Vec<CommandCounters>,
    errors: Shared<BTreeMap<String, u64>>,
    pub(crate) connections: AtomicU64,
    /// Bytes received, and bytes sent.
    traffic_bytes: [AtomicU64; 2],
    pub(crate) slow_log: SlowLog,
    pub(crate) monitors: Monitors,
}

#[derive(Default)]
struct CommandCounters {
    calls: AtomicU64,
    nanos: AtomicU64,
    rejected: AtomicU64,
    failed: AtomicU64,
}

/// The client that calls come from.
pub(crate) struct CallOrigin {
    pub(crate) statistics: Arc<StoreStatistics>,
    pub(crate) address: SocketAddr,
    pub(crate) name: Shared<String>,
}

/// The data that statistics need about a unit after it has run.
#[derive(Clone)]
pub(crate) struct UnitTrace {
    origin: Arc<CallOrigin>,
    pub(crate) command: &'static RedisCommandSpec,
    /// The words of a unit whose calls are in chunks.
    words: Option<LoggedCall>,
}

impl StoreStatistics {
    /// The statistics of a store. When there are more than stores can exist, those without a connection are dropped.
    pub(crate) fn of(server: &RedisServer, store: Id) -> Arc<Self> {
        server.statistics.with(|all| {
            if all.len() > STORES_MAX as usize {
                all.retain(|_, it| Arc::strong_count(it) > 1);
            }
            let commands = COMMANDS.iter().map(|_| CommandCounters::default());
            let new = || Arc::new(Self { commands: commands.collect(), ..Self::default() });
            Arc::clone(all.entry(store).or_insert_with(new))
        })
    }

    /// `CONFIG RESETSTAT`
    pub(crate) fn reset(&self) {
        let of_commands = self.commands.iter().flat_map(CommandCounters::all);
        for counter in of_commands.chain(&self.traffic_bytes).chain([&self.connections]) {
            counter.store(0, Relaxed);
        }
        self.errors.with(BTreeMap::clear);
    }

    pub(crate) fn report(&self, info: &mut InfoReply) {
        let errors = self.errors.with(|it| it.clone());
        let totals: [(_, u64); 5] = [
            ("total_connections_received", self.connections.load(Relaxed)),
            (
                "total_commands_processed",
                self.commands.iter().map(|it| it.calls.load(Relaxed)).sum(),
            ),
            ("total_net_input_bytes", self.traffic_bytes[0].load(Relaxed)),
            ("total_net_output_bytes", self.traffic_bytes[1].load(Relaxed)),
            ("total_error_replies", errors.values().sum()),
        ];
        info.add("Stats", totals);
        let commands = COMMANDS.iter().zip(&self.commands).filter_map(|(command, counters)| {
            counters.line().map(|line| (format!("cmdstat_{}", command.name), line))
        });
        info.add("Commandstats", commands);
        let errors =
            errors.iter().map(|it| (format!("errorstat_{}", it.0), format!("count={}", it.1)));
        info.add("Errorstats", errors);
    }

    fn counters(&self, command: &'static RedisCommandSpec) -> &CommandCounters {
        &self.commands[table::index_of(command)]
    }

    fn count_error(&self, error: &[u8]) {
        let code =
            error.split(u8::is_ascii_whitespace).next().and_then(|it| str::from_utf8(it).ok());
        let is_code = |code: &&str| {
            (1..=ERROR_CODE_BYTES_MAX).contains(&code.len())
                && code.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_')
        };
        self.errors.with(|all| {
            let code = code
                .filter(is_code)
                .filter(|it| all.len() < ERROR_CODES_MAX || all.contains_key(*it));
            *all.entry(code.unwrap_or("ERR").to_owned()).or_default() += 1;
        });
    }
}

impl CommandCounters {
    fn all(&self) -> [&AtomicU64; 4] {
        [&self.calls, &self.nanos, &self.rejected, &self.failed]
    }

    /// The value in `INFO commandstats`, if the command has been called.
    fn line(&self) -> Option<String> {
        let [calls, nanos, rejected, failed] = self.all().map(|it| it.load(Relaxed));
        let mean = Duration::from_nanos(nanos / calls.max(1)).as_secs_f64() * 1e6;
        (calls + rejected > 0).then(|| {
            let times = format!("usec={},usec_per_call={mean:.2}", nanos / 1_000);
            format!("calls={calls},{times},rejected_calls={rejected},failed_calls={failed}")
        })
    }
}

impl CallOrigin {
    /// Adds the time of a call, and logs it if it was slow.
    pub(crate) fn count_time(
        &self,
        command: &'static RedisCommandSpec,
        nanos: u128,
        words: impl FnOnce() -> LoggedCall,
    ) {
        let nanos = u64::try_from(nanos).unwrap_or(u64::MAX);
        self.statistics.counters(command).nanos.fetch_add(nanos, Relaxed);
        self.statistics.slow_log.offer(self, nanos / 1_000, words);
    }

    pub(crate) fn count_failure(&self, command: &'static RedisCommandSpec) {
        self.statistics.counters(command).failed.fetch_add(1, Relaxed);
    }
}

/// Shares the time of a batch among its outcomes, by their steps.
pub(crate) fn nanos_of_outcomes(steps: &[u64], took: Duration) -> impl Iterator<Item = u128> {
    let weights = steps.iter().map(|it| 1 + u128::from(*it));
    let step_nanos = (took.as_nanos() << FRACTION_BITS) / weights.clone().sum::<u128>().max(1);
    weights.map(move |weight| (step_nanos * weight) >> FRACTION_BITS)
}

impl PendingUnit {
    /// Counts the time and the error of its first calls. A refused call has no outcome.
    pub(crate) fn record(&self, outcome: Option<&UnitOutcome>, nanos: u128) {
        let UnitTrace { origin, command, words } = &self.trace;
        let count = outcome.map_or(1, UnitOutcome::count);
        let each = nanos / count as u128;
        for piece in self.unit.pieces().take(count) {
            let words = || words.clone().unwrap_or_else(|| words_of_unit(command, piece));
            origin.count_time(command, each, words);
        }
        if let Some(UnitOutcome::Reply(reply)) = outcome
            && let Some(error) = reply.inline.0.strip_prefix(b"-")
        {
            origin.count_failure(command);
            origin.statistics.count_error(error);
        }
    }
}

impl RedisConnection {
    pub(crate) fn statistics(&self) -> &StoreStatistics {
        &self.granted().origin.statistics
    }

    /// Counts a call, and shows it to monitors. A client that has not authenticated belongs to no store.
    pub(crate) fn observe(&mut self, command: &'static RedisCommandSpec, words: &[&[u8]]) {
        let Some(grant) = &mut self.grant else { return };
        grant.command = Some(command);
        self.count_traffic();
        self.statistics().counters(command).calls.fetch_add(1, Relaxed);
        self.feed_monitors(command, words);
    }

    /// The trace for a unit of the call that was observed last.
    pub(crate) fn trace(&self, calls: &[u8]) -> UnitTrace {
        let command = self.granted().command.expect("a call is observed before it is sent");
        let words = (calls.len() > INLINE_BYTES_MAX).then(|| words_of_unit(command, calls));
        UnitTrace { origin: Arc::clone(&self.granted().origin), command, words }
    }

    /// Counts an error that no partition has replied.
    pub(crate) fn count_error(&self, error: &str) {
        if self.grant.is_some() {
            self.statistics().count_error(error.as_bytes());
        }
    }

    /// Counts a call with the wrong number of arguments.
    pub(crate) fn count_rejected(&self, name: &[u8]) {
        if let Some(command) = table::find(name).filter(|_| self.grant.is_some()) {
            self.statistics().counters(command).rejected.fetch_add(1, Relaxed);
        }
    }

    pub(crate) fn count_traffic(&mut self) {
        let Some(grant) = &self.grant else { return };
        let bytes = std::mem::take(&mut self.socket.traffic_bytes);
        for (total, bytes) in grant.origin.statistics.traffic_bytes.iter().zip(bytes) {
            if bytes > 0 {
                total.fetch_add(bytes, Relaxed);
            }
        }
    }
}

// `MONITOR`: the calls that reach this node for one store, as they arrive.

/// Unsent bytes above which a monitor is closed.
const UNSENT_BYTES_MAX: usize = 32 << 20;

/// Most bytes of a word that are shown.
const WORD_BYTES_MAX: usize = 4_096;

/// The monitors of a store.
#[derive(Default)]
pub(crate) struct Monitors {
    /// Spares calls the lock while there are none.
    is_any: AtomicBool,
    all: Shared<Vec<Weak<MonitorQueue>>>,
}

/// The lines that a monitoring connection has yet to send.
#[derive(Default)]
pub(crate) struct MonitorQueue {
    lines: Shared<Vec<u8>>,
    added: Notify,
}

/// The words of a call as others may see them: without those that may be secrets, and cut to `bytes_max` each.
fn redacted(
    command: &RedisCommandSpec,
    words: &[&[u8]],
    bytes_max: usize,
) -> impl Iterator<Item = Vec<u8>> {
    let public_count = match command.name {
        "auth" | "hello" => 1,
        "config" => 3,
        _ => usize::MAX,
    };
    words.iter().enumerate().map(move |(at, word)| match word.len().saturating_sub(bytes_max) {
        _ if at >= public_count => b"(redacted)".to_vec(),
        0 => word.to_vec(),
        more => [&word[..bytes_max], format!("... ({more} more bytes)").as_bytes()].concat(),
    })
}

/// The next lines for a connection that may be no monitor.
pub(crate) async fn next_lines(monitor: Option<&MonitorQueue>) -> Vec<u8> {
    let Some(monitor) = monitor else { return std::future::pending().await };
    monitor.added.notified().await;
    monitor.lines.with(std::mem::take)
}

impl RedisConnection {
    pub(crate) fn start_monitor(&mut self) -> RespReply {
        if self.monitor.is_none() {
            let monitor = Arc::downgrade(self.monitor.insert(Arc::default()));
            let monitors = &self.statistics().monitors;
            monitors.all.with(|all| {
                all.push(monitor);
                monitors.is_any.store(true, Relaxed);
            });
        }
        RespReply::ok()
    }

    fn feed_monitors(&self, command: &RedisCommandSpec, words: &[&[u8]]) {
        let monitors = &self.statistics().monitors;
        if !monitors.is_any.load(Relaxed) {
            return;
        }
        let now = self.server.unix_time();
        let (seconds, micros) = (now.as_secs(), now.subsec_micros());
        let mut line =
            format!("+{seconds}.{micros:06} [{} {}]", self.database, self.from).into_bytes();
        for word in redacted(command, words, WORD_BYTES_MAX) {
            line.extend_from_slice(b" \"");
            // Clients do not undo the escape of an apostrophe.
            line.extend(
                word.iter().flat_map(|it| it.escape_ascii().skip(usize::from(*it == b'\''))),
            );
            line.push(b'"');
        }
        line.extend_from_slice(b"\r\n");
        monitors.all.with(|all| {
            all.retain(|it| it.upgrade().is_some_and(|it| it.add(&line)));
            monitors.is_any.store(!all.is_empty(), Relaxed);
        });
    }

    /// Sends lines to a monitor, or closes one that does not keep up.
    pub(crate) fn show(&mut self, lines: &[u8]) -> Result<(), RedisCallError> {
        if self.socket.unsent_bytes() + lines.len() > UNSENT_BYTES_MAX {
            tracing::info!(from = %self.from, "closing a monitor that does not read its lines");
            return Err(RedisCallError::Closed);
        }
        self.socket.output.extend_from_slice(lines);
        Ok(())
    }
}

impl MonitorQueue {
    /// Adds a line, and returns whether there is room for more.
    fn add(&self, line: &[u8]) -> bool {
        let bytes = self.lines.with(|lines| {
            lines.extend_from_slice(line);
            lines.len()
        });
        self.added.notify_one();
        bytes <= UNSENT_BYTES_MAX
    }
}

// `SLOWLOG`: the latest slow calls that a node has served for one store.

/// Highest `slowlog-max-len`. An entry takes up to 6 KB.
pub(crate) const ENTRIES_MAX: i64 = 10_000;

/// Most words of an entry, and most bytes of each. Source: Redis.
const WORDS_MAX: usize = 32;
const LOGGED_WORD_BYTES_MAX: usize = 128;

/// A call as it is logged: abbreviated, and without secrets.
pub(crate) type LoggedCall = Vec<Vec<u8>>;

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
    words: LoggedCall,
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
    fn offer(&self, origin: &CallOrigin, micros: u64, words: impl FnOnce() -> LoggedCall) {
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
pub(crate) fn words_of(command: &RedisCommandSpec, words: &[&[u8]]) -> LoggedCall {
    let count = if words.len() > WORDS_MAX { WORDS_MAX - 1 } else { words.len() };
    let rest =
        (count < words.len()).then(|| format!("... ({} more arguments)", words.len() - count));
    redacted(command, &words[..count], LOGGED_WORD_BYTES_MAX)
        .chain(rest.map(String::into_bytes))
        .collect()
}

/// The words of an entry for a unit. A transaction is `EXEC` with its calls behind it, but not its watched keys.
fn words_of_unit(command: &RedisCommandSpec, mut calls: &[u8]) -> LoggedCall {
    BatchUnit::split_client(&mut calls);
    let calls =
        std::iter::from_fn(|| split_call(&mut calls)).filter(|it| table::find(it[0]).is_some());
    let head = (command.name == "exec").then_some(&b"EXEC"[..]);
    words_of(command, &head.into_iter().chain(calls.flatten()).collect::<Vec<_>>())
}

impl RedisConnection {
    pub(crate) fn slowlog(&self, words: &[&[u8]]) -> Result<RespReply, RedisErrorText> {
        let entries = &self.statistics().slow_log.entries;
        let count = match (&*words[1].to_ascii_lowercase(), &words[2..]) {
            (b"len", []) => return Ok(entries.with(|it| it.1.len()).into()),
            // Entries have arguments that no key holds, such as those of scripts.
            _ if self.granted().is_read_only => return Err(NO_PERMISSION.to_owned()),
            (b"reset", []) => {
                entries.with(|it| it.1.clear());
                return Ok(RespReply::ok());
            }
            (b"get", []) => Some(10),
            (b"get", [count]) => parse_integer(count).filter(|it| *it >= -1),
            _ => return Err(subcommand_error(words)),
        };
        let count = count.ok_or("ERR count should be greater than or equal to -1")?;
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        let now = self.server.unix_time();
        let show = |entry: &SlowlogEntry| {
            RespReply::Array(vec![
                entry.id.into(),
                now.saturating_sub(entry.ended_at.elapsed()).as_secs().into(),
                entry.micros.into(),
                RespReply::array(entry.words.iter().map(RespReply::bulk)),
                RespReply::bulk(entry.address.to_string()),
                RespReply::bulk(&entry.name),
            ])
        };
        Ok(entries.with(|it| RespReply::array(it.1.iter().take(count).map(show))))
    }
}
