//! Simulation workload: flags are set, also wrongly, and deleted. Each one reads as it was last set.

use std::collections::BTreeMap;
use std::convert::identity;

use entity::setting::Settings;
use workload::model::{Model, Step, workload_of};
use workload::{Rng, Workload};

use crate::flags::catalog::{DeleteFlag, ListFlags, ReadFlag};
use crate::flags::types::{FlagList, FlagRule, SetFlag, on_and_off};
use crate::upstreams::api::CatalogId;

const KEYS: [&str; 2] = ["a", "b"];

/// The workload of feature flags.
pub fn workload(_chance: &mut Rng, _settings: &Settings) -> Box<dyn Workload> {
    workload_of::<Flags>()
}

/// The percentage of the one rule of each flag.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct Flags(BTreeMap<&'static str, u32>);

impl Model for Flags {
    fn command(&self, chance: &mut Rng) -> Step<Self> {
        let (key, percent) = (*chance.pick(&KEYS), chance.below(110).try_into().expect("small"));
        match chance.below(6) {
            0 => delete(key),
            1 => {
                let invalid = SetFlag { default_variant: "missing".into(), ..flag(key, percent) };
                Step::command(&CatalogId::ONLY, &invalid, identity, |_| None)
            }
            _ => set(key, percent),
        }
    }

    fn queries() -> Vec<Step<Self>> {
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

fn set(key: &'static str, percent: u32) -> Step<Flags> {
    Step::command(&CatalogId::ONLY, &flag(key, percent), identity, move |Flags(flags)| {
        flags.insert(key, percent);
        (percent <= 100).then(|| flag(key, percent))
    })
}

fn delete(key: &'static str) -> Step<Flags> {
    Step::command(
        &CatalogId::ONLY,
        &DeleteFlag { key: key.into() },
        identity,
        move |Flags(flags)| {
            flags.remove(key);
            Some(())
        },
    )
}

fn read(key: &'static str) -> Step<Flags> {
    Step::query(&CatalogId::ONLY, &ReadFlag { key: key.into() }, identity, move |Flags(flags)| {
        Some(flag(key, *flags.get(key)?))
    })
}

fn list() -> Step<Flags> {
    Step::query(&CatalogId::ONLY, &ListFlags {}, identity, |Flags(flags)| {
        Some(FlagList { flags: flags.iter().map(|(key, percent)| flag(key, *percent)).collect() })
    })
}
