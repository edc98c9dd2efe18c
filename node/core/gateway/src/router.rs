//! HTTP router: maps path and method to an endpoint or an adapter. No route of a service has code of its own.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;

use axum::body::Body;
use axum::extract::rejection::RawPathParamsRejection;
use axum::extract::{Extension, RawPathParams, Request};
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, on, put};
use base::limits::api::SetLimit;
use boot::secret::{ClusterSecret, OperatorToken};
use bytes::Bytes;
use config::{Config, IpNetwork, SettingError};
use entity::{Method, Service};
use runtime::client::Client;
use tokio::sync::watch;

use crate::adapter::AdapterRequest;
use crate::audit::AuditRecorder;
use crate::authentication::{Authenticator, NOTHING};
use crate::batcher::CommandBatcher;
use crate::connections::{ConnectionTracker, Responder};
use crate::cors::AllowedOrigins;
use crate::driver::OperationDriver;
use crate::endpoint::Endpoint;
use crate::job_runner::Worker;
use crate::keys::{KeyCache, ScopeDeclarations};
use crate::limiter::{KnownRoutes, RateLimiter, RequestClient, is_default};
use crate::metrics::Metrics;
use crate::middleware::{self, RequestArrival};
use crate::openapi::{self, OpenApiBuilder};
use crate::page::PageSpec;
use crate::part::{ConfiguredPart, Mount, OpenError};
use crate::ports::Ports;
use crate::prefix::{PrefixRewriter, is_application, move_routes, stable};
use crate::problem::{METHOD_NOT_ALLOWED, NOT_FOUND, respond};
use crate::route_table::RouteTable;
use crate::safety::{PlainNetworks, SafetySettings, is_local};
use crate::scheduler::Scheduler;
use crate::serve::{EndpointRoute, serve};
use crate::site::{self, Registration, Site};
use crate::{cookie, front};

/// The state that all requests share.
#[derive(Debug)]
pub struct Gateway {
    pub client: Client,
    pub authenticator: Authenticator,
    pub driver: OperationDriver,
    /// Longest body of a request that is read as a whole, in bytes.
    pub body_bytes_max: usize,
    /// Longest time from the head of a request to its response.
    pub request_timeout: Duration,
    /// Other sites whose pages are allowed.
    pub origins: AllowedOrigins,
    /// Name, rules and contact of the site.
    pub site: Site,
    /// Every route by its `operationId`.
    pub endpoints: BTreeMap<String, Arc<Endpoint>>,
    pub metrics: Metrics,
    pub(crate) limiter: RateLimiter,
    pub(crate) known_routes: KnownRoutes,
    pub(crate) scheduler: Arc<Scheduler>,
    pub(crate) trusted_proxies: Vec<IpNetwork>,
    pub(crate) plain_networks: PlainNetworks,
    pub(crate) stale_read_seconds: u64,
    pub(crate) recorder: Arc<AuditRecorder>,
    /// Bytes of replies to bulk requests that their clients have not read yet.
    pub(crate) spooled_reply_bytes: Arc<AtomicUsize>,
    /// Set when all parts are open, as the document is.
    declarations: OnceLock<ScopeDeclarations>,
    /// Built lazily, since it costs more than all the rest of the gateway's startup.
    openapi: OnceLock<BoxedLazy<Bytes>>,
}

type BoxedLazy<T> = LazyLock<T, Box<dyn FnOnce() -> T + Send>>;

/// The services and dependencies of a gateway.
pub struct GatewaySetup {
    pub services: Vec<Service>,
    /// Protocols and workers, in the order in which they are opened.
    pub parts: Vec<ConfiguredPart>,
    /// The rules of rate limits, until those of operators are known.
    pub limits: Vec<SetLimit>,
    pub client: Client,
    pub ports: Ports,
}

