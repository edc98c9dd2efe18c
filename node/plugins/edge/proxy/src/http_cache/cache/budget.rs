//! Budgets of memory and disk space. Space is released when the last user of the bytes is done.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A capacity in bytes, and how much of it is leased.
#[derive(Debug)]
pub struct SpaceBudget {
    bytes_max: u64,
    taken: AtomicU64,
}

/// Taken space, given back when it is dropped.
#[derive(Debug)]
pub struct SpaceLease {
    budget: Arc<SpaceBudget>,
    bytes: u64,
}

impl SpaceBudget {
    pub fn new(bytes_max: u64) -> Arc<Self> {
        Arc::new(Self { bytes_max, taken: AtomicU64::new(0) })
    }

    pub(crate) fn bytes_max(&self) -> u64 {
        self.bytes_max
    }

    pub fn taken(&self) -> u64 {
        self.taken.load(Ordering::Relaxed)
    }

    /// A lease of nothing yet.
    pub fn lease(self: &Arc<Self>) -> SpaceLease {
        SpaceLease { budget: Arc::clone(self), bytes: 0 }
    }
}

impl SpaceLease {
    /// Takes more. False if there is not enough.
    pub fn grow(&mut self, bytes: u64) -> bool {
        let grown = |taken: u64| Some(taken + bytes).filter(|it| *it <= self.budget.bytes_max);
        let (order, budget) = (Ordering::Relaxed, &self.budget);
        let is_taken = budget.taken.try_update(order, order, grown).is_ok();
        self.bytes += if is_taken { bytes } else { 0 };
        is_taken
    }
}

impl Drop for SpaceLease {
    fn drop(&mut self) {
        self.budget.taken.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
