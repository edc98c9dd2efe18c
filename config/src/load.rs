//! Loads the configuration from its sources, of which later ones take precedence: defaults, file, environment, flags.

use std::path::{Path, PathBuf};
use std::{fmt, io};

use crate::fields::{FIELDS, PREFIX, SettingField};
use crate::section::{SectionLayout, plain};
use crate::{Config, Section};

/// The table of the file that holds the settings of services.
const SETTINGS: &str = "settings";

/// The environment variable that holds the settings of services: `name=number`, separated by commas.
const SETTINGS_VARIABLE: &str = "ROOST_SETTINGS";

/// Variables with this prefix belong to the tests of roost, and are no settings.
const TEST_PREFIX: &str = "ROOST_TEST_";

/// Variables of tests without that prefix, which released programs ignore. The list is closed.
const FOREIGN: [&str; 14] = [
    "ROOST_NIGHTLY",
    "ROOST_FUZZ_SECONDS",
    "ROOST_PROMTOOL",
    "ROOST_CLAMD",
    "ROOST_SCHEMATHESIS",
    "ROOST_CHROMIUM",
    "ROOST_CENTRIFUGE_JS",
    "ROOST_CENTRIFUGE_PYTHON",
    "ROOST_SQS_PYTHON",
    "ROOST_RCLONE",
    "ROOST_S3CMD",
    "ROOST_CLIPS",
    "ROOST_SENDERS_PYTHON",
    "ROOST_HTTP_CACHE_TESTS",
];

/// The declared sections. `None`: they are unknown, and every table or list counts as one.
type KnownSections<'a> = Option<&'a [Section]>;

/// Reads the file, if any, and then the environment of this process.
pub fn load(file: Option<&Path>, sections: &[Section]) -> Result<Config, ConfigError> {
    read(file, variables(), Some(sections))
}

/// Loads as [`load`] does, for programs that read no section and do not know their names.
pub fn load_common(file: Option<&Path>) -> Result<Config, ConfigError> {
    read(file, variables(), None)
}

/// The environment as names and values. Text that is not Unicode is converted lossily, and then parsed like any other.
fn variables() -> impl Iterator<Item = [String; 2]> {
    std::env::vars_os()
        .map(|(name, value)| [name, value].map(|it| it.to_string_lossy().into_owned()))
}

/// Reads the file, if any, and then the variables, which take precedence.
fn read(
    file: Option<&Path>,
    variables: impl Iterator<Item = [String; 2]>,
    known: KnownSections<'_>,
) -> Result<Config, ConfigError> {
    let mut config = Config::default();
    if let Some(path) = file {
        let unreadable = |error| ConfigError::Unreadable { path: path.to_owned(), error };
        apply_file(&mut config, path, &std::fs::read_to_string(path).map_err(unreadable)?, known)?;
    }
    apply_environment(&mut config, variables, known)?;
    Ok(config)
}

/// Applies a command-line flag.
///
/// # Panics
///
/// When no setting has the flag's name: a programming error.
pub fn merge(config: &mut Config, name: &str, text: &str) -> Result<(), ConfigError> {
    let field = FIELDS.iter().find(|it| it.name == name).expect("flags are named as settings");
    apply(config, field, &format!("--{name}"), text, &SettingSource::Flag)
}

fn apply_file(
    config: &mut Config,
    path: &Path,
    text: &str,
    known: KnownSections<'_>,
) -> Result<(), ConfigError> {
    let syntax = |error: toml::de::Error| ConfigError::Syntax {
        path: path.to_owned(),
        message: error.to_string(),
    };
    let table: toml::Table = text.parse().map_err(syntax)?;
    let source = SettingSource::File(path.to_owned());
    for (name, value) in &table {
        if name == SETTINGS {
            apply_settings_table(config, value, &source)?;
            continue;
        }
        if let Some(field) = FIELDS.iter().find(|it| it.name == name) {
            apply(config, field, name, &plain(value), &source)?;
        } else if let Some(form) = form(name, value, known) {
            let applied = apply_section(config, name, form, value);
            applied.map_err(|expected| wrong(&source, name, value, expected))?;
        } else {
            let sections = known.into_iter().flatten().map(|it| it.name);
            let names = FIELDS.iter().map(|it| it.name).chain(sections).chain([SETTINGS]);
            return Err(unknown(&source, name, nearest(name, names)));
        }
    }
    Ok(())
}

