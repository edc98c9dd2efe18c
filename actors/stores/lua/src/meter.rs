//! The budgets of a run, and bytes that count against them. A step takes about 5 to 10 ns.

use std::cell::Cell;
use std::ops::Deref;
use std::rc::Rc;

use crate::api::BudgetExceeded;

/// Default for the most memory of a run, in bytes: room for the longest value as an argument, in a reply, and as the result.
pub const MEMORY_BYTES_MAX: usize = 256 << 20;
/// How long a step is for `os.clock`.
const STEP_SECONDS: f64 = 1e-8;
/// How much is copied, compared or hashed in a step.
pub(crate) const STEP_BYTES: usize = 16;
/// How much is copied in a step by one `memcpy` within the processor's caches.
const COPY_STEP_BYTES: usize = 64;
/// A block of this size comes from the operating system, and each of its pages faults.
const FRESH_BYTES_MIN: usize = 1 << 20;
/// Memory overhead of a string.
const BUFFER_BYTES: usize = 64;
/// Cost of allocating and freeing a string.
const BUFFER_STEPS: usize = 6;

/// The steps that are left, and the memory in use.
pub(crate) struct BudgetMeter {
    steps_given: i64,
    steps: Cell<i64>,
    bytes: Cell<usize>,
    bytes_max: usize,
}

impl BudgetMeter {
    pub(crate) fn new(steps: u64, bytes_max: usize) -> Rc<Self> {
        let steps_given = steps.try_into().unwrap_or(i64::MAX);
        Rc::new(Self { steps_given, steps: steps_given.into(), bytes: 0.into(), bytes_max })
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes.get()
    }

    pub(crate) fn bytes_left(&self) -> usize {
        self.bytes_max - self.bytes.get()
    }

    /// The processor time of the run, estimated from its steps.
    pub(crate) fn seconds(&self) -> f64 {
        self.steps_given.abs_diff(self.steps.get()) as f64 * STEP_SECONDS
    }

    pub(crate) fn steps_left(&self) -> u64 {
        self.steps.get().try_into().unwrap_or(0)
    }

    /// Takes steps for work that cannot stop. The next [`Self::charge`] notices a debt.
    pub(crate) fn spend(&self, steps: usize) {
        self.steps.set(self.steps.get().saturating_sub_unsigned(steps as u64));
    }

    /// Takes steps, and fails if the budget is exceeded.
    pub(crate) fn charge(&self, steps: usize) -> Result<(), BudgetExceeded> {
        self.spend(steps);
        if self.steps.get() < 0 { Err(BudgetExceeded::Steps) } else { Ok(()) }
    }

    /// Takes memory, and the steps for filling it.
    pub(crate) fn reserve(&self, bytes: usize) -> Result<(), BudgetExceeded> {
        self.reserve_at(bytes, STEP_BYTES)
    }

    fn reserve_at(&self, bytes: usize, step_bytes: usize) -> Result<(), BudgetExceeded> {
        if bytes > self.bytes_left() {
            return Err(BudgetExceeded::Memory);
        }
        self.bytes.set(self.bytes.get() + bytes);
        self.charge(if bytes < FRESH_BYTES_MIN {
            bytes / step_bytes
        } else {
            3 * bytes / STEP_BYTES
        })
    }

    pub(crate) fn release(&self, bytes: usize) {
        self.bytes.set(self.bytes.get() - bytes);
    }
}

/// Bytes that are paid for before they are written, and given back when they are dropped.
pub(crate) struct MeteredBuffer {
    bytes: Vec<u8>,
    /// None for constants, which outlive the run.
    meter: Option<Rc<BudgetMeter>>,
}

impl MeteredBuffer {
    pub(crate) fn new(meter: &Rc<BudgetMeter>) -> Result<Self, BudgetExceeded> {
        meter.spend(BUFFER_STEPS);
        meter.reserve(BUFFER_BYTES)?;
        Ok(Self { bytes: Vec::new(), meter: Some(Rc::clone(meter)) })
    }

    /// Joins strings with one allocation.
    pub(crate) fn joined(
        parts: &[impl Deref<Target = [u8]>],
        meter: &Rc<BudgetMeter>,
    ) -> Result<Self, BudgetExceeded> {
        let (mut buffer, length) = (Self::new(meter)?, parts.iter().map(|it| it.len()).sum());
        meter.spend(3 * parts.len());
        meter.reserve_at(length, COPY_STEP_BYTES)?;
        buffer.bytes.reserve_exact(length);
        for part in parts {
            buffer.bytes.extend_from_slice(part);
        }
        Ok(buffer)
    }

    pub(crate) fn constant(bytes: &[u8]) -> Self {
        Self { bytes: bytes.to_vec(), meter: None }
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) -> Result<(), BudgetExceeded> {
        self.pay(bytes.len())?;
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    pub(crate) fn repeat(&mut self, bytes: &[u8], count: usize) -> Result<(), BudgetExceeded> {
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

    fn pay(&self, bytes: usize) -> Result<(), BudgetExceeded> {
        self.meter.as_ref().map_or(Ok(()), |meter| {
            meter.spend(1);
            meter.reserve(bytes)
        })
    }
}

impl Deref for MeteredBuffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for MeteredBuffer {
    fn drop(&mut self) {
        if let Some(meter) = &self.meter {
            meter.release(BUFFER_BYTES + self.bytes.len());
        }
    }
}
