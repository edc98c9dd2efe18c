//! The part: opens the edge cache, and serves the requests to the hosts of upstreams through it.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::HeaderValue;
use axum::http::header::HeaderName;
use axum::response::Response;
use config::{Config, Section, SettingError};
use entity::route::Access;
use entity::{Problem, ProblemClass};
use gateway::adapter::AdapterRequest;
use gateway::door::Credentials;
use gateway::part::{Mount, OpenError, Part};
use http_cache::OriginError;

use crate::edge_cache::EdgeCache;
use crate::figures::{CacheLine, metrics};
use crate::shared::{self, Server, SharedCache};
use crate::upstreams::{SECTION, Upstreams};

/// What metrics call requests to upstreams.
const ROUTE: &str = "upstreams";

/// Names the networks that have forwarded a request (RFC 8586).
const CDN_LOOP: HeaderName = HeaderName::from_static("cdn-loop");

/// How this one is called there.
const LOOP_NAME: &str = "roost";

/// How often a request may pass clusters of roost. One that comes back more often is in a loop.
const PASSES_MAX: usize = 4;

/// The upstream cannot be reached.
const UPSTREAM_UNREACHABLE: ProblemClass =
    ProblemClass { status: 502, code: "upstream_unreachable" };
/// The upstream does not respond in time.
const UPSTREAM_TIMEOUT: ProblemClass = ProblemClass { status: 504, code: "upstream_timeout" };
/// The upstream leads back to this cluster.
const UPSTREAM_LOOP: ProblemClass = ProblemClass { status: 508, code: "upstream_loop" };

/// Caching reverse proxy. It provides the [`EdgeCache`].
#[derive(Debug)]
pub struct Proxy {
    upstreams: Upstreams,
    /// That of the shared cache.
    server: Option<Server>,
}

impl Part for Proxy {
    const SECTIONS: &[Section] = &[SECTION, shared::SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        Ok(Self { upstreams: Upstreams::read(config)?, server: Server::read(config)? })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let has_upstreams = !self.upstreams.is_empty();
        let client = &node.gateway.client;
        let shared = self.server.map(|it| Arc::new(SharedCache::open(it, node.secret, client)));
        let cache = Arc::new(EdgeCache::open(node.config, client, self.upstreams, shared)?);
        if has_upstreams {
            node.claim_hosts(ROUTE, EdgeCache::is_upstream, &cache, forward);
        }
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

async fn forward(
    cache: Arc<EdgeCache>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let _pass = request.enter(Access::Anyone, Credentials::Public(&request.head.headers)).await?;
    let (peer, mut request) = (request.peer, Request::from_parts(request.head, body));
    let passes = request.headers().get_all(CDN_LOOP).iter().filter(|it| *it == LOOP_NAME).count();
    if passes >= PASSES_MAX {
        return Err(UPSTREAM_LOOP.because("The URL of this upstream leads back to this host."));
    }
    request.headers_mut().append(CDN_LOOP, HeaderValue::from_static(LOOP_NAME));
    cache.forward(request, &peer).await.map_err(|error| match error {
        OriginError::Unreachable(why) => {
            tracing::warn!(host = peer.host, why, "upstream unreachable");
            UPSTREAM_UNREACHABLE
                .because("The server behind this host cannot be reached. Try again later.")
        }
        OriginError::Late => {
            tracing::warn!(host = peer.host, "upstream timeout");
            UPSTREAM_TIMEOUT
                .because("The server behind this host does not respond. Try again later.")
        }
    })
}
