//! Shape of the workloads of this crate: a few clients make random calls, and an invariant holds in the end.

use std::time::Duration;

use workload::{Call, Chance, Done, View, Workload, Wrong};

#[derive(Debug)]
struct RandomCalls {
    left: u64,
    next: fn(&mut Chance) -> Call,
    check: fn(&mut View<'_>) -> Result<(), Wrong>,
}

pub(crate) fn random_calls(
    chance: &mut Chance,
    next: fn(&mut Chance) -> Call,
    check: fn(&mut View<'_>) -> Result<(), Wrong>,
) -> Box<dyn Workload> {
    Box::new(RandomCalls { left: chance.magnitude(1..=60), next, check })
}

impl Workload for RandomCalls {
    fn clients(&self) -> usize {
        2
    }

    /// The longest pause before another order of a certificate.
    fn retention(&self) -> Duration {
        Duration::from_hours(6)
    }

    fn next(&mut self, _client: usize, chance: &mut Chance) -> Option<Call> {
        self.left = self.left.checked_sub(1)?;
        Some((self.next)(chance))
    }

    fn learn(&mut self, _client: usize, _done: &Done) -> Result<(), String> {
        Ok(())
    }

    fn check(&mut self, view: &mut View<'_>) -> Result<(), Wrong> {
        (self.check)(view)
    }
}
