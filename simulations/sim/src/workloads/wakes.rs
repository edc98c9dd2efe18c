//! Alarms: every wake-up fires exactly once, and not early.

use std::collections::BTreeMap;
use std::time::Duration;

use entity::builtin::prelude::*;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, SettledWorld, Violation, ViolationContext,
    Workload, holds,
};

use crate::chance::Rng;

/// Sets wake-ups, and counts in its table how they fire.
#[data]
#[derive(Default)]
pub struct Alarm {}

tables! {
    /// How often each alarm rang, and whether it ever did too early.
    1: pub Rings "rings": u64 => RingCount;
}

/// The firings of an alarm.
#[data]
#[derive(Copy, Default)]
pub struct RingCount {
    pub count: u64,
    /// Firings before the due time.
    pub early: u64,
}

/// Sets an alarm that rings some times, one after the other.
#[data]
pub struct Set {
    /// Names the alarm.
    pub operation: u64,
    /// After how many milliseconds it rings, and rings again.
    pub after_millis: u64,
    pub times: u64,
}

#[actor("sim.alarm", key = u64, id = 60_004, tables(Rings))]
impl Alarm {
    #[command(1)]
    fn set(&mut self, set: Set, cx: &mut Context) {
        let at = cx.now() + Duration::from_millis(set.after_millis);
        cx.wake_at(at, &Ring { at, set });
    }

    /// Counts a ring that was due `at`, and sets the alarm again.
    #[command(2)]
    fn ring(&mut self, cx: &mut Context, at: Time, set: Set) {
        let mut rings = cx.get::<Rings>(&set.operation).unwrap_or_default();
        rings.count += 1;
        rings.early += u64::from(cx.now() < at);
        cx.put::<Rings>(&set.operation, &rings);
        if set.times > 1 {
            self.set(Set { times: set.times - 1, ..set }, cx);
        }
    }

    #[query(1)]
    fn rung(&self, cx: &Context) -> RungList {
        RungList { rings: cx.scan_all::<Rings>(1_000) }
    }
}

/// The firings of all alarms of an entity.
#[data]
pub struct RungList {
    /// By alarm.
    pub rings: Vec<(u64, RingCount)>,
}

/// Sets alarms.
#[derive(Debug)]
pub struct AlarmWorkload {
    clients: usize,
    alarms: u64,
    /// Longest time to an alarm, in milliseconds.
    after_millis: u64,
    operations: u64,
    pending: PendingOperations<(u64, Set)>,
    set: BTreeMap<u64, Vec<(Set, OperationFate)>>,
}

impl AlarmWorkload {
    pub fn new(chance: &mut Rng) -> Self {
        Self {
            clients: chance.within(1..=8).try_into().expect("a few"),
            alarms: chance.within(1..=12),
            after_millis: chance.magnitude(1..=60_000),
            operations: 0,
            pending: PendingOperations::default(),
            set: BTreeMap::new(),
        }
    }
}

impl Workload for AlarmWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        self.operations += 1;
        let alarm = chance.below(self.alarms);
        let (after_millis, times) = (chance.below(self.after_millis + 1), chance.within(1..=3));
        let set = Set { operation: self.operations, after_millis, times };
        self.pending.begin(client, (alarm, set.clone()));
        Some(Call::command(&alarm, &set))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (alarm, set) = self.pending.end(client);
        self.set.entry(alarm).or_default().push((set, OperationFate::of(done)));
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for (alarm, set) in &self.set {
            view.ask(alarm, &Rung {}).and_then(|rung| check_rings(rung.rings, set)).under(alarm)?;
        }
        Ok(())
    }
}

fn check_rings(rings: Vec<(u64, RingCount)>, set: &[(Set, OperationFate)]) -> Result<(), String> {
    let rung: BTreeMap<_, _> = rings.into_iter().collect();
    for (Set { operation, times, .. }, fate) in set {
        let RingCount { count, early } = rung.get(operation).copied().unwrap_or_default();
        let is_whole = count == 0 || count == *times;
        holds(is_whole && fate.allows(count / times) && early == 0, || {
            format!(
                "alarm {operation} is {fate:?} and rang {count} of {times} times, {early} early"
            )
        })?;
    }
    holds(rung.len() <= set.len(), || "an alarm that nobody set".to_owned())
}
