//! Sampling: `./dev test` (by day) runs a subset of the cases of `./dev nightly`.

use crate::skips::variable;

/// Whether this is a nightly run.
pub fn is_night() -> bool {
    variable("ROOST_NIGHTLY").is_some()
}

/// Returns the first value by day, the second at night.
pub fn by_day_or_night<T>(day: T, night: T) -> T {
    if is_night() { night } else { day }
}
