//! The sample of a day: `./dev test` runs a part of what `./dev nightly` runs as a whole.

use crate::skips::variable;

/// Whether this is a nightly run.
pub fn is_night() -> bool {
    variable("ROOST_NIGHTLY").is_some()
}

/// Returns the first value by day, the second at night.
pub fn by_day_or_night<T>(day: T, night: T) -> T {
    if is_night() { night } else { day }
}
