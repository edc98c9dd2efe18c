//! Simulation workload: operators set, delete and roll back upstreams that compete for few hosts. No host ever has two, and
//! none falls behind an acknowledged change.

use std::collections::{BTreeMap, BTreeSet};

use entity::setting::Settings;
use workload::{Call, Chance, Done, View, Workload, Wrong, holds};

use crate::upstreams::api::{
    CatalogId, DeleteUpstream, ListUpstreams, RollBackUpstream, SetUpstream, StoredUpstream,
};

/// The workload of upstreams.
pub fn workload(chance: &mut Chance, _settings: &Settings) -> Box<dyn Workload> {
    Box::new(Configuring { changes: chance.magnitude(1..=100), acknowledged: BTreeMap::new() })
}

#[derive(Debug)]
struct Configuring {
    /// Changes that are yet to be made.
    changes: u64,
    /// By client, if its latest change has set its upstream and was acknowledged.
    acknowledged: BTreeMap<usize, StoredUpstream>,
}

impl Workload for Configuring {
    fn clients(&self) -> usize {
        3
    }

    fn next(&mut self, client: usize, chance: &mut Chance) -> Option<Call> {
        self.changes = self.changes.checked_sub(1)?;
        self.acknowledged.remove(&client);
        let (name, only) = (client.to_string(), &CatalogId::ONLY);
        Some(match chance.below(5) {
            0 => Call::command(only, &DeleteUpstream { name }),
            1 => Call::command(only, &RollBackUpstream { name }),
            host => {
                Call::command(only, &SetUpstream::new(&name, &format!("host{host}"), "http://a"))
            }
        })
    }

    fn learn(&mut self, client: usize, done: &Done) -> Result<(), String> {
        if let Done::Reply(bytes) = done
            && let Ok(stored) = entity::Data::decode(bytes)
        {
            self.acknowledged.insert(client, stored);
        }
        Ok(())
    }

    fn check(&mut self, view: &mut View<'_>) -> Result<(), Wrong> {
        let all = view.ask(&CatalogId::ONLY, &ListUpstreams {})?.upstreams;
        let hosts: BTreeSet<_> = all.iter().map(|it| &it.upstream.routes[0].host).collect();
        holds(hosts.len() == all.len(), || format!("a host has two upstreams: {all:?}"))?;
        for known in self.acknowledged.values() {
            // A change whose outcome was unknown may arrive later, and delete it too.
            let found = all.iter().find(|it| it.upstream.name == known.upstream.name);
            let is_kept = found.is_none_or(|it| it == known || it.revision > known.revision);
            holds(is_kept, || format!("{known:?} has become {found:?}"))?;
        }
        Ok(())
    }
}
