//! The watchdog of a node: detects handlers that hang, records faults, and reports them to shards and other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read};
use std::mem::take;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::Builder;
use std::time::Duration;

use cluster::executor::{FaultCause, HandlerFault, HandlerMonitor, HandlerRun};
use cluster::operator::ReportFault;
use entity::kind::APPLICATION_TAGS;
use entity::registry::Registry;
use entity::{Data, Release};
use runtime::client::Client;
use tasks::Shared;

use super::note::{
    self, FaultProgress, FaultRecord, FaultSlot, HandlerThreadState, PROGRESS_OFFSET, RECORD_BYTES,
};
use super::signals;

/// The service that receives the [`HandlerFault`] of another node.
const SERVICE: &str = "handler-fault";

/// Pause before a fault is reported again.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The watchdog of one node. Its thread ends when it is dropped.
pub(crate) struct Watchdog {
    destination: FaultSlot,
    /// The unreported faults of this node, by their offsets in the file.
    faults: Shared<BTreeMap<u64, HandlerFault>>,
    /// The faults of other nodes.
    foreign_faults: Shared<Vec<HandlerFault>>,
    /// A fault of each disabled handler.
    disabling: Vec<HandlerFault>,
    /// Sends the offsets of records that the thread is to mark as reported.
    reported: Sender<u64>,
    /// Keeps the descriptor of the destination open.
    _file: Arc<File>,
}

impl Watchdog {
    /// Reads and logs the faults of earlier processes, and begins to watch. A hang goes to `on_failure`.
    pub(crate) fn start(
        folder: &Path,
        registry: Arc<Registry>,
        on_failure: impl FnOnce(&str) + Send + 'static,
    ) -> io::Result<Self> {
        let FaultFile { file, unreported, disabling, free } = FaultFile::open(folder)?;
        for fault in unreported.values() {
            let Some((kind, key, command)) = fault.names(&registry) else { continue };
            let cause = fault.cause.to_string();
            tracing::error!(kind, key, command, cause, "a handler has ended this node");
        }
        for (kind, _, command) in disabling.iter().filter_map(|it| it.names(&registry)) {
            tracing::error!(kind, command, "a handler is disabled until this node is restarted");
        }
        let destination = FaultSlot { descriptor: file.as_raw_fd(), offset: free };
        signals::install()?;

        let (file, (reported, to_mark)) = (Arc::new(file), mpsc::channel());
        let shared = Arc::clone(&file);
        Builder::new().name("watchdog".to_owned()).spawn(move || {
            if let Some(fault) = wait_for_hang(&shared, &to_mark) {
                let (kind, key, command) = fault.names(&registry).unwrap_or_default();
                on_failure(&format!("the handler {command} of {kind} {key} {}", fault.cause));
            }
        })?;
        let (faults, foreign_faults) = (Shared::new(unreported), Shared::default());
        Ok(Self { destination, faults, foreign_faults, disabling, reported, _file: file })
    }

    /// Reports the faults of earlier processes and of other nodes to their shards, as long as the node lives.
    pub(crate) async fn report(self: Arc<Self>, client: Client) {
        let (this, client) = (&*self, &client);
        let take = |body: bytes::Bytes| async move {
            // A fault that only a later release can read is reported by its own node.
            if let Ok(fault) = HandlerFault::decode(&body) {
                this.report_foreign(client, fault).await;
            }
            Vec::new()
        };
        let serve = client.node().rpc().serve(SERVICE, take);
        tokio::join!(serve, this.report_own(client), this.warn_nodes(client));
    }

    async fn report_own(&self, client: &Client) {
        while let Some(faults) = self.unreported() {
            for (offset, fault) in faults {
                if try_report(client, fault).await {
                    self.faults.with(|it| it.remove(&offset));
                    // The thread ends early only with the node.
                    self.reported.send(offset).ok();
                }
            }
            pause(client).await;
        }
    }

    /// The shard's leader may hang in the same handler, and accept no report. The next leader then knows of it
    /// beforehand.
    async fn warn_nodes(&self, client: &Client) {
        while let Some(faults) = self.unreported() {
            for fault in faults.values() {
                let body = fault.encoded(Release::NEWEST);
                client.node().rpc().ask_all(SERVICE, |_| body.clone(), RETRY_PAUSE).await;
            }
            pause(client).await;
        }
    }

