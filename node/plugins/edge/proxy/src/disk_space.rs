//! Disk space monitor of the edge cache: its files give way before the disk counts as nearly full.

use std::path::PathBuf;
use std::time::Duration;

use tasks::NodeContext;

use crate::http_cache::HttpCache;

/// Poll interval for free disk space.
const PERIOD: Duration = Duration::from_secs(1);

/// What is left free above the minimum of the settings, as a part of it.
const MARGIN_DIVISOR: u64 = 4;

/// Deletes files of the cache while fewer than so many bytes are free, and some more, until the node ends.
pub(crate) async fn keep_free(
    context: NodeContext,
    folder: PathBuf,
    free_bytes_min: u64,
    cache: HttpCache,
) {
    let wanted = free_bytes_min + free_bytes_min / MARGIN_DIVISOR;
    loop {
        // The node itself reports a disk that cannot be measured.
        if let Ok(found) = rustix::fs::statvfs(&folder) {
            let free = found.f_bavail.saturating_mul(found.f_frsize);
            cache.free_disk(wanted.saturating_sub(free));
        }
        context.sleep(PERIOD).await;
    }
}
