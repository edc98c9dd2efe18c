//! Catches panics without printing them: shrinking repeats a failed assertion many times.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind, set_hook, take_hook};
use std::sync::Once;

use crate::world::run::text;

thread_local! {
    static IS_QUIET: Cell<bool> = const { Cell::new(false) };
    static LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Runs `work`, and returns the message of its panic. Other threads print their panics as before.
pub(super) fn catch<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = take_hook();
        set_hook(Box::new(move |panic| {
            if IS_QUIET.get() {
                LOCATION.set(panic.location().map(ToString::to_string));
            } else {
                print(panic);
            }
        }));
    });
    let was_quiet = IS_QUIET.replace(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_QUIET.set(was_quiet);
    result.map_err(|panic| located(text(&*panic)))
}

/// Adds the source location of the last unprinted panic to its message.
pub(super) fn located(message: &str) -> String {
    LOCATION.take().map_or_else(|| message.to_owned(), |at| format!("{message} (at {at})"))
}
