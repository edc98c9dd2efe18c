//! Settings: numbers that an operator may change.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use crate::sealing::Sealer;

/// A number that an operator may change, and that a handler may read.
///
/// A handler's effects are replicated, so two nodes may disagree about a setting
/// for a while without harm.
pub trait Setting {
    /// Its name in the configuration, `service.name`.
    const NAME: &'static str;
    /// The value when it is not set.
    const DEFAULT: u64;
    /// Smallest allowed value.
    const MIN: u64;
    /// Largest allowed value.
    const MAX: u64;
}

/// The values that differ from their defaults, by [`Setting::NAME`].
#[derive(Clone, Debug, Default)]
pub struct SettingValues {
    changed: BTreeMap<&'static str, u64>,
    /// The keys of stored credentials.
    pub sealer: Sealer,
    /// Whether indexes are read without a backfill. Set only by tests, whose clusters begin empty.
    pub are_indexes_filled: bool,
}

impl SettingValues {
    /// Reads a setting.
    pub fn get<S: Setting>(&self) -> u64 {
        self.changed.get(S::NAME).copied().unwrap_or(S::DEFAULT)
    }

    /// Changes a setting.
    ///
    /// # Errors
    ///
    /// The allowed range, when `value` is not in it.
    pub fn set<S: Setting>(&mut self, value: u64) -> Result<(), RangeInclusive<u64>> {
        let allowed = S::MIN..=S::MAX;
        if !allowed.contains(&value) {
            return Err(allowed);
        }
        self.changed.insert(S::NAME, value);
        Ok(())
    }
}

/// The type-erased descriptor of a setting.
#[derive(Clone, Copy, Debug)]
pub struct SettingType {
    /// [`Setting::NAME`]
    pub name: &'static str,
    /// [`Setting::DEFAULT`]
    pub default: u64,
    /// Changes it; see [`SettingValues::set`].
    pub set: fn(&mut SettingValues, u64) -> Result<(), RangeInclusive<u64>>,
}

impl SettingType {
    /// The descriptor of a setting.
    pub fn of<S: Setting>() -> Self {
        Self { name: S::NAME, default: S::DEFAULT, set: SettingValues::set::<S> }
    }
}
