//! Metrics of routes and servers, and the state of servers for operators.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use balancer::{ServerState, ServerStatus};
use entity::{Method, Offset, Problem, Refusal};
use gateway::action::{Action, Nothing};
use gateway::metrics::{Metrics, add};
use gateway::part::Mount;
use prometheus::proto::MetricFamily;
use prometheus::{HistogramOpts, HistogramVec, IntCounterVec, IntGaugeVec, Opts, Registry};
use schemars::JsonSchema;
use serde::Serialize;
use upstreams::upstreams::api::UpstreamError;

use crate::forward::ReverseProxy;
use crate::routes::Route;

/// What is counted while requests are forwarded.
pub(crate) struct Traffic {
    requests: IntCounterVec,
    seconds: HistogramVec,
    retries: IntCounterVec,
    mirrored: IntCounterVec,
}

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

impl Traffic {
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

    pub(crate) fn answered(&self, route: &Route, status: u16, took: Duration) {
        let (upstream, route) = (&*route.backend.upstream.name, &*route.label);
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

/// Adds the state of servers as a route and as metrics.
pub(crate) fn show_servers(node: &mut Mount<'_>, proxy: &Arc<ReverseProxy>) {
    let action = Action {
        name: "ReadUpstreamHealth",
        method: Method::Get,
        path: "/v1/operator/upstreams/{name}/health",
        summary: "Asks how the servers of an upstream stand, as the node that answers sees them.",
        problems: &[UpstreamError::Unknown.problem().class],
    };
    node.action(&action, proxy, |proxy, name, Nothing {}| ready(health(&proxy, &name)));
    let proxy = Arc::clone(proxy);
    node.gateway.metrics.add_source(move || metrics(&proxy));
}

fn health(proxy: &ReverseProxy, name: &str) -> Result<UpstreamHealth, Problem> {
    let backend = proxy
        .backends
        .with(|it| it.get(name).cloned())
        .ok_or_else(|| UpstreamError::Unknown.problem())?;
    let show = |ServerStatus { url, state, requests }| ServerHealth {
        url: String::from(&*url),
        state: state_name(state),
        requests,
    };
    Ok(UpstreamHealth {
        revision: backend.revision,
        servers: backend.status().into_iter().map(show).collect(),
    })
}

fn metrics(proxy: &ReverseProxy) -> Vec<MetricFamily> {
    let opts = Opts::new(
        "roost_upstream_server_requests",
        "Requests in flight, by the state of their server.",
    );
    let gauge = IntGaugeVec::new(opts, &["upstream", "server", "state"]).expect("sound names");
    for (name, backend) in proxy.backends.with(|it| it.clone()) {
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
