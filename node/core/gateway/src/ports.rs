//! Ports of the gateway to the machine: clock, random numbers, and threads for password hashing.

use std::fmt;
use std::num::NonZero;
use std::sync::Arc;
use std::thread::{Builder, available_parallelism};

use boot::world::{self, ProcessClock, SECRET_BYTES};
use entity::Id;
use runtime::clock::WallClock;
use tasks::{BlockingPool, ThreadPriority};

/// Fills a buffer with cryptographically secure random bytes.
pub type EntropySource = Arc<dyn Fn(&mut [u8]) + Send + Sync>;

/// The gateway's dependencies on its environment: the machine, or a simulation. Clones share state.
#[derive(Clone)]
pub struct Ports {
    pub clock: Arc<dyn WallClock>,
    /// The source of ids, secrets and salts.
    pub entropy: EntropySource,
    /// Threads for hashing passwords and processing pictures.
    pub offload: BlockingPool,
    /// Hashes one password at a time at normal priority, so that logins succeed on a busy machine.
    pub interactive: BlockingPool,
    pub hashes_max: usize,
}

impl Ports {
    /// The ports of this machine, which hashes one password per CPU at a time.
    pub fn machine() -> Self {
        Self {
            clock: Arc::new(ProcessClock),
            entropy: Arc::new(|bytes| match bytes.as_mut_array() {
                Some(id) => *id = world::chance().to_le_bytes(),
                None => world::fill(bytes),
            }),
            offload: threads(ThreadPriority::Bulk),
            interactive: threads(ThreadPriority::Interactive),
            hashes_max: available_parallelism().map_or(1, NonZero::get),
        }
    }

    /// A new id with the current time.
    pub fn id(&self) -> Id {
        Id::random(self.clock.now(), u64::from_le_bytes(self.bytes()))
    }

    pub fn secret(&self) -> [u8; SECRET_BYTES] {
        self.bytes()
    }

    /// `N` cryptographically secure random bytes.
    pub(crate) fn bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        (self.entropy)(&mut bytes);
        bytes
    }
}

/// Runs each piece of work on its own thread.
fn threads(priority: ThreadPriority) -> BlockingPool {
    BlockingPool::to(move |work| {
        let work = move || {
            priority.apply();
            work();
        };
        if let Err(error) = Builder::new().name("offload".to_owned()).spawn(work) {
            tracing::warn!(%error, "a thread for passwords and pictures did not start");
        }
    })
}

impl fmt::Debug for Ports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ports").field("hashes_max", &self.hashes_max).finish_non_exhaustive()
    }
}
