//! Simulation workload: flags are set, also wrongly, and deleted. Each one reads as it was last set.

use std::collections::BTreeMap;
use std::convert::identity;

use entity::setting::SettingValues;
use workload::model::{Model, ModelStep, workload_of};
use workload::{Rng, Workload};

use crate::flags::catalog::{DeleteFlag, ListFlags, ReadFlag};
use crate::flags::types::{FlagList, FlagRule, SetFlag, on_and_off};
use crate::upstreams::api::UpstreamCatalogId;

const KEYS: [&str; 2] = ["a", "b"];

/// The workload of feature flags.
pub fn workload(_chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    workload_of::<FlagsModel>()
}

/// The percentage of the one rule of each flag.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct FlagsModel(BTreeMap<&'static str, u32>);

impl Model for FlagsModel {
    fn command(&self, chance: &mut Rng) -> ModelStep<Self> {
        let (key, percent) = (*chance.pick(&KEYS), chance.below(110).try_into().expect("small"));
        match chance.below(6) {
            0 => delete(key),
            1 => {
                let invalid = SetFlag { default_variant: "missing".into(), ..flag(key, percent) };
                ModelStep::command(&UpstreamCatalogId::ONLY, &invalid, identity, |_| None)
            }
            _ => set(key, percent),
        }
    }

    fn queries() -> Vec<ModelStep<Self>> {
        KEYS.into_iter().map(read).chain([list()]).collect()
    }
}

fn flag(key: &str, percent: u32) -> SetFlag {
    let rules = vec![FlagRule { variant: "on".into(), when: Vec::new(), percent }];
    let (key, variants, default_variant) = (key.into(), on_and_off(), "off".into());
    SetFlag {
        key,
        variants,
        default_variant,
        rules,
        targeting: None,
        is_disabled: false,
        is_public: false,
    }
}

fn set(key: &'static str, percent: u32) -> ModelStep<FlagsModel> {
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &flag(key, percent),
        identity,
        move |FlagsModel(flags)| {
            flags.insert(key, percent);
            (percent <= 100).then(|| flag(key, percent))
        },
    )
}

fn delete(key: &'static str) -> ModelStep<FlagsModel> {
    ModelStep::command(
        &UpstreamCatalogId::ONLY,
        &DeleteFlag { key: key.into() },
        identity,
        move |FlagsModel(flags)| {
            flags.remove(key);
            Some(())
        },
    )
}

fn read(key: &'static str) -> ModelStep<FlagsModel> {
    ModelStep::query(
        &UpstreamCatalogId::ONLY,
        &ReadFlag { key: key.into() },
        identity,
        move |FlagsModel(flags)| Some(flag(key, *flags.get(key)?)),
    )
}

fn list() -> ModelStep<FlagsModel> {
    ModelStep::query(&UpstreamCatalogId::ONLY, &ListFlags {}, identity, |FlagsModel(flags)| {
        Some(FlagList { flags: flags.iter().map(|(key, percent)| flag(key, *percent)).collect() })
    })
}
