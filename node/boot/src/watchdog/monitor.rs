//! The watchdog of one node: its file of faults, its thread, and its reports to shards.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::Builder;
use std::time::Duration;

use cluster::executor::{HandlerFault, HandlerRun, Monitor};
use cluster::operator::ReportFault;
use runtime::calls::call;
use runtime::client::Client;
use tasks::Shared;

use super::hangs::{HangDetector, SAMPLE_INTERVAL};
use super::note::{self, Destination, RECORD_BYTES, ThreadNote};
use super::signals;
use crate::assembly::Plan;

/// The name of the file in the data folder.
const FILE: &str = "handler-faults.bin";

/// Pause before a fault is reported again.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The watchdog of one node. Its thread ends when it is dropped.
pub(crate) struct Watchdog {
    destination: Destination,
    /// By their offsets in the file.
    faults: Shared<BTreeMap<u64, HandlerFault>>,
    /// Takes the offsets of records that the thread is to erase.
    reported: Sender<u64>,
    /// Keeps the descriptor of the destination open.
    _file: Arc<File>,
}

/// The faults in a data folder that have not been reported yet. None if it has no such file.
pub fn stored_faults(folder: &Path) -> Vec<HandlerFault> {
    decode_all(&fs::read(folder.join(FILE)).unwrap_or_default()).into_values().collect()
}

impl Watchdog {
    /// Reads and logs the faults of earlier processes, and begins to watch. A hang goes to [`Plan::on_failure`].
    pub(crate) fn start(plan: &Plan) -> io::Result<Self> {
        let (registry, on_failure) = (Arc::clone(&plan.registry), Arc::clone(&plan.on_failure));
        let (mut options, mut bytes) = (File::options(), Vec::new());
        options.read(true).write(true).create(true).truncate(false).mode(0o600);
        let mut file = options.open(plan.folder.join(FILE))?;
        file.read_to_end(&mut bytes)?;
        let faults = decode_all(&bytes);
        for fault in faults.values() {
            let Some((kind, key, command)) = fault.names(&registry) else { continue };
            let cause = fault.cause.to_string();
            tracing::error!(kind, key, command, cause, "a handler has ended this node");
        }

        // Written now, since the disk may be full when the record is needed.
        let mut offsets = (0..=bytes.len() as u64).step_by(RECORD_BYTES);
        let offset = offsets.find(|it| !faults.contains_key(it)).expect("the last is behind all");
        file.write_all_at(&[0; RECORD_BYTES], offset)?;
        let destination = Destination { descriptor: file.as_raw_fd(), offset };
        signals::install()?;

        let (file, (reported, to_erase)) = (Arc::new(file), mpsc::channel());
        let shared = Arc::clone(&file);
        Builder::new().name("watchdog".to_owned()).spawn(move || {
            if let Some(fault) = wait_for_hang(&shared, &to_erase) {
                let (kind, key, command) = fault.names(&registry).unwrap_or_default();
                on_failure(&format!("the handler {command} of {kind} {key} {}", fault.cause));
            }
        })?;
        Ok(Self { destination, faults: Shared::new(faults), reported, _file: file })
    }

    /// Tells the shards of the faults of earlier processes, wherever they are led. Ends when all have stored them.
    pub(crate) async fn report(self: Arc<Self>, client: Client) {
        loop {
            let faults = self.faults.with(|it| it.clone());
            if faults.is_empty() {
                return;
            }
            for (offset, fault) in faults {
                if try_report(&client, fault).await {
                    self.faults.with(|it| it.remove(&offset));
                    // The thread ends early only with the node.
                    self.reported.send(offset).ok();
                }
            }
            client.router().peers().context().sleep(RETRY_PAUSE).await;
        }
    }
}

impl Monitor for Watchdog {
    fn begin(&self, run: &HandlerRun<'_>) {
        ThreadNote::with(|it| it.begin(run, self.destination));
    }

    fn set_reading(&self, is_reading: bool) {
        ThreadNote::with(|it| it.set_reading(is_reading));
    }

    fn is_overdue(&self) -> bool {
        ThreadNote::with(ThreadNote::yield_point)
    }

    fn end(&self) {
        ThreadNote::with(ThreadNote::end);
    }

    fn faults(&self) -> Vec<HandlerFault> {
        self.faults.with(|it| it.values().cloned().collect())
    }
}

fn decode_all(bytes: &[u8]) -> BTreeMap<u64, HandlerFault> {
    let records = (0..).step_by(RECORD_BYTES).zip(bytes.as_chunks().0);
    records.filter_map(|(offset, record)| Some((offset, note::decode(record)?))).collect()
}

/// Returns the fault of a handler that hangs, once it is written. None when the watchdog is dropped.
fn wait_for_hang(file: &File, to_erase: &Receiver<u64>) -> Option<HandlerFault> {
    let mut detector = HangDetector::new(file.as_raw_fd());
    loop {
        match to_erase.recv_timeout(SAMPLE_INTERVAL) {
            Ok(offset) => {
                if let Err(error) = file.write_all_at(&[0; RECORD_BYTES], offset) {
                    tracing::warn!(%error, "erasing the fault of a handler failed");
                }
            }
            Err(RecvTimeoutError::Timeout) => {
                let Some((destination, record)) = detector.sample() else { continue };
                if let Err(error) = file.write_all_at(&record, destination.offset) {
                    tracing::error!(%error, "storing the fault of a handler failed");
                }
                return note::decode(&record);
            }
            Err(RecvTimeoutError::Disconnected) => return None,
        }
    }
}

/// Returns whether the entity's shard has taken the fault.
async fn try_report(client: &Client, fault: HandlerFault) -> bool {
    let roster = client.router().roster();
    let Some(shard) = roster.directory().and_then(|it| it.shard_for(&fault.entity)) else {
        return false;
    };
    // A leader of release 4 refuses it as malformed, which is one more failed attempt.
    call(client, &shard, &ReportFault { fault }).await == Ok(Ok(()))
}
