//! The sample of a day: `./dev test` runs a part of what `./dev nightly` runs as a whole.

use crate::skips::{skip, variable};

/// Commits after which every rotating case has run.
const ROTATION_COMMITS: usize = 3;

/// Whether this is a nightly run.
pub fn is_night() -> bool {
    variable("ROOST_NIGHTLY").is_some()
}

/// Returns the first value by day, the second at night.
pub fn by_day_or_night<T>(day: T, night: T) -> T {
    if is_night() { night } else { day }
}

/// Whether a nightly test runs now. By day it is [skipped](skip).
pub fn runs_at_night() -> bool {
    if !is_night() {
        skip("runs at night");
    }
    is_night()
}

/// Whether the case at an index of a rotating list runs with this commit.
///
/// `./dev test` puts the number of commits into `ROOST_TEST_ROTATION`. At night, and without a number, all cases run.
pub fn is_due(index: usize) -> bool {
    let commits = variable("ROOST_TEST_ROTATION").and_then(|it| it.parse().ok());
    is_night() || commits.is_none_or(|it| is_due_with(index, it))
}

/// The cases of a list that run with this commit: a third by day, all at night.
pub fn due<T>(cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    cases.into_iter().enumerate().filter_map(|(index, case)| is_due(index).then_some(case))
}

/// Whether a whole test [is due](is_due). Otherwise it is [skipped](skip).
pub fn has_turn(index: usize) -> bool {
    if !is_due(index) {
        skip("runs with another commit");
    }
    is_due(index)
}

fn is_due_with(index: usize, commits: usize) -> bool {
    index % ROTATION_COMMITS == commits % ROTATION_COMMITS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_case_runs_once_in_a_rotation() {
        for index in 0..10 {
            let commits = 700..700 + ROTATION_COMMITS;
            assert_eq!(commits.filter(|it| is_due_with(index, *it)).count(), 1, "{index}");
        }
    }
}
