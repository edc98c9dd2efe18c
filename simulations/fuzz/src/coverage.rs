//! Code coverage, in programs that were compiled with counters.
#![expect(unsafe_code, reason = "the compiler hands over a range of memory")]

use std::sync::atomic::{AtomicPtr, AtomicUsize, Ordering};
use std::{ptr, slice};

/// The start of the counters; null in a program without any.
static FIRST: AtomicPtr<u8> = AtomicPtr::new(ptr::null_mut());
static COUNT: AtomicUsize = AtomicUsize::new(0);

/// A block of counters that an input has not reached. A program has up to millions, so they are compared in blocks.
const UNTOUCHED: &[u8] = &[0; 256];

/// Called before `main` by every crate that counts, with the counters of all of them.
///
/// # Safety
///
/// From `first` to `end` are bytes that live as long as the program.
#[unsafe(no_mangle)]
unsafe extern "C" fn __sanitizer_cov_8bit_counters_init(first: *mut u8, end: *mut u8) {
    FIRST.store(first, Ordering::Relaxed);
    COUNT.store(end as usize - first as usize, Ordering::Relaxed);
}

/// The coverage so far: for each counter, a bit for each magnitude of hits.
#[derive(Debug, Default)]
pub struct CoverageMap(Vec<u8>);

impl CoverageMap {
    /// Whether the program has coverage counters.
    pub fn is_counted() -> bool {
        COUNT.load(Ordering::Relaxed) > 0
    }

    /// How many places were reached.
    pub fn count(&self) -> usize {
        self.0.iter().filter(|it| **it != 0).count()
    }

    /// Runs `work`, adds its coverage, and returns how much of it is new. Nothing else may run meanwhile. It is not
    /// generic, so that it is compiled with this crate: optimised, and without counters.
    pub fn add(&mut self, work: &mut dyn FnMut()) -> usize {
        let (first, count) = (FIRST.load(Ordering::Relaxed), COUNT.load(Ordering::Relaxed));
        if count == 0 {
            work();
            return 0;
        }
        // SAFETY: the range was given by the compiler; a count that another thread changes at the same
        // moment may be wrong, and is still a byte.
        unsafe { first.write_bytes(0, count) };
        work();
        // SAFETY: as above.
        let counters = unsafe { slice::from_raw_parts(first, count) };
        self.0.resize(count, 0);
        let mut new = 0;
        let blocks = self.0.chunks_mut(UNTOUCHED.len()).zip(counters.chunks(UNTOUCHED.len()));
        let touched = blocks.filter(|(_, counters)| *counters != UNTOUCHED);
        for (seen, counter) in touched.flat_map(|(seen, counters)| seen.iter_mut().zip(counters)) {
            let magnitude = magnitude(*counter);
            if magnitude & !*seen != 0 {
                *seen |= magnitude;
                new += 1;
            }
        }
        new
    }
}

/// A bit for how often something was reached: 0, 1, 2, 3, 4 and more, and so on.
fn magnitude(count: u8) -> u8 {
    match count {
        0 => 0,
        1 => 1,
        2 => 2,
        3 => 4,
        4..=7 => 8,
        8..=15 => 16,
        16..=31 => 32,
        32..=127 => 64,
        128..=255 => 128,
    }
}
