//! HTTP router: maps path and method to an endpoint. No route has code of its own.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Extension, Request, State};
use axum::http::{HeaderValue, header};
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, get, on, put};
use blobs::ObjectClient;
use boot::secret::{OperatorToken, Secret};
use bytes::Bytes;
use client::status::{ConsumerStatus, NodeStatus, ShardStatus};
use config::{Config, Network};
use entity::{Method, Service};
use files::media::api::FileView;
use runtime::client::Client;
use schemars::generate::SchemaSettings;

use super::adapter::{ADAPTERS, adapting};
use super::authentication::{Authenticator, NOTHING};
use super::channels::{Hub, described};
use super::cors::{Origins, cors};
use super::driver::Driver;
use super::edge::{EdgeCache, in_front_of};
use super::endpoint::Endpoint;
use super::envelope::{Arrival, envelope};
use super::gatherer::CommandBatcher;
use super::knobs::Knobs;
use super::limiter::Limiter;
use super::media::Resizer;
use super::metrics::Metrics;
use super::openapi;
use super::pages::{self, Page};
use super::passwords::Passwords;
use super::polls::Polls;
use super::ports::Ports;
use super::problem::{METHOD_NOT_ALLOWED, NOT_FOUND, respond};
use super::realtime::{Broker, RealtimeSettings};
use super::s3::{self, S3};
use super::serve::{PathParts, serve};
use super::signer::Signer;
use super::socket::{self, Watchlist};
use super::{app, cookie, sqs};
use crate::settings;

/// What all requests share.
#[derive(Debug)]
pub struct Gateway {
    pub(crate) client: Client,
    pub(crate) authenticator: Authenticator,
    pub(crate) driver: Driver,
    pub(crate) limiter: Limiter,
    pub(crate) body_bytes_max: usize,
    pub(crate) request_timeout: Duration,
    pub(crate) origins: Origins,
    pub(crate) trusted_proxies: Vec<Network>,
    /// The description of all routes, as JSON.
    pub(crate) openapi: Bytes,
    /// Every route by its name.
    pub(crate) endpoints: BTreeMap<String, Arc<Endpoint>>,
    /// What is counted while requests are served.
    pub(crate) metrics: Metrics,
    /// What clients follow.
    pub(crate) hub: Hub,
    /// Channels in namespaces.
    pub(crate) broker: Broker,
    /// The tokens of connections.
    pub(crate) watchlist: Watchlist,
    /// Clients that wait for jobs.
    pub(crate) polls: Polls,
    pub(crate) knobs: Knobs,
    /// What browsers want for a subscription to Web Push.
    pub(crate) web_push_key: String,
    /// Stores and reads objects.
    pub(crate) objects: Option<ObjectClient>,
    /// Makes pictures in other sizes.
    pub(crate) resizer: Resizer,
    /// Responses of upstreams and of origins in the node.
    pub(crate) edge: EdgeCache,
}

/// What a gateway serves, and with what.
#[derive(Debug)]
pub struct Setup {
    /// What it leads to.
    pub services: Vec<Service>,
    /// The way to the entities.
    pub client: Client,
    /// Takes commands that only count.
    pub batcher: CommandBatcher,
    /// The world around it.
    pub ports: Ports,
    /// Its limits.
    pub knobs: Knobs,
    /// The public key of Web Push, as base64url.
    pub web_push_key: String,
    /// Stores and reads objects; there are none in simulations.
    pub objects: Option<ObjectClient>,
    /// Its edge cache.
    pub edge: EdgeCache,
    /// Its channels in namespaces.
    pub realtime: RealtimeSettings,
}