fn apply_settings_table(
    config: &mut Config,
    value: &toml::Value,
    source: &SettingSource,
) -> Result<(), ConfigError> {
    let wrong = |name: &str, value, expected: &str| wrong(source, name, value, expected.to_owned());
    let table = value.as_table();
    for (name, value) in table.ok_or_else(|| wrong(SETTINGS, value, "a table: [settings]"))? {
        let number = value.as_integer().and_then(|it| u64::try_from(it).ok());
        let expected = "a number that is not negative; write names with a dot in quotes";
        let number = number.ok_or_else(|| wrong(name, value, expected))?;
        config.settings.insert(name.clone(), number);
    }
    Ok(())
}

/// The layout of the section with this name and value; `None` if it is not a section.
fn form(name: &str, value: &toml::Value, known: KnownSections<'_>) -> Option<SectionLayout> {
    match known {
        Some(known) => known.iter().find(|it| it.name == name).map(|it| it.form),
        None if value.is_table() => Some(SectionLayout::Table),
        None => value.is_array().then_some(SectionLayout::List),
    }
}

/// Adds to a section. An error says what was expected.
fn apply_section(
    config: &mut Config,
    name: &str,
    form: SectionLayout,
    value: &toml::Value,
) -> Result<(), String> {
    match form {
        SectionLayout::Table => {
            let expected =
                || format!("a table: [{name}] in a file, {{name = \"value\"}} in the environment");
            let table = value.as_table().ok_or_else(expected)?;
            config.tables.entry(name.to_owned()).or_default().extend(table.clone());
        }
        SectionLayout::List => {
            let expected = || {
                format!("tables: [[{name}]] in a file, [{{name = \"value\"}}] in the environment")
            };
            let tables = value
                .as_array()
                .and_then(|it| it.iter().map(|it| it.as_table().cloned()).collect());
            let tables: Vec<_> = tables.ok_or_else(expected)?;
            config.lists.entry(name.to_owned()).or_default().extend(tables);
        }
    }
    Ok(())
}

/// Parses an environment variable as an inline TOML value, or else as a plain string.
fn inline(text: &str) -> toml::Value {
    const NAME: &str = "value";
    let value = format!("{NAME} = {text}").parse().ok();
    let value = value.and_then(|mut it: toml::Table| it.remove(NAME));
    value.unwrap_or_else(|| toml::Value::String(text.to_owned()))
}

/// Applies environment variables, given as name and value.
fn apply_environment(
    config: &mut Config,
    variables: impl Iterator<Item = [String; 2]>,
    known: KnownSections<'_>,
) -> Result<(), ConfigError> {
    for [name, text] in variables {
        let is_of_tests = name.starts_with(TEST_PREFIX) || FOREIGN.contains(&name.as_str());
        if !name.starts_with(PREFIX) || is_of_tests {
            continue;
        }
        if name == SETTINGS_VARIABLE {
            apply_settings_variable(config, &text)?;
            continue;
        }
        if let Some(field) = FIELDS.iter().find(|it| it.variable() == name) {
            apply(config, field, &name, &text, &SettingSource::Environment)?;
            continue;
        }
        let (section, value) = (name[PREFIX.len()..].to_lowercase(), inline(&text));
        let Some(form) = form(&section, &value, known) else {
            let sections = known.into_iter().flatten().map(|it| it.variable());
            let mut names: Vec<String> =
                FIELDS.iter().map(SettingField::variable).chain(sections).collect();
            names.push(SETTINGS_VARIABLE.to_owned());
            let nearest = nearest(&name, names.iter().map(String::as_str));
            return Err(unknown(&SettingSource::Environment, &name, nearest));
        };
        let applied = apply_section(config, &section, form, &value);
        applied.map_err(|expected| wrong(&SettingSource::Environment, &name, &value, expected))?;
    }
    Ok(())
}

