//! The part: opens the edge cache, and serves the requests that routes of upstreams take.

use std::sync::Arc;

use config::{Config, Section, SettingError};
use edge::upstreams::api::SetUpstream;
use gateway::certificates::HttpsHosts;
use gateway::part::{Mount, OpenError, Part};
use jwt::Issuers;
use outbound::Egress;
use rustls::ClientConfig;

use crate::backend::UpstreamContext;
use crate::edge_cache::EdgeCache;
use crate::figures::{CacheLine, metrics};
use crate::firewall::{Firewall, load_rules};
use crate::follower::follow;
use crate::forward::{ReverseProxy, forward};
use crate::settings::{self, GATEWAY, Settings};
use crate::shared::{self, SharedCache, SharedCacheServer};
use crate::{tcp, traffic};

/// What metrics call requests to upstreams.
const ROUTE: &str = "upstreams";

/// Caching reverse proxy. It provides the [`EdgeCache`], the [`Egress`] for requests to other hosts, and a place for
/// [`Functions`](outbound::Functions).
pub struct Proxy {
    upstreams: Vec<SetUpstream>,
    settings: Settings,
    tls: ClientConfig,
    rules: Option<Arc<crate::waf::Rules>>,
    /// That of the shared cache.
    server: Option<SharedCacheServer>,
}

impl Part for Proxy {
    const SECTIONS: &[Section] = &[settings::SECTION, GATEWAY, shared::SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let settings: Settings = GATEWAY.read(config)?;
        let (tls, rules) = (settings.trust()?, load_rules(&settings.waf_rules)?);
        let (upstreams, server) = (settings::read(config)?, SharedCacheServer::read(config)?);
        Ok(Self { upstreams, settings, tls, rules, server })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let client = node.gateway.client.clone();
        let shared = self.server.map(|it| Arc::new(SharedCache::open(it, node.secret, &client)));
        let cache = Arc::new(EdgeCache::open(node.config, &client, shared)?);
        let egress = Egress { context: client.router().peers().context().clone(), tls: self.tls };
        let common = UpstreamContext::new(client.clone(), &node.gateway.metrics, &egress);
        let (issuers, firewall) =
            (Issuers::new(egress.client(None)), Firewall::new(self.rules, node));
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
