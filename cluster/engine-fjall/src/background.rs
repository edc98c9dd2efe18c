//! Background threads with low CPU priority.

use std::panic::resume_unwind;
use std::thread::{Builder, scope};

use engine::EngineError;
use rustix::process::{getpriority_process, setpriority_process};

/// Niceness added to background threads: against as many threads that compete for its core, each gets a third
/// of its normal share. So a flush or a compaction of some tenths of a second does not hold up requests; a
/// higher value would let it fall behind on a busy machine.
const NICER: i32 = 5;

/// Runs `work` on a low-priority thread. Threads that it starts inherit the priority.
pub(crate) fn in_background<T: Send>(
    work: impl FnOnce() -> Result<T, EngineError> + Send,
) -> Result<T, EngineError> {
    let work = || {
        // Failing to lower the priority is harmless.
        if let Ok(niceness) = getpriority_process(None) {
            setpriority_process(None, niceness + NICER).unwrap_or_default();
        }
        work()
    };
    scope(|scope| {
        let thread = Builder::new().name("engine-open".to_owned()).spawn_scoped(scope, work);
        let thread = thread.map_err(|error| EngineError::Failed { what: error.to_string() })?;
        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_started_in_the_background_is_nicer_and_nobody_else_is() {
        let niceness = || getpriority_process(None).unwrap();
        let before = niceness();
        let within = in_background(|| {
            let started = Builder::new().spawn(move || getpriority_process(None).unwrap()).unwrap();
            Ok(started.join().unwrap())
        });
        assert_eq!((within, niceness()), (Ok((before + NICER).min(19)), before));
    }

    #[test]
    #[should_panic(expected = "as it was")]
    fn a_panic_stays_one() {
        in_background::<()>(|| panic!("as it was")).unwrap();
    }
}
