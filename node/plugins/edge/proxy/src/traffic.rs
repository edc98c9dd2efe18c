//! Metrics of routes and servers, and the state of servers for operators.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::http::StatusCode;
use edge::upstreams::api::UpstreamError;
use entity::{Method, Offset, Permission, Problem, Refusal};
use gateway::action::{ActionSpec, EmptyBody};
use gateway::metrics::{Metrics, add};
use gateway::part::Mount;
use prometheus::core::Collector;
use prometheus::proto::MetricFamily;
use prometheus::{
    Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGaugeVec, Opts, Registry,
};
use schemars::JsonSchema;
use serde::Serialize;

use crate::backend::UpstreamBackend;
use crate::balancer::{ServerState, ServerStatus};
use crate::firewall::WafFinding;
use crate::forward::ReverseProxy;
use crate::routes::CompiledProxyRoute;

pub(crate) struct TrafficMetrics {
    requests: IntCounterVec,
    seconds: HistogramVec,
    retries: IntCounterVec,
    mirrored: IntCounterVec,
}

/// The series of a route for the status 200, which spare most requests two lookups by label.
#[derive(Default)]
pub(crate) struct RouteMetrics(OnceLock<(IntCounter, Histogram)>);

/// The servers of an upstream, as the node that answers sees them.
#[derive(JsonSchema, Serialize)]
struct UpstreamHealth {
    /// The revision that holds on this node.
    revision: Offset,
    servers: Vec<ServerHealth>,
}

#[derive(JsonSchema, Serialize)]
struct ServerHealth {
    url: String,
    /// `up`, `draining`, `down` by its health check, or `open` or `half_open` by its breaker.
    state: &'static str,
    /// Requests of this node in flight, with streams and sockets.
    requests: u32,
}

/// The gateway of a node, for the console.
#[derive(JsonSchema, Serialize)]
struct GatewayLine {
    upstreams: Vec<UpstreamLine>,
    /// The latest findings of the firewall, oldest first.
    findings: Vec<WafFinding>,
}

#[derive(JsonSchema, Serialize)]
struct UpstreamLine {
    name: String,
    servers: Vec<ServerHealth>,
    /// By host and path. With TCP there is the one route `tcp`, which counts connections.
    routes: BTreeMap<String, RouteLine>,
}

/// Sums since the start of the node.
#[derive(Default, JsonSchema, Serialize)]
struct RouteLine {
    requests: u64,
    /// Responses with a status of 5xx.
    errors: u64,
    /// Time to the heads of all responses.
    seconds: f64,
}

impl TrafficMetrics {
    pub(crate) fn new(metrics: &Metrics) -> Self {
        let counter = |name: &str, help: &str, labels: &[&str]| {
            let counter = IntCounterVec::new(Opts::new(name, help), labels).expect("sound names");
            metrics.add(counter.clone());
            counter
        };
        let seconds =
            HistogramOpts::new("roost_upstream_seconds", "Time to the head of a proxied response.");
        let seconds = HistogramVec::new(seconds, &["upstream", "route"]).expect("sound names");
        metrics.add(seconds.clone());
        Self {
            requests: counter(
                "roost_upstream_requests_total",
                "Proxied requests by status.",
                &["upstream", "route", "status"],
            ),
            seconds,
            retries: counter(
                "roost_upstream_retries_total",
                "Further attempts for proxied requests.",
                &["upstream"],
            ),
            mirrored: counter(
                "roost_upstream_mirrored_total",
                "Copies of requests by status.",
                &["upstream", "status"],
            ),
        }
    }

    pub(crate) fn served(&self, route: &CompiledProxyRoute, status: u16, took: Duration) {
        let (upstream, label) = (&*route.backend.upstream.name, &*route.label);
        if status != 200 {
            return self.answered(upstream, label, status, took);
        }
        let (requests, seconds) = route.metrics.0.get_or_init(|| {
            (
                self.requests.with_label_values(&[upstream, label, "200"]),
                self.seconds.with_label_values(&[upstream, label]),
            )
        });
        requests.inc();
        seconds.observe(took.as_secs_f64());
    }

