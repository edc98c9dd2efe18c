//! Low-priority threads for the computations of bulk jobs.
//!
//! The rest of such a job keeps the normal priority: it starts disk threads and connections that requests share, and
//! those would inherit the lower one.

use std::io;
use std::sync::{Arc, LazyLock};

use runtime::client::Client;
use runtime::costs::Class;
use tasks::{Offload, Priority};

/// Most computations of a process at once. Bounds their memory.
const THREADS_MAX: usize = 4;

static THREADS: LazyLock<Offload> =
    LazyLock::new(|| Offload::pool("bulk", THREADS_MAX, Priority::Bulk));

/// Runs a computation at [`Priority::Bulk`], and records its wait for a thread. Processes that it starts inherit the
/// priority. Fails if the work panics.
pub async fn run_bulk<T: Send + 'static>(
    client: &Client,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let context = client.router().peers().context().clone();
    let (costs, queued_at) = (Arc::clone(client.node().costs()), context.now());
    let timed = move || {
        let now = context.now();
        costs.note_wait(now, Class::Bulk, now - queued_at);
        work()
    };
    THREADS.run(timed).await
}
