//! Sections: tables of the configuration that a part of the program reads into a type of its own.

use std::fmt;
use std::str::FromStr;

use serde::de::value::{Error, MapDeserializer};
use serde::de::{DeserializeOwned, Deserializer, Error as _, IntoDeserializer, Visitor};
use serde::forward_to_deserialize_any;
use toml::{Table, Value};

use crate::Config;
use crate::fields::PREFIX;

/// A table of the file, or a list of tables. The environment has it as an inline value: `ROOST_BLOBS='{place = "/a"}'`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Section {
    /// Its name in the file.
    pub name: &'static str,
    pub(crate) form: SectionLayout,
}

/// How a section is written.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum SectionLayout {
    /// `[name]`. A later source replaces the settings that it names.
    Table,
    /// `[[name]]`. A later source adds its tables.
    List,
}

/// Why a setting of a section is refused. It never contains a secret.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("setting_invalid: [{section}] {why}")]
pub struct SettingError {
    section: &'static str,
    why: String,
}

impl Section {
    /// The section `[name]`.
    pub const fn table(name: &'static str) -> Self {
        Self { name, form: SectionLayout::Table }
    }

    /// The tables `[[name]]`.
    pub const fn list(name: &'static str) -> Self {
        Self { name, form: SectionLayout::List }
    }

    /// Reads the table. Numbers and booleans may have quotes, and texts may lack them; an empty text is `None`.
    pub fn read<T: DeserializeOwned>(self, config: &Config) -> Result<T, SettingError> {
        self.deserialize(config, false)
    }

    fn deserialize<T: DeserializeOwned>(
        self,
        config: &Config,
        is_strict: bool,
    ) -> Result<T, SettingError> {
        let mut settings = config.tables.get(self.name).into_iter().flatten();
        // A type that checks its own text does not know which setting it is.
        let mut current = None;
        let settings = std::iter::from_fn(|| {
            current = settings.next();
            current.map(|(name, value)| (&**name, SectionSetting { name, value, is_strict }))
        });
        let read = T::deserialize(MapDeserializer::new(settings));
        read.map_err(|error: Error| match current {
            Some((name, _)) if !error.to_string().contains(&**name) => {
                self.refuse(format_args!("{name}: {error}"))
            }
            Some(_) | None => self.refuse(error),
        })
    }

    /// The tables of the list, in the order of their sources.
    pub fn tables(self, config: &Config) -> &[Table] {
        config.lists.get(self.name).map_or(&[], Vec::as_slice)
    }

    pub fn refuse(self, why: impl fmt::Display) -> SettingError {
        SettingError { section: self.name, why: why.to_string() }
    }

    /// Refuses a table of the list.
    pub fn refuse_table(self, table: &Table, why: impl fmt::Display) -> SettingError {
        let table = table.to_string().trim_end().replace('\n', ", ");
        self.refuse(format_args!("{why} The table is: {table}"))
    }

    /// The environment variable that holds it.
    pub(crate) fn variable(self) -> String {
        format!("{PREFIX}{}", self.name.to_uppercase())
    }
}

impl Config {
    /// Reads the section `[name]` as [`Section::read`] does, and refuses a setting for which `T` has no field. The
    /// program declares the section with `App::settings`.
    pub fn section<T: DeserializeOwned>(&self, name: &'static str) -> Result<T, SettingError> {
        Section::table(name).deserialize(self, true)
    }

    /// Sets one setting of a section.
    #[must_use]
    pub fn with(mut self, section: &str, name: &str, value: impl Into<Value>) -> Self {
        self.tables.entry(section.to_owned()).or_default().insert(name.to_owned(), value.into());
        self
    }

    /// Adds a table to a list.
    ///
    /// # Panics
    ///
    /// When the text is not valid TOML: a programming error.
    #[must_use]
    pub fn with_table(mut self, list: &str, text: &str) -> Self {
        self.lists.entry(list.to_owned()).or_default().push(text.parse().expect("it is TOML"));
        self
    }
}

/// A value as a setting reads it: a string without its quotes.
pub(crate) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), ToOwned::to_owned)
}

