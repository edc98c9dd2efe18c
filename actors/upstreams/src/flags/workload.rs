//! Simulation workload: flags are set, also wrongly, and deleted. Each one that is stored has its default variant.

use entity::setting::Settings;
use workload::{Call, Chance, View, Workload, Wrong, holds};

use crate::flags::api::{DeleteFlag, ListFlags, SetFlag, on_and_off};
use crate::random_calls::random_calls;
use crate::upstreams::api::CatalogId;

/// The workload of feature flags.
pub fn workload(chance: &mut Chance, _settings: &Settings) -> Box<dyn Workload> {
    random_calls(chance, next, check)
}

fn next(chance: &mut Chance) -> Call {
    let key = chance.below(3).to_string();
    let default_variant = match chance.below(4) {
        0 => return Call::command(&CatalogId::ONLY, &DeleteFlag { key }),
        1 => "missing",
        _ => "on",
    };
    let (variants, default_variant, rules) = (on_and_off(), default_variant.into(), Vec::new());
    let flag =
        SetFlag { key, variants, default_variant, rules, is_disabled: false, is_public: false };
    Call::command(&CatalogId::ONLY, &flag)
}

fn check(view: &mut View<'_>) -> Result<(), Wrong> {
    let flags = view.ask(&CatalogId::ONLY, &ListFlags {})?.flags;
    Ok(holds(flags.iter().all(|it| it.default_variant == "on"), || format!("{flags:?}"))?)
}
