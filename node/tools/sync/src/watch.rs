//! Watching: events of the file system and long polls only say when to look. A scan decides what has changed.

use std::sync::Arc;
use std::time::Duration;

use notify::{Event, EventKind, RecommendedWatcher, RecursiveMode, Watcher};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::state::FOLDER;
use crate::{Device, SyncError};

/// Longest time without a scan: events get lost in large trees, and network file systems send none.
const SCAN_PERIOD: Duration = Duration::from_mins(2);

/// Pause after an event, so that a program can finish saving.
const SETTLING: Duration = Duration::from_millis(200);

/// How long one request waits for changes of the drive, in seconds.
const WAIT_SECONDS: u32 = 50;

/// Events of a folder.
pub(crate) struct Events {
    seen: Arc<Notify>,
    _watcher: RecommendedWatcher,
}

impl Events {
    pub(crate) fn of(device: &Device) -> Result<Self, SyncError> {
        let seen = Arc::new(Notify::new());
        let sender = Arc::clone(&seen);
        // Reading a file is an event too, and so is saving the state.
        let is_own = |it: &Event| {
            !it.paths.is_empty() && it.paths.iter().all(|it| it.iter().any(|it| it == FOLDER))
        };
        let handle = move |event: notify::Result<Event>| {
            if !event.is_ok_and(|it| matches!(it.kind, EventKind::Access(_)) || is_own(&it)) {
                sender.notify_one();
            }
        };
        let failed = |error| SyncError::Setup(format!("the folder cannot be watched: {error}"));
        let config = notify::Config::default().with_follow_symlinks(false);
        let mut watcher = RecommendedWatcher::new(handle, config).map_err(failed)?;
        watcher.watch(&device.options.folder, RecursiveMode::Recursive).map_err(failed)?;
        Ok(Self { seen, _watcher: watcher })
    }

    /// Waits until either side may have changed.
    pub(crate) async fn next(&self, device: &Device) {
        let local = async {
            self.seen.notified().await;
            sleep(SETTLING).await;
        };
        // The run that follows meets any error again, and reports it.
        let remote = async {
            let mut cursor = device.state.cursor;
            while let Some(from) = cursor {
                let page = device.changes(from, WAIT_SECONDS).await.ok();
                cursor = page.filter(|it| it.changes.is_empty() && !it.has_more).map(|it| it.next);
            }
        };
        let either = async {
            tokio::select! {
                () = local => {}
                () = remote => {}
            }
        };
        timeout(SCAN_PERIOD, either).await.unwrap_or_default();
    }
}
