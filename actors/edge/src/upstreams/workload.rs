//! Simulation workload: operators set, delete and roll back upstreams that compete for few hosts. No host ever has two,
//! and each upstream is as its last change has left it.

use std::collections::BTreeMap;
use std::convert::identity;

use entity::setting::SettingValues;
use workload::model::{Model, ModelStep, workload_of};
use workload::{Rng, Workload};

use crate::upstreams::catalog::{DeleteUpstream, ListUpstreams, RollBackUpstream};
use crate::upstreams::definition::{SetUpstream, StoredUpstream, UpstreamList};
use crate::upstreams::types::UpstreamCatalogId;

pub fn workload(_chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    workload_of::<UpstreamsModel>()
}

#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct UpstreamsModel {
    /// The host and the revision of each upstream.
    current: BTreeMap<&'static str, (&'static str, u64)>,
    /// The host of each upstream before its last change.
    previous: BTreeMap<&'static str, Option<&'static str>>,
    revision: u64,
}

impl Model for UpstreamsModel {
    fn command(&self, chance: &mut Rng) -> ModelStep<Self> {
        let (name, only) = (*chance.pick(&["a", "b", "c"]), &UpstreamCatalogId::ONLY);
        let host = *chance.pick(&["host1", "host2", "host3"]);
        match chance.below(5) {
            0 => {
                let delete = move |it: &mut Self| it.change(name, None);
                ModelStep::command(only, &DeleteUpstream { name: name.into() }, identity, delete)
            }
            1 => {
                let roll_back = move |it: &mut Self| it.change(name, *it.previous.get(name)?);
                ModelStep::command(
                    only,
                    &RollBackUpstream { name: name.into() },
                    identity,
                    roll_back,
                )
            }
            _ => {
                let set =
                    move |it: &mut Self| it.change(name, Some(host)).map(|()| it.summary(name));
                ModelStep::command(only, &SetUpstream::new(name, host, "http://a"), summary, set)
            }
        }
    }

    fn queries() -> Vec<ModelStep<Self>> {
        let listed = |it: UpstreamList| it.upstreams.into_iter().map(summary).collect::<Vec<_>>();
        let all = |it: &Self| Some(it.current.keys().map(|name| it.summary(name)).collect());
        vec![ModelStep::query(&UpstreamCatalogId::ONLY, &ListUpstreams {}, listed, all)]
    }
}

impl UpstreamsModel {
    /// Sets the host of an upstream, or deletes the upstream. Returns `None` if the host is taken.
    fn change(&mut self, name: &'static str, host: Option<&'static str>) -> Option<()> {
        let before = self.current.get(name).map(|it| it.0);
        if before == host {
            return Some(());
        }
        if self.current.values().any(|it| Some(it.0) == host) {
            return None;
        }
        self.revision += 1;
        self.previous.insert(name, before);
        self.current.remove(name);
        self.current.extend(host.map(|host| (name, (host, self.revision))));
        Some(())
    }

    fn summary(&self, name: &str) -> (String, String, u64) {
        let (host, revision) = self.current[name];
        (name.into(), host.into(), revision)
    }
}

/// The name, the host and the revision.
fn summary(stored: StoredUpstream) -> (String, String, u64) {
    (stored.upstream.name, stored.upstream.routes[0].host.clone(), stored.revision.0)
}
