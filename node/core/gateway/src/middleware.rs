//! Middleware for every request: trace context, deadline, panic handler, response headers, log line and span.

use std::fmt;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Extension, MatchedPath, Request, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::Response;
use cluster::trace::{DEPTH_MAX, Span, SpanKind, Trace, span_id};
use entity::Problem;
use futures::{FutureExt, TryFutureExt};
use runtime::tracer::TraceOrigin;
use tokio::time::Instant;

use crate::Gateway;
use crate::admission::LimitTarget;
use crate::consistency::RequestedConsistency;
use crate::cors::is_cookie_valid;
use crate::front::{ProtocolClaim, divert};
use crate::limiter::{RequestClient, is_of_console};
use crate::peer::ForwardedClient;
use crate::problem::{HEADER_TOO_LARGE, INTERNAL, respond};
use crate::safety::{asks_for_password, leads_to_password, tls_required};

/// Carries the trace id in every response, for finding the request in the logs of all nodes.
pub const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// The header by which clients notice a restore: positions and cursors from before it are void.
const EPOCH: HeaderName = HeaderName::from_static("roost-epoch");

/// `Content-Security-Policy` of uploaded bytes: as a page they have an origin of their own, run no script and load nothing.
pub const SANDBOX: HeaderValue =
    HeaderValue::from_static("default-src 'none'; style-src 'unsafe-inline'; sandbox");

const NO_STORE: HeaderValue = HeaderValue::from_static("no-store");
const NO_SNIFF: HeaderValue = HeaderValue::from_static("nosniff");

/// Longest value of one header, in bytes. A token has 122.
pub(crate) const HEADER_BYTES_MAX: usize = 8 * 1024;

type LayerState = (Arc<Gateway>, Arc<[ProtocolClaim]>);

/// The middleware as an axum layer. It gives handlers the [`RequestArrival`] and the [`RequestClient`] as extensions.
pub(crate) async fn layer(
    State(state): State<Arc<LayerState>>,
    Extension(peer): Extension<ForwardedClient>,
    request: Request,
    next: Next,
) -> Response {
    let (gateway, claims) = &*state;
    let (head, body) = request.into_parts();
    let route = head.extensions.get::<MatchedPath>().cloned();
    let route = route.as_ref().map(MatchedPath::as_str);
    let is_free =
        is_console(head.uri.path(), route) && !claims.iter().any(|it| (it.recognises)(&head));
    let routes = |mut request: Request, arrival: RequestArrival, visitor: RequestClient| {
        request.extensions_mut().insert(arrival);
        request.extensions_mut().insert(visitor);
        divert(gateway, claims, request, next)
    };
    run(gateway, &peer, route, is_free, Request::from_parts(head, body), routes).await
}

/// No rule may keep an operator from the page that corrects it. Other protocols and routes may have the same paths.
pub(crate) fn is_console(path: &str, route: Option<&str>) -> bool {
    route.is_none_or(|it| it == "/console") && is_of_console(path)
}

