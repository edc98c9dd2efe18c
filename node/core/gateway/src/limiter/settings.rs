//! Rules of rate limits in the configuration: the tables `[[limits]]`.

use std::collections::BTreeMap;

use base::limits::api::{LimitName, SetLimit};
use base::limits::defaults::{defaults, safe_rules};
use config::{Config, Section, SettingError};
use entity::Refusal;

/// Where the rules are.
pub const LIMITS: Section = Section::list("limits");

/// The default rules with what the configuration says. A rule with the name of another one changes the fields that it
/// names.
///
/// # Errors
///
/// A rule is refused.
pub fn limits(config: &Config) -> Result<Vec<SetLimit>, SettingError> {
    let rules = defaults().into_iter().map(|it| (it.name.clone(), it));
    let mut rules: BTreeMap<LimitName, SetLimit> = rules.collect();
    for table in LIMITS.tables(config) {
        let wrong = |why: String| LIMITS.refuse_table(table, why);
        let rule = limit(table.clone(), &rules);
        let rule = rule.map_err(|error| wrong(format!("{}.", error.message())))?;
        rule.check().map_err(|error| wrong(error.problem().detail))?;
        rules.insert(rule.name.clone(), rule);
    }
    Ok(rules.into_values().collect())
}

fn limit(
    mut table: toml::Table,
    known: &BTreeMap<LimitName, SetLimit>,
) -> Result<SetLimit, toml::de::Error> {
    let name = table.get("name").and_then(|it| it.as_str()?.parse().ok());
    let safe = safe_rules();
    let find = |name: LimitName| known.get(&name).or(safe.iter().find(|it| it.name == name));
    if let Some(before) = name.and_then(find) {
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

    use super::*;

    #[test]
    fn sample_file_has_every_default_rate_limit() {
        let file = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../config/roost.toml"));
        let config = config::load_common(Some(file)).expect("it is one");
        let whole = |it: &toml::Table| it.clone().try_into::<SetLimit>().expect("it is whole");
        let documented: Vec<_> = LIMITS.tables(&config).iter().map(whole).collect();
        assert_eq!(documented, defaults());
    }

    #[test]
    fn rate_limits_are_checked_and_merged() {
        let one = |text: &str| {
            limits(&Config::default().with_table("limits", text)).map_err(|error| error.to_string())
        };
        let rules = one("name = \"logins\"\nlimit = 7\n").expect("it changes one field");
        let changed = rules.iter().find(|it| it.limit == 7).expect("it is there");
        assert_eq!((changed.window_seconds, changed.by.len()), (300, 2));
        assert_eq!(rules.len(), defaults().len());
        let rules = one("name = \"member_posts\"").expect("the name is enough");
        assert!(rules.contains(&safe_rules()[0]) && rules.len() == defaults().len() + 1);
        let cases = [
            ("name = \"a\"", "missing field `limit`"),
            ("name = \"a\"\nlimit = 0", "The limit is 0"),
            ("name = \"a\"\nlimits = 1", "unknown field `limits`"),
            ("name = \"A\"\nlimit = 1", "expected the name of a rule"),
            ("name = \"a\"\nlimit = 1\nexempt = [\"10.0.0.1/8\"]", "expected a network"),
        ];
        for (text, expected) in cases {
            let error = one(text).expect_err(text);
            assert!(error.contains("[limits] ") && error.contains(expected), "{error}");
        }
    }
}