    async fn report_foreign(&self, client: &Client, fault: HandlerFault) {
        if self.faults().contains(&fault) {
            return;
        }
        self.foreign_faults.with(|all| all.push(fault.clone()));
        while !try_report(client, fault.clone()).await {
            pause(client).await;
        }
        self.foreign_faults.with(|all| all.retain(|it| *it != fault));
    }

    fn unreported(&self) -> Option<BTreeMap<u64, HandlerFault>> {
        self.faults.with(|it| (!it.is_empty()).then(|| it.clone()))
    }
}

impl HandlerMonitor for Watchdog {
    fn begin(&self, run: &HandlerRun<'_>) {
        HandlerThreadState::with(|it| it.begin(run, self.destination));
    }

    fn set_reading(&self, is_reading: bool) {
        HandlerThreadState::with(|it| it.set_reading(is_reading));
    }

    fn is_overdue(&self) -> bool {
        HandlerThreadState::with(HandlerThreadState::yield_point)
    }

    fn end(&self) {
        HandlerThreadState::with(HandlerThreadState::end);
    }

    fn faults(&self) -> Vec<HandlerFault> {
        let mut all = self.foreign_faults.with(|it| it.clone());
        self.faults.with(|it| all.extend(it.values().cloned()));
        all
    }

    fn is_disabled(&self, run: &HandlerRun<'_>) -> bool {
        let handler = (run.entity.kind, run.tag, run.is_query);
        self.disabling.iter().any(|it| (it.entity.kind, it.tag, it.is_query) == handler)
    }
}

/// Returns the fault of a handler that hangs, once it is written. None when the watchdog is dropped.
fn wait_for_hang(file: &File, to_mark: &Receiver<u64>) -> Option<HandlerFault> {
    let mut detector = HangDetector::new(file.as_raw_fd());
    loop {
        match to_mark.recv_timeout(SAMPLE_INTERVAL) {
            Ok(offset) => {
                if let Err(error) = set_progress(file, offset, FaultProgress::Reported) {
                    tracing::warn!(%error, "marking the fault of a handler as reported failed");
                }
            }
            Err(RecvTimeoutError::Timeout) => {
                let Some((destination, record)) = detector.sample() else { continue };
                if let Err(error) = file.write_all_at(&record, destination.offset) {
                    tracing::error!(%error, "storing the fault of a handler failed");
                }
                return note::decode(&record).map(|it| it.0);
            }
            Err(RecvTimeoutError::Disconnected) => return None,
        }
    }
}

async fn pause(client: &Client) {
    client.router().peers().context().sleep(RETRY_PAUSE).await;
}

/// Returns whether the entity's shard has stored the fault.
async fn try_report(client: &Client, fault: HandlerFault) -> bool {
    let metadata = client.router().metadata();
    let Some(shard) = metadata.directory().and_then(|it| it.shard_for(&fault.entity)) else {
        return false;
    };
    // A leader of release 4 refuses it as malformed, which is one more failed attempt.
    client.context().call(&shard, &ReportFault { fault }).await.is_ok()
}

// Detection of handlers that do not return.
//
// A handler is charged only with its own time: what it computes, and what it sleeps outside of reads. Waiting for a
// processor, for the disk or for a database does not count, and neither does a pause of the process or of its machine.

const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);

/// Most time that one sample charges. The pause of a virtual machine may look like CPU time.
const CHARGE_MAX: Duration = Duration::from_secs(1);

/// Longest run on the thread of a shard, which a run leaves at its first yield point after 5 ms. Further leaders may meet
/// the same handler until the first has restarted, and the shard has to serve again within 30 s.
const IN_PLACE_MAX: Duration = Duration::from_secs(7);

/// Longest time between two yield points of a detached run.
const STALL_MAX: Duration = Duration::from_secs(20);

/// A detached run is interrupted after this time. The longest script or bulk write takes a fraction of it.
const DETACHED_MAX: Duration = Duration::from_mins(2);

