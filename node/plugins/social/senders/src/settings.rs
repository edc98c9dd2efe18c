//! Settings of the channels: the section `[notifications]` of the configuration.

use rustls::ClientConfig;
use std::fmt;
use std::fs;
use std::path::Path;

use config::{Section, SettingError};
use hyper::Uri;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use serde::{Deserialize, Serialize};

pub const SECTION: Section = Section::table("notifications");

/// Most bytes of a file with a key or certificates.
const FILE_BYTES_MAX: usize = 1 << 20;

/// The settings of the channels. Secrets are in files, never here. An empty value is unset.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct SenderSettings {
    /// Public URL of the site, for links: `https://example.com`.
    pub public_url: String,
    /// Networks with private or otherwise special addresses that Web Push endpoints may be in, with commas between.
    pub allowed_networks: String,
    /// Certificates of authorities to trust besides the public ones, as PEM.
    pub root_cert_file: String,
    /// The private key of Web Push, as PEM. Without it, the key follows from the cluster secret.
    pub web_push_key_file: String,
    /// File with the secret that the key of Web Push is derived from, instead of the cluster secret.
    pub web_push_secret_file: String,
    pub apns_url: String,
    /// The key of an Apple developer account: `AuthKey_….p8`.
    pub apns_key_file: String,
    pub apns_key_id: String,
    /// The id of the Apple team that the key belongs to.
    pub apns_team_id: String,
    pub fcm_url: String,
    /// The key of a Google service account, as JSON.
    pub fcm_key_file: String,
    /// The SMTP server that takes mails: `smtps://host:465` with TLS, `smtp://host:587` with STARTTLS, or
    /// `smtp+insecure://host:25` with neither.
    pub mail_relay: String,
    /// The user name at the mail relay.
    pub mail_user: String,
    pub mail_password_file: String,
    /// The token endpoint of OAuth 2.0, if the relay wants an access token in place of a password.
    pub mail_oauth_token_url: String,
    /// The client id at the token endpoint.
    pub mail_oauth_client_id: String,
    pub mail_oauth_client_secret_file: String,
    /// A refresh token. Without one the grant is `client_credentials`.
    pub mail_oauth_refresh_token_file: String,
    /// The scope of the access token.
    pub mail_oauth_scope: String,
    /// Most connections of a node to the relay: 1 to 100.
    pub mail_connections_max: u32,
    /// The sender of mails: `Name <address>`.
    pub mail_from: String,
    /// The webhook that takes text messages.
    pub sms_url: String,
    /// The secret that signs its requests: `whsec_…`.
    pub sms_secret_file: String,
}

impl Default for SenderSettings {
    fn default() -> Self {
        let none = String::new;
        Self {
            public_url: none(),
            allowed_networks: none(),
            root_cert_file: none(),
            web_push_key_file: none(),
            web_push_secret_file: none(),
            apns_url: "https://api.push.apple.com".to_owned(),
            apns_key_file: none(),
            apns_key_id: none(),
            apns_team_id: none(),
            fcm_url: "https://fcm.googleapis.com".to_owned(),
            fcm_key_file: none(),
            mail_relay: none(),
            mail_user: none(),
            mail_password_file: none(),
            mail_oauth_token_url: none(),
            mail_oauth_client_id: none(),
            mail_oauth_client_secret_file: none(),
            mail_oauth_refresh_token_file: none(),
            mail_oauth_scope: none(),
            mail_connections_max: 10,
            mail_from: none(),
            sms_url: none(),
            sms_secret_file: none(),
        }
    }
}

pub(crate) fn refuse(name: &'static str, why: impl fmt::Display) -> SettingError {
    SECTION.refuse(format_args!("{name}: {why}"))
}

/// A setting that a channel needs.
pub(crate) fn needed<'a>(name: &'static str, text: &'a str) -> Result<&'a str, SettingError> {
    if text.is_empty() {
        return Err(refuse(name, "missing; the channel needs it"));
    }
    Ok(text)
}

/// Checks the URL that links begin with, and returns it without a slash at its end; empty if it is not set.
pub(crate) fn read_public_url(text: &str) -> Result<String, SettingError> {
    let is_site = |url: Uri| {
        let is_server = url.authority().is_some_and(|it| {
            let has_port = it.as_str() != it.host();
            !it.host().is_empty() && (!has_port || it.port_u16().is_some())
        });
        is_server && matches!(url.scheme_str(), Some("http" | "https"))
    };
    if text.is_empty() || (!text.contains(['@', '?', '#']) && text.parse().is_ok_and(is_site)) {
        return Ok(text.trim_end_matches('/').to_owned());
    }
    Err(refuse(
        "public_url",
        "expected a URL such as https://example.com, without user, query or fragment",
    ))
}

/// Reads the file that a setting names.
pub(crate) fn read_file(name: &'static str, path: &str) -> Result<Vec<u8>, SettingError> {
    let read = fs::read(Path::new(needed(name, path)?));
    let bytes = read.map_err(|error| refuse(name, format!("{path}: {error}")))?;
    if bytes.len() > FILE_BYTES_MAX {
        return Err(refuse(name, format!("{path}: more than {FILE_BYTES_MAX} bytes")));
    }
    Ok(bytes)
}

/// Reads a secret that is a line of text.
pub(crate) fn read_line(name: &'static str, path: &str) -> Result<String, SettingError> {
    let text = String::from_utf8(read_file(name, path)?);
    let text = text.map_err(|_malformed| refuse(name, format!("{path}: expected text")))?;
    Ok(text.trim().to_owned())
}

/// Reads a private key, PKCS#8 as PEM.
pub(crate) fn read_key(
    name: &'static str,
    path: &str,
) -> Result<PrivatePkcs8KeyDer<'static>, SettingError> {
    let pem = read_file(name, path)?;
    let expected = |_| refuse(name, format!("{path}: expected a PKCS#8 key as PEM"));
    PrivatePkcs8KeyDer::from_pem_slice(&pem).map_err(expected)
}

/// TLS that trusts these authorities besides the public ones.
pub(crate) fn trusting(roots: &[CertificateDer<'static>]) -> Result<ClientConfig, SettingError> {
    boot::trust::trusting(roots).map_err(|error| refuse("root_cert_file", error))
}

/// Reads the certificates of authorities; none if no file is named.
pub(crate) fn read_roots(path: &str) -> Result<Vec<CertificateDer<'static>>, SettingError> {
    const NAME: &str = "root_cert_file";
    if path.is_empty() {
        return Ok(Vec::new());
    }
    let pem = read_file(NAME, path)?;
    let expected = |_| refuse(NAME, format!("{path}: expected certificates as PEM"));
    let found: Vec<_> =
        CertificateDer::pem_slice_iter(&pem).collect::<Result<_, _>>().map_err(expected)?;
    if found.is_empty() {
        return Err(refuse(NAME, format!("{path}: no certificate in it")));
    }
    Ok(found)
}
