//! State that requests share, locked for a moment and never across an await.
#![expect(clippy::disallowed_types, reason = "requests of all threads share one cache")]

use std::sync::{Mutex, PoisonError};

#[derive(Debug, Default)]
pub(crate) struct CacheLock<T>(Mutex<T>);

impl<T> CacheLock<T> {
    /// Runs `work` under the lock, which is not reentrant.
    pub(crate) fn with<R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        work(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