fn apply_settings_variable(config: &mut Config, text: &str) -> Result<(), ConfigError> {
    for pair in text.split(',').filter(|it| !it.is_empty()) {
        let parsed = pair.split_once('=').and_then(|(name, it)| Some((name, it.parse().ok()?)));
        let (name, number) = parsed.ok_or_else(|| ConfigError::Value {
            source: SettingSource::Environment,
            name: SETTINGS_VARIABLE.to_owned(),
            found: text.to_owned(),
            expected: "name=number with commas between".to_owned(),
        })?;
        config.settings.insert(name.to_owned(), number);
    }
    Ok(())
}

fn apply(
    config: &mut Config,
    field: &SettingField,
    name: &str,
    text: &str,
    source: &SettingSource,
) -> Result<(), ConfigError> {
    field.set(config, text).map_err(|expected| ConfigError::Value {
        source: source.clone(),
        name: name.to_owned(),
        found: text.to_owned(),
        expected,
    })
}

fn unknown(source: &SettingSource, name: &str, nearest: &str) -> ConfigError {
    let (name, nearest) = (name.to_owned(), nearest.to_owned());
    ConfigError::Unknown { source: source.clone(), name, nearest }
}

fn wrong(source: &SettingSource, name: &str, value: &toml::Value, expected: String) -> ConfigError {
    ConfigError::Value {
        source: source.clone(),
        name: name.to_owned(),
        found: plain(value),
        expected,
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum SettingSource {
    File(PathBuf),
    Environment,
    Flag,
}

impl fmt::Display for SettingSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "{}", path.display()),
            Self::Environment => write!(f, "environment"),
            Self::Flag => write!(f, "command line"),
        }
    }
}

/// Why a configuration is refused. Nothing of it is applied.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("{path}: cannot be read: {error}")]
    Unreadable {
        path: PathBuf,
        #[source]
        error: io::Error,
    },
    /// The file is not valid TOML.
    #[error("{path}: {message}")]
    Syntax {
        path: PathBuf,
        /// The position and the cause, in several lines.
        message: String,
    },
    #[error("{source}: there is no setting {name}; did you mean {nearest}?")]
    Unknown {
        r#source: SettingSource,
        /// Its name in that source.
        name: String,
        /// The most similar known name.
        nearest: String,
    },
    #[error("{source}: {name} is {found:?}; expected {expected}")]
    Value {
        r#source: SettingSource,
        /// Its name in that source.
        name: String,
        found: String,
        expected: String,
    },
}

