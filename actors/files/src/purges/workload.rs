//! Simulation workload: operators order purges, each of a tag of its own. None is lost, and none is there twice.

use std::collections::BTreeMap;

use entity::setting::SettingValues;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation, Workload,
    holds,
};

use crate::purges::log::{LISTED_MAX, ListPurges, OrderPurge, PurgeLogId, Target};

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let clients = chance.within(1..=4).try_into().expect("a few");
    let (pending, purges) = Default::default();
    Box::new(PurgesWorkload { clients, pending, purges })
}

#[derive(Debug)]
struct PurgesWorkload {
    clients: usize,
    pending: PendingOperations<String>,
    /// The outcome of the purge of each tag.
    purges: BTreeMap<String, OperationFate>,
}

impl Workload for PurgesWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, _: &mut Rng) -> Option<Call> {
        // Stops ordering purges once they would no longer fit into one list.
        if self.purges.len() == LISTED_MAX {
            return None;
        }
        let tag = format!("tag {}", self.purges.len());
        self.purges.insert(tag.clone(), OperationFate::Unknown);
        self.pending.begin(client, tag.clone());
        Some(Call::command(&PurgeLogId::ONLY, &OrderPurge::tag(tag)))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (tag, fate) = (self.pending.end(client), OperationFate::of(done));
        holds(fate != OperationFate::Refused, || format!("the purge of {tag} is refused"))?;
        self.purges.insert(tag, fate);
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let listed = view.ask(&PurgeLogId::ONLY, &ListPurges {})?.items;
        // Deleted files are purged too. In a full list, each such purge may have displaced one of ours.
        let is_own = |it: &Target| matches!(it, Target::Tag(tag) if self.purges.contains_key(tag));
        let others = listed.iter().filter(|it| !is_own(&it.target)).count();
        let mut displaced = if listed.len() == LISTED_MAX { others } else { 0 };
        for (tag, fate) in &self.purges {
            let target = Target::Tag(tag.clone());
            let count = listed.iter().filter(|it| it.target == target).count() as u64;
            if *fate == OperationFate::Done && count == 0 && displaced > 0 {
                displaced -= 1;
                continue;
            }
            holds(fate.allows(count), || {
                format!("the purge of {tag} is {fate:?}, and listed {count} times")
            })?;
        }
        Ok(())
    }
}
