//! Safe defaults: the settings that a cluster has unless they are overridden, or it was founded before they existed.

use config::{Config, SettingError};
use gateway::limiter::SAFE_RULES;
use gateway::safety::{SAFETY, Safety, is_local};
use gateway::site::SITE;

use crate::launch::Program;

/// The configuration with the safe defaults, if they apply. `is_founded_safe` is what the data folder says.
pub(crate) fn safe(
    config: &Config,
    program: &Program,
    is_founded_safe: bool,
) -> Result<Option<Config>, SettingError> {
    if !Safety::read(config)?.defaults.unwrap_or(is_founded_safe && program.is_production) {
        return Ok(None);
    }

    let mut defaults =
        vec![(SAFETY.name, "plain_networks", ""), ("backup", "target", backup::LOCAL)];
    defaults.extend(backup::HAS_ENCRYPTION.then_some(("backup", "encrypt_with_secret", "true")));
    let mut safe = config.clone();
    // Other applications have no invitations, and may have routes of their own at the paths of these rules.
    if program.application.is_none() {
        defaults.extend((!is_local(config)).then_some((SITE.name, "registration", "invitation")));
        for name in SAFE_RULES {
            safe = safe.with_table(gateway::LIMITS.name, &format!("name = {name:?}"));
        }
    }
    for (section, name, value) in defaults {
        safe.tables.entry(section.to_owned()).or_default().entry(name).or_insert(value.into());
    }
    Ok(Some(safe))
}

#[cfg(test)]
mod tests {
    use gateway::plugin::Contents;

    use super::*;

    #[test]
    fn older_clusters_and_those_of_developers_keep_their_settings_unless_told() {
        // Founded with safe defaults, started by an operator, the setting.
        for (is_founded_safe, is_production, setting, expected) in [
            (true, true, "", true),
            (false, true, "", false),
            (true, false, "", false),
            (false, true, "true", true),
            (true, true, "false", false),
        ] {
            let program = Program::new(None, Vec::new(), Contents::default()).unwrap();
            let program = Program { is_production, ..program };
            let config = Config::default().with("safety", "defaults", setting);
            let safe =
                safe(&config.with("backup", "target", ""), &program, is_founded_safe).unwrap();
            assert_eq!(safe.is_some(), expected, "{is_founded_safe} {is_production} {setting}");
            assert!(safe.is_none_or(|it| it.tables["backup"]["target"] == "".into()));
        }
    }
}
