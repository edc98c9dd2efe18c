//! Ends the process when an input hangs: nothing else can end a loop.
#![expect(clippy::disallowed_types, reason = "two threads, and one of them may never let go")]

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{process, thread};

use crate::corpus::CorpusLine;

/// How long one input may take.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Watches one run, until it is dropped.
#[derive(Debug)]
pub struct HangGuard(Arc<Mutex<HangGuardState>>);

#[derive(Debug, Default)]
struct HangGuardState {
    /// Counts the inputs.
    number: u64,
    input: Vec<u8>,
    is_over: bool,
}

impl HangGuard {
    pub fn new(target: &'static str) -> Self {
        let state = Arc::default();
        begin(target, Arc::clone(&state));
        Self(state)
    }

    /// Records the input that is tried next.
    pub fn next(&self, input: &[u8]) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.number += 1;
        state.input.clear();
        state.input.extend_from_slice(input);
    }
}

impl Drop for HangGuard {
    fn drop(&mut self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).is_over = true;
    }
}

#[expect(clippy::disallowed_methods, reason = "whoever turns in circles cannot look at a clock")]
fn begin(target: &'static str, state: Arc<Mutex<HangGuardState>>) {
    thread::spawn(move || {
        let (mut last, mut waited) = (0, Duration::ZERO);
        loop {
            let pause = Duration::from_millis(500);
            thread::sleep(pause);
            let state = state.lock().unwrap_or_else(PoisonError::into_inner);
            if state.is_over {
                return;
            }
            waited = if state.number == last { waited + pause } else { Duration::ZERO };
            last = state.number;
            if waited >= TIMEOUT {
                eprintln!("{target} takes for ever: {}", CorpusLine(&state.input));
                process::abort();
            }
        }
    });
}
