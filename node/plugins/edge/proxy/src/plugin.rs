//! The proxy plugin: reads its settings, opens the edge cache, and serves the requests that match routes of upstreams.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use axum::http::Uri;
use axum::http::uri::{Authority, Scheme};
use config::{Config, Section, SettingError};
use edge::upstreams::api::SetUpstream;
use entity::Refusal;
use gateway::Plugin;
use gateway::certificates::HttpsHosts;
use gateway::part::{Mount, OpenError, Part};
use jwt::IssuerKeyCache;
use outbound::Egress;
use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::Deserialize;

use crate::backend::UpstreamContext;
use crate::edge_cache::{CacheLine, EdgeCache, metrics};
use crate::firewall::{Firewall, load_rules};
use crate::forward::{ReverseProxy, forward};
use crate::routes::{follow, host_name};
use crate::shared::{self, SharedCache, SharedCacheServer};
use crate::{tcp, traffic};

/// Adds the reverse proxy and the edge cache, and the command `upstreams`.
pub fn plugin() -> Plugin {
    Plugin::new("proxy")
        .services(files::services().chain(edge::services()))
        .part::<Proxy>()
        .command(
            "upstreams",
            "Shows upstreams, and puts applications behind the reverse proxy.",
            crate::cli::UpstreamsArgs::run,
        )
}

/// The route label of requests to upstreams in metrics.
const ROUTE: &str = "upstreams";

/// Caching reverse proxy. It provides the [`EdgeCache`], the [`Egress`] for requests to other hosts, and a place for
/// [`outbound::FunctionInvoker`].
pub struct Proxy {
    upstreams: Vec<SetUpstream>,
    settings: GatewaySection,
    tls: ClientConfig,
    rules: Option<Arc<crate::waf::WafRuleSet>>,
    server: Option<SharedCacheServer>,
}

impl Part for Proxy {
    const SECTIONS: &[Section] = &[SECTION, GATEWAY, shared::SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let settings: GatewaySection = GATEWAY.read(config)?;
        let (tls, rules) = (settings.trust()?, load_rules(&settings.waf_rules)?);
        let (upstreams, server) = (read(config)?, SharedCacheServer::read(config)?);
        Ok(Self { upstreams, settings, tls, rules, server })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let client = node.gateway.client.clone();
        let shared = self.server.map(|it| Arc::new(SharedCache::open(it, node.secret, &client)));
        let cache = Arc::new(EdgeCache::open(node.config, &client, shared)?);
        let egress = Egress { context: client.router().peers().context().clone(), tls: self.tls };
        let common = UpstreamContext::new(client.clone(), &node.gateway.metrics, &egress);
        let (issuers, firewall) =
            (IssuerKeyCache::new(egress.client(None)), Firewall::new(self.rules, node));
        node.provide(common.functions.clone());
        node.provide(egress);
        let proxy =
            ReverseProxy::new(common, Arc::clone(&cache), issuers, firewall, self.upstreams);
        let proxy = Arc::new(proxy);
        for (name, address) in self.settings.tcp {
            tcp::listen(node, &proxy, name, address)?;
        }
        node.scope_form(crate::access::FORM);
        node.claim_hosts(ROUTE, ReverseProxy::takes, &proxy, forward);
        traffic::show_servers(node, &proxy);
        let (limited, secured) = (Arc::downgrade(&proxy), Arc::clone(&proxy));
        node.gateway.limit_foreign_paths(move || {
            let backends = limited.upgrade().map_or_default(|it| it.all_backends());
            let routes = backends.values().flat_map(|it| &it.upstream.routes);
            routes.map(|it| it.prefix().to_owned()).collect()
        });
        node.provide(HttpsHosts(Arc::new(move || {
            let backends = secured.all_backends();
            let routes = backends.values().flat_map(|it| &it.upstream.routes);
            routes.filter(|it| it.https).map(|it| it.host.clone()).collect()
        })));
        client.supervisor().keep("proxy.upstreams", move || follow(Arc::clone(&proxy)));

        let (scraped, shown) = (Arc::clone(&cache), Arc::clone(&cache));
        node.gateway
            .metrics
            .add_source(move || metrics(&scraped.counts(), scraped.shared_counts()));
        let about = "The edge cache of the node that says so.";
        node.figures("cache", about, move || CacheLine::of(&shown.counts(), shown.shared_counts()));
        node.provide(cache);
        Ok(())
    }
}

pub(crate) const SECTION: Section = Section::list("upstreams");

/// Most upstreams.
const UPSTREAMS_MAX: usize = 1_000;

/// The section of the other settings.
pub(crate) const GATEWAY: Section = Section::table("gateway");

/// The section `[gateway]`; `config/roost.toml` explains it.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct GatewaySection {
    root_cert_file: PathBuf,
    pub(crate) waf_rules: PathBuf,
    pub(crate) tcp: BTreeMap<String, SocketAddr>,
}

impl GatewaySection {
    /// TLS for connections to other hosts.
    fn trust(&self) -> Result<ClientConfig, SettingError> {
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
struct ShorthandUpstream {
    host: String,
    url: String,
}

/// Reads the tables of the configuration.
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
    let ShorthandUpstream { host, url } = parse(table)?;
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
