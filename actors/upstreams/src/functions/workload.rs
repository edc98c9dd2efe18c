//! Simulation workload: uploads, versions, rollbacks and deletions in any order. Each version keeps its source code.

use entity::Id;
use entity::setting::Settings;
use workload::{Call, Chance, View, Workload, Wrong, holds};

use crate::functions::api::{
    ActivateFunction, AddFunctionVersion, DeleteFunction, FunctionSettings, ListFunctionVersions,
    ListFunctions, ReadSourceChunk, StoreSourceChunk,
};
use crate::random_calls::random_calls;
use crate::upstreams::api::CatalogId;

/// The workload of functions.
pub fn workload(chance: &mut Chance, _settings: &Settings) -> Box<dyn Workload> {
    random_calls(chance, next, check)
}

fn next(chance: &mut Chance) -> Call {
    let (name, only) = (chance.below(2).to_string(), &CatalogId::ONLY);
    let (upload, settings) = (Id(chance.below(4).into()), FunctionSettings::default());
    match chance.below(8) {
        0 => Call::command(only, &DeleteFunction { name }),
        1 => Call::command(only, &ActivateFunction { name, version: 2 }),
        2..5 => {
            Call::command(only, &StoreSourceChunk { upload, index: 0, text: upload.to_string() })
        }
        kind => {
            let is_staged = kind == 5;
            Call::command(
                only,
                &AddFunctionVersion { name, upload, chunks: 1, settings, is_staged },
            )
        }
    }
}

fn check(view: &mut View<'_>) -> Result<(), Wrong> {
    for function in view.ask(&CatalogId::ONLY, &ListFunctions {})?.functions {
        let name = function.name.clone();
        let versions = view.ask(&CatalogId::ONLY, &ListFunctionVersions { name })?.versions;
        let is_kept = versions.iter().any(|it| it.version == function.active_version);
        holds(is_kept, || format!("{function:?} lacks its active version"))?;
        for upload in versions.iter().map(|it| it.upload) {
            let text = view.ask(&CatalogId::ONLY, &ReadSourceChunk { upload, index: 0 })?;
            holds(text == upload.to_string(), || format!("{upload} holds {text}"))?;
        }
    }
    Ok(())
}
