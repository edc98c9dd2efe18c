//! The signal handler that stores the fault of a handler that crashes. All `unsafe` code of the crate is here.
//!
//! It has to run on the alternate stack, and before the handler of the standard library, which aborts after a stack
//! overflow and leaves too little of that stack for a second signal. `signal-hook` does neither.
#![expect(unsafe_code, reason = "a signal handler cannot be set without it")]

use std::ffi::{c_int, c_void};
use std::sync::OnceLock;
use std::{io, mem, ptr};

use cluster::executor::FaultCause;
use libc::{SA_ONSTACK, SA_SIGINFO, SI_TKILL, SIGABRT, SIGBUS, SIGILL, SIGSEGV, siginfo_t};

use super::note::{HandlerThreadState, RunningHandler};

const SIGNALS: [c_int; 4] = [SIGSEGV, SIGBUS, SIGABRT, SIGILL];

/// The signal actions that were installed before ours.
static PREVIOUS: OnceLock<[libc::sigaction; SIGNALS.len()]> = OnceLock::new();

/// Installs the handler for this process. Idempotent.
pub(super) fn install() -> io::Result<()> {
    // SAFETY: all zeros are the default action, with an empty mask.
    let empty: libc::sigaction = unsafe { mem::zeroed() };
    PREVIOUS.get_or_init(|| {
        SIGNALS.map(|signal| {
            let mut previous = empty;
            // SAFETY: it only writes to `previous`. If the signal is refused, it is refused again below.
            unsafe { libc::sigaction(signal, ptr::null(), &raw mut previous) };
            previous
        })
    });
    let mut action = empty;
    action.sa_sigaction = on_signal as *const () as usize;
    action.sa_flags = SA_ONSTACK | SA_SIGINFO;
    for signal in SIGNALS {
        // SAFETY: the handler has the type that `SA_SIGINFO` requires, and neither allocates nor locks.
        if unsafe { libc::sigaction(signal, &raw const action, ptr::null_mut()) } != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

/// Writes the record of a handler that this thread runs. It is async-signal-safe. The process is about to end, so a
/// failure cannot be reported.
pub(super) fn store_fault(handler: &mut RunningHandler, cause: FaultCause) {
    let (descriptor, offset) = (handler.destination.descriptor, handler.destination.offset);
    let record = handler.record(cause);
    // SAFETY: the buffer has this length. The descriptor is open, because the run borrows the watchdog that owns it.
    unsafe { libc::pwrite(descriptor, record.as_ptr().cast(), record.len(), offset.cast_signed()) };
}

extern "C" fn on_signal(signal: c_int, info: *mut siginfo_t, _context: *mut c_void) {
    // SAFETY: the kernel passes a valid pointer.
    let code = unsafe { (*info).si_code };
    let is_from_instruction = code > 0;
    // A signal from `kill` goes to any thread, and does not implicate the handler that runs there.
    if (is_from_instruction || code == SI_TKILL)
        && let Some(handler) = &mut HandlerThreadState::running_here()
    {
        let is_access = matches!(signal, SIGSEGV | SIGBUS);
        store_fault(handler, if is_access { FaultCause::StackOverflow } else { FaultCause::Abort });
    }
    for (signal, previous) in SIGNALS.iter().zip(PREVIOUS.get().into_iter().flatten()) {
        // SAFETY: it restores what the kernel has returned.
        unsafe { libc::sigaction(*signal, previous, ptr::null_mut()) };
    }
    // After the return an instruction raises its signal again, for the previous action. That may ignore any other.
    if !is_from_instruction {
        // SAFETY: neither has preconditions.
        unsafe {
            libc::signal(signal, libc::SIG_DFL);
            libc::raise(signal);
        }
    }
}
