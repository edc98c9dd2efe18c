//! Settings of the channels: the section `[notifications]` of the configuration.

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::path::Path;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use serde::de::value::{Error, MapDeserializer};
use serde::{Deserialize, Serialize};

/// Most bytes of a file with a key or certificates.
const FILE_BYTES_MAX: usize = 1 << 20;

/// What an operator may set. Secrets are in files, so that none is here. Empty: not set.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// Where people find the site, for links: `https://example.com`.
    pub public_url: String,
    /// Networks with private or otherwise special addresses that Web Push endpoints may be in, with commas between.
    pub allowed_networks: String,
    /// Certificates of authorities to trust besides the public ones, as PEM.
    pub root_cert_file: String,
    /// The private key of Web Push, as PEM. Without it, the key follows from the cluster secret.
    pub web_push_key_file: String,
    /// Where APNs is.
    pub apns_url: String,
    /// The key of an Apple developer account: `AuthKey_….p8`.
    pub apns_key_file: String,
    /// The id of this key.
    pub apns_key_id: String,
    /// The team that it belongs to.
    pub apns_team_id: String,
    /// Where FCM is.
    pub fcm_url: String,
    /// The key of a Google service account, as JSON.
    pub fcm_key_file: String,
    /// The SMTP server that takes mails: `smtps://host:465` with TLS, or `smtp://host:587` with STARTTLS.
    pub mail_relay: String,
    /// The user name for it.
    pub mail_user: String,
    /// The password for it.
    pub mail_password_file: String,
    /// The sender of mails: `Name <address>`.
    pub mail_from: String,
    /// The webhook that takes text messages.
    pub sms_url: String,
    /// The secret that signs its requests: `whsec_…`.
    pub sms_secret_file: String,
}

/// Why a setting is refused. It tells no secret.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SettingError {
    /// Which one; empty if it is all of them.
    name: &'static str,
    why: String,
}

impl Default for Settings {
    fn default() -> Self {
        let none = String::new;
        Self {
            public_url: none(),
            allowed_networks: none(),
            root_cert_file: none(),
            web_push_key_file: none(),
            apns_url: "https://api.push.apple.com".to_owned(),
            apns_key_file: none(),
            apns_key_id: none(),
            apns_team_id: none(),
            fcm_url: "https://fcm.googleapis.com".to_owned(),
            fcm_key_file: none(),
            mail_relay: none(),
            mail_user: none(),
            mail_password_file: none(),
            mail_from: none(),
            sms_url: none(),
            sms_secret_file: none(),
        }
    }
}

impl Settings {
    /// Reads what the configuration says, by name.
    ///
    /// # Errors
    ///
    /// [`SettingError`] when there is no setting of a name.
    pub fn read(told: &BTreeMap<String, String>) -> Result<Self, SettingError> {
        let told = told.iter().map(|(name, text)| (name.as_str(), text.as_str()));
        let read = Self::deserialize(MapDeserializer::<_, Error>::new(told));
        read.map_err(|error| SettingError::new("", error))
    }
}

impl SettingError {
    pub(crate) fn new(name: &'static str, why: impl fmt::Display) -> Self {
        Self { name, why: why.to_string() }
    }
}

impl fmt::Display for SettingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, why } = self;
        let separator = if name.is_empty() { "" } else { ": " };
        write!(f, "notifications: {name}{separator}{why}")
    }
}

impl std::error::Error for SettingError {}

/// A setting that a channel needs.
pub(crate) fn needed<'a>(name: &'static str, text: &'a str) -> Result<&'a str, SettingError> {
    if text.is_empty() {
        return Err(SettingError::new(name, "missing; the channel needs it"));
    }
    Ok(text)
}

/// Reads the file that a setting names.
pub(crate) fn read_file(name: &'static str, path: &str) -> Result<Vec<u8>, SettingError> {
    let read = fs::read(Path::new(needed(name, path)?));
    let bytes = read.map_err(|error| SettingError::new(name, format!("{path}: {error}")))?;
    if bytes.len() > FILE_BYTES_MAX {
        return Err(SettingError::new(name, format!("{path}: more than {FILE_BYTES_MAX} bytes")));
    }
    Ok(bytes)
}

/// Reads a secret that is a line of text.
pub(crate) fn read_line(name: &'static str, path: &str) -> Result<String, SettingError> {
    let text = String::from_utf8(read_file(name, path)?);
    let text =
        text.map_err(|_malformed| SettingError::new(name, format!("{path}: expected text")))?;
    Ok(text.trim().to_owned())
}

/// Reads a private key, PKCS#8 as PEM.
pub(crate) fn read_key(
    name: &'static str,
    path: &str,
) -> Result<PrivatePkcs8KeyDer<'static>, SettingError> {
    let pem = read_file(name, path)?;
    let expected = |_| SettingError::new(name, format!("{path}: expected a PKCS#8 key as PEM"));
    PrivatePkcs8KeyDer::from_pem_slice(&pem).map_err(expected)
}

/// Reads the certificates of authorities; none if no file is named.
pub(crate) fn read_roots(path: &str) -> Result<Vec<CertificateDer<'static>>, SettingError> {
    const NAME: &str = "root_cert_file";
    if path.is_empty() {
        return Ok(Vec::new());
    }
    let pem = read_file(NAME, path)?;
    let expected = |_| SettingError::new(NAME, format!("{path}: expected certificates as PEM"));
    let found: Vec<_> =
        CertificateDer::pem_slice_iter(&pem).collect::<Result<_, _>>().map_err(expected)?;
    if found.is_empty() {
        return Err(SettingError::new(NAME, format!("{path}: no certificate in it")));
    }
    Ok(found)
}
