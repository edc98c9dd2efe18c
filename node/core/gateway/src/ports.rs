//! Ports of the gateway to the machine: clock, random numbers, and threads for password hashing.

use std::fmt;
use std::num::NonZero;
use std::sync::Arc;
use std::thread::{Builder, available_parallelism};

use boot::world::{self, ProcessClock, SECRET_BYTES};
use entity::Id;
use runtime::clock::Clock;
use tasks::{Offload, Priority};

/// Fills a buffer with bytes that cannot be guessed.
pub type Entropy = Arc<dyn Fn(&mut [u8]) + Send + Sync>;

/// The gateway's dependencies on its environment: the machine, or a simulation. Clones share state.
#[derive(Clone)]
pub struct Ports {
    /// The source of the current time.
    pub clock: Arc<dyn Clock>,
    /// Where ids, secrets and salts come from.
    pub entropy: Entropy,
    /// Where passwords are hashed, and pictures made.
    pub offload: Offload,
    /// Where one password at a time is hashed at normal priority, so that log-ins succeed on a busy machine.
    pub interactive: Offload,
    /// How many passwords at once.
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
            offload: threads(Priority::Bulk),
            interactive: threads(Priority::Interactive),
            hashes_max: available_parallelism().map_or(1, NonZero::get),
        }
    }

    /// An id for something that begins now.
    pub fn id(&self) -> Id {
        Id::random(self.clock.now(), u64::from_le_bytes(self.bytes()))
    }

    /// Bytes that cannot be guessed.
    pub fn secret(&self) -> [u8; SECRET_BYTES] {
        self.bytes()
    }

    /// Bytes that cannot be guessed, any number of them.
    pub(crate) fn bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        (self.entropy)(&mut bytes);
        bytes
    }
}

/// Does each piece of work on a thread of its own.
fn threads(priority: Priority) -> Offload {
    Offload::to(move |work| {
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
