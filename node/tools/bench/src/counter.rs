//! Counter entity, the smallest one with state, as load for benchmarks.

use entity::{Context, Entity, Handle, Never, contract, data};

contract! {
    /// The family of counters.
    pub(super) Counters(u64) "bench.counter" = 60_000 {
        commands {
            1: Add -> u64,
        }
        queries {
            1: Look -> u64,
        }
    }
}

/// The smallest entity that keeps something.
#[data]
#[derive(Default)]
pub(super) struct Counter {
    sum: u64,
}

impl Entity for Counter {
    type Kind = Counters;
    type Tables = ();
}

/// Adds `n`.
#[data]
pub(super) struct Add {
    pub(super) n: u64,
}

impl Handle<Add> for Counter {
    fn handle(&mut self, add: Add, _: &mut Context<'_, Self>) -> Result<u64, Never> {
        self.sum += add.n;
        Ok(self.sum)
    }
}

/// Asks for the sum.
#[data]
pub(super) struct Look {}

impl entity::Answer<Look> for Counter {
    fn answer(&self, _: Look, _: &Context<'_, Self>) -> Result<u64, Never> {
        Ok(self.sum)
    }
}
