//! Threads for backups and restores, which compress, hash and wait for disks.

use std::thread;

use tasks::Priority;
use tokio::runtime::Builder;
use tokio::sync::oneshot;

/// Runs work on a thread of its own, which ends with this task.
pub async fn run_apart<F: Future<Output = ()>>(work: impl FnOnce() -> F + Send + 'static) {
    let (mut alive, ended) = oneshot::channel::<()>();
    let runtime = Builder::new_current_thread().enable_all().thread_name("backup").build();
    let started = runtime.and_then(|runtime| {
        let run = move || async move {
            Priority::Bulk.apply();
            tokio::select! {
                () = work() => {}
                () = alive.closed() => {}
            }
        };
        thread::Builder::new().name("backup".to_owned()).spawn(move || runtime.block_on(run()))
    });
    match started {
        Ok(_) => ended.await.unwrap_or_default(),
        Err(error) => tracing::error!(%error, "starting a thread for backups failed"),
    }
}
