//! Detects panics, hangs and excessive memory use.

use std::any::Any;
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, set_hook, take_hook};
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use std::{fmt, thread};

use crate::memory::most_held;

/// Longest that one input may take. Real ones take microseconds; machines may be busy.
const DURATION_MAX: Duration = Duration::from_secs(1);

/// Memory that any input may use: a few buffers, and the texts of errors.
const HELD_BYTES: usize = 64 * 1024;

/// Runs of an input that took much time or memory: the first one may initialise something, or the
/// machine may be busy.
const TRIES: u32 = 5;

thread_local! {
    static IS_QUIET: Cell<bool> = const { Cell::new(false) };
}

/// How an input failed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum FuzzFailure {
    /// A panic, with its message.
    Panic(String),
    /// It took this long.
    Long(Duration),
    /// It held this many bytes.
    Much(usize),
}

/// Tries an input. `growth` bytes of memory may be held for each byte of it.
pub fn watch(check: &impl Fn(&[u8]), input: &[u8], growth: usize) -> Result<(), FuzzFailure> {
    let mut result = Ok(());
    for _ in 0..TRIES {
        result = once(check, input, growth);
        match result {
            Ok(()) | Err(FuzzFailure::Panic(_)) => return result,
            Err(FuzzFailure::Long(_) | FuzzFailure::Much(_)) => {}
        }
    }
    result
}

impl FuzzFailure {
    /// Whether both failures are of the same kind.
    pub fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Panic(_), Self::Panic(_))
            | (Self::Long(_), Self::Long(_))
            | (Self::Much(_), Self::Much(_)) => true,
            (Self::Panic(_) | Self::Long(_) | Self::Much(_), _) => false,
        }
    }
}

impl fmt::Display for FuzzFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Panic(words) => write!(f, "panics: {words}"),
            Self::Long(lasted) => write!(f, "takes {lasted:?}, each of {TRIES} times"),
            Self::Much(held) => write!(f, "holds {held} bytes of memory"),
        }
    }
}

fn once(check: &impl Fn(&[u8]), input: &[u8], growth: usize) -> Result<(), FuzzFailure> {
    let (began, mut caught) = (now(), Ok(()));
    let held = most_held(|| caught = quietly(|| check(input)));
    let (lasted, held_max) = (began.elapsed(), HELD_BYTES + growth * input.len());
    if let Err(panic) = caught {
        Err(FuzzFailure::Panic(words(&*panic)))
    } else if lasted > DURATION_MAX {
        Err(FuzzFailure::Long(lasted))
    } else if held > held_max {
        Err(FuzzFailure::Much(held))
    } else {
        Ok(())
    }
}

#[expect(clippy::disallowed_methods, reason = "how long a decoder takes is what is asked")]
fn now() -> Instant {
    Instant::now()
}

/// Catches a panic without printing it: minimizing an input causes thousands.
fn quietly(work: impl FnOnce()) -> thread::Result<()> {
    static HOOK: OnceLock<()> = OnceLock::new();
    HOOK.get_or_init(|| {
        let usual = take_hook();
        set_hook(Box::new(move |panic| {
            if !IS_QUIET.get() {
                usual(panic);
            }
        }));
    });
    IS_QUIET.set(true);
    let caught = catch_unwind(AssertUnwindSafe(work));
    IS_QUIET.set(false);
    caught
}

fn words(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("without a word").to_owned()
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::*;

    #[test]
    fn panics_and_memory_are_noticed() {
        let check = |input: &[u8]| match input {
            b"panic" => panic!("on purpose"),
            b"much" => drop(black_box(vec![0_u8; 2 * HELD_BYTES])),
            _ => {}
        };
        assert_eq!(watch(&check, b"panic", 1), Err(FuzzFailure::Panic("on purpose".to_owned())));
        assert_eq!(watch(&check, b"much", 1), Err(FuzzFailure::Much(2 * HELD_BYTES)));
        assert_eq!(watch(&check, b"much", HELD_BYTES), Ok(()));
        assert_eq!(watch(&check, b"", 1), Ok(()));
    }

    #[test]
    fn what_happens_once_only_is_forgiven() {
        let is_first = Cell::new(true);
        let check = |_: &[u8]| {
            if is_first.replace(false) {
                drop(black_box(vec![0_u8; 2 * HELD_BYTES]));
            }
        };
        assert_eq!(watch(&check, b"", 1), Ok(()));
    }
}
