//! Simulation workload: clients of a few generators. No id is given out twice, and those of later
//! requests are later.

use std::collections::BTreeMap;

use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation, Workload,
    holds,
};

use crate::ids::generator::{AllocatedIdRange, GeneratorId, IDS_MAX, IdPosition, Take};

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(IdsWorkload {
        clients: chance.within(1..=8).try_into().expect("a few"),
        generators: chance.within(1..=3).try_into().expect("a few"),
        pending: PendingOperations::default(),
        taken: BTreeMap::new(),
    })
}

#[derive(Debug)]
struct PendingAllocation {
    generator: GeneratorId,
    count: u32,
    /// The end of all ranges that were acknowledged when the request began.
    after: IdPosition,
}

#[derive(Debug)]
struct IdsWorkload {
    clients: usize,
    generators: u16,
    pending: PendingOperations<PendingAllocation>,
    /// The allocated ranges: the start of each, and its exclusive end.
    taken: BTreeMap<(GeneratorId, IdPosition), IdPosition>,
}

impl IdsWorkload {
    /// The end of the last acknowledged range that starts before a place.
    fn end(&self, generator: GeneratorId, before: IdPosition) -> IdPosition {
        let earlier = self.taken.range((generator, IdPosition(0))..(generator, before));
        earlier.last().map_or(IdPosition(0), |(_, end)| *end)
    }
}

impl Workload for IdsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let number = chance.below(self.generators.into());
        let generator = GeneratorId(u16::try_from(number).expect("a few"));
        let count = u32::try_from(chance.magnitude(1..=IDS_MAX.into())).expect("small");
        let after = self.end(generator, IdPosition(u64::MAX));
        self.pending.begin(client, PendingAllocation { generator, count, after });
        Some(Call::command(&generator, &Take { count }))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let PendingAllocation { generator, count, after } = self.pending.end(client);
        holds(OperationFate::of(done) != OperationFate::Refused, || {
            format!("{generator} gives out nothing")
        })?;
        let Some(AllocatedIdRange { first }) = done.reply() else { return Ok(()) };
        let end = IdPosition(first.0 + u64::from(count));
        holds(first >= after, || format!("{generator} gives out {first:?} behind {after:?}"))?;
        let before = self.end(generator, first);
        holds(before <= first, || format!("{generator} gives out {first:?} again"))?;
        let next = self.taken.range((generator, first)..).next().map(|(key, _)| *key);
        holds(next.is_none_or(|it| it.0 != generator || it.1 >= end), || {
            format!("{generator} gives out {next:?} again, within {first:?} to {end:?}")
        })?;
        self.taken.insert((generator, first), end);
        Ok(())
    }

    fn check(&mut self, _: &mut SettledWorld<'_>) -> Result<(), Violation> {
        // `learn` has checked each reply against all others.
        Ok(())
    }
}
