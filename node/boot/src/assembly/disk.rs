//! Disk space monitor.

use std::fs::read_dir;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use runtime::disk::{BLOB_COPIES_FOLDER, Disk};
use tasks::NodeContext;

/// Poll interval for free space.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Polls between two measurements of the data folder's size.
const POLLS_PER_MEASUREMENT: u32 = 20;

/// Polls free space as long as the node runs, and marks the disk as full below `min` bytes.
pub(super) async fn watch(context: NodeContext, folder: PathBuf, min: u64, disk: Arc<Disk>) {
    disk.set_reserve(min);
    for poll in (0..POLLS_PER_MEASUREMENT).cycle() {
        match rustix::fs::statvfs(&folder) {
            Ok(found) => {
                let free = found.f_bavail.saturating_mul(found.f_frsize);
                disk.set_free(free);
                let was_full = disk.set_full(free < min);
                if free < min && !was_full {
                    tracing::error!(free, "disk nearly full; accepting deletes only");
                }
            }
            Err(error) => tracing::error!(%error, "reading free disk space failed"),
        }
        if poll == 0 {
            match used(&folder) {
                Ok(bytes) => disk.set_used(bytes),
                // Files come and go while they are counted.
                Err(error) => {
                    tracing::debug!(%error, "measuring the size of the data folder failed");
                }
            }
        }
        context.tick(POLL_INTERVAL).await;
    }
}

/// Bytes of all files in a folder, and in those within it, without copies of blobs.
fn used(folder: &Path) -> io::Result<u64> {
    let mut sum = 0;
    for entry in read_dir(folder)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(BLOB_COPIES_FOLDER) {
            continue;
        }
        let found = entry.metadata()?;
        sum += if found.is_dir() { used(&entry.path())? } else { found.len() };
    }
    Ok(sum)
}