/// The result of [`Gateway::open`].
pub struct OpenedGateway {
    pub gateway: Arc<Gateway>,
    pub router: Responder,
    /// Holds pending counting commands; flush it at shutdown.
    pub batcher: CommandBatcher,
    /// The workers of the parts, for the pool.
    pub workers: Vec<Worker>,
    /// The values that the parts have provided.
    pub provided: axum::http::Extensions,
    /// The connections to the ports of parts; close them at shutdown.
    pub connections: ConnectionTracker,
}

impl Gateway {
    /// Opens the parts, and makes a router that serves them and the routes of the services.
    ///
    /// # Errors
    ///
    /// A setting of the site is refused, a part does not open, or a path is malformed or taken.
    pub fn open(
        mut setup: GatewaySetup,
        config: &Config,
        secret: &ClusterSecret,
    ) -> Result<OpenedGateway, OpenError> {
        let mut description = OpenApiBuilder::new();
        let channels = setup.services.iter_mut().flat_map(|it| it.channels.drain(..)).collect();
        let endpoints = endpoints_of(std::mem::take(&mut setup.services), &mut description);
        let gateway = Arc::new(Self::new(&setup, &endpoints, config, secret)?);
        let (figures, workers, routes, claims, host_claims, provided) = Default::default();
        let connections = ConnectionTracker::new(config);
        let mut node = Mount {
            config,
            secret,
            gateway: Arc::clone(&gateway),
            channels,
            description,
            figures,
            workers,
            fallback: |_, _| None,
            declarations: ScopeDeclarations::default(),
            routes,
            table: RouteTable::new(),
            route_error: None,
            claims,
            host_claims,
            provided,
            connections: connections.clone(),
            opened: watch::Sender::new(None),
        };
        for endpoint in &endpoints {
            add_endpoint(&mut node, endpoint.route.path, endpoint);
        }
        add_cookie(&mut node);
        site::add_page(&mut node);
        for ConfiguredPart(open) in setup.parts {
            open(&mut node)?;
        }
        add_document(&mut node);
        share_paths_of_protocols(&mut node, &endpoints);
        if let Some(error) = node.route_error.take() {
            return Err(error);
        }

        let prefixes = PrefixRewriter::new(&mut node.description);
        gateway.set_routes(&routes_of(&mut node.description, &endpoints), &prefixes)?;
        node.declarations.complete(&gateway.endpoints, &mut node.description);
        prefixes.describe(&mut node.description);
        gateway.declarations.get_or_init(|| node.declarations);
        let Mount { description, workers, fallback, routes, claims, host_claims, provided, .. } =
            node;
        let (site, claims) = (Arc::new(gateway.site.clone()), Arc::<[_]>::from(claims));
        let state = Arc::new((Arc::clone(&gateway), Arc::clone(&claims)));
        let not_found = async move |Extension(arrival): Extension<RequestArrival>,
                                    request: Request| {
            fallback(&request, &site)
                .unwrap_or_else(|| respond(&NOT_FOUND.because(NOTHING), arrival.trace))
        };
        let routes = routes.fallback(not_found).method_not_allowed_fallback(method_not_allowed);
        let app = routes.layer(from_fn_with_state(state, middleware::layer)).with_state(());
        let app =
            front::before((node.table, app), &gateway, host_claims, claims, &endpoints, prefixes);
        let release = gateway.client.node().registry().catalog().map(|it| it.release);
        let document =
            move || Bytes::from(openapi::document(&endpoints, description, release).to_string());
        gateway.openapi.get_or_init(|| LazyLock::new(Box::new(document)));
        node.opened.send_replace(Some(app.clone()));
        let batcher = gateway.driver.batcher.clone();
        Ok(OpenedGateway { gateway, router: app, batcher, workers, provided, connections })
    }

    /// The endpoint with this name of its route, or with this `operationId`.
    pub fn endpoint_named(&self, name: &str) -> Option<&Arc<Endpoint>> {
        self.endpoints.get(name).or_else(|| {
            let route = crate::generators::renamed_route(name)?;
            self.endpoints.values().find(|it| (it.route.method.name(), it.route.path) == route)
        })
    }

