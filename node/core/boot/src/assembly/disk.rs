//! Disk monitor: measures free and used space, stops a node whose data is deleted, and probes the disk of an idle one.

use std::fs::read_dir;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use runtime::disk::{BLOB_COPIES_FOLDER, DiskMonitor};
use tasks::{BlockingPool, NodeContext, ThreadPriority};
use wal::Appender;

/// The folder of local backups within a data folder.
pub const LOCAL_BACKUPS: &str = "local-backups";

/// Poll interval for free space.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Polls between two measurements of the data folder's size.
const POLLS_PER_MEASUREMENT: u32 = 20;

/// Interval of the empty writes to the log.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// Entries of the data folder that a restart needs.
const ESSENTIAL: [&str; 3] = [super::identity::FILE, "log", "rows"];

/// Callback for a fatal error of a node.
pub type FatalErrorCallback = Arc<dyn Fn(&str) + Send + Sync>;

/// Polls the data folder as long as the node runs, and marks the disk as full below its reserve.
pub(super) async fn watch(
    context: NodeContext,
    folder: PathBuf,
    disk: Arc<DiskMonitor>,
    on_failure: FatalErrorCallback,
) {
    // A disk that hangs must not block a thread of the runtime.
    let thread = BlockingPool::pool("disk-monitor", 1, ThreadPriority::Interactive);
    let folder: Arc<Path> = folder.into();
    for poll in (0..POLLS_PER_MEASUREMENT).cycle() {
        let (folder, disk) = (Arc::clone(&folder), Arc::clone(&disk));
        let polled = thread.run(move || {
            let missing = missing(&folder);
            if missing.is_none() {
                measure(&folder, &disk, poll == 0);
            }
            missing
        });
        match polled.await {
            Ok(Some(path)) => {
                return on_failure(&format!("{} has been deleted or moved", path.display()));
            }
            Ok(None) => {}
            Err(error) => tracing::warn!(%error, "polling the data folder failed"),
        }
        context.tick(POLL_INTERVAL).await;
    }
}

/// Syncs the log periodically, so that a stalled disk is noticed before a request needs it.
pub(super) async fn probe(context: NodeContext, log: Appender, disk: Arc<DiskMonitor>) {
    loop {
        context.tick(PROBE_INTERVAL).await;
        let is_due = log.oldest_unsynced().is_none() && !disk.is_full();
        // A failed log has already reported its failure.
        if is_due && log.submit(Vec::new(), Box::new(drop)).is_err() {
            return;
        }
    }
}

fn missing(folder: &Path) -> Option<PathBuf> {
    let mut paths = ESSENTIAL.iter().map(|it| folder.join(it));
    paths.find(|it| it.try_exists().is_ok_and(|exists| !exists))
}

/// Measures the free space, and if `is_thorough` also the used space.
fn measure(folder: &Path, disk: &DiskMonitor, is_thorough: bool) {
    match rustix::fs::statvfs(folder) {
        Ok(found) => {
            let free = found.f_bavail.saturating_mul(found.f_frsize);
            disk.set_free(free);
            let is_full = free < disk.reserve_bytes();
            if !disk.set_full(is_full) && is_full {
                tracing::error!(free, "disk nearly full; accepting deletes only");
            }
        }
        Err(error) if is_thorough => tracing::error!(%error, "reading free disk space failed"),
        // The error is logged by the next thorough poll.
        Err(_) => {}
    }
    if is_thorough {
        match used(folder) {
            Ok(bytes) => disk.set_used(bytes),
            // Files come and go while they are counted.
            Err(error) => tracing::debug!(%error, "measuring the size of the data folder failed"),
        }
    }
}

/// Total size of the files under a folder, in bytes, without copies of blobs and backups.
fn used(folder: &Path) -> io::Result<u64> {
    let mut sum = 0;
    for entry in read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name();
        if name == LOCAL_BACKUPS || name.to_string_lossy().starts_with(BLOB_COPIES_FOLDER) {
            continue;
        }
        let found = entry.metadata()?;
        sum += if found.is_dir() { used(&entry.path())? } else { found.len() };
    }
    Ok(sum)
}
