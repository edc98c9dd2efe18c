//! Parts: protocols and workers, each a crate that plugs into a node.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::Extensions;
use axum::http::request::Parts;
use axum::response::Response;
use axum::routing::{MethodRouter, on};
use boot::secret::ClusterSecret;
use config::{Config, Section, SettingError};
use entity::{ChannelType, Problem};
use runtime::supervisor::panic_text;
use tokio::sync::watch;

use crate::Gateway;
use crate::adapter::{Adapter, AdapterHandler, AdapterRequest, adapt};
use crate::connections::{ConnectionTracker, Responder};
use crate::front::{HostClaim, ProtocolClaim};
use crate::job_runner::Worker;
use crate::keys::ScopeDeclarations;
use crate::openapi::OpenApiBuilder;
use crate::route_table::RouteTable;
use crate::serve::EndpointRoute;
use crate::site::Site;
use crate::status::StatusField;

/// A protocol or a worker. It owns its state; the gateway names none.
pub trait Part: Sized + 'static {
    /// Its sections of the configuration.
    const SECTIONS: &[Section] = &[];

    /// Reads its settings, before the node opens its data folder.
    fn read(config: &Config) -> Result<Self, SettingError>;

    /// Mounts the part on a node. It is called within the node's runtime, and may block. An error keeps the node from
    /// starting.
    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError>;
}

/// A part whose settings have been read.
pub struct ConfiguredPart(pub(crate) Box<OpenPartFn>);

type OpenPartFn = dyn FnOnce(&mut Mount<'_>) -> Result<(), OpenError>;

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// An I/O error, with what was attempted.
    #[error("{0}: {1}")]
    Io(String, io::Error),
    /// A path is malformed or taken, with the reason that the router gives.
    #[error(
        "route_invalid: the path {0:?} is malformed, or conflicts with another route, which may be built in ({1}). \
         Change the path of your route."
    )]
    Route(String, String),
    /// The route at a path cannot fill a field as it declares, with the reason.
    #[error("route_invalid: the route at {0:?} cannot be served: {1}.")]
    RouteField(&'static str, String),
}

/// A node whose parts are being opened. Each one sees what those before it have added.
///
/// Long-lived tasks go to `gateway.client.supervisor()`, metrics to `gateway.metrics`.
pub struct Mount<'a> {
    /// The settings that are in no section.
    pub config: &'a Config,
    pub secret: &'a ClusterSecret,
    /// The gateway, with the state that all requests share.
    pub gateway: Arc<Gateway>,
    /// The live channels that services declare, for the part that serves them.
    pub channels: Vec<ChannelType>,
    pub description: OpenApiBuilder,
    pub figures: Vec<StatusField>,
    pub workers: Vec<Worker>,
    /// Answers a request that has no route, if it can.
    pub fallback: fn(&Request, &Site) -> Option<Response>,
    pub(crate) declarations: ScopeDeclarations,
    pub(crate) routes: Router,
    /// The paths of `routes`, with the endpoints of the services.
    pub(crate) table: RouteTable<EndpointRoute>,
    /// The first error from adding a route.
    pub(crate) route_error: Option<OpenError>,
    pub(crate) claims: Vec<ProtocolClaim>,
    pub(crate) host_claims: Vec<HostClaim>,
    pub(crate) provided: Extensions,
    pub(crate) connections: ConnectionTracker,
    /// Receives the responder once all parts are open.
    pub(crate) opened: watch::Sender<Option<Responder>>,
}

impl ConfiguredPart {
    pub fn of(part: impl Part) -> Self {
        Self::new(|node| part.open(node))
    }

