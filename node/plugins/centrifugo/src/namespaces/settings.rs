//! Settings of channels in namespaces: the tables `[realtime]` and `[[namespaces]]`.

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use config::{Config, Section, SettingError};
use serde::Deserialize;

use super::namespace::Namespace;
use super::token::RealtimeTokenVerifier;

const REALTIME: Section = Section::table("realtime");
const NAMESPACES: Section = Section::list("namespaces");

/// Shortest secret of tokens, in bytes.
const SECRET_BYTES_MIN: usize = 16;

/// Shortest lease of presence entries, in seconds. It is renewed three times as often.
const PRESENCE_TTL_SECONDS_MIN: u32 = 3;

/// Settings of channels in namespaces. By default there are no such channels, and no tokens.
#[derive(Debug, Default)]
pub(crate) struct RealtimeSettings {
    pub(super) namespaces: BTreeMap<String, Arc<Namespace>>,
    pub(super) verifier: Option<RealtimeTokenVerifier>,
    pub(super) presence_ttl: Seconds,
    pub(super) expired_close_delay: Seconds,
    pub(super) websocket_compression: bool,
}

/// A duration as settings write it: `"300s"`, `"5m"`, `"24h"`.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Seconds(pub(super) u32);

/// The table `[realtime]`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Written {
    /// Refused unless it is empty, with the name of its replacement.
    api_key_file: String,
    token_hmac_secret_file: String,
    token_audience: String,
    token_issuer: String,
    expired_close_delay: Option<Seconds>,
    presence_ttl: Option<Seconds>,
    websocket_compression: bool,
}

impl RealtimeSettings {
    /// Where they are in the configuration.
    pub(crate) const SECTIONS: [Section; 2] = [REALTIME, NAMESPACES];

    /// Reads the tables of a configuration, and the files that they name.
    pub(crate) fn read(config: &Config) -> Result<Self, SettingError> {
        let mut settings = Self::of(REALTIME.read(config)?).map_err(|why| REALTIME.refuse(why))?;
        for table in NAMESPACES.tables(config) {
            let wrong = |why: String| NAMESPACES.refuse_table(table, why);
            let namespace = Namespace::read(table.clone()).map_err(wrong)?;
            if settings.namespaces.insert(namespace.name.clone(), Arc::new(namespace)).is_some() {
                return Err(wrong("There is another namespace of this name.".to_owned()));
            }
        }
        Ok(settings)
    }

    fn of(written: Written) -> Result<Self, String> {
        if !written.api_key_file.is_empty() {
            let why = "api_key_file: remove it, and send a key from `roost keys create NAME --scope realtime`";
            return Err(why.to_owned());
        }
        let presence_ttl = written.presence_ttl.unwrap_or(Seconds(60));
        if presence_ttl.0 < PRESENCE_TTL_SECONDS_MIN {
            return Err(format!("presence_ttl is at least \"{PRESENCE_TTL_SECONDS_MIN}s\""));
        }
        let verifier = secret(&written.token_hmac_secret_file)?.map(|it| {
            RealtimeTokenVerifier::new(it.as_bytes(), written.token_audience, written.token_issuer)
        });
        Ok(Self {
            namespaces: BTreeMap::new(),
            verifier,
            presence_ttl,
            expired_close_delay: written.expired_close_delay.unwrap_or(Seconds(25)),
            websocket_compression: written.websocket_compression,
        })
    }
}

/// The secret in a file, if one is named.
fn secret(file: &str) -> Result<Option<String>, String> {
    if file.is_empty() {
        return Ok(None);
    }
    let text = fs::read_to_string(file).map_err(|error| format!("cannot read {file}: {error}"))?;
    if text.trim().len() < SECRET_BYTES_MIN {
        return Err(format!("the secret in {file} has fewer than {SECRET_BYTES_MIN} bytes"));
    }
    Ok(Some(text.trim().to_owned()))
}

impl TryFrom<String> for Seconds {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let read =
            |(unit, factor)| text.strip_suffix(unit)?.parse::<u32>().ok()?.checked_mul(factor);
        let seconds = [('s', 1), ('m', 60), ('h', 3_600)].into_iter().find_map(read);
        seconds
            .map(Self)
            .ok_or_else(|| format!("{text:?} is no duration such as \"300s\", \"5m\" or \"24h\""))
    }
}

impl From<Seconds> for Duration {
    fn from(seconds: Seconds) -> Self {
        Self::from_secs(seconds.0.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_settings_are_refused() {
        let cases = [
            ("api_key", "x", "unknown field `api_key`"),
            ("api_key_file", "api.key", "`roost keys create NAME --scope realtime`"),
            ("token_hmac_secret_file", "/dev/null", "fewer than 16 bytes"),
            ("token_hmac_secret_file", "/no/such/file", "cannot read"),
            ("presence_ttl", "60", "presence_ttl: \"60\" is no duration"),
            ("expired_close_delay", "soon", "expired_close_delay: \"soon\" is no duration"),
            ("presence_ttl", "4000000000h", "is no duration"),
            ("presence_ttl", "0s", "at least"),
            ("websocket_compression", "yes", "true or false"),
        ];
        for (name, value, expected) in cases {
            let error = RealtimeSettings::read(&Config::default().with("realtime", name, value))
                .unwrap_err();
            assert!(error.to_string().contains(expected), "{error}");
        }
    }

    #[test]
    fn wrong_namespaces_are_refused() {
        let cases = [
            ("name = 'news'", "another namespace"),
            ("presence = true", "`name` is missing"),
            ("name = 'a:b'", "`name` has"),
            ("name = 'a'\nhistory_size = 1", "go together"),
            ("name = 'a'\nhistory_size = 10001\nhistory_ttl = '1h'", "at most 10000"),
            ("name = 'a'\nforce_recovery = true", "need a history"),
            ("name = 'a'\nallowed_delta_types = ['zip']", "unknown variant"),
            ("name = 'a'\npublish_proxy_enabled = true", "unknown field"),
        ];
        for (table, expected) in cases {
            let config = Config::default().with_table("namespaces", "name = 'news'");
            let error =
                RealtimeSettings::read(&config.with_table("namespaces", table)).unwrap_err();
            assert!(error.to_string().contains(expected), "{error}");
        }
    }
}
