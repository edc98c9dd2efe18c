//! HTTP router: maps path and method to an endpoint or an adapter. No route of a service has code of its own.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::{Extension, Request};
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, on, put};
use base::limits::api::SetLimit;
use base::limits::defaults::defaults;
use boot::secret::{OperatorToken, Secret};
use bytes::Bytes;
use config::{Config, Network, SettingError};
use entity::{Method, Service};
use job_runner::Worker;
use runtime::client::Client;
use tokio::sync::watch;

use crate::audit::Recorder;
use crate::authentication::{Authenticator, NOTHING};
use crate::batcher::CommandBatcher;
use crate::connections::ConnectionTracker;
use crate::cookie;
use crate::cors::Origins;
use crate::driver::Driver;
use crate::endpoint::Endpoint;
use crate::keys::{Declarations, KeyCache};
use crate::limiter::{Alias, KnownRoutes, Limiter};
use crate::metrics::Metrics;
use crate::middleware::{self, Arrival};
use crate::openapi::{self, Description};
use crate::part::{Configured, Mount, OpenError};
use crate::ports::Ports;
use crate::problem::{METHOD_NOT_ALLOWED, NOT_FOUND, respond};
use crate::safety::{PlainNetworks, Safety, is_local};
use crate::scheduler::Scheduler;
use crate::serve::{PathParts, serve};
use crate::site::{self, Registration, Site};
use crate::v2::{self, Derived, Lazy, Sections};

/// The state that all requests share.
#[derive(Debug)]
pub struct Gateway {
    /// The client for entities.
    pub client: Client,
    /// Finds the caller of a token.
    pub authenticator: Authenticator,
    /// Runs operations.
    pub driver: Driver,
    /// Longest body of a request that is read as a whole, in bytes.
    pub body_bytes_max: usize,
    /// Longest time from the head of a request to its response.
    pub request_timeout: Duration,
    /// Other sites whose pages are allowed.
    pub origins: Origins,
    /// Name, rules and contact of the site.
    pub site: Site,
    /// Every route by its `operationId`.
    pub endpoints: BTreeMap<String, Arc<Endpoint>>,
    /// The metrics of requests.
    pub metrics: Metrics,
    pub(crate) limiter: Limiter,
    pub(crate) known_routes: KnownRoutes,
    pub(crate) scheduler: Arc<Scheduler>,
    pub(crate) trusted_proxies: Vec<Network>,
    pub(crate) plain_networks: PlainNetworks,
    pub(crate) stale_read_seconds: u64,
    pub(crate) recorder: Arc<Recorder>,
    /// Bytes of replies to bulk requests that their clients have not read yet.
    pub(crate) spooled_reply_bytes: Arc<AtomicUsize>,
    /// Set when all parts are open, as the document is.
    declarations: OnceLock<Declarations>,
    openapi: OnceLock<Lazy<Derived>>,
}

/// The services and dependencies of a gateway.
pub struct Setup {
    /// The services whose routes it serves.
    pub services: Vec<Service>,
    /// Protocols and workers, in the order in which they are opened.
    pub parts: Vec<Configured>,
    /// The rules of rate limits, until those of operators are known.
    pub limits: Vec<SetLimit>,
    /// The client for entities.
    pub client: Client,
    /// Clock, random numbers and threads.
    pub ports: Ports,
}

/// A gateway with its parts.
pub struct Opened {
    /// The state that all requests share.
    pub gateway: Arc<Gateway>,
    /// Serves all requests.
    pub router: Router,
    /// Has commands that only count; flush it at the end.
    pub batcher: CommandBatcher,
    /// The workers of the parts, for the pool.
    pub workers: Vec<Worker>,
    /// The values that the parts have provided.
    pub provided: axum::http::Extensions,
    /// The connections to the ports of parts; close them at the end.
    pub connections: ConnectionTracker,
}

impl Gateway {
    /// Opens the parts, and makes a router that serves them and the routes of the services.
    ///
    /// # Errors
    ///
    /// A setting of the site is refused, a part does not open, or a path is malformed or taken.
    pub fn open(mut setup: Setup, config: &Config, secret: &Secret) -> Result<Opened, OpenError> {
        let (mut description, mut endpoints, mut channels) =
            (Description::new(), Vec::new(), Vec::new());
        for service in setup.services.drain(..) {
            let endpoint = |route| Endpoint::new(route, &mut description.generator);
            endpoints.extend(service.routes.into_iter().map(endpoint));
            channels.extend(service.channels);
        }
        crate::versions::assign(&mut endpoints);
        let endpoints: Vec<_> = endpoints.into_iter().map(Arc::new).collect();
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
            declarations: Declarations::default(),
            routes,
            route_error: None,
            claims,
            host_claims,
            provided,
            connections: connections.clone(),
            opened: watch::Sender::new(None),
        };
        for endpoint in &endpoints {
            node.route(endpoint.route.path, serving(&gateway, endpoint));
        }
        let cookie = put(cookie::keep).delete(cookie::forget).with_state(Arc::clone(&gateway));
        node.route(cookie::PATH, cookie);
        cookie::describe(&mut node.description);
        site::add_page(&mut node);
        for Configured(open) in setup.parts {
            open(&mut node)?;
        }
        v2::add_page(&mut node);
        if let Some(error) = node.route_error.take() {
            return Err(error);
        }