impl Gateway {
    /// Makes a router that serves the routes and channels, and the gateway's own pages.
    ///
    /// # Panics
    ///
    /// When two routes have the same method and path: an error of the programmer, found at every
    /// start. When a rule of the configuration was not checked.
    pub fn router(setup: Setup, config: &Config, secret: &Secret) -> Router {
        let Setup { services, client, batcher, ports, knobs, web_push_key, objects, edge, .. } =
            setup;
        let (mut routes, mut channels) = (Vec::new(), Vec::new());
        for service in services {
            routes.extend(service.routes);
            channels.extend(service.channels);
        }
        let mut generator = SchemaSettings::draft2020_12()
            .with(|it| it.definitions_path = openapi::DEFINITIONS.into())
            .into_generator();
        let endpoints: Vec<Arc<Endpoint>> = routes
            .into_iter()
            .map(|route| Arc::new(Endpoint::new(route, &mut generator)))
            .collect();
        generator.subschema_for::<ConsumerStatus>();
        generator.subschema_for::<FileView>();
        generator.subschema_for::<NodeStatus>();
        generator.subschema_for::<ShardStatus>();
        let described = described(&channels, &mut generator);
        let definitions = generator.take_definitions(true);
        let authenticator =
            Authenticator { client: client.clone(), operator: OperatorToken::of(secret) };
        let limits = settings::limits(&config.limits).expect("checked before");
        let limiter = Limiter::new(client.clone(), ports.clone(), limits);
        let (memory_kib, iterations) = (config.argon2_memory_kib, config.argon2_iterations);
        let driver = Driver {
            client: client.clone(),
            passwords: Passwords::new(ports.clone(), memory_kib, iterations),
            secret: secret.derive("repeats"),
            signer: Signer::of(secret),
            ports,
            batcher,
        };
        let metrics = Metrics::new(Arc::clone(client.node().counters()));
        metrics.add(limiter.metric());
        let named = |it: &Arc<Endpoint>| (openapi::operation_id(it, &endpoints), Arc::clone(it));
        let hub = Hub::new(driver.clone(), channels, knobs, edge.clone());
        let gateway = Arc::new(Self {
            metrics,
            client,
            broker: Broker::new(setup.realtime, driver.clone(), hub.clone()),
            hub,
            watchlist: Watchlist::new(authenticator.clone()),
            polls: Polls::default(),
            authenticator,
            resizer: Resizer::new(driver.ports.clone(), config),
            driver,
            limiter,
            body_bytes_max: config.body_bytes_max,
            request_timeout: config.request_timeout,
            origins: Origins::new(&config.origins),
            trusted_proxies: config.trusted_proxies.clone(),
            openapi: openapi::document(&endpoints, &described, definitions).to_string().into(),
            endpoints: endpoints.iter().map(named).collect(),
            knobs,
            web_push_key,
            objects,
            edge,
        });
        let api = paths(endpoints)
            .fallback(nowhere)
            .method_not_allowed_fallback(not_so)
            .layer(from_fn_with_state(S3::new(&gateway), s3::divert))
            .layer(from_fn_with_state(Arc::clone(&gateway), envelope))
            .layer(from_fn_with_state(Arc::clone(&gateway), cors))
            .with_state(Arc::clone(&gateway));
        in_front_of(api, gateway)
    }
}

/// All paths, with what serves them.
fn paths(endpoints: Vec<Arc<Endpoint>>) -> Router<Arc<Gateway>> {
    let mut paths = Router::new();
    for endpoint in endpoints {
        paths = route(paths, endpoint.route.path, serving(endpoint));
    }
    for page in Page::ALL {
        paths = route(paths, page.path(), showing(page));
    }
    for adapter in ADAPTERS {
        paths = paths.route(adapter.path, adapting(adapter));
    }
    paths = route(paths, socket::PATH, get(socket::upgrade));
    route(paths, cookie::PATH, put(cookie::keep).delete(cookie::forget))
}

/// Adds a path. A slash behind it leads to the same place.
fn route<S: Clone + Send + Sync + 'static>(
    paths: Router<S>,
    path: &str,
    served: MethodRouter<S>,
) -> Router<S> {
    if path == "/" {
        return paths.route(path, served);
    }
    paths.route(&format!("{path}/"), served.clone()).route(path, served)
}

fn serving(endpoint: Arc<Endpoint>) -> MethodRouter<Arc<Gateway>> {
    let method = match endpoint.route.method {
        Method::Get => MethodFilter::GET,
        Method::Post => MethodFilter::POST,
        Method::Put => MethodFilter::PUT,
        Method::Delete => MethodFilter::DELETE,
    };
    on(
        method,
        async move |State(gateway): State<Arc<Gateway>>,
                    Extension(arrival): Extension<Arrival>,
                    parts: PathParts,
                    request: Request| {
            serve(gateway, Arc::clone(&endpoint), arrival, parts, request).await
        },
    )
}

fn showing(page: Page) -> MethodRouter<Arc<Gateway>> {
    get(
        async move |State(gateway): State<Arc<Gateway>>,
                    Extension(arrival): Extension<Arrival>,
                    request: Request| {
            let shown = pages::show(page, &gateway, arrival, request.headers()).await;
            shown.unwrap_or_else(|problem| respond(&problem, arrival.trace))
        },
    )
}

async fn nowhere(Extension(arrival): Extension<Arrival>, request: Request) -> Response {
    if let Some(page) = app::find(request.method(), request.uri().path(), request.headers()) {
        return page;
    }
    respond(&NOT_FOUND.because(NOTHING), arrival.trace)
}

async fn not_so(Extension(arrival): Extension<Arrival>, request: Request) -> Response {
    let detail = "Method not allowed: see the header Allow.";
    let mut response = respond(&METHOD_NOT_ALLOWED.because(detail), arrival.trace);
    // What SQS takes is no part of the API, and has nothing in common with the page at the same path.
    if request.uri().path() == sqs::ADAPTER.path {
        response.headers_mut().insert(header::ALLOW, HeaderValue::from_static("GET,HEAD"));
    }
    response
}
