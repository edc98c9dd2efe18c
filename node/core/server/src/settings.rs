//! Settings of the services: the numbers in the table `[settings]`.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use config::{Section, SettingError};
use entity::Service;
use entity::setting::{SettingType, Settings};

const SECTION: Section = Section::table("settings");

/// Applies what the configuration says to the settings of these services.
///
/// # Errors
///
/// No service has a setting, or its value is out of range.
pub(crate) fn apply(
    wanted: &BTreeMap<String, u64>,
    services: &[Service],
    settings: &mut Settings,
) -> Result<(), SettingError> {
    let known: Vec<&SettingType> = services.iter().flat_map(|it| &it.settings).collect();
    for (name, value) in wanted {
        let unknown = || {
            let known = known.iter().map(|it| it.name).collect::<Vec<_>>().join(", ");
            SECTION.refuse(format!("no service has a setting {name}; there are: {known}"))
        };
        let setting = known.iter().find(|it| it.name == name).ok_or_else(unknown)?;
        let range = |allowed: RangeInclusive<u64>| {
            let (min, max) = allowed.into_inner();
            SECTION.refuse(format!("{name} is {value}; expected a number from {min} to {max}"))
        };
        (setting.set)(settings, *value).map_err(range)?;
    }
    Ok(())
}