/// Applies CORS and the rate limits to a request, passes it to `next`, and completes its response. `route` is the pattern
/// that its path has matched.
pub(crate) async fn run<F: Future<Output = Response>>(
    gateway: &Gateway,
    peer: &ForwardedClient,
    route: Option<&str>,
    is_free: bool,
    mut request: Request,
    next: impl FnOnce(Request, RequestArrival, RequestClient) -> F,
) -> Response {
    let cors = gateway.origins.decide(&request);
    if let Some(response) = cors.preflight() {
        return cors.complete(response);
    }
    let arrival = RequestArrival::of_request(gateway, &request);
    let (method, uri) = (request.method().clone(), request.uri().clone());
    if !is_cookie_valid(request.headers(), peer) {
        crate::cookie::keep_cross_site(request.headers_mut());
    }
    let visitor = RequestClient::new(peer, request.headers());
    let chosen = check(request.headers())
        .and_then(|()| RequestedConsistency::of(gateway, request.headers()));
    let lacks_tls = !gateway.plain_networks.admits(&visitor);
    let target = LimitTarget::of(&method, &uri, route);
    let (chosen, admitted) = match chosen {
        Ok(_) if lacks_tls && leads_to_password(request.headers()) => (None, Err(tls_required())),
        Ok(chosen) => (chosen, gateway.limiter.arrive(&visitor, target, is_free).await),
        Err(problem) => (None, Err(problem)),
    };
    let mut response = match admitted {
        Err(problem) => respond(&problem, arrival.trace),
        Ok(_permit) => {
            // Pinned here, so that the wrappers hold a pointer and not a copy.
            let handler = pin!(next(request, arrival, visitor.clone()));
            let handler = match &chosen {
                Some(chosen) => chosen.reads.scope(handler).left_future(),
                None => handler.right_future(),
            };
            caught(handler).await.unwrap_or_else(|PanicMarker| panicked(arrival.trace))
        }
    };
    if lacks_tls && asks_for_password(response.headers()) {
        response = respond(&tls_required(), arrival.trace);
    }
    // Without the query string: it may hold secrets.
    let status = response.status().as_u16();
    let named = (method.as_str(), route.unwrap_or_default());
    arrival.end_with(gateway, named, format_args!("{method} {}", uri.path()), &response);
    let headers = response.headers_mut();
    headers.insert(REQUEST_ID, request_id(arrival.trace));
    // A cluster that was never restored has incarnation 1.
    let incarnation = gateway.client.router().metadata().incarnation();
    if incarnation > 1 {
        headers.insert(EPOCH, format!("{incarnation:x}").parse().expect("digits are ASCII"));
    }
    gateway.limiter.write_headers(&visitor, headers);
    chosen.inspect(|it| it.write_headers(gateway, status, headers));
    headers.entry(header::CACHE_CONTROL).or_insert(NO_STORE);
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, NO_SNIFF);
    cors.complete(response)
}

fn panicked(trace: Trace) -> Response {
    tracing::error!(%trace, "request handler panicked");
    respond(
        &INTERNAL.because("Internal error: the request handler panicked. Report its id."),
        trace,
    )
}

/// The value of [`REQUEST_ID`]: the text of a trace, without the cost of formatting.
pub(crate) fn request_id(trace: Trace) -> HeaderValue {
    let digits = trace
        .id
        .to_be_bytes()
        .map(|byte| [byte >> 4, byte & 0xf].map(|it| b"0123456789abcdef"[usize::from(it)]));
    HeaderValue::from_bytes(digits.as_flattened()).expect("digits are ASCII")
}

fn check(headers: &HeaderMap) -> Result<(), Problem> {
    match headers.iter().find(|(_, value)| value.len() > HEADER_BYTES_MAX) {
        None => Ok(()),
        Some((name, _)) => Err(HEADER_TOO_LARGE
            .because(format!("The header {name} is longer than {HEADER_BYTES_MAX} bytes."))),
    }
}

pub struct PanicMarker;

/// Catches a panic of `future`. It is not polled again then, and its half-changed state is dropped with it: requests
/// share only channels and semaphores.
pub fn caught<F: Future>(future: F) -> impl Future<Output = Result<F::Output, PanicMarker>> {
    AssertUnwindSafe(future).catch_unwind().map_err(|_panic| PanicMarker)
}

/// Threshold for logging a request as slow.
const SLOW: Duration = Duration::from_secs(1);

/// The methods of HTTP and `WebDAV`, and requests over a socket.
const METHODS: &str =
    "GET HEAD POST PUT PATCH DELETE OPTIONS PROPFIND PROPPATCH MKCOL COPY MOVE LOCK UNLOCK rpc";

/// The target by which log filters name requests.
const TARGET: &str = "gateway::middleware";