/// The unit of CPU time in `/proc` (`USER_HZ`).
const CLOCK_TICK: Duration = Duration::from_millis(10);

/// Samples the running handlers of one node.
pub(super) struct HangDetector {
    /// The node's fault file, which identifies its runs among those of the process.
    descriptor: RawFd,
    /// By thread and run.
    runs: BTreeMap<(PathBuf, u64), HandlerRunTime>,
}

/// Time charged to a handler run so far.
#[derive(Default)]
struct HandlerRunTime {
    last: Option<HandlerSample>,
    total: Duration,
    since_yield: Duration,
}

#[derive(Clone, Copy)]
struct HandlerSample {
    /// CPU time of the thread since its start.
    cpu: Duration,
    is_asleep: bool,
    yield_count: u64,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum HangVerdict {
    InTime,
    /// It can be interrupted at a yield point.
    Overdue,
    /// Only ending the process stops it.
    Hung,
}

impl HangDetector {
    pub(super) fn new(descriptor: RawFd) -> Self {
        Self { descriptor, runs: BTreeMap::new() }
    }

    /// Call it once in each [`SAMPLE_INTERVAL`]. Returns the record of a handler that hangs.
    fn sample(&mut self) -> Option<(FaultSlot, FaultRecord)> {
        let mut before = take(&mut self.runs);
        for note in HandlerThreadState::all() {
            let running = note.running().filter(|it| it.destination.descriptor == self.descriptor);
            let Some(mut handler) = running else { continue };
            let id = (note.stat.clone(), handler.run);
            // Nearly every run is seen only once, and costs no system call.
            let mut time = before.remove(&id);
            if let Some(time) = &mut time
                && let Some((cpu, is_asleep)) = read_stat(&note.stat)
            {
                let is_asleep = is_asleep && !handler.is_reading;
                time.add(HandlerSample { cpu, is_asleep, yield_count: handler.yield_count });
                match time.verdict(handler.is_detached()) {
                    HangVerdict::InTime => {}
                    HangVerdict::Overdue => note.interrupt(handler.run),
                    HangVerdict::Hung => {
                        return Some((handler.destination, *handler.record(FaultCause::Timeout)));
                    }
                }
            }
            self.runs.insert(id, time.unwrap_or_default());
        }
        None
    }
}

impl HandlerRunTime {
    fn add(&mut self, sample: HandlerSample) {
        let Some(last) = self.last.replace(sample) else { return };
        let slept = if sample.is_asleep { SAMPLE_INTERVAL } else { Duration::ZERO };
        let own = sample.cpu.saturating_sub(last.cpu).clamp(slept, CHARGE_MAX);
        self.total += own;
        let has_yielded = sample.yield_count != last.yield_count;
        self.since_yield = if has_yielded { Duration::ZERO } else { self.since_yield + own };
    }

