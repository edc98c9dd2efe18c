//! Settings: the section `[gateway]`, and the tables `[[upstreams]]`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use axum::http::Uri;
use axum::http::uri::{Authority, Scheme};
use config::{Config, Section, SettingError};
use edge::upstreams::api::SetUpstream;
use entity::Refusal;
use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::Deserialize;

use crate::routes::host_name;

/// Where they are in the configuration.
pub(crate) const SECTION: Section = Section::list("upstreams");

/// Most upstreams.
const UPSTREAMS_MAX: usize = 1_000;

/// Where the other settings are.
pub(crate) const GATEWAY: Section = Section::table("gateway");

/// The section `[gateway]`; `config/roost.toml` explains it.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Settings {
    root_cert_file: PathBuf,
    pub(crate) waf_rules: PathBuf,
    pub(crate) tcp: BTreeMap<String, SocketAddr>,
}

impl Settings {
    /// TLS for connections to other hosts.
    pub(crate) fn trust(&self) -> Result<ClientConfig, SettingError> {
        let file = &self.root_cert_file;
        let refuse = |why: &dyn std::fmt::Display| {
            GATEWAY.refuse(format_args!("root_cert_file: {}: {why}", file.display()))
        };
        let mut roots = Vec::new();
        if !file.as_os_str().is_empty() {
            let found = CertificateDer::pem_file_iter(file).and_then(Iterator::collect);
            roots = found.map_err(|error| refuse(&error))?;
            if roots.is_empty() {
                return Err(refuse(&"no certificate in it"));
            }
        }
        boot::trust::trusting(&roots).map_err(|error| refuse(&error))
    }
}

/// A table `[[upstreams]]` without a `name`: one server behind the edge cache.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    host: String,
    url: String,
}

/// Reads the tables of the configuration.
///
/// # Errors
///
/// [`SettingError`] for a table that is no upstream.
pub fn read(config: &Config) -> Result<Vec<SetUpstream>, SettingError> {
    let mut found = Vec::<SetUpstream>::new();
    for table in SECTION.tables(config) {
        let wrong = |why: &str| SECTION.refuse_table(table, why.to_owned());
        let upstream = if table.contains_key("name") { whole(table) } else { shorthand(table) };
        let upstream = upstream.map_err(|why| wrong(&why))?;
        let collides = |other: &SetUpstream| {
            other.routes.iter().any(|it| upstream.routes.iter().any(|own| own.collides(it)))
        };
        if found.iter().any(|it| it.name == upstream.name || collides(it)) {
            return Err(wrong("There is another upstream with this name, or for this host."));
        }
        if found.len() == UPSTREAMS_MAX {
            return Err(wrong(&format!("There are more than {UPSTREAMS_MAX} upstreams.")));
        }
        found.push(upstream);
    }
    Ok(found)
}

/// Reads a table with the fields of the API.
fn whole(table: &toml::Table) -> Result<SetUpstream, String> {
    let upstream: SetUpstream = parse(table)?;
    upstream.check().map_err(|it| it.problem().detail)?;
    if upstream.release.canary.is_some() {
        return Err("A canary in the settings could not be rolled back; set it by the API.".into());
    }
    Ok(upstream)
}

fn shorthand(table: &toml::Table) -> Result<SetUpstream, String> {
    let Written { host, url } = parse(table)?;
    let url = origin(&url).ok_or("`url` is a scheme and a host: \"http://10.0.0.7:9000\".")?;
    if host.is_empty() || !host.parse().is_ok_and(|it: Authority| it.host() == host) {
        return Err("`host` is a name without a port: \"img.example.com\".".into());
    }
    Ok(cached_server(&host_name(&host), &url))
}

fn cached_server(host: &str, url: &str) -> SetUpstream {
    let mut upstream = SetUpstream::new(host, host, url);
    (upstream.routes[0].is_cached, upstream.rewrites_host) = (true, true);
    (upstream.breaker.failures, upstream.retries, upstream.requests_max) = (0, 0, u32::MAX);
    upstream
}

fn parse<T: serde::de::DeserializeOwned>(table: &toml::Table) -> Result<T, String> {
    // By way of JSON, as the API takes it: the value of a field rule is JSON.
    serde_json::to_value(table)
        .and_then(serde_json::from_value)
        .map_err(|error| format!("{error}."))
}

fn origin(url: &str) -> Option<String> {
    let parts = url.parse::<Uri>().ok()?.into_parts();
    let scheme = parts.scheme.filter(|it| [Scheme::HTTP, Scheme::HTTPS].contains(it))?;
    let authority = parts.authority.filter(|it| !it.as_str().contains('@'))?;
    let is_root = parts.path_and_query.is_none_or(|it| it.as_str() == "/");
    is_root.then(|| format!("{scheme}://{authority}"))
}
