//! Mutation testing with scripted tests.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::mutant::Mutant;
use crate::setting::inject;

/// Runs `script` twice: it must pass without `mutant`, and panic with it.
///
/// The mutant is active in this thread only, also under any [`ProbeConfig`](crate::ProbeConfig) that the script enforces.
#[track_caller]
pub fn assert_kills(mutant: Mutant, script: impl Fn()) {
    script();
    inject(Some(mutant));
    let outcome = catch_unwind(AssertUnwindSafe(script));
    inject(None);
    assert!(outcome.is_err(), "mutant {} survived its script", mutant.name());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setting::{ProbeConfig, is_broken};

    #[test]
    fn the_mutant_is_active_under_the_scripts_setting_and_not_afterwards() {
        assert_kills(Mutant::GapAccepted, || {
            let _in_force = ProbeConfig::default().enforce();
            assert!(!is_broken(Mutant::GapAccepted));
        });
        assert!(!is_broken(Mutant::GapAccepted));
    }

    #[test]
    #[should_panic(expected = "mutant GapAccepted survived")]
    fn a_script_that_always_passes_is_rejected() {
        assert_kills(Mutant::GapAccepted, || assert!(!is_broken(Mutant::AckEarly)));
    }

    #[test]
    #[should_panic(expected = "fails anyway")]
    fn a_script_that_always_fails_is_rejected() {
        assert_kills(Mutant::GapAccepted, || panic!("fails anyway"));
    }
}