    fn verdict(&self, is_detached: bool) -> HangVerdict {
        // A handler may catch its interruption.
        let total_max = if is_detached { DETACHED_MAX + STALL_MAX } else { IN_PLACE_MAX };
        if self.total >= total_max || self.since_yield >= STALL_MAX {
            HangVerdict::Hung
        } else if self.total >= DETACHED_MAX {
            HangVerdict::Overdue
        } else {
            HangVerdict::InTime
        }
    }
}

/// The CPU time of a thread, and whether it sleeps. One that waits for the disk, or is stopped, has another state.
fn read_stat(path: &Path) -> Option<(Duration, bool)> {
    let text = fs::read_to_string(path).ok()?;
    // The name of the thread is in parentheses, and may hold anything.
    let mut fields = text.rsplit_once(')')?.1.split_ascii_whitespace();
    let is_asleep = fields.next()? == "S";
    let [user, system] = [fields.nth(10)?, fields.next()?].map(str::parse::<u32>);
    Some((CLOCK_TICK * user.ok()? + CLOCK_TICK * system.ok()?, is_asleep))
}

// The file of faults, and the handlers that it disables.
//
// A faulty deployment may hit any number of entities, and each would cost its own restarts. So the file keeps reported faults
// until the node is restarted for another reason, such as a deployment. Until then a handler that has ended the node for
// several entities is disabled.

/// The name of the file in the data folder.
const FILE: &str = "handler-faults.bin";

/// A handler is disabled when it has ended the node for this many entities within [`DISABLING_WINDOW`].
const DISABLING_ENTITIES: usize = 3;

/// Faults that are further apart are attributed to rare input, and the handler stays enabled.
const DISABLING_WINDOW: Duration = Duration::from_hours(1);

/// Contents of the fault file at startup.
pub(super) struct FaultFile {
    pub(super) file: File,
    /// By their offsets.
    pub(super) unreported: BTreeMap<u64, HandlerFault>,
    /// The last fault of each disabled handler.
    pub(super) disabling: Vec<HandlerFault>,
    /// The offset of the record for the fault of this process.
    pub(super) free: u64,
}

/// The faults in a data folder. None if it has no such file.
pub fn stored_faults(folder: &Path) -> Vec<HandlerFault> {
    let bytes = fs::read(folder.join(FILE)).unwrap_or_default();
    decode_all(&bytes).into_values().map(|it| it.0).collect()
}

impl FaultFile {
    /// Call it once in each process.
    pub(super) fn open(folder: &Path) -> io::Result<Self> {
        let (mut options, mut bytes) = (File::options(), Vec::new());
        options.read(true).write(true).create(true).truncate(false).mode(0o600);
        let mut file = options.open(folder.join(FILE))?;
        file.read_to_end(&mut bytes)?;
        let records = decode_all(&bytes);
        let has_crashed = records.values().any(|it| it.1 == FaultProgress::New);

        let (mut kept, mut unreported) = (BTreeMap::new(), BTreeMap::new());
        for (offset, (fault, progress)) in records {
            if progress != FaultProgress::Reported {
                set_progress(&file, offset, FaultProgress::Read)?;
                unreported.insert(offset, fault.clone());
            } else if !has_crashed {
                file.write_all_at(&[0; RECORD_BYTES], offset)?;
                continue;
            }
            kept.insert(offset, fault);
        }
        // Written now, since the disk may be full when the record is needed.
        let mut offsets = (0..=bytes.len() as u64).step_by(RECORD_BYTES);
        let free = offsets.find(|it| !kept.contains_key(it)).expect("the last is behind all");
        file.write_all_at(&[0; RECORD_BYTES], free)?;

        let disabling = disabling(kept.into_values().filter(|_| has_crashed));
        Ok(Self { file, unreported, disabling, free })
    }
}

fn set_progress(file: &File, offset: u64, progress: FaultProgress) -> io::Result<()> {
    file.write_all_at(&[progress as u8], offset + PROGRESS_OFFSET)
}

fn decode_all(bytes: &[u8]) -> BTreeMap<u64, (HandlerFault, FaultProgress)> {
    let records = (0..).step_by(RECORD_BYTES).zip(bytes.as_chunks().0);
    records.filter_map(|(offset, record)| Some((offset, note::decode(record)?))).collect()
}

/// Roost's own handlers are never disabled: a few of them carry all stores, or all jobs.
fn disabling(faults: impl Iterator<Item = HandlerFault>) -> Vec<HandlerFault> {
    let mut by_handler = BTreeMap::<_, Vec<_>>::new();
    for it in faults.filter(|it| APPLICATION_TAGS.contains(&it.entity.kind)) {
        by_handler.entry((it.entity.kind, it.tag, it.is_query)).or_default().push(it);
    }
    let last_of_many = |faults: &Vec<HandlerFault>| {
        let last = faults.iter().max_by_key(|it| it.at)?;
        let recent = faults.iter().filter(|it| last.at.since(it.at) <= DISABLING_WINDOW);
        let entities: BTreeSet<_> = recent.map(|it| &it.entity).collect();
        (entities.len() >= DISABLING_ENTITIES).then(|| last.clone())
    };
    by_handler.values().filter_map(last_of_many).collect()
}

#[cfg(test)]
mod tests {
    use entity::{EntityAddress, Time};

    use super::HangVerdict::{Hung, Overdue};
    use super::*;