    /// The `OpenAPI` document, as JSON. The first call builds it inline: the threads for blocking work would starve on
    /// a busy node.
    pub fn openapi(&self) -> Bytes {
        LazyLock::force(self.openapi.get().expect("requests come when all parts are open")).clone()
    }

    pub fn keys(&self) -> &KeyCache {
        &self.authenticator.keys
    }

    pub(crate) fn declarations(&self) -> &ScopeDeclarations {
        self.declarations.get().expect("requests come when all parts are open")
    }

    fn new(
        setup: &GatewaySetup,
        endpoints: &[Arc<Endpoint>],
        config: &Config,
        secret: &ClusterSecret,
    ) -> Result<Self, SettingError> {
        let GatewaySetup { limits, client, ports, .. } = setup;
        let authenticator = Authenticator::new(client, OperatorToken::of(secret));
        let (mut site, mut limits) = (Site::read(config)?, limits.clone());
        if !authenticator.has_accounts {
            site.registration = Registration::Closed;
            // The default rules for log-ins would apply to the application's own routes at their paths.
            limits.retain(|it| it.routes.is_empty() || !is_default(it));
        }
        let SafetySettings { plain_networks, stale_read_seconds, .. } =
            SafetySettings::read(config)?;
        site.takes_plain_passwords = plain_networks.is_unbounded()
            && config.tls_cert_file.as_os_str().is_empty()
            && !is_local(config);
        let limiter = RateLimiter::new(client.clone(), ports.clone(), limits);
        let driver = OperationDriver::new(client, ports, config, secret);
        let metrics = Metrics::new(Arc::clone(client.node().counters()));
        metrics.add(limiter.metric());
        let (context, costs) = (client.router().peers().context().clone(), client.node().costs());
        let scheduler = Scheduler::new(context, Arc::clone(costs), ports.hashes_max);
        metrics.add(scheduler.waited.clone());
        metrics.add(scheduler.refused.clone());
        let named = |it: &Arc<Endpoint>| (openapi::operation_id(it, endpoints), Arc::clone(it));
        Ok(Self {
            client: client.clone(),
            authenticator,
            driver,
            body_bytes_max: config.body_bytes_max,
            request_timeout: config.request_timeout,
            origins: AllowedOrigins::new(&config.origins),
            site,
            endpoints: endpoints.iter().map(named).collect(),
            metrics,
            limiter,
            known_routes: KnownRoutes::default(),
            scheduler,
            trusted_proxies: config.trusted_proxies.clone(),
            plain_networks,
            stale_read_seconds,
            recorder: Arc::new(AuditRecorder::new(client.clone(), ports.clone())),
            spooled_reply_bytes: Arc::default(),
            declarations: OnceLock::new(),
            openapi: OnceLock::new(),
        })
    }
}

fn endpoints_of(
    mut services: Vec<Service>,
    description: &mut OpenApiBuilder,
) -> Vec<Arc<Endpoint>> {
    let are_built_in: Vec<_> = services.iter().map(|it| !is_application(it)).collect();
    let own_paths = move_routes(&mut services);
    let mut endpoints = Vec::new();
    for (service, is_built_in) in services.into_iter().zip(are_built_in) {
        for route in service.routes {
            let mut endpoint = Endpoint::new(route, is_built_in, &mut description.generator);
            endpoint.has_own_prefix = own_paths.contains(endpoint.route.path);
            endpoints.push(endpoint);
        }
    }
    crate::versions::assign(&mut endpoints);
    endpoints.into_iter().map(Arc::new).collect()
}

/// The `OpenAPI` document of the routes of services, with what `describe` adds. It needs no node, and opens no part.
pub fn document_of(
    services: Vec<Service>,
    describe: impl FnOnce(&mut OpenApiBuilder),
) -> serde_json::Value {
    let mut description = OpenApiBuilder::new();
    let endpoints = endpoints_of(services, &mut description);
    describe(&mut description);
    openapi::document(&endpoints, description, None)
}

