//! Settings: the section `[acme]`, and the tables `[[certificates]]`. `config/roost.toml` explains them.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::error::Error;
use std::net::SocketAddr;
use std::path::PathBuf;

use config::{Config, Section, SettingError};
use edge::certificates::api::OrderDetails;
use gateway::plain_port::{HTTP_PORT, HTTPS_PORT};
use gateway::plugin::DevClusterSetup;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use serde::Deserialize;
use serde_json::Value;

use crate::leaf::LeafCertificate;

pub(crate) const ACME: Section = Section::table("acme");

pub(crate) const CERTIFICATES: Section = Section::list("certificates");

/// The value of a setting that follows from `listen`.
const AUTO: &str = "auto";

const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";

pub(crate) type AcmeError = Box<dyn Error + Send + Sync>;

/// The section `[acme]`.
#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AcmeSettings {
    pub(crate) directory: String,
    /// Whether the operator has named no authority.
    #[serde(skip)]
    is_default: bool,
    pub(crate) contact: String,
    http_listen: String,
    /// Whether the plain port serves routes without `https`. By default it does unless there is a `tls_cert_file`.
    plain_routes: Option<bool>,
    pub(crate) dns_hook: String,
}

/// A certificate of the operator.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OperatorCertificateFiles {
    pub(crate) cert_file: PathBuf,
    pub(crate) key_file: PathBuf,
}

impl Default for AcmeSettings {
    fn default() -> Self {
        let (is_default, contact, dns_hook) = Default::default();
        Self {
            directory: AUTO.into(),
            is_default,
            contact,
            http_listen: AUTO.into(),
            plain_routes: None,
            dns_hook,
        }
    }
}

impl AcmeSettings {
    /// Reads the section, and resolves `directory`.
    pub(crate) fn read(config: &Config) -> Result<Self, SettingError> {
        let mut settings: Self = ACME.read(config)?;
        settings.is_default = settings.directory == AUTO;
        if settings.is_default {
            settings.directory = String::from(if is_public(config) { LETS_ENCRYPT } else { "" });
        }
        if !settings.directory.is_empty() && !settings.directory.starts_with("https://") {
            return Err(ACME.refuse("directory: expected a URL that begins with https://"));
        }
        if !["", AUTO].contains(&&*settings.http_listen) && settings.named_address().is_none() {
            return Err(ACME.refuse("http_listen: expected an address such as 0.0.0.0:80"));
        }
        Ok(settings)
    }

    /// Whether a host may be sent to the authority. An older order has not accepted the terms of the default one.
    pub(crate) fn has_authority(&self, host: &str, details: &OrderDetails) -> bool {
        !self.directory.is_empty() && (!self.is_default || details.owners.contains_key(host))
    }

    /// Whether the plain port also redirects the routes without `https`.
    pub(crate) fn redirects_all(&self, config: &Config) -> bool {
        !self.plain_routes.unwrap_or(config.tls_cert_file.as_os_str().is_empty())
    }

    /// The address for plain HTTP, if the operator has named one.
    pub(crate) fn named_address(&self) -> Option<SocketAddr> {
        self.http_listen.parse().ok()
    }

    /// The default address for plain HTTP. The program that renews a `tls_cert_file` may need that port itself.
    pub(crate) fn default_address(&self, config: &Config) -> Option<SocketAddr> {
        (self.http_listen == AUTO
            && is_public(config)
            && config.tls_cert_file.as_os_str().is_empty())
        .then(|| SocketAddr::new(config.listen.ip(), HTTP_PORT))
    }
}

impl OperatorCertificateFiles {
    /// Reads the tables, and checks their files.
    pub(crate) fn read(config: &Config) -> Result<Vec<Self>, SettingError> {
        let mut all = Vec::new();
        for table in CERTIFICATES.tables(config) {
            let refuse = |why: AcmeError| CERTIFICATES.refuse_table(table, format_args!("{why}."));
            let files = Self::deserialize(table.clone()).map_err(|it| refuse(it.into()))?;
            if files.load().map_err(refuse)?.0.names.is_empty() {
                return Err(refuse("the certificate has no DNS name".into()));
            }
            all.push(files);
        }
        Ok(all)
    }

