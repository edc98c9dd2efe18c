//! Settings of the services, as an operator sets them: numbers, and rules of rate limits.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

use base::limits::api::{LimitName, SetLimit};
use base::limits::defaults::defaults;
use entity::setting::{SettingType, Settings};
use entity::{Refusal, Service};

/// Why a setting is refused.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum SettingError {
    /// No service has it.
    Unknown {
        /// What it is called.
        name: String,
        /// Those that there are.
        known: Vec<&'static str>,
    },
    /// The value is not in its range.
    Range {
        /// Which setting.
        name: String,
        /// The value found.
        value: u64,
        /// Which values it may have.
        allowed: RangeInclusive<u64>,
    },
    /// A rule of a rate limit is refused.
    Limit {
        /// The rule as it was written.
        rule: String,
        /// What is wrong with it.
        why: String,
    },
    /// A namespace of channels is refused.
    Namespace {
        /// The table as it was written.
        table: String,
        /// What is wrong with it.
        why: String,
    },
    /// The table `[realtime]` is refused.
    Realtime {
        /// What is wrong with it.
        why: String,
    },
    /// An upstream of the edge cache is refused.
    Upstream {
        /// The table as it was written.
        table: String,
        /// What is wrong with it.
        why: String,
    },
}

impl fmt::Display for SettingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown { name, known } => {
                let known = known.join(", ");
                write!(f, "settings: no service has a setting {name}; there are: {known}")
            }
            Self::Range { name, value, allowed } => {
                let (min, max) = (allowed.start(), allowed.end());
                write!(f, "settings: {name} is {value}; expected a number from {min} to {max}")
            }
            Self::Limit { rule, why } => {
                let rule = rule.trim_end().replace('\n', ", ");
                write!(f, "limits: {why} The rule is: {rule}")
            }
            Self::Namespace { table, why } => {
                let table = table.trim_end().replace('\n', ", ");
                write!(f, "namespaces: {why} The table is: {table}")
            }
            Self::Realtime { why } => write!(f, "realtime: {why}"),
            Self::Upstream { table, why } => {
                let table = table.trim_end().replace('\n', ", ");
                write!(f, "upstreams: {why} The table is: {table}")
            }
        }
    }
}

impl std::error::Error for SettingError {}

/// Applies what the configuration says to the settings of these services.
///
/// # Errors
///
/// [`SettingError`]
pub fn apply(
    wanted: &BTreeMap<String, u64>,
    services: &[Service],
    settings: &mut Settings,
) -> Result<(), SettingError> {
    let known: Vec<&SettingType> = services.iter().flat_map(|it| &it.settings).collect();
    for (name, value) in wanted {
        let unknown = || {
            let known = known.iter().map(|it| it.name).collect();
            SettingError::Unknown { name: name.clone(), known }
        };
        let setting = known.iter().find(|it| it.name == name).ok_or_else(unknown)?;
        let range = |allowed| SettingError::Range { name: name.clone(), value: *value, allowed };
        (setting.set)(settings, *value).map_err(range)?;
    }
    Ok(())
}

/// The default rules of rate limits with what the configuration says. A rule with the name of another one changes
/// the fields that it names.
///
/// # Errors
///
/// [`SettingError::Limit`]
pub fn limits(wanted: &[String]) -> Result<Vec<SetLimit>, SettingError> {
    let rules = defaults().into_iter().map(|it| (it.name.clone(), it));
    let mut rules: BTreeMap<LimitName, SetLimit> = rules.collect();
    for text in wanted {
        let wrong = |why: String| SettingError::Limit { rule: text.clone(), why };
        let rule = limit(text, &rules).map_err(|error| wrong(format!("{}.", error.message())))?;
        rule.check().map_err(|error| wrong(error.problem().detail))?;
        rules.insert(rule.name.clone(), rule);
    }
    Ok(rules.into_values().collect())
}

fn limit(text: &str, known: &BTreeMap<LimitName, SetLimit>) -> Result<SetLimit, toml::de::Error> {
    let mut table: toml::Table = text.parse()?;
    let name = table.get("name").and_then(|it| it.as_str()?.parse().ok());
    if let Some(before) = name.and_then(|it: LimitName| known.get(&it)) {
        let before = toml::Table::try_from(before).expect("a rule has what TOML has");
        for (name, value) in before {
            table.entry(name).or_insert(value);
        }
    }
    table.try_into()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use social::posts::api::PullAboveFollowers;

    use super::*;
    use crate::launch::operators;

    fn services() -> Vec<Service> {
        actors::services().into_iter().chain([operators()]).collect()
    }

    #[test]
    fn sample_file_has_every_setting_with_its_default() {
        let file = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../config/roost.toml"));
        let told = config::load(Some(file)).expect("it is one").settings;
        let services = services();
        let defaults = services.iter().flat_map(|it| &it.settings);
        let defaults = defaults.map(|it| (it.name.to_owned(), it.default)).collect();
        assert_eq!(told, defaults);
        assert_eq!(apply(&told, &services, &mut Settings::default()), Ok(()));
    }

    #[test]
    fn sample_file_has_every_default_rate_limit() {
        let file = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../config/roost.toml"));
        let told = config::load(Some(file)).expect("it is one").limits;
        let whole = |text: &String| toml::from_str::<SetLimit>(text).expect(text);
        let told: Vec<_> = told.iter().map(whole).collect();
        assert_eq!(told, defaults());
    }

    #[test]
    fn rate_limits_are_checked_and_merged() {
        let one = |text: &str| limits(&[text.to_owned()]).map_err(|error| error.to_string());
        let rules = one("name = \"logins\"\nlimit = 7\n").expect("it changes one field");
        let changed = rules.iter().find(|it| it.limit == 7).expect("it is there");
        assert_eq!((changed.window_seconds, changed.by.len()), (300, 2));
        assert_eq!(rules.len(), defaults().len());
        let cases = [
            ("name = \"a\"", "missing field `limit`"),
            ("name = \"a\"\nlimit = 0", "The limit is 0"),
            ("name = \"a\"\nlimits = 1", "unknown field `limits`"),
            ("name = \"A\"\nlimit = 1", "expected the name of a rule"),
            ("name = \"a\"\nlimit = 1\nexempt = [\"10.0.0.1/8\"]", "expected a network"),
        ];
        for (text, expected) in cases {
            let error = one(text).expect_err(text);
            assert!(error.starts_with("limits: ") && error.contains(expected), "{error}");
        }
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