fn add_cookie(node: &mut Mount<'_>) {
    let cookie = put(cookie::keep).delete(cookie::forget).with_state(Arc::clone(&node.gateway));
    node.route(cookie::PATH, cookie);
    cookie::describe(&mut node.description);
}

/// Serves the document under the prefix of the API too.
fn add_document(node: &mut Mount<'_>) {
    let page = PageSpec::json("ReadV2Document", "/v2/openapi.json", "Describes all routes.");
    if !node.description.has(page.path) {
        node.page(&page, async |request: AdapterRequest| {
            Ok(Response::new(Body::from(request.gateway.openapi())))
        });
    }
}

/// Serves a route under `/v1` too where a protocol has that path, since requests to it are not rewritten.
fn share_paths_of_protocols(node: &mut Mount<'_>, endpoints: &[Arc<Endpoint>]) {
    for endpoint in endpoints.iter().filter(|it| !it.has_own_prefix) {
        let path = stable(endpoint.route.path);
        if path != endpoint.route.path && node.description.mounted.contains(&*path) {
            add_endpoint(node, &path, endpoint);
        }
    }
}

/// The method and path of every route, such as `POST /v2/posts`.
fn routes_of(description: &mut OpenApiBuilder, endpoints: &[Arc<Endpoint>]) -> Vec<String> {
    let of_parts = description.operations().map(|(path, method, _)| format!("{method} {path}"));
    let of_services =
        endpoints.iter().map(|it| format!("{} {}", it.route.method.name(), it.route.path));
    of_parts.chain(of_services).collect()
}

pub(crate) fn filter(method: Method) -> MethodFilter {
    match method {
        Method::Get => MethodFilter::GET,
        Method::Post => MethodFilter::POST,
        Method::Put => MethodFilter::PUT,
        Method::Delete => MethodFilter::DELETE,
        Method::Patch => MethodFilter::PATCH,
    }
}

/// Serves an endpoint at a path, with and without a trailing slash.
fn add_endpoint(node: &mut Mount<'_>, path: &str, endpoint: &Arc<Endpoint>) {
    if let Err(why) = endpoint.check_sources() {
        node.route_error.get_or_insert(OpenError::RouteField(endpoint.route.path, why));
    }
    let served = serving(&node.gateway, endpoint);
    node.route(path, served);
    for path in [path.to_owned()].into_iter().chain((path != "/").then(|| format!("{path}/"))) {
        let (gateway, method) = (Arc::clone(&node.gateway), endpoint.route.method.name());
        let route = EndpointRoute { gateway, endpoint: Arc::clone(endpoint), path: path.clone() };
        node.table.add_method(&path, method, route);
    }
}

/// An endpoint as an axum handler, for `HEAD`, the header `Allow`, and conflicts with the routes of parts.
fn serving(gateway: &Arc<Gateway>, endpoint: &Arc<Endpoint>) -> MethodRouter {
    let method = filter(endpoint.route.method);
    let (gateway, endpoint) = (Arc::clone(gateway), Arc::clone(endpoint));
    let handler = move |Extension(arrival): Extension<RequestArrival>,
                        Extension(visitor): Extension<RequestClient>,
                        parts: Result<RawPathParams, RawPathParamsRejection>,
                        request: Request| async move {
        let parts = parts.ok().map(|parts| {
            parts.iter().map(|(name, text)| (name.to_owned(), text.to_owned())).collect()
        });
        serve(&gateway, &endpoint, arrival, visitor, parts, request).await
    };
    on(method, handler)
}

async fn method_not_allowed(
    Extension(arrival): Extension<RequestArrival>,
    request: Request,
) -> Response {
    let other = || METHOD_NOT_ALLOWED.because("Method not allowed: see the header Allow.");
    respond(&crate::cors::refusal(&request).unwrap_or_else(other), arrival.trace)
}