    /// A part that is only a function: see [`Part::open`].
    pub fn new(open: impl FnOnce(&mut Mount<'_>) -> Result<(), OpenError> + 'static) -> Self {
        Self(Box::new(open))
    }
}

impl Mount<'_> {
    /// Adds an adapter at a path. A problem that `serve` returns is sent as problem details.
    ///
    /// The path is in the `OpenAPI` document; describe each of its methods with an
    /// [`Outline`](crate::outline::Outline).
    pub fn adapter<S, F>(&mut self, at: Adapter, state: &Arc<S>, serve: AdapterFn<S, F>)
    where
        S: Send + Sync + 'static,
        F: Future<Output = Result<Response, Problem>> + Send + 'static,
    {
        let (gateway, handler) = (Arc::clone(&self.gateway), handler(state, serve));
        let serve = async move |request: Request| adapt(at.name, &handler, &gateway, request).await;
        self.description.mount(at.path);
        self.insert_route(at.path, on(at.method, serve));
    }

    /// Adds an adapter for the requests that `recognises` picks, whatever their path. It sees each request before the
    /// rate limits, so it must be cheap and must not panic.
    pub fn claim<S, F>(
        &mut self,
        name: &'static str,
        recognises: fn(&Parts) -> bool,
        state: &Arc<S>,
        serve: AdapterFn<S, F>,
    ) where
        S: Send + Sync + 'static,
        F: Future<Output = Result<Response, Problem>> + Send + 'static,
    {
        self.claims.push(ProtocolClaim { name, recognises, handler: handler(state, serve) });
    }

    /// Adds an adapter for the requests to other sites, which `is_claimed` picks by their host and the rest. Their responses get none of the headers of this site.
    pub fn claim_hosts<S, F>(
        &mut self,
        name: &'static str,
        is_claimed: fn(&S, &str, &Request) -> bool,
        state: &Arc<S>,
        serve: AdapterFn<S, F>,
    ) where
        S: Send + Sync + 'static,
        F: Future<Output = Result<Response, Problem>> + Send + 'static,
    {
        let (handler, state) = (handler(state, serve), Arc::clone(state));
        let is_claimed =
            Box::new(move |host: &str, request: &Request| is_claimed(&state, host, request));
        self.host_claims.push(HostClaim { name, is_claimed, handler });
    }

    /// Adds an axum handler, whose requests are not counted in the metrics. It also serves the path with a trailing
    /// slash.
    pub fn route(&mut self, path: &str, served: MethodRouter) {
        self.description.mount(path);
        self.insert_route(path, served.clone());
        if path != "/" {
            self.insert_route(&format!("{path}/"), served);
        }
    }

    /// Applications choose their paths, and axum refuses one only by a panic.
    fn insert_route(&mut self, path: &str, served: MethodRouter) {
        if self.route_error.is_some() {
            return;
        }
        let routes = std::mem::take(&mut self.routes);
        match catch_unwind(AssertUnwindSafe(|| routes.route(path, served))) {
            Ok(routes) => {
                self.routes = routes;
                self.table.add_path(path);
            }
            Err(panic) => {
                self.route_error = Some(OpenError::Route(path.to_owned(), panic_text(&*panic)));
            }
        }
    }

    /// Offers a value to later parts, by its type.
    pub fn provide<T: Clone + Send + Sync + 'static>(&mut self, value: T) {
        self.provided.insert(value);
    }

    /// The value of this type that an earlier part has provided, if any has.
    pub fn find<T: Clone + Send + Sync + 'static>(&self) -> Option<T> {
        self.provided.get().cloned()
    }

    /// The value of this type that an earlier part has provided.
    ///
    /// # Panics
    ///
    /// When none has: the parts are in the wrong order, which shows at every start.
    pub fn need<T: Clone + Send + Sync + 'static>(&self) -> T {
        self.find().unwrap_or_else(|| panic!("no earlier part has {}", std::any::type_name::<T>()))
    }
}

/// An adapter's function: of its state, a request, and the body.
pub type AdapterFn<S, F> = fn(Arc<S>, AdapterRequest, Body) -> F;

fn handler<S, F>(state: &Arc<S>, serve: AdapterFn<S, F>) -> AdapterHandler
where
    S: Send + Sync + 'static,
    F: Future<Output = Result<Response, Problem>> + Send + 'static,
{
    let state = Arc::clone(state);
    Arc::new(move |request, body| Box::pin(serve(Arc::clone(&state), request, body)))
}