/// Finds the candidate with the smallest edit distance to `word`; the first one on a tie.
///
/// # Panics
///
/// When there is no candidate.
pub fn nearest<'a>(word: &str, candidates: impl Iterator<Item = &'a str>) -> &'a str {
    candidates.min_by_key(|it| strsim::levenshtein(word, it)).expect("something is known")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const EXAMPLE: &str = include_str!("../roost.toml");

    const KNOWN: KnownSections<'_> = Some(&[
        Section::list("limits"),
        Section::table("notifications"),
        Section::list("upstreams"),
    ]);

    fn from_file(text: &str) -> Result<Config, String> {
        let mut config = Config::default();
        let applied = apply_file(&mut config, Path::new("roost.toml"), text, KNOWN);
        applied.map(|()| config).map_err(|error| error.to_string())
    }

    fn from_environment(variables: &[(&str, &str)]) -> Result<Config, String> {
        let mut config = Config::default();
        let variables = variables.iter().map(|it| [it.0.to_owned(), it.1.to_owned()]);
        let applied = apply_environment(&mut config, variables, KNOWN);
        applied.map(|()| config).map_err(|error| error.to_string())
    }

    #[test]
    fn example_is_complete_and_says_the_defaults() {
        let mut config = Config::default();
        apply_file(&mut config, Path::new("roost.toml"), EXAMPLE, None).unwrap();
        // The defaults of services and of sections are not known to this crate.
        let (settings, tables, lists) = Default::default();
        assert_eq!(Config { settings, tables, lists, ..config }, Config::default());
        for SettingField { name, .. } in FIELDS {
            assert!(EXAMPLE.lines().any(|it| it.starts_with(&format!("{name} = "))), "{name}");
        }
    }

    #[test]
    fn file_sets_what_it_names() {
        let config = from_file("shards = 2\n[settings]\n\"posts.a\" = 7\n").unwrap();
        assert_eq!(config.shards, 2);
        assert_eq!(config.settings["posts.a"], 7);
        assert_eq!(Config { shards: 8, settings: [].into(), ..config }, Config::default());
    }

    #[test]
    fn environment_sets_what_it_names() {
        let config = from_environment(&[
            ("ROOST_REQUEST_TIMEOUT_SECONDS", "3"),
            ("ROOST_SETTINGS", "posts.a=7,posts.b=8"),
            ("ROOST_NIGHTLY", "1"),
            ("ROOST_TEST_ANY_TOOL", "x"),
            ("PATH", "x"),
        ]);
        let config = config.unwrap();
        assert_eq!(config.request_timeout, Duration::from_secs(3));
        assert_eq!(config.settings["posts.b"], 8);
    }

    #[test]
    fn arbitrary_input_is_a_configuration_or_refused_in_words() {
        let seeds = [EXAMPLE, "shards = 2\n[settings]\n\"posts.a\" = 7\n", "shard = [1]"];
        fuzz::target("config").seeds(seeds).bytes_max(8_192).run(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            if let Err(error) = from_file(&text) {
                assert!(error.starts_with("roost.toml: "), "{error}");
            }
            let lines = text.lines().filter_map(|it| it.split_once(" = "));
            let name = |name: &str| format!("ROOST_{}", name.to_uppercase());
            let variables: Vec<_> = lines.map(|(it, value)| (name(it), value)).collect();
            let variables: Vec<_> = variables.iter().map(|(it, value)| (&**it, *value)).collect();
            from_environment(&variables).ok();
        });
    }

    #[test]
    fn wrong_files_are_refused_with_reasons() {
        let cases = [
            ("shard = 1", "there is no setting shard; did you mean shards?"),
            ("shards = 0", "shards is \"0\"; expected a number from 1 to 256"),
            ("shards = 257", "expected a number from 1 to 256"),
            ("shards = -1", "expected a number from 1 to 256"),
            ("shards = 1.5", "expected a number from 1 to 256"),
            ("shards = [1]", "expected a number from 1 to 256"),
            ("listen = \"localhost\"", "expected an address such as 127.0.0.1:8080"),
            ("peers = \"a\"", "such as a:7400,b:7400"),
            ("trusted_proxies = \"10.0.0.0/33\"", "such as 127.0.0.1,10.0.0.0/8"),
            ("origins = \"example.com\"", "such as https://example.com, or *"),
            ("origins = \"https://example.com/\"", "such as https://example.com, or *"),
            ("copies = 2", "expected 1, 3 or 5"),
            ("cluster = \"\"", "expected 1 to 63 letters"),
            ("argon2_memory_kib = 7", "expected a number from 8 to 1048576"),
            ("settings = 3", "expected a table: [settings]"),
            ("[settings]\nposts.a = 3", "write names with a dot in quotes"),
            ("[settings]\n\"posts.a\" = -3", "expected a number that is not negative"),
            ("limits = 3", "expected tables: [[limits]]"),
            ("[limits]\nname = \"a\"", "expected tables: [[limits]]"),
            ("notifications = 3", "expected a table: [notifications]"),
            ("upstreams = 3", "expected tables: [[upstreams]]"),
            ("[notification]\na = 1", "did you mean notifications?"),
            ("shards = ", "line 1"),
        ];
        for (text, expected) in cases {
            let error = from_file(text).unwrap_err();
            assert!(error.starts_with("roost.toml: "), "{text}: {error}");
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn wrong_variables_are_refused_with_reasons() {
        let cases = [
            ("ROOST_SHARD", "1", "there is no setting ROOST_SHARD; did you mean ROOST_SHARDS?"),
            ("ROOST_SHARDS", "many", "expected a number from 1 to 256"),
            ("ROOST_SETTINGS", "posts.a", "expected name=number with commas between"),
            ("ROOST_LIMITS", "a = 1", "expected tables: "),
            ("ROOST_LIMITS", "[1]\nshards = 2", "expected tables: "),
            ("ROOST_NOTIFICATIONS", "mail_relay", "expected a table: "),
        ];
        for (name, text, expected) in cases {
            let error = from_environment(&[(name, text)]).unwrap_err();
            assert!(error.contains(expected), "{name}: {error}");
        }
    }

    #[test]
    fn the_environment_wins_over_the_file_and_flags_over_both() {
        // The example file names every setting.
        let file = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/roost.toml"));
        let variables = [["ROOST_SHARDS", "3"], ["ROOST_COPIES", "5"]];
        let variables = variables.into_iter().map(|it| it.map(str::to_owned));
        let mut config = read(Some(file), variables, None).unwrap();
        config.settings.clear();
        config.tables.clear();
        config.lists.clear();
        assert_eq!(config, Config { shards: 3, copies: 5, ..Config::default() });
        merge(&mut config, "shards", "4").unwrap();
        assert_eq!(config, Config { shards: 4, copies: 5, ..Config::default() });
    }

    #[test]
    fn of_services_too_the_environment_wins() {
        let mut config = from_file("[settings]\n\"posts.a\" = 7\n\"posts.b\" = 7\n").unwrap();
        apply_settings_variable(&mut config, "posts.b=8,posts.c=8").unwrap();
        let expected = [("posts.a", 7), ("posts.b", 8), ("posts.c", 8)];
        assert!(config.settings.iter().map(|(name, it)| (&**name, *it)).eq(expected));
    }

    #[test]
    fn rate_limits_come_from_file_and_environment() {
        let mut config = from_file("[[limits]]\nname = \"a\"\n[[limits]]\nname = \"b\"\n").unwrap();
        let variable = [["ROOST_LIMITS", "[{name = \"a\", by = [\"address\"]}]"]];
        apply_environment(&mut config, variable.map(|it| it.map(str::to_owned)).into_iter(), KNOWN)
            .unwrap();
        let expected = ["name = \"a\"\n", "name = \"b\"\n", "by = [\"address\"]\nname = \"a\"\n"];
        assert!(config.lists["limits"].iter().map(ToString::to_string).eq(expected));
    }

    #[test]
    fn notification_settings_come_from_file_and_environment() {
        let text = "[notifications]\nmail_relay = \"a\"\nmail_from = \"b\"\n";
        let mut config = from_file(text).unwrap();
        let variable = [["ROOST_NOTIFICATIONS", "{mail_from = \"c\"}"]];
        apply_environment(&mut config, variable.map(|it| it.map(str::to_owned)).into_iter(), KNOWN)
            .unwrap();
        let expected = [("mail_from", "c"), ("mail_relay", "a")];
        let found = config.tables["notifications"].iter();
        assert!(found.map(|(name, it)| (&**name, it.as_str().unwrap())).eq(expected));
    }

    #[test]
    fn flags_win_and_are_checked() {
        let mut config = from_file("shards = 2").unwrap();
        merge(&mut config, "shards", "3").unwrap();
        assert_eq!(config.shards, 3);
        let error = merge(&mut config, "shards", "0").unwrap_err().to_string();
        assert_eq!(error, "command line: --shards is \"0\"; expected a number from 1 to 256");
    }
}