    #[test]
    fn only_the_own_time_of_a_handler_counts() {
        // CPU milliseconds of each sample, asleep, with yield points, detached; the verdict, and after how many seconds.
        let cases = [
            ("an endless loop", 250, false, false, false, Some((Hung, 7))),
            ("an endless sleep", 0, true, false, false, Some((Hung, 7))),
            ("a loop that may not be detached", 250, false, true, false, Some((Hung, 7))),
            ("a tenth of a processor", 25, false, false, false, Some((Hung, 70))),
            ("a stopped thread, or a hanging disk", 0, false, false, false, None),
            ("a detached sleep", 0, true, false, true, Some((Hung, 20))),
            ("an endless loop of reads", 250, false, true, true, Some((Overdue, 120))),
            ("a script on a busy machine", 25, false, true, true, None),
        ];
        for (name, cpu_millis, is_asleep, yields, is_detached, expected) in cases {
            let mut time = HandlerRunTime::default();
            let found = (0..2_000).find_map(|n| {
                let (cpu, yield_count) =
                    (Duration::from_millis(n * cpu_millis), n * u64::from(yields));
                time.add(HandlerSample { cpu, is_asleep, yield_count });
                Some((time.verdict(is_detached), n / 4)).filter(|it| it.0 != HangVerdict::InTime)
            });
            assert_eq!(found, expected, "{name}");
        }
    }

    #[test]
    fn a_paused_machine_is_no_hang() {
        let mut time = HandlerRunTime::default();
        for cpu in [Duration::ZERO, Duration::from_hours(1)] {
            time.add(HandlerSample { cpu, is_asleep: true, yield_count: 0 });
        }
        assert_eq!(time.verdict(false), HangVerdict::InTime);
    }

    const OWN: u16 = APPLICATION_TAGS.start;

    #[test]
    fn a_handler_stays_disabled_until_a_restart_that_no_handler_has_caused() {
        let folder = testkit::folder("handler-faults");
        let mut process = FaultFile::open(&folder).unwrap();
        // The key and the tag of each fault, and how many handlers are disabled after it.
        for (key, tag, expected) in [(1, 1, 0), (2, 1, 0), (3, 1, 1), (4, 2, 1)] {
            let ([low, high], mut record) = (OWN.to_le_bytes(), [0; RECORD_BYTES]);
            record[..8].copy_from_slice(&[2, 0, 0, 1, low, high, tag, 0]);
            record[16] = key;
            process.file.write_all_at(&record, process.free).unwrap();

            let offset = process.free;
            process = FaultFile::open(&folder).unwrap();
            assert!(process.unreported.keys().eq([&offset]));
            assert_eq!(process.disabling.len(), expected);
            if key < 4 {
                set_progress(&process.file, offset, FaultProgress::Reported).unwrap();
            }
        }
        let process = FaultFile::open(&folder).unwrap();
        assert_eq!((process.disabling.len(), process.unreported.len()), (0, 1));
        assert_eq!(stored_faults(&folder).len(), 1);
    }

    #[test]
    fn a_handler_is_disabled_by_recent_faults_of_several_entities() {
        // The kind; key, tag and minute of each fault; how many handlers are disabled.
        let cases = [
            ("three entities", OWN, [(1, 1, 0), (2, 1, 1), (3, 1, 60)], 1),
            ("an entity that was released", OWN, [(1, 1, 0), (2, 1, 1), (2, 1, 2)], 0),
            ("another handler", OWN, [(1, 1, 0), (2, 1, 1), (3, 2, 2)], 0),
            ("rare faults", OWN, [(1, 1, 0), (2, 1, 1), (3, 1, 61)], 0),
            ("a kind of roost", 7, [(1, 1, 0), (2, 1, 1), (3, 1, 2)], 0),
        ];
        for (name, kind, faults, expected) in cases {
            let faults = faults.map(|(key, tag, minute)| HandlerFault {
                entity: EntityAddress { kind, key: vec![key] },
                tag,
                is_query: false,
                at: Time(0) + Duration::from_mins(minute),
                cause: FaultCause::Abort,
            });
            assert_eq!(disabling(faults.into_iter()).len(), expected, "{name}");
        }
    }
}