/// One setting of a section, which converts to the requested type. Released versions had texts only: `"90"`.
struct SectionSetting<'a> {
    name: &'a str,
    value: &'a Value,
    /// Whether it is an error to ignore it.
    is_strict: bool,
}

impl SectionSetting<'_> {
    fn parse<T: FromStr>(&self, expected: &str) -> Result<T, Error> {
        let (name, text) = (self.name, plain(self.value));
        let wrong = || Error::custom(format_args!("{name} is {text:?}; expected {expected}"));
        text.parse().ok().ok_or_else(wrong)
    }

    fn named(&self, why: impl fmt::Display) -> Error {
        Error::custom(format_args!("{}: {why}", self.name))
    }
}

impl IntoDeserializer<'_> for SectionSetting<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for SectionSetting<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.value.clone().deserialize_any(visitor).map_err(|error| self.named(error.message()))
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.parse("true or false")?)
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u32(self.parse("a number that is not negative")?)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_string(plain(self.value))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.value.as_str() == Some("") {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let read = self.value.clone().deserialize_enum(name, variants, visitor);
        read.map_err(|error| self.named(error.message()))
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.is_strict {
            return Err(self.named("there is no such setting"));
        }
        self.deserialize_any(visitor)
    }

    forward_to_deserialize_any! {
        i8 i16 i32 i64 i128 u8 u16 u64 u128 f32 f64 char str bytes byte_buf unit unit_struct seq tuple
        tuple_struct map struct identifier
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, Default, Deserialize, PartialEq)]
    #[serde(default, deny_unknown_fields)]
    struct Typed {
        days: Option<u32>,
        is_on: bool,
        key: String,
        names: Vec<String>,
    }

    fn read(name: &str, value: impl Into<Value>) -> Result<Typed, String> {
        let config = Config::default().with("a", name, value);
        Section::table("a").read(&config).map_err(|error| error.to_string())
    }

    #[test]
    fn quotes_make_no_difference() {
        assert_eq!(
            [90.into(), "90".into()].map(|it: Value| read("days", it).unwrap().days),
            [Some(90); 2]
        );
        assert_eq!(
            [true.into(), "true".into()].map(|it: Value| read("is_on", it).unwrap().is_on),
            [true; 2]
        );
        assert_eq!(read("key", 7).unwrap().key, "7");
        assert_eq!(read("days", ""), Ok(Typed::default()));
        assert_eq!(read("names", vec!["b"]).unwrap().names, ["b"]);
    }

    #[test]
    fn a_section_of_an_application_needs_no_attributes() {
        #[derive(Debug, Deserialize, PartialEq)]
        enum Mode {
            Live,
        }
        #[derive(Debug, Deserialize, PartialEq)]
        struct Url(String);
        #[derive(Debug, Deserialize, PartialEq)]
        struct Bank {
            url: Url,
            mode: Mode,
        }

        let partial = Config::default().with("bank", "mode", "Live");
        let whole = partial.clone().with("bank", "url", "a");
        assert_eq!(whole.section("bank"), Ok(Bank { url: Url("a".to_owned()), mode: Mode::Live }));
        for (config, expected) in [
            (partial, "missing field `url`"),
            (whole.clone().with("bank", "uri", "a"), "uri: there is no such setting"),
            (whole.with("bank", "mode", "Dead"), "mode: unknown variant `Dead`"),
        ] {
            let error = config.section::<Bank>("bank").unwrap_err().to_string();
            assert!(error.starts_with(&format!("setting_invalid: [bank] {expected}")), "{error}");
        }
    }

    #[test]
    fn errors_name_section_and_setting() {
        let cases: [(&str, Value, &str); 4] = [
            ("days", (-1).into(), "days is \"-1\"; expected a number that is not negative"),
            ("is_on", 1.into(), "is_on is \"1\"; expected true or false"),
            ("names", 1.into(), "names: invalid type"),
            ("day", 1.into(), "unknown field `day`, expected one of `days`"),
        ];
        for (name, value, expected) in cases {
            let error = read(name, value).unwrap_err();
            assert!(error.starts_with(&format!("setting_invalid: [a] {expected}")), "{error}");
        }
    }
}