    pub(crate) fn load(&self) -> Result<(LeafCertificate, CertifiedKey), AcmeError> {
        let chain = CertificateDer::pem_file_iter(&self.cert_file).and_then(Iterator::collect);
        let chain: Vec<CertificateDer<'static>> = chain.map_err(|it| format!("cert_file: {it}"))?;
        let leaf = LeafCertificate::of(&chain).ok_or("cert_file: no valid certificate in it")?;
        let key =
            PrivateKeyDer::from_pem_file(&self.key_file).map_err(|it| format!("key_file: {it}"))?;
        Ok((leaf, CertifiedKey::from_der(chain, key, &default_provider())?))
    }
}

/// Whether a public authority could validate this node.
fn is_public(config: &Config) -> bool {
    config.listen.port() == HTTPS_PORT && !config.listen.ip().is_loopback()
}

/// A development cluster has no default authority, and only its first node gets a named plain port.
pub(crate) fn prepare_dev(cluster: &mut DevClusterSetup<'_>) -> Result<(), SettingError> {
    let settings: AcmeSettings = ACME.read(cluster.config)?;
    // The self-signed certificate that the nodes get does not count as a `tls_cert_file` of the operator.
    let plain_routes = !settings.redirects_all(cluster.config);
    let AcmeSettings { directory, contact, http_listen, dns_hook, .. } = settings;
    let named = |it: String| if it == AUTO { String::new() } else { it };
    let [directory, contact, mut http_listen, dns_hook] =
        [named(directory), contact, named(http_listen), dns_hook].map(Value::String);
    for variables in &mut cluster.variables {
        let value = format!(
            "{{directory = {directory}, contact = {contact}, http_listen = {http_listen}, plain_routes = {plain_routes}, dns_hook = {dns_hook}}}"
        );
        variables.push(["ROOST_ACME".to_owned(), value]);
        http_listen = "".into();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use edge::certificates::api::CertificateOwner;

    use super::*;

    #[test]
    fn a_certificate_file_redirects_all_routes_unless_the_setting_is_given() {
        for (file, plain_routes, expected) in [
            ("", None, false),
            ("", Some(false), true),
            ("a.pem", None, true),
            ("a.pem", Some(true), false),
        ] {
            let config = Config { tls_cert_file: file.into(), ..Config::default() };
            let settings = AcmeSettings { plain_routes, ..AcmeSettings::default() };
            assert_eq!(settings.redirects_all(&config), expected);
        }
    }

    #[test]
    fn only_a_public_node_on_port_443_has_a_default_authority() {
        for (listen, directory, plain) in [
            ("0.0.0.0:443", LETS_ENCRYPT, "0.0.0.0:80"),
            ("127.0.0.1:443", "", ""),
            ("0.0.0.0:8080", "", ""),
        ] {
            let config = &Config { listen: listen.parse().unwrap(), ..Config::default() };
            let settings = AcmeSettings::read(config).unwrap();
            assert_eq!(settings.directory, directory);
            assert_eq!(settings.default_address(config), plain.parse().ok());
            let owners = [("new.example".to_owned(), CertificateOwner::Route)].into();
            let details = OrderDetails { owners, answers: Vec::new() };
            assert_eq!(settings.has_authority("new.example", &details), !directory.is_empty());
            assert!(!settings.has_authority("released.example", &details));

            let mut dev = DevClusterSetup {
                config,
                data: &config.data,
                variables: vec![vec![]],
                hints: vec![],
            };
            prepare_dev(&mut dev).unwrap();
            let expected = r#"{directory = "", contact = "", http_listen = "", plain_routes = true, dns_hook = ""}"#;
            assert_eq!(dev.variables[0][0], ["ROOST_ACME", expected]);
        }
    }
}
