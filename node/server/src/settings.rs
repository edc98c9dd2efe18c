//! Settings of the services: the numbers in the table `[settings]`.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use config::{Section, SettingError};
use entity::Service;
use entity::setting::{SettingType, Settings};

use crate::launch::operators;

const SECTION: Section = Section::table("settings");

/// Checks what the configuration says, before a node starts.
///
/// # Errors
///
/// As [`apply`].
pub fn check(wanted: &BTreeMap<String, u64>) -> Result<(), SettingError> {
    apply(wanted, &services(), &mut Settings::default())
}

/// All that have settings.
fn services() -> Vec<Service> {
    actors::services().into_iter().chain([operators()]).collect()
}

/// Applies what the configuration says to the settings of these services.
///
/// # Errors
///
/// No service has a setting, or its value is out of range.
pub fn apply(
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

#[cfg(test)]
mod tests {
    use std::path::Path;

    use social::posts::api::PullAboveFollowers;

    use super::*;

    #[test]
    fn sample_file_has_every_setting_with_its_default() {
        let file = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../config/roost.toml"));
        let loaded =
            config::load(Some(file), &crate::parts::sections()).expect("it is one").settings;
        let services = services();
        let defaults = services.iter().flat_map(|it| &it.settings);
        let defaults = defaults.map(|it| (it.name.to_owned(), it.default)).collect();
        assert_eq!(loaded, defaults);
        assert_eq!(check(&loaded), Ok(()));
    }

    #[test]
    fn settings_are_checked() {
        let mut settings = Settings::default();
        let mut apply = |name: &str, value| {
            let wanted = BTreeMap::from([(name.to_owned(), value)]);
            apply(&wanted, &services(), &mut settings).map_err(|error| error.to_string())
        };
        assert_eq!(apply("posts.pull_above_followers", 300), Ok(()));
        let error = apply("posts.pull_above_followers", 1).expect_err("too small");
        assert!(error.ends_with("expected a number from 256 to 10000000"), "{error}");
        let error = apply("posts.push", 1).expect_err("unknown");
        let (_, known) = error.split_once("there are: ").expect(&error);
        assert!(known.contains("posts.pull_above_followers"), "{error}");
        assert_eq!(settings.get::<PullAboveFollowers>(), 300);
    }
}
