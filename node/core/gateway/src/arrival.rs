//! Arrival of a request: its trace and deadline, and at its end its log line and its span.

use std::fmt;
use std::time::Duration;

use axum::extract::Request;
use axum::http::{HeaderMap, Method};
use axum::response::Response;
use cluster::trace::{DEPTH_MAX, Span, SpanKind, Trace, span_id};
use entity::Problem;
use runtime::tracer::Origin;
use tokio::time::Instant;

use crate::{Gateway, trace};

/// Threshold for logging a request as slow.
const SLOW: Duration = Duration::from_secs(1);

/// The methods of HTTP and `WebDAV`, and requests over a socket.
const METHODS: &str =
    "GET HEAD POST PUT PATCH DELETE OPTIONS PROPFIND PROPPATCH MKCOL COPY MOVE LOCK UNLOCK rpc";

/// The target by which log filters name requests.
const TARGET: &str = "gateway::middleware";

/// A request that has arrived.
#[derive(Clone, Copy, Debug)]
pub struct Arrival {
    /// The context within its span. The id is in the response, and in the logs of all nodes.
    pub trace: Trace,
    /// When it came.
    pub at: Instant,
    /// When it has to be answered.
    pub deadline: Instant,
    /// The span of the client.
    parent: u64,
    /// By how much `at` was moved because its client wanted to wait.
    waited: Duration,
    /// Whether its client has marked it as background work.
    pub(crate) is_bulk: bool,
}

/// Response extension: time that the client asked to wait, which does not count as the node's latency.
#[derive(Clone, Copy, Debug)]
pub struct Waited(pub Duration);

/// Extension of a response whose request gets no span: probes, and telemetry itself.
#[derive(Clone, Copy, Debug)]
pub struct Untraced;

/// Extension of a response that a claim has made: its name stands for the route.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClaimLabel(pub(crate) &'static str);

/// The outcome of a request.
#[derive(Clone, Copy, Debug)]
pub struct Outcome<'a> {
    /// Its HTTP method, or `rpc`.
    pub method: &'a str,
    /// The pattern or the name of its route. Paths are not recorded: they may hold tokens.
    pub route: &'a str,
    /// Its HTTP status.
    pub status: u16,
    /// Why it failed.
    pub problem: Option<&'a Problem>,
}

impl Arrival {
    /// A request that arrives now, and has no span.
    pub fn untraced(gateway: &Gateway) -> Self {
        Self::of(gateway, new_trace(gateway), 0)
    }

    /// A request that arrives now, and will be [ended](Self::end). Its headers, if it has any, may name a trace.
    pub fn new(gateway: &Gateway, headers: Option<&HeaderMap>) -> Self {
        Self::sampled(gateway, headers, Some(Origin::New))
    }

    /// As [`Arrival::new`]. Reads of operators begin no trace: the console's polling would use up the samples.
    pub(crate) fn of_request(gateway: &Gateway, request: &Request) -> Self {
        let is_polling =
            request.method() == Method::GET && request.uri().path().starts_with("/v2/operator/");
        Self::sampled(gateway, Some(request.headers()), (!is_polling).then_some(Origin::New))
    }

    fn sampled(gateway: &Gateway, headers: Option<&HeaderMap>, unnamed: Option<Origin>) -> Self {
        let (client, tracer) = (&gateway.client, gateway.client.tracer());
        let (parent, origin) = match headers.and_then(trace::of) {
            Some(parent) => (parent, parent.is_sampled().then_some(Origin::Continued)),
            None => (new_trace(gateway), unnamed),
        };
        let is_sampled = origin.is_some_and(|it| tracer.samples(it, client.now()));
        let depth = if is_sampled { DEPTH_MAX } else { 0 };
        let trace = Trace { id: parent.id, span: tracer.span_id(), depth };
        Self { is_bulk: headers.is_some_and(is_bulk), ..Self::of(gateway, trace, parent.span) }
    }

