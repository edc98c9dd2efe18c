//! The watchdog of one node: its thread, and its reports to shards and other nodes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::Builder;
use std::time::Duration;

use cluster::executor::{HandlerFault, HandlerRun, Monitor};
use cluster::operator::ReportFault;
use entity::{Data, Release};
use runtime::calls::call;
use runtime::client::Client;
use tasks::Shared;

use super::faults::{FaultFile, set_progress};
use super::hangs::{HangDetector, SAMPLE_INTERVAL};
use super::note::{self, FaultProgress, FaultSlot, ThreadNote};
use super::signals;
use crate::assembly::AssemblyConfig;

/// Takes the [`HandlerFault`] of another node.
const SERVICE: &str = "handler-fault";

/// Pause before a fault is reported again.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The watchdog of one node. Its thread ends when it is dropped.
pub(crate) struct Watchdog {
    destination: FaultSlot,
    /// The unreported faults of this node, by their offsets in the file.
    faults: Shared<BTreeMap<u64, HandlerFault>>,
    /// Those of other nodes.
    foreign_faults: Shared<Vec<HandlerFault>>,
    /// A fault of each disabled handler.
    disabling: Vec<HandlerFault>,
    /// Takes the offsets of records that the thread is to mark.
    reported: Sender<u64>,
    /// Keeps the descriptor of the destination open.
    _file: Arc<File>,
}

impl Watchdog {
    /// Reads and logs the faults of earlier processes, and begins to watch. A hang goes to [`AssemblyConfig::on_failure`].
    pub(crate) fn start(plan: &AssemblyConfig) -> io::Result<Self> {
        let (registry, on_failure) = (Arc::clone(&plan.registry), Arc::clone(&plan.on_failure));
        let FaultFile { file, unreported, disabling, free } = FaultFile::open(&plan.folder)?;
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

    /// Tells the shards of the faults of earlier processes and of other nodes, as long as the node lives.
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

    /// The shard's leader may hang in the same handler, and take no report. The next leader then knows of it beforehand.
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

/// Returns whether the entity's shard has taken the fault.
async fn try_report(client: &Client, fault: HandlerFault) -> bool {
    let roster = client.router().roster();
    let Some(shard) = roster.directory().and_then(|it| it.shard_for(&fault.entity)) else {
        return false;
    };
    // A leader of release 4 refuses it as malformed, which is one more failed attempt.
    call(client, &shard, &ReportFault { fault }).await == Ok(Ok(()))
}