/// The trace, deadline and timing of a request.
#[derive(Clone, Copy, Debug)]
pub struct RequestArrival {
    /// The context within its span. The id is in the response, and in the logs of all nodes.
    pub trace: Trace,
    pub at: Instant,
    pub deadline: Instant,
    /// The span of the client.
    parent: u64,
    /// By how much `at` was shifted for a wait that the client asked for.
    waited: Duration,
    /// Whether its client has marked it as background work.
    pub(crate) is_bulk: bool,
}

/// Response extension: time that the client asked to wait, which does not count as the node's latency.
#[derive(Clone, Copy, Debug)]
pub struct ClientWaitTime(pub Duration);

/// Extension of a response whose request gets no span: probes, and telemetry itself.
#[derive(Clone, Copy, Debug)]
pub struct UntracedMarker;

/// Response extension set by a claim: its name replaces the route as the label.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClaimLabel(pub(crate) &'static str);

#[derive(Clone, Copy, Debug)]
pub struct RequestOutcome<'a> {
    /// Its HTTP method, or `rpc`.
    pub method: &'a str,
    /// The pattern or the name of its route. Paths are not recorded: they may hold tokens.
    pub route: &'a str,
    pub status: u16,
    pub problem: Option<&'a Problem>,
}

impl RequestArrival {
    /// Starts a request that has no span.
    pub fn untraced(gateway: &Gateway) -> Self {
        Self::of(gateway, new_trace(gateway), 0)
    }

    /// Starts a request that will be [ended](Self::end). Its headers, if any, may name a trace.
    pub fn new(gateway: &Gateway, headers: Option<&HeaderMap>) -> Self {
        Self::sampled(gateway, headers, Some(TraceOrigin::New))
    }

    /// As [`RequestArrival::new`]. Reads of operators begin no trace: the console's polling would use up the samples.
    fn of_request(gateway: &Gateway, request: &Request) -> Self {
        let is_polling =
            request.method() == Method::GET && request.uri().path().starts_with("/v2/operator/");
        Self::sampled(gateway, Some(request.headers()), (!is_polling).then_some(TraceOrigin::New))
    }

