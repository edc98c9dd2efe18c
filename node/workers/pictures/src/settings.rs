//! Settings of uploaded files: the section `[media]` of the configuration.

use std::collections::BTreeMap;
use std::fmt;

use crate::clamd::{Clamd, NoAddress};

/// What an operator may set.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Settings {
    /// Whether clients that accept AVIF get it.
    pub avif: bool,
    /// The virus scanner. Without one, files are not scanned.
    pub clamd: Option<Clamd>,
}

/// Why a setting is refused.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum SettingError {
    /// It is neither `true` nor `false`.
    Avif(String),
    /// It is no address of clamd.
    Clamd(NoAddress),
    /// There is none with this name.
    Unknown(String),
}

impl Settings {
    /// Reads settings by name.
    ///
    /// # Errors
    ///
    /// [`SettingError`]
    pub fn read(texts: &BTreeMap<String, String>) -> Result<Self, SettingError> {
        let mut settings = Self::default();
        for (name, text) in texts {
            match name.as_str() {
                "avif" => {
                    settings.avif =
                        text.parse().map_err(|_other| SettingError::Avif(text.clone()))?;
                }
                "clamd" => settings.clamd = Clamd::read(text).map_err(SettingError::Clamd)?,
                _ => return Err(SettingError::Unknown(name.clone())),
            }
        }
        Ok(settings)
    }
}

impl fmt::Display for SettingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Avif(text) => write!(f, "media: avif is {text:?}; expected true or false"),
            Self::Clamd(error) => write!(f, "media: {error}"),
            Self::Unknown(name) => {
                write!(f, "media: unknown setting {name:?}; there are avif and clamd")
            }
        }
    }
}

impl std::error::Error for SettingError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_checked() {
        let read = |name: &str, text: &str| {
            let texts = BTreeMap::from([(name.to_owned(), text.to_owned())]);
            Settings::read(&texts).map_err(|error| error.to_string())
        };
        assert_eq!(read("clamd", ""), Ok(Settings::default()));
        assert!(read("clamd", "127.0.0.1:3310").is_ok_and(|it| it.clamd.is_some()));
        let wrong = "media: clamd is \"a\"; expected host:port, or the path of a Unix socket";
        assert_eq!(read("clamd", "a"), Err(wrong.to_owned()));
        assert_eq!(
            read("clam", ""),
            Err("media: unknown setting \"clam\"; there are avif and clamd".into())
        );
        assert_eq!(read("avif", "true").map(|it| it.avif), Ok(true));
        assert_eq!(read("avif", "1"), Err("media: avif is \"1\"; expected true or false".into()));
    }
}
