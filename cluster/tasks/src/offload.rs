//! Thread pools for blocking work, away from async tasks.

use std::io;
use std::sync::Arc;

use rustix::process::nice;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

/// Nice increment for bulk work. On Linux such a thread takes all idle time, and a tenth of a normal thread's share otherwise.
const BULK_NICENESS: i32 = 10;

/// The scheduling priority of a thread.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ThreadPriority {
    /// A client waits for the result.
    Interactive,
    /// Background work, which yields to all other work.
    Bulk,
}

impl ThreadPriority {
    /// Applies it permanently to the current thread, and to the threads that this one starts.
    pub fn apply(self) {
        if self == Self::Bulk {
            // A failure is harmless: the work then only competes more with requests.
            nice(BULK_NICENESS).unwrap_or_default();
        }
    }
}

/// A thread pool that may be dropped within an async runtime.
struct ThreadPool(Option<Runtime>);

impl ThreadPool {
    fn start(&self, work: BlockingTask) {
        drop(self.0.as_ref().map(|it| it.spawn_blocking(work)));
    }
}

impl Drop for ThreadPool {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// A piece of work.
pub type BlockingTask = Box<dyn FnOnce() + Send>;

/// Runner for blocking work. Clones share state.
///
/// In production it has its own threads. In simulations it runs work inline, so that results do not depend on threads.
#[derive(Clone)]
pub struct BlockingPool {
    runner: Arc<dyn Fn(BlockingTask) + Send + Sync>,
    is_pool: bool,
}

impl BlockingPool {
    /// Hands work to `runner`, which runs all of it, in any order.
    pub fn to(runner: impl Fn(BlockingTask) + Send + Sync + 'static) -> Self {
        Self { runner: Arc::new(runner), is_pool: false }
    }

    /// Hands work to threads of its own, which start when there is work and end when there is none.
    ///
    /// # Panics
    ///
    /// If `threads_max` is 0.
    pub fn pool(name: &str, threads_max: usize, priority: ThreadPriority) -> Self {
        let runtime = Builder::new_current_thread()
            .thread_name(name)
            .max_blocking_threads(threads_max)
            .on_thread_start(move || priority.apply())
            .build();
        let pool =
            ThreadPool(Some(runtime.expect("without drivers it needs nothing of the system")));
        Self { is_pool: true, ..Self::to(move |work| pool.start(work)) }
    }

    /// Whether it has threads of its own, so that its work may wait for tasks.
    pub fn is_pool(&self) -> bool {
        self.is_pool
    }

    /// Runs all work inline, on the caller's thread.
    pub fn inline() -> Self {
        Self::to(|work| work())
    }

    /// Starts work without waiting for its result.
    pub fn start(&self, work: impl FnOnce() + Send + 'static) {
        (self.runner)(Box::new(work));
    }

    /// Runs work, and returns its result.
    ///
    /// # Errors
    ///
    /// When the work has panicked, or the node is going down.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let (sender, receiver) = oneshot::channel();
        self.start(move || drop(sender.send(work())));
        receiver.await.map_err(|_dropped| {
            io::Error::other("the work ended without a result; the node may be shutting down")
        })
    }
}