    fn sampled(
        gateway: &Gateway,
        headers: Option<&HeaderMap>,
        unnamed: Option<TraceOrigin>,
    ) -> Self {
        let (client, tracer) = (&gateway.client, gateway.client.tracer());
        let (parent, origin) = match headers.and_then(of) {
            Some(parent) => (parent, parent.is_sampled().then_some(TraceOrigin::Continued)),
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

    /// Shifts the arrival time by the wait that the client asked for.
    pub(crate) fn waited(self, response: &Response) -> Self {
        let waited = response.extensions().get().map_or(Duration::ZERO, |ClientWaitTime(it)| *it);
        Self { at: self.at + waited, waited, ..self }
    }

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
            (self.waited(response), RequestOutcome { method, route, status, problem });
        // Without a route it is a file of the web app, or a wrong address.
        if response.extensions().get::<UntracedMarker>().is_some()
            || route.is_empty() && status < 500
        {
            arrival.log(what, outcome, arrival.at.elapsed());
        } else {
            arrival.end(gateway, what, outcome);
        }
    }

    /// Logs the outcome, and records the span if the request is sampled, has failed or was slow.
    pub fn end(&self, gateway: &Gateway, what: fmt::Arguments<'_>, outcome: RequestOutcome<'_>) {
        let took = self.at.elapsed();
        self.log(what, outcome, took);
        let RequestOutcome { method, route, status, problem } = outcome;
        let (client, is_error) = (&gateway.client, status >= 500);
        if !self.trace.is_sampled() && !client.tracer().keeps(is_error, took, || client.now()) {
            return;
        }
        // Clients must not choose the names of spans.
        let method = if METHODS.split(' ').any(|it| it == method) { method } else { "_OTHER" };
        let (end, name) = (client.now(), format!("{method} {route}").trim_end().to_owned());
        // Measured after `end`, so that a pause of the thread in between cannot move the start past that of a child.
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

    fn log(
        &self,
        what: fmt::Arguments<'_>,
        RequestOutcome { route, status, .. }: RequestOutcome<'_>,
        took: Duration,
    ) {
        let trace = self.trace;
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

const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

/// The flag of a trace that the client has sampled.
const SAMPLED: u8 = 1;

/// Parses `traceparent` (W3C Trace Context). An invalid value is ignored, and the request is served anyway.
pub(crate) fn of(headers: &HeaderMap) -> Option<Trace> {
    let mut values = headers.get_all(TRACEPARENT).iter();
    let text = values.next().filter(|_| values.next().is_none())?.to_str().ok()?;
    let mut parts = text.split('-');
    let (version, trace, parent, flags) =
        (parts.next()?, parts.next()?, parts.next()?, parts.next()?);
    let is_hex = |text: &str| text.bytes().all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'));
    let are_lengths = (version.len(), trace.len(), parent.len(), flags.len()) == (2, 32, 16, 2);
    // Later versions may append fields; version `ff` is always invalid.
    let is_known = version != "ff" && (version != "00" || parts.next().is_none());
    if !are_lengths || !is_known || ![version, trace, parent, flags].into_iter().all(is_hex) {
        return None;
    }
    let trace = u128::from_str_radix(trace, 16).ok()?;
    let (span, flags) =
        (u64::from_str_radix(parent, 16).ok()?, u8::from_str_radix(flags, 16).ok()?);
    (trace != 0 && span != 0).then_some(Trace { id: trace, span, depth: flags & SAMPLED })
}

/// Makes the receiver of a request continue a sampled trace. For other traces the header is left unchanged.
pub fn propagate(trace: Trace, headers: &mut HeaderMap) {
    if let Some(value) = trace.traceparent() {
        // The state of another trace, or of none, does not belong to a new one.
        if of(headers).is_none() {
            headers.remove("tracestate");
        }
        headers.insert(TRACEPARENT, value.try_into().expect("digits are ASCII"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arbitrary_input_names_a_trace_or_none() {
        let seeds = [
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
            "01-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-more",
        ];
        fuzz::target("traceparent").seeds(seeds).run(|bytes| {
            let Ok(value) = HeaderValue::from_bytes(bytes) else { return };
            let headers = HeaderMap::from_iter([(TRACEPARENT, value)]);
            if let Some(trace) = of(&headers) {
                assert_eq!(&bytes[3..35], trace.to_string().as_bytes());
            }
        });
    }

    #[test]
    fn the_request_id_is_the_text_of_the_trace() {
        for trace in [1, 0x0123_4567_89ab_cdef << 64, u128::MAX].map(Trace::unsampled) {
            assert_eq!(request_id(trace), trace.to_string());
        }
    }

    #[test]
    fn only_what_the_standard_allows_names_a_trace() {
        let (trace, parent) = ("4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7");
        let cases = [
            (format!("00-{trace}-{parent}-01"), true),
            (format!("01-{trace}-{parent}-01-more"), true),
            (format!("00-{trace}-{parent}-01-more"), false),
            (format!("ff-{trace}-{parent}-01"), false),
            (format!("00-{}-{parent}-01", trace.to_uppercase()), false),
            (format!("00-{}-{parent}-01", "0".repeat(32)), false),
            (format!("00-{trace}-{}-01", "0".repeat(16)), false),
            (format!("00-{trace}-{parent}"), false),
            (String::new(), false),
        ];
        for (text, is_named) in cases {
            let value = HeaderValue::from_str(&text).expect("visible ASCII");
            let headers = HeaderMap::from_iter([(TRACEPARENT, value)]);
            let found = of(&headers).map(|it| it.to_string());
            assert_eq!(found.as_deref(), is_named.then_some(trace), "{text}");
        }
    }
}
