//! This machine's clock and randomness, which all other code gets as arguments, and its CPU, memory and file usage.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use entity::{Id, Time};
use runtime::clock::WallClock;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tasks::Shared;

/// Length of a secret, in bytes: 256 bits.
pub const SECRET_BYTES: usize = 32;

/// How far [`SystemClock`] is behind the clock of the machine, in seconds.
static LAG_SECONDS: AtomicU64 = AtomicU64::new(0);

/// The cluster time of the node that this process is.
static NODE_CLOCK: OnceLock<Arc<dyn WallClock>> = OnceLock::new();

/// Sets the [`SystemClock`] of this process back, in whole seconds. Only nodes of a new demo cluster do.
pub fn set_lag(lag: Duration) {
    LAG_SECONDS.store(lag.as_secs(), Ordering::Relaxed);
}

fn lag() -> Duration {
    Duration::from_secs(LAG_SECONDS.load(Ordering::Relaxed))
}

/// Makes [`now`] follow the cluster time of a node, for the rest of the process. Only the first call counts.
pub fn follow(node_clock: Arc<dyn WallClock>) {
    NODE_CLOCK.get_or_init(|| node_clock);
}

/// The current time: the cluster time in a node, and that of the [`SystemClock`] in other programs.
pub fn now() -> Time {
    NODE_CLOCK.get().map_or_else(|| SystemClock.now(), |it| it.now())
}

/// [`now`] without the lag, for what other programs compare with their clocks, such as certificates.
pub fn wall() -> SystemTime {
    UNIX_EPOCH + Duration::from_micros(now().0) + lag()
}

#[derive(Clone, Copy, Debug)]
pub struct ProcessClock;

impl WallClock for ProcessClock {
    fn now(&self) -> Time {
        now()
    }
}

/// The clock of this machine, less the [lag](set_lag). No other node has checked it.
#[derive(Clone, Copy, Debug)]
pub struct SystemClock;

impl WallClock for SystemClock {
    #[expect(clippy::disallowed_methods, reason = "this is where the clock is read")]
    fn now(&self) -> Time {
        Time(0) + SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default() - lag()
    }
}

/// 32 cryptographically random bytes.
///
/// # Panics
///
/// When the system has no entropy: nothing may run without it.
pub fn secret() -> [u8; SECRET_BYTES] {
    let mut bytes = [0; SECRET_BYTES];
    fill(&mut bytes);
    bytes
}

/// Fills a buffer with cryptographically random bytes.
///
/// # Panics
///
/// As [`secret`].
#[expect(clippy::disallowed_methods, reason = "the one place where chance comes from the system")]
pub fn fill(bytes: &mut [u8]) {
    getrandom::fill(bytes).expect("the system has entropy");
}

/// 64 random bits, for ids. They are drawn in batches: there may be many thousands of ids in a second, and
/// a system call costs more than the bytes that it yields.
///
/// # Panics
///
/// As [`secret`].
pub fn chance() -> u64 {
    static DRAWN: Shared<Vec<u64>> = Shared::new(Vec::new());
    DRAWN.with(|drawn| {
        if drawn.is_empty() {
            let mut bytes = [[0; size_of::<u64>()]; DRAWN_AHEAD];
            fill(bytes.as_flattened_mut());
            drawn.extend(bytes.map(u64::from_le_bytes));
        }
        drawn.pop().expect("some were just drawn")
    })
}

/// Random numbers in a batch.
const DRAWN_AHEAD: usize = 64;

/// A random id for a new disk.
pub fn disk() -> u128 {
    u128::from(chance()) << 64 | u128::from(chance())
}

/// A new id with the current time.
pub fn id() -> Id {
    Id::random(now(), chance())
}

/// Fields between the name of a process and the time that it has used, in its `stat`.
const OF_PROCESS: usize = 11;

/// Fields between the name of a process and the time that its children have used, in its `stat`.
const OF_CHILDREN: usize = 13;

/// CPU time and wall-clock time of a thread or process.
#[derive(Clone, Copy, Debug)]
pub struct TimeUsage {
    pub cpu: Duration,
    pub wall: Duration,
}

impl TimeUsage {
    /// CPU time of this thread, and wall-clock time since 1970.
    ///
    /// # Panics
    ///
    /// On systems other than Linux.
    #[expect(clippy::disallowed_methods, reason = "this is where the clock is read")]
    pub fn now() -> Self {
        let text = std::fs::read_to_string("/proc/thread-self/schedstat").expect("this is Linux");
        let nanos = text.split(' ').next().and_then(|it| it.parse().ok());
        let cpu = Duration::from_nanos(nanos.expect("the first number is nanoseconds on a core"));
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is after 1970");
        Self { cpu, wall }
    }

