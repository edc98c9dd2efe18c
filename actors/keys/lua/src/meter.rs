//! The budgets of a run, and bytes that count against them. A step stands for 5 to 10 ns.

use std::cell::Cell;
use std::ops::Deref;
use std::rc::Rc;

use crate::api::Stop;

/// Most memory of a run. Strings are given back with their last use; tables and closures only when the run ends.
const MEMORY_BYTES_MAX: usize = 64 << 20;
/// How much is copied, compared or hashed in a step.
pub(crate) const STEP_BYTES: usize = 16;
/// A block of this size comes from the operating system, and each of its pages faults.
const FRESH_BYTES_MIN: usize = 1 << 20;
/// What a string takes besides its bytes.
const BUFFER_BYTES: usize = 64;
/// What it costs to allocate and to free a string.
const BUFFER_STEPS: usize = 6;

/// The steps that are left, and the memory in use.
pub(crate) struct Meter {
    steps: Cell<i64>,
    bytes: Cell<usize>,
}

impl Meter {
    pub(crate) fn new(steps: u64) -> Rc<Self> {
        Rc::new(Self { steps: Cell::new(steps.try_into().unwrap_or(i64::MAX)), bytes: 0.into() })
    }

    pub(crate) fn steps_left(&self) -> u64 {
        self.steps.get().try_into().unwrap_or(0)
    }

    /// Takes steps for work that cannot stop. The next [`Self::charge`] notices a debt.
    pub(crate) fn spend(&self, steps: usize) {
        self.steps.set(self.steps.get().saturating_sub_unsigned(steps as u64));
    }

    /// Takes steps.
    pub(crate) fn charge(&self, steps: usize) -> Result<(), Stop> {
        self.spend(steps);
        if self.steps.get() < 0 { Err(Stop::Steps) } else { Ok(()) }
    }

    /// Takes memory, and the steps for filling it.
    pub(crate) fn reserve(&self, bytes: usize) -> Result<(), Stop> {
        if bytes > MEMORY_BYTES_MAX - self.bytes.get() {
            return Err(Stop::Memory);
        }
        self.bytes.set(self.bytes.get() + bytes);
        self.charge(bytes / STEP_BYTES * if bytes < FRESH_BYTES_MIN { 1 } else { 3 })
    }

    pub(crate) fn release(&self, bytes: usize) {
        self.bytes.set(self.bytes.get() - bytes);
    }
}

/// Bytes that are paid for before they are written, and given back when they are dropped.
pub(crate) struct Buffer {
    bytes: Vec<u8>,
    /// None for constants, which outlive the run.
    meter: Option<Rc<Meter>>,
}

impl Buffer {
    pub(crate) fn new(meter: &Rc<Meter>) -> Result<Self, Stop> {
        meter.spend(BUFFER_STEPS);
        meter.reserve(BUFFER_BYTES)?;
        Ok(Self { bytes: Vec::new(), meter: Some(Rc::clone(meter)) })
    }

    pub(crate) fn constant(bytes: &[u8]) -> Self {
        Self { bytes: bytes.to_vec(), meter: None }
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) -> Result<(), Stop> {
        self.pay(bytes.len())?;
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    /// Appends `bytes` `count` times.
    pub(crate) fn repeat(&mut self, bytes: &[u8], count: usize) -> Result<(), Stop> {
        self.pay(bytes.len().saturating_mul(count))?;
        self.bytes.append(&mut bytes.repeat(count));
        Ok(())
    }

    pub(crate) fn bytes_mut(&mut self) -> &mut [u8] {
        &mut self.bytes
    }

    pub(crate) fn shrink(&mut self) {
        self.bytes.shrink_to_fit();
    }

    fn pay(&self, bytes: usize) -> Result<(), Stop> {
        self.meter.as_ref().map_or(Ok(()), |meter| {
            meter.spend(1);
            meter.reserve(bytes)
        })
    }
}

impl Deref for Buffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if let Some(meter) = &self.meter {
            meter.release(BUFFER_BYTES + self.bytes.len());
        }
    }
}
