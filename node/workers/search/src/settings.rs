//! The section `[search]`.

use std::path::PathBuf;

use config::{Config, Section, SettingError};
use reqwest::Url;
use serde::Deserialize;

pub(crate) const SECTION: Section = Section::table("search");

/// Where the index is.
pub(crate) enum Engine {
    Off,
    Embedded,
    External(Box<External>),
}

/// Elasticsearch or `OpenSearch`.
pub(crate) struct External {
    /// It may have a user and a password.
    pub url: Url,
    /// The alias of the index.
    pub index: String,
    pub api_key: Option<String>,
    pub ca_file: Option<PathBuf>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Settings {
    engine: Option<String>,
    index: String,
    api_key: String,
    ca_file: String,
}

impl Engine {
    pub(crate) fn read(config: &Config) -> Result<Self, SettingError> {
        let Settings { engine, index, api_key, ca_file } = SECTION.read(config)?;
        let given = |text: String| Some(text).filter(|it| !it.is_empty());
        let url = match engine.as_deref() {
            None | Some("embedded") => return Ok(Self::Embedded),
            Some("off") => return Ok(Self::Off),
            Some(text) => {
                Url::parse(text).ok().filter(|it| ["http", "https"].contains(&it.scheme()))
            }
        };
        let url = url.ok_or_else(|| {
            SECTION.refuse("engine: give \"embedded\", \"off\", or the address of Elasticsearch or OpenSearch.")
        })?;
        let index =
            given(index).unwrap_or_else(|| format!("roost-{}", config.cluster.to_lowercase()));
        let is_allowed = |it: char| matches!(it, 'a'..='z' | '0'..='9' | '-' | '_' | '.');
        if !index.chars().all(is_allowed) || !index.starts_with(char::is_alphanumeric) {
            return Err(SECTION
                .refuse("index: use a-z, 0-9, and behind the first character also - _ and ."));
        }
        let (api_key, ca_file) = (given(api_key), given(ca_file).map(PathBuf::from));
        Ok(Self::External(Box::new(External { url, index, api_key, ca_file })))
    }
}