    pub(crate) fn of(gateway: &Gateway, trace: Trace, parent: u64) -> Self {
        let at = Instant::now();
        let deadline = at + gateway.request_timeout;
        Self { trace, at, deadline, parent, waited: Duration::ZERO, is_bulk: false }
    }

    /// When it would have come if its client had not wanted to wait.
    pub(crate) fn waited(self, response: &Response) -> Self {
        let waited = response.extensions().get().map_or(Duration::ZERO, |Waited(it)| *it);
        Self { at: self.at + waited, waited, ..self }
    }

    /// Ends an HTTP request.
    pub(crate) fn end_with(
        self,
        gateway: &Gateway,
        (method, route): (&str, &str),
        what: fmt::Arguments<'_>,
        response: &Response,
    ) {
        let route = response.extensions().get().map_or(route, |ClaimLabel(name)| name);
        let (status, problem) = (response.status().as_u16(), response.extensions().get());
        let (arrival, outcome) =
            (self.waited(response), Outcome { method, route, status, problem });
        // Without a route it is a file of the web app, or a wrong address.
        if response.extensions().get::<Untraced>().is_some() || route.is_empty() && status < 500 {
            arrival.log(what, outcome);
        } else {
            arrival.end(gateway, what, outcome);
        }
    }

    /// Logs what became of it, and records its span if it is sampled, has failed or was slow.
    pub fn end(&self, gateway: &Gateway, what: fmt::Arguments<'_>, outcome: Outcome<'_>) {
        self.log(what, outcome);
        let Outcome { method, route, status, problem } = outcome;
        let (client, took, is_error) = (&gateway.client, self.at.elapsed(), status >= 500);
        if !self.trace.is_sampled() && !client.tracer().keeps(is_error, took, || client.now()) {
            return;
        }
        // Clients must not choose the names of spans.
        let method = if METHODS.split(' ').any(|it| it == method) { method } else { "_OTHER" };
        let (end, name) = (client.now(), format!("{method} {route}").trim_end().to_owned());
        // Measured after `end`, so that a pause of the thread in between cannot move the start behind that of a child.
        let start = end - (self.at.elapsed() + self.waited);
        let mut span = Span::begin(self.trace, 0, name, SpanKind::Server, start);
        (span.context, span.parent, span.end) = (self.trace, self.parent, end);
        span.text("http.request.method", method);
        span.text("http.route", route);
        span.number("http.response.status_code", status);
        // The details of refusals may quote the input.
        if let Some(problem) = problem {
            span.text("error.type", problem.class.code);
        }
        span.error =
            is_error.then(|| problem.map_or_else(|| status.to_string(), |it| it.detail.clone()));
        client.tracer().record([span]);
    }

    fn log(&self, what: fmt::Arguments<'_>, Outcome { route, status, .. }: Outcome<'_>) {
        let (trace, took) = (self.trace, self.at.elapsed());
        if status == 500 {
            tracing::warn!(target: TARGET, %trace, status, ?took, route, "{what}");
        } else if took >= SLOW {
            tracing::info!(target: TARGET, %trace, status, ?took, route, "{what}");
        } else {
            tracing::debug!(target: TARGET, %trace, status, ?took, route, "{what}");
        }
    }
}

/// Whether the urgency is the one that RFC 9218 reserves for background tasks.
fn is_bulk(headers: &HeaderMap) -> bool {
    let priority = headers.get("priority").and_then(|it| it.to_str().ok());
    priority.is_some_and(|it| it.split(',').any(|it| it.trim() == "u=7"))
}

/// Ids begin with the time, and tools show the first digits of a trace id: those are mixed with the random ones.
fn new_trace(gateway: &Gateway) -> Trace {
    let id = gateway.driver.ports.id().0;
    let mixed = span_id(u64::try_from(id & u128::from(u64::MAX)).expect("64 bits"), 0);
    Trace::unsampled(id ^ u128::from(mixed) << 64)
}
