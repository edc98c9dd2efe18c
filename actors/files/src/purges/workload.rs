//! Simulation workload: operators order purges, each of a tag of its own. None is lost, and none is there twice.

use std::collections::BTreeMap;

use entity::setting::Settings;
use workload::{Call, Done, Fate, PendingOperations, Rng, View, Workload, Wrong, holds};

use crate::purges::log::{LISTED_MAX, ListPurges, OrderPurge, PurgeLogId, Target};

pub fn workload(chance: &mut Rng, _settings: &Settings) -> Box<dyn Workload> {
    let clients = chance.within(1..=4).try_into().expect("a few");
    let (pending, purges) = Default::default();
    Box::new(Purging { clients, pending, purges })
}

#[derive(Debug)]
struct Purging {
    clients: usize,
    pending: PendingOperations<String>,
    /// The outcome of the purge of each tag.
    purges: BTreeMap<String, Fate>,
}

impl Workload for Purging {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, _: &mut Rng) -> Option<Call> {
        // Stops ordering purges once they would no longer fit into one list.
        if self.purges.len() == LISTED_MAX {
            return None;
        }
        let tag = format!("tag {}", self.purges.len());
        self.purges.insert(tag.clone(), Fate::Unknown);
        self.pending.begin(client, tag.clone());
        Some(Call::command(&PurgeLogId::ONLY, &OrderPurge::tag(tag)))
    }

    fn learn(&mut self, client: usize, done: &Done) -> Result<(), String> {
        let (tag, fate) = (self.pending.end(client), Fate::of(done));
        holds(fate != Fate::Refused, || format!("the purge of {tag} is refused"))?;
        self.purges.insert(tag, fate);
        Ok(())
    }

    fn check(&mut self, view: &mut View<'_>) -> Result<(), Wrong> {
        let listed = view.ask(&PurgeLogId::ONLY, &ListPurges {})?.items;
        // Deleted files are purged too. In a full list, each such purge may have displaced one of ours.
        let is_own = |it: &Target| matches!(it, Target::Tag(tag) if self.purges.contains_key(tag));
        let others = listed.iter().filter(|it| !is_own(&it.target)).count();
        let mut displaced = if listed.len() == LISTED_MAX { others } else { 0 };
        for (tag, fate) in &self.purges {
            let target = Target::Tag(tag.clone());
            let count = listed.iter().filter(|it| it.target == target).count() as u64;
            if *fate == Fate::Done && count == 0 && displaced > 0 {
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
