//! Background jobs of the engine: flushes, and removal of unreferenced rows.

use std::collections::VecDeque;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use engine::keyspace::Keyspace as KeyspaceId;
use engine::{EngineError, Pressure};
use fjall::UserKey;

use crate::fault::{failed, guarded};
use crate::options::SWEEP_ROWS;
use crate::shared::FjallState;

/// How long the sweep rests while the engine is busy.
const REST: Duration = Duration::from_millis(20);

/// A background job.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum EngineJob {
    /// Makes durable what is in memory.
    Flush,
    /// Removes all rows of a generation.
    Sweep(u32),
    /// Ends the keeper.
    Stop,
}

/// A generation that is being removed.
struct GenerationSweep {
    generation: u32,
    keyspace: KeyspaceId,
    /// The last key removed.
    last: Option<UserKey>,
}

/// Runs jobs until [`EngineJob::Stop`] arrives.
pub(crate) fn run(shared: &Arc<FjallState>, jobs: &Receiver<EngineJob>) {
    let mut sweeps: VecDeque<GenerationSweep> = VecDeque::new();
    let mut rest = Duration::ZERO;
    loop {
        let job = if sweeps.is_empty() {
            jobs.recv().map_err(RecvTimeoutError::from)
        } else {
            jobs.recv_timeout(rest)
        };
        match job {
            Ok(EngineJob::Flush) => {
                shared.flushed_at.store(shared.options.gathered_bytes(), Ordering::Relaxed);
                // A failure is recorded, and returned to the next writer.
                drop(shared.flush());
            }
            Ok(EngineJob::Sweep(generation)) => {
                sweeps.push_back(GenerationSweep {
                    generation,
                    keyspace: KeyspaceId::State,
                    last: None,
                });
            }
            Ok(EngineJob::Stop) | Err(RecvTimeoutError::Disconnected) => return,
            Err(RecvTimeoutError::Timeout) => {
                let is_busy = shared.pressure() != Pressure::None;
                rest = if is_busy { REST } else { Duration::ZERO };
                // A generation that cannot be read or written now is removed at the next open.
                if !is_busy
                    && let Some(first) = sweeps.front_mut()
                    && !matches!(first.step(shared), Ok(true))
                {
                    sweeps.pop_front();
                }
            }
        }
    }
}

impl GenerationSweep {
    /// Removes some rows. Returns whether there are more.
    fn step(&mut self, shared: &FjallState) -> Result<bool, EngineError> {
        let keys = guarded(|| self.keys(shared)).map_err(|error| failed(&error))?;
        match (keys.last(), self.keyspace) {
            (Some(last), _) => self.last = Some(last.clone()),
            (None, KeyspaceId::State) => (self.keyspace, self.last) = (KeyspaceId::Streams, None),
            (None, KeyspaceId::Streams) => return Ok(false),
        }
        let gone = keys.into_iter().map(|key| (key, None));
        shared.write(&mut shared.tables(), shared.store.keyspace(self.keyspace), gone)?;
        Ok(true)
    }

    /// The next keys of the generation.
    fn keys(&self, shared: &FjallState) -> fjall::Result<Vec<UserKey>> {
        let from = match &self.last {
            Some(last) => Excluded(last.clone()),
            None => Included(UserKey::from(self.generation.to_be_bytes())),
        };
        let to = self.generation.checked_add(1);
        let to = to.map_or(Unbounded, |next| Excluded(UserKey::from(next.to_be_bytes())));
        let rows = shared.store.keyspace(self.keyspace).range((from, to));
        rows.take(SWEEP_ROWS).map(fjall::Guard::key).collect()
    }
}