    /// CPU time of all threads of this process, including ended ones, in steps of 10 ms.
    ///
    /// # Panics
    ///
    /// On systems other than Linux.
    pub fn by_process() -> Self {
        Self::at("/proc/self/stat", OF_PROCESS).expect("this is Linux")
    }

    /// CPU time of all threads of another process, in steps of 10 ms; none if there is no such process.
    pub fn by(pid: i32) -> Option<Self> {
        Self::at(&format!("/proc/{pid}/stat"), OF_PROCESS)
    }

    /// CPU time of the ended children of another process; none if there is no such process.
    pub fn by_children(pid: i32) -> Option<Self> {
        Self::at(&format!("/proc/{pid}/stat"), OF_CHILDREN)
    }

    /// Sums user and system time, the two fields that follow the name and `before` other fields.
    fn at(file: &str, before: usize) -> Option<Self> {
        /// Clock ticks per second in `/proc` (`USER_HZ`).
        const TICKS: u64 = 100;
        let text = std::fs::read_to_string(file).ok()?;
        // The second field is a name in parentheses, and may hold anything.
        let (_, numbers) = text.rsplit_once(')').expect("the name ends");
        let ticks = numbers.split_ascii_whitespace().skip(before).take(2).map(str::parse::<u64>);
        let ticks: u64 = ticks.map(|it| it.expect("user and system are numbers")).sum();
        let wall = Self::now().wall;
        Some(Self { cpu: Duration::from_millis(ticks * 1_000 / TICKS), wall })
    }

    #[must_use]
    pub fn since(self, before: Self) -> Self {
        let cpu = self.cpu.saturating_sub(before.cpu);
        Self { cpu, wall: self.wall.saturating_sub(before.wall) }
    }
}

/// CPU time of the machine, with steal time: what the host of a virtual machine gave to other guests.
/// Measurements during much steal time say little about the programs.
#[derive(Clone, Copy, Debug)]
pub struct MachineCpuTime {
    /// Time of all cores, in ticks of the system.
    all: u64,
    /// Steal time, in ticks.
    stolen: u64,
}

impl MachineCpuTime {
    /// Totals since the machine started.
    ///
    /// # Panics
    ///
    /// On systems other than Linux.
    pub fn now() -> Self {
        let text = std::fs::read_to_string("/proc/stat").expect("this is Linux");
        let line = text.lines().next().expect("the first line is of all cores");
        let ticks = line.split_ascii_whitespace().skip(1).map(str::parse::<u64>);
        // The remaining fields are guest time, which these include.
        let ticks: Vec<_> = ticks.take(8).map(|it| it.expect("ticks are numbers")).collect();
        Self { all: ticks.iter().sum(), stolen: ticks[7] }
    }

    /// How much of the time since then was stolen, in percent.
    #[expect(clippy::cast_precision_loss, reason = "it is for people")]
    pub fn stolen_since(self, before: Self) -> f64 {
        let all = self.all.saturating_sub(before.all).max(1);
        self.stolen.saturating_sub(before.stolen) as f64 * 100.0 / all as f64
    }
}

/// Raises the soft limit of open files to the hard limit: the default is too low for a server.
pub fn raise_files() {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::warn!(%error, "raising the limit on open files failed");
    }
}

/// How many files and connections this process may have open.
pub fn files_max() -> usize {
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    usize::try_from(limit).unwrap_or(usize::MAX)
}

/// Memory of this process that is in use now, in bytes.
///
/// # Panics
///
/// On systems other than Linux.
pub fn resident_bytes() -> u64 {
    resident("/proc/self/statm").expect("this is Linux")
}

/// Resident memory of this process that no file backs, in bytes; none if the system does not report it.
pub fn anonymous_bytes() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/self/status").ok()?;
    let kib = text.split_once("RssAnon:")?.1.split_ascii_whitespace().next()?;
    Some(kib.parse::<u64>().ok()? << 10)
}

/// Memory of another process that is in use now, in bytes; none if there is no such process.
pub fn resident_bytes_of(pid: i32) -> Option<u64> {
    resident(&format!("/proc/{pid}/statm"))
}

fn resident(file: &str) -> Option<u64> {
    /// Page size on the machines that roost runs on, in bytes.
    const PAGE_BYTES: u64 = 4_096;
    let text = std::fs::read_to_string(file).ok()?;
    let pages: Option<u64> = text.split(' ').nth(1).and_then(|it| it.parse().ok());
    Some(pages.expect("the second number is resident pages") * PAGE_BYTES)
}
