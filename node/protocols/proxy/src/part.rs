//! The part: opens the edge cache, and serves the requests that routes of upstreams take.

use std::sync::Arc;

use config::{Config, Section, SettingError};
use gateway::part::{Mount, OpenError, Part};
use upstreams::upstreams::api::SetUpstream;

use crate::backend::Node;
use crate::edge_cache::EdgeCache;
use crate::figures::{CacheLine, metrics};
use crate::follower::follow;
use crate::forward::{ReverseProxy, forward};
use crate::shared::{self, Server, SharedCache};
use crate::{settings, traffic};

/// What metrics call requests to upstreams.
const ROUTE: &str = "upstreams";

/// Caching reverse proxy. It provides the [`EdgeCache`].
#[derive(Debug)]
pub struct Proxy {
    upstreams: Vec<SetUpstream>,
    /// That of the shared cache.
    server: Option<Server>,
}

impl Part for Proxy {
    const SECTIONS: &[Section] = &[settings::SECTION, shared::SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        Ok(Self { upstreams: settings::read(config)?, server: Server::read(config)? })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let client = node.gateway.client.clone();
        let shared = self.server.map(|it| Arc::new(SharedCache::open(it, node.secret, &client)));
        let cache = Arc::new(EdgeCache::open(node.config, &client, shared)?);
        let common = Node::new(client.clone(), &node.gateway.metrics);
        let proxy = Arc::new(ReverseProxy::new(common, Arc::clone(&cache), self.upstreams));
        node.claim_hosts(ROUTE, ReverseProxy::takes, &proxy, forward);
        traffic::show_servers(node, &proxy);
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