    pub(crate) fn answered(&self, upstream: &str, route: &str, status: u16, took: Duration) {
        self.requests.with_label_values(&[upstream, route, &status.to_string()]).inc();
        self.seconds.with_label_values(&[upstream, route]).observe(took.as_secs_f64());
    }

    pub(crate) fn retried(&self, upstream: &str) {
        self.retries.with_label_values(&[upstream]).inc();
    }

    pub(crate) fn mirrored(&self, upstream: &str, status: Option<StatusCode>) {
        self.mirrored
            .with_label_values(&[upstream, status.as_ref().map_or("none", StatusCode::as_str)])
            .inc();
    }
}

/// Adds the state of servers as a route, as figures and as metrics.
pub(crate) fn show_servers(node: &mut Mount<'_>, proxy: &Arc<ReverseProxy>) {
    let action = ActionSpec {
        name: "ReadUpstreamHealth",
        method: Method::Get,
        path: "/v2/operator/upstreams/{name}/health",
        summary: "Asks how the servers of an upstream stand, as the node that answers sees them.",
        problems: &[UpstreamError::Unknown.problem().class],
    };
    node.permit(Permission::of("upstreams").read_only(), &[action.name]);
    node.action(&action, proxy, |proxy, name, EmptyBody {}| ready(health(&proxy, &name)));
    let (shown, proxy) = (Arc::clone(proxy), Arc::clone(proxy));
    node.figures("gateway", "The upstreams of the node that says so.", move || figures(&shown));
    node.gateway.metrics.add_source(move || metrics(&proxy));
}

fn health(proxy: &ReverseProxy, name: &str) -> Result<UpstreamHealth, Problem> {
    let backend = proxy.backend(name).ok_or_else(|| UpstreamError::Unknown.problem())?;
    Ok(UpstreamHealth { revision: backend.revision, servers: servers(&backend) })
}

fn servers(backend: &UpstreamBackend) -> Vec<ServerHealth> {
    let show = |ServerStatus { url, state, requests }| ServerHealth {
        url: String::from(&*url),
        state: state_name(state),
        requests,
    };
    backend.status().into_iter().map(show).collect()
}

fn figures(proxy: &ReverseProxy) -> GatewayLine {
    let mut routes = BTreeMap::<String, BTreeMap<String, RouteLine>>::new();
    let TrafficMetrics { requests, seconds, .. } = &proxy.node.traffic;
    for metric in requests.collect().iter().flat_map(MetricFamily::get_metric) {
        let label = |name| {
            metric.get_label().iter().find(|it| it.name() == name).map_or("", |it| it.value())
        };
        let (upstream, route) = (label("upstream"), label("route"));
        let line =
            routes.entry(upstream.to_owned()).or_default().entry(route.to_owned()).or_default();
        let count = requests.with_label_values(&[upstream, route, label("status")]).get();
        line.requests += count;
        line.errors += if label("status").starts_with('5') { count } else { 0 };
        line.seconds = seconds.with_label_values(&[upstream, route]).get_sample_sum();
    }
    let line = |(name, backend): (String, Arc<UpstreamBackend>)| UpstreamLine {
        routes: routes.remove(&name).unwrap_or_default(),
        servers: servers(&backend),
        name,
    };
    let upstreams = proxy.all_backends().into_iter().map(line).collect();
    GatewayLine { upstreams, findings: proxy.firewall.findings() }
}

fn metrics(proxy: &ReverseProxy) -> Vec<MetricFamily> {
    let opts = Opts::new(
        "roost_upstream_server_requests",
        "Requests in flight, by the state of their server.",
    );
    let gauge = IntGaugeVec::new(opts, &["upstream", "server", "state"]).expect("sound names");
    for (name, backend) in proxy.all_backends() {
        for ServerStatus { url, state, requests } in backend.status() {
            gauge.with_label_values(&[&*name, &url, state_name(state)]).set(requests.into());
        }
    }
    let registry = Registry::new();
    add(&registry, gauge);
    registry.gather()
}

fn state_name(state: ServerState) -> &'static str {
    match state {
        ServerState::Up => "up",
        ServerState::Draining => "draining",
        ServerState::Down => "down",
        ServerState::Open => "open",
        ServerState::HalfOpen => "half_open",
    }
}
