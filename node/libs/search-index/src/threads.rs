//! Threads of the index. Those of the node's runtime are few, and Raft needs them for its disk.

use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

/// A pool whose threads start when there is work, and end when there is none.
pub(crate) struct Threads(Option<Runtime>);

impl Threads {
    pub(crate) fn new() -> Self {
        let pool = Builder::new_current_thread().thread_name("search").build();
        Self(Some(pool.expect("without drivers it needs nothing of the system")))
    }

    pub(crate) fn spawn<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> JoinHandle<T> {
        self.0.as_ref().expect("it is taken when it is dropped").spawn_blocking(work)
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        if let Some(pool) = self.0.take() {
            pool.shutdown_background();
        }
    }
}
