//! Simulation workload: uploads, versions, rollbacks and deletions in any order. A function has the versions that were
//! added, the right one is active, and source code is kept as long as its version.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::identity;
use std::time::Duration;

use entity::Id;
use entity::setting::SettingValues;
use workload::model::{Model, ModelStep, Transition, workload_of};
use workload::{Rng, Workload};

use crate::functions::catalog::{
    ActivateFunction, AddFunctionVersion, DeleteFunction, FunctionList, FunctionSettings,
    FunctionVersions, FunctionView, ListFunctionVersions, ListFunctions, ReadSourceChunk,
    StoreSourceChunk, UPLOAD_TTL, VERSIONS_MAX,
};
use crate::upstreams::api::UpstreamCatalogId;

const NAMES: [&str; 2] = ["a", "b"];

/// Ids of uploads: more than a function keeps versions.
const UPLOADS: u64 = 20;

pub fn workload(_chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    workload_of::<FunctionsModel>()
}

#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct FunctionsModel {
    functions: BTreeMap<&'static str, FunctionModel>,
    /// The uploads that no version has taken.
    waiting: BTreeSet<Id>,
}

#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct FunctionModel {
    active: u32,
    last: u32,
    /// The upload of each version that is kept.
    versions: BTreeMap<u32, Id>,
}

impl Model for FunctionsModel {
    fn command(&self, chance: &mut Rng) -> ModelStep<Self> {
        let name = NAMES[usize::from(chance.below(5) == 0)];
        let any = Id(chance.below(UPLOADS).into());
        match (chance.below(20), self.waiting.first()) {
            (0, _) => delete(name),
            (1..4, _) => activate(name, chance.within(1..=4).try_into().expect("small")),
            (4, _) => add(name, any, chance),
            (7.., Some(upload)) => add(name, *upload, chance),
            _ => store(any),
        }
    }

    fn queries() -> Vec<ModelStep<Self>> {
        let sources = (0..UPLOADS).map(|it| read_source(Id(it.into())));
        sources.chain(NAMES.map(list_versions)).chain([list()]).collect()
    }

    fn wake_ups() -> Vec<(Duration, Transition<Self>)> {
        vec![(UPLOAD_TTL, Transition::wake_up(|it: &mut Self| it.waiting.clear()))]
    }
}

impl FunctionsModel {
    fn has_source(&self, upload: Id) -> bool {
        let taken = self.functions.values().flat_map(|it| it.versions.values());
        taken.chain(&self.waiting).any(|it| *it == upload)
    }
}

impl FunctionModel {
    fn view(&self, name: &str) -> FunctionView {
        let (active_version, last_version) = (self.active, self.last);
        let (secrets, events) = Default::default();
        FunctionView { name: name.into(), active_version, last_version, secrets, events }
    }
}

fn store(upload: Id) -> ModelStep<FunctionsModel> {
    let store = StoreSourceChunk { upload, index: 0, text: upload.to_string() };
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &store,
        identity,
        move |catalog: &mut FunctionsModel| {
            (!catalog.has_source(upload) && catalog.waiting.insert(upload)).then_some(())
        },
    )
}

fn add(name: &'static str, upload: Id, chance: &mut Rng) -> ModelStep<FunctionsModel> {
    let (settings, is_staged) = (FunctionSettings::default(), chance.flips());
    let add = AddFunctionVersion { name: name.into(), upload, chunks: 1, settings, is_staged };
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &add,
        identity,
        move |catalog: &mut FunctionsModel| {
            let function = catalog.functions.entry(name).or_default();
            function.last += 1;
            function.versions.insert(function.last, catalog.waiting.take(&upload)?);
            if !is_staged || function.last == 1 {
                function.active = function.last;
            }
            if function.versions.len() > VERSIONS_MAX {
                let oldest = function.versions.keys().copied().find(|it| *it != function.active);
                function.versions.remove(&oldest.expect("only one is active"));
            }
            Some(function.view(name))
        },
    )
}

fn activate(name: &'static str, version: u32) -> ModelStep<FunctionsModel> {
    let activate = ActivateFunction { name: name.into(), version };
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &activate,
        identity,
        move |catalog: &mut FunctionsModel| {
            let function = catalog.functions.get_mut(name)?;
            function.active = version;
            function.versions.contains_key(&version).then(|| function.view(name))
        },
    )
}

fn delete(name: &'static str) -> ModelStep<FunctionsModel> {
    let delete = DeleteFunction { name: name.into() };
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &delete,
        identity,
        move |catalog: &mut FunctionsModel| {
            catalog.functions.remove(name);
            Some(())
        },
    )
}

fn read_source(upload: Id) -> ModelStep<FunctionsModel> {
    let read = ReadSourceChunk { upload, index: 0 };
    ModelStep::query(&UpstreamCatalogId::ONLY, &read, identity, move |catalog: &FunctionsModel| {
        catalog.has_source(upload).then(|| upload.to_string())
    })
}

fn list_versions(name: &'static str) -> ModelStep<FunctionsModel> {
    let list = ListFunctionVersions { name: name.into() };
    let uploads = |it: FunctionVersions| -> Vec<_> {
        it.items.iter().map(|it| (it.version, it.upload)).collect()
    };
    ModelStep::query(&UpstreamCatalogId::ONLY, &list, uploads, move |catalog: &FunctionsModel| {
        Some(Vec::from_iter(catalog.functions.get(name)?.versions.clone()))
    })
}

fn list() -> ModelStep<FunctionsModel> {
    ModelStep::query(
        &UpstreamCatalogId::ONLY,
        &ListFunctions {},
        identity,
        |catalog: &FunctionsModel| {
            let functions = catalog.functions.iter().map(|(name, it)| it.view(name)).collect();
            Some(FunctionList { functions })
        },
    )
}