        let sections = sections(&mut node.description, &endpoints);
        gateway.set_routes(aliases(&mut node.description, &endpoints, &sections));
        node.declarations.complete(&gateway.endpoints, &mut node.description);
        gateway.declarations.get_or_init(|| node.declarations);
        let Mount { description, workers, fallback, routes, claims, host_claims, provided, .. } =
            node;
        let site = Arc::new(gateway.site.clone());
        let app = routes
            .fallback(async move |Extension(arrival): Extension<Arrival>, request: Request| {
                fallback(&request, &site)
                    .unwrap_or_else(|| respond(&NOT_FOUND.because(NOTHING), arrival.trace))
            })
            .method_not_allowed_fallback(method_not_allowed)
            .layer(from_fn_with_state(Arc::new((Arc::clone(&gateway), claims)), middleware::layer))
            .with_state(());
        let app =
            crate::front::before(app, Arc::clone(&gateway), host_claims, &endpoints, &sections);
        let release = gateway.client.node().registry().catalog().map(|it| it.release);
        let derived = move || Derived::new(endpoints, description, release, sections);
        gateway.openapi.get_or_init(|| LazyLock::new(Box::new(derived)));
        node.opened.send_replace(Some(app.clone()));
        let batcher = gateway.driver.batcher.clone();
        Ok(Opened { gateway, router: app, batcher, workers, provided, connections })
    }

    /// The endpoint with this `operationId` in either `OpenAPI` document.
    pub fn endpoint_named(&self, name: &str) -> Option<&Arc<Endpoint>> {
        self.endpoints.get(name).or_else(|| {
            let route = crate::generators::renamed_route(name)?;
            self.endpoints.values().find(|it| (it.route.method.name(), it.route.path) == route)
        })
    }

    /// The `OpenAPI` document, as JSON. The first call makes it: the threads for blocking work would starve on a busy node.
    pub fn openapi(&self) -> Bytes {
        self.derived().documents.v1.clone()
    }

    pub(crate) fn derived(&self) -> &Derived {
        LazyLock::force(self.openapi.get().expect("requests come when all parts are open"))
    }

    /// Verifies the keys of the keyring.
    pub fn keys(&self) -> &KeyCache {
        &self.authenticator.keys
    }

    pub(crate) fn declarations(&self) -> &Declarations {
        self.declarations.get().expect("requests come when all parts are open")
    }

    fn new(
        setup: &Setup,
        endpoints: &[Arc<Endpoint>],
        config: &Config,
        secret: &Secret,
    ) -> Result<Self, SettingError> {
        let Setup { limits, client, ports, .. } = setup;
        let authenticator = Authenticator::new(client, OperatorToken::of(secret));
        let (mut site, mut limits) = (Site::read(config)?, limits.clone());
        if !authenticator.has_accounts {
            site.registration = Registration::Closed;
            // The default rules for log-ins would apply to the application's own routes at their paths.
            limits.retain(|it| it.routes.is_empty() || !defaults().contains(it));
        }
        let Safety { plain_networks, stale_read_seconds, .. } = Safety::read(config)?;
        site.takes_plain_passwords = plain_networks.is_unbounded()
            && config.tls_cert_file.as_os_str().is_empty()
            && !is_local(config);
        let limiter = Limiter::new(client.clone(), ports.clone(), limits);
        let driver = Driver::new(client, ports, config, secret);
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
            origins: Origins::new(&config.origins),
            site,
            endpoints: endpoints.iter().map(named).collect(),
            metrics,
            limiter,
            known_routes: KnownRoutes::default(),
            scheduler,
            trusted_proxies: config.trusted_proxies.clone(),
            plain_networks,
            stale_read_seconds,
            recorder: Arc::new(Recorder::new(client.clone(), ports.clone())),
            spooled_reply_bytes: Arc::default(),
            declarations: OnceLock::new(),
            openapi: OnceLock::new(),
        })
    }
}

fn sections(description: &mut Description, endpoints: &[Arc<Endpoint>]) -> Sections {
    let mut paths: Vec<&str> = endpoints.iter().map(|it| it.route.path).collect();
    for (path, method, operation) in description.operations() {
        // A section with only keyless writes is another product's protocol, such as OTLP, and `/v1` is its version.
        let mut parameters = operation["parameters"].as_array().into_iter().flatten();
        if method == "GET"
            || path.starts_with("/v2/")
            || parameters.any(|it| it["name"] == "Idempotency-Key")
        {
            paths.push(path);
        }
    }
    Sections::of(&paths)
}

fn aliases(
    description: &mut Description,
    endpoints: &[Arc<Endpoint>],
    sections: &Sections,
) -> Vec<Alias> {
    let mut all = Vec::new();
    let mut add = |route: &str, other: &str| {
        let second = other
            .split_once(' ')
            .and_then(|(method, path)| Some(format!("{method} {}", sections.second_path(path)?)));
        let names = second.into_iter().chain([other.to_owned()]);
        all.extend(names.map(|name| Alias { route: route.to_owned(), name }));
    };
    for (path, method, _) in description.operations() {
        let route = format!("{method} {path}");
        add(&route, &route);
    }
    for endpoint in endpoints {
        let route = format!("{} {}", endpoint.route.method.name(), endpoint.route.path);
        add(&route, &route);
        if let Some(successor) = endpoint.route.successor {
            add(&route, successor);
            add(successor, &route);
        }
    }
    all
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

fn serving(gateway: &Arc<Gateway>, endpoint: &Arc<Endpoint>) -> MethodRouter {
    let method = filter(endpoint.route.method);
    let (gateway, endpoint) = (Arc::clone(gateway), Arc::clone(endpoint));
    on(method, move |Extension(arrival): Extension<Arrival>, parts: PathParts, request: Request| {
        serve(gateway, endpoint, arrival, parts, request)
    })
}

async fn method_not_allowed(Extension(arrival): Extension<Arrival>, request: Request) -> Response {
    let other = || METHOD_NOT_ALLOWED.because("Method not allowed: see the header Allow.");
    respond(&crate::cors::refusal(&request).unwrap_or_else(other), arrival.trace)
}
