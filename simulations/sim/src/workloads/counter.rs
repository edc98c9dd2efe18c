//! Counters: every command takes effect exactly once.

use std::collections::BTreeMap;

use entity::builtin::prelude::*;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, SettledWorld, Violation, ViolationContext,
    Workload, holds,
};

use crate::chance::Rng;

/// A sum of additions.
#[data]
#[derive(Default)]
pub struct CounterEntity {
    sum: u64,
}

tables! {
    /// The count of each operation.
    1: pub Added "added": u64 => u64;
}

streams! {
    /// The operations in their order.
    2: pub Log "log": [u64; 1_000];
}

refusals! {
    /// Why nothing is added.
    pub AddError {
        Seventh => 422 "sim_seventh" "Every seventh operation is refused.",
    }
}

#[actor("sim.counter", key = u64, id = 60_001, tables(Added), streams(Log))]
impl CounterEntity {
    /// Adds. Every seventh operation is refused after everything has been written.
    #[command(1)]
    fn add(&mut self, cx: &mut Context, operation: u64, amount: u64) -> Result<u64, AddError> {
        self.sum = self.sum.saturating_add(amount);
        let before = cx.get::<Added>(&operation).unwrap_or(0);
        cx.put::<Added>(&operation, &(before + 1));
        cx.append::<Log>(&operation);
        if operation.is_multiple_of(7) { Err(AddError::Seventh) } else { Ok(self.sum) }
    }

    #[query(1)]
    fn total(&self, cx: &Context) -> CounterTotals {
        let log = cx.read::<Log>(Offset(0), 1_000);
        let log = log.into_iter().map(|(offset, operation)| (offset.0, operation)).collect();
        CounterTotals { sum: self.sum, added: cx.scan_all::<Added>(1_000), log }
    }
}

/// A sum and what it is made of.
#[data]
pub struct CounterTotals {
    pub sum: u64,
    /// Operations, and how often each was counted.
    pub added: Vec<(u64, u64)>,
    /// Offsets and operations.
    pub log: Vec<(u64, u64)>,
}

/// Adds to a few counters.
#[derive(Debug)]
pub struct CounterWorkload {
    clients: usize,
    counters: u64,
    operations: u64,
    pending: PendingOperations<(u64, Add)>,
    fates: BTreeMap<u64, BTreeMap<u64, (u64, OperationFate)>>,
}

impl CounterWorkload {
    pub fn new(chance: &mut Rng) -> Self {
        Self {
            clients: chance.within(1..=8).try_into().expect("a few"),
            counters: chance.within(1..=12),
            operations: 0,
            pending: PendingOperations::default(),
            fates: BTreeMap::new(),
        }
    }
}

impl Workload for CounterWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        self.operations += 1;
        let (counter, amount) = (chance.below(self.counters), chance.within(1..=1_000));
        let add = Add { operation: self.operations, amount };
        self.pending.begin(client, (counter, add.clone()));
        Some(Call::command(&counter, &add))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (counter, add) = self.pending.end(client);
        let fate = (add.amount, OperationFate::of(done));
        self.fates.entry(counter).or_default().insert(add.operation, fate);
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for (counter, operations) in &self.fates {
            view.ask(counter, &Total {})
                .and_then(|totals| check_totals(totals, operations))
                .under(counter)?;
        }
        Ok(())
    }
}

fn check_totals(
    totals: CounterTotals,
    operations: &BTreeMap<u64, (u64, OperationFate)>,
) -> Result<(), String> {
    let CounterTotals { sum, added, log } = totals;
    let counts: BTreeMap<u64, u64> = added.into_iter().collect();
    for (operation, (_, fate)) in operations {
        let count = counts.get(operation).copied().unwrap_or(0);
        holds(fate.allows(count), || {
            format!("operation {operation} is {fate:?} and was counted {count} times")
        })?;
    }
    let amount = |operation| operations.get(operation).map(|(amount, _)| *amount);
    let expected: Option<u64> = counts.keys().map(amount).sum();
    holds(expected == Some(sum), || format!("{sum} should be {expected:?}"))?;
    let is_gapless = log.iter().zip(1..).all(|((offset, _), nth)| *offset == nth);
    holds(is_gapless && log.len() == counts.len(), || format!("a log of {log:?}"))
}
