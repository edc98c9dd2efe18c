//! The section `[search]`.

use std::path::PathBuf;

use blob_store::SigV4Signer;
use blob_store::settings::BlobStoreLocation;
use config::{Config, Section, SettingError};
use reqwest::Url;
use serde::Deserialize;

pub(crate) const SECTION: Section = Section::table("search");

pub(crate) enum SearchEngineKind {
    Off,
    Embedded,
    External(Box<ExternalEngineSettings>),
}

/// Elasticsearch or `OpenSearch`.
pub(crate) struct ExternalEngineSettings {
    /// At least one. Each may have a user and a password.
    pub urls: Vec<Url>,
    /// The alias of the index.
    pub index: String,
    pub api_key: Option<String>,
    pub signer: Option<SigV4Signer>,
    pub ca_file: Option<PathBuf>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct SearchSection {
    engine: Option<EngineAddresses>,
    index: String,
    api_key: String,
    region: String,
    access_key_id: String,
    secret_access_key_file: String,
    ca_file: String,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "engine: give a text, or a list of addresses")]
enum EngineAddresses {
    One(String),
    Several(Vec<String>),
}

impl SearchEngineKind {
    pub(crate) fn read(config: &Config) -> Result<Self, SettingError> {
        let SearchSection {
            engine,
            index,
            api_key,
            region,
            access_key_id,
            secret_access_key_file,
            ca_file,
        } = SECTION.read(config)?;
        let given = |text: String| Some(text).filter(|it| !it.is_empty());
        let texts = match engine {
            None => return Ok(Self::Embedded),
            Some(EngineAddresses::One(text)) => match text.as_str() {
                "embedded" => return Ok(Self::Embedded),
                "off" => return Ok(Self::Off),
                _ => vec![text],
            },
            Some(EngineAddresses::Several(texts)) => texts,
        };
        let is_http = |it: &Url| ["http", "https"].contains(&it.scheme());
        let urls: Option<Vec<_>> =
            texts.iter().map(|it| Url::parse(it).ok().filter(is_http)).collect();
        let urls = urls.filter(|it| !it.is_empty()).ok_or_else(|| {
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
        let amazon = BlobStoreLocation {
            region,
            access_key_id,
            secret_access_key_file,
            ..BlobStoreLocation::default()
        };
        let has_password = api_key.is_some() || urls.iter().any(|it| !it.username().is_empty());
        let signer = if amazon == BlobStoreLocation::default() {
            None
        } else if amazon.region.is_empty() || has_password {
            return Err(SECTION.refuse("region: SigV4 needs it, and takes no password or api_key."));
        } else {
            Some(amazon.signer().map_err(|why| SECTION.refuse(why))?)
        };
        Ok(Self::External(Box::new(ExternalEngineSettings {
            urls,
            index,
            api_key,
            signer,
            ca_file,
        })))
    }
}
