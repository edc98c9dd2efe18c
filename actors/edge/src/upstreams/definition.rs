//! Fields of an upstream, and their defaults.

use entity::builtin::prelude::*;

use crate::syntax::number;
use crate::upstreams::old_layouts::{SetUpstreamV1, StoredUpstreamV1};
use crate::upstreams::types::{AbortReason, HeaderMatch, ProxyRoute, UPSTREAMS_MAX};

/// Creates or replaces an upstream: it holds on all nodes within two seconds. It has at most 9,000 bytes.
#[data(json, version = 2, previous = SetUpstreamV1)]
pub struct SetUpstream {
    /// At least 1 and at most 63 characters of a-z, 0-9, `_` and `-`.
    pub name: String,
    /// The requests that it gets; at least one route, and at most as many as fit. None with the protocol `tcp`.
    #[serde(default)]
    pub routes: Vec<ProxyRoute>,
    /// Where they go; at most as many as fit, and at least one unless all routes redirect.
    #[serde(default)]
    pub servers: Vec<UpstreamServer>,
    /// Which of the servers get requests.
    #[serde(default)]
    pub release: UpstreamRelease,
    /// How one of those is chosen: `round_robin` when not given.
    #[serde(default)]
    pub balancing: Balancing,
    /// What the servers speak: `http1` when not given.
    #[serde(default)]
    pub protocol: UpstreamProtocol,
    /// Whether a server sees its own address in `Host`, instead of the host that the client has named.
    #[serde(default)]
    pub rewrites_host: bool,
    /// Requests by which each node watches the servers.
    pub health_check: Option<HealthCheck>,
    /// When a server that fails gets no requests for a while.
    #[serde(default)]
    pub breaker: CircuitBreaker,
    /// How long the share of a new or recovered server takes to grow from a tenth to its weight.
    #[serde(default)]
    pub slow_start_seconds: u32,
    /// Most requests of a node to one server at once: 10,000 when not given.
    #[serde(default = "number::<10_000>")]
    pub requests_max: u32,
    /// Most further attempts for a request, up to 5: 2 when not given.
    #[serde(default = "number::<2>")]
    pub retries: u32,
    /// Longest wait for the head of a response, from the last byte of the request on: 60 when not given.
    #[serde(default = "number::<60>")]
    pub timeout_seconds: u32,
    /// Longest silence within a response or on a WebSocket: 600 when not given.
    #[serde(default = "number::<600>")]
    pub idle_seconds: u32,
    /// Whether each request is a line in the log of its node.
    #[serde(default)]
    pub is_logged: bool,
}

/// A server of an upstream.
#[data(json)]
pub struct UpstreamServer {
    /// `http://`, `https://` or `tcp://` with a host and perhaps a port, `unix:` with the path of a socket, or `function://` with a name;
    /// at most 300 characters.
    pub url: String,
    /// Its share, up to 1,000: 1 when not given. With 0 it is drained: it gets no new requests.
    #[serde(default = "number::<1>")]
    pub weight: u32,
    /// What it runs, such as `blue`; at most 63 characters.
    #[serde(default)]
    pub version: String,
}

/// Which servers get requests.
#[data(json)]
#[derive(Default)]
pub struct UpstreamRelease {
    /// The version that gets the requests, at most 63 characters; the servers without one when not given.
    #[serde(default)]
    pub version: String,
    /// Another version that gets some of them.
    pub canary: Option<Canary>,
    /// Another version that gets copies of them.
    pub mirror: Option<Mirror>,
}

/// A version on trial. It is removed when it does worse than the other one.
#[data(json)]
pub struct Canary {
    /// Which one, at most 63 characters.
    pub version: String,
    /// Its share of the requests, 0 to 100.
    #[serde(default)]
    pub percent: u32,
    /// Keeps the requests with the same key on one version.
    pub sticky: Option<ClientKey>,
    /// It also gets all requests with this header.
    pub header: Option<HeaderMatch>,
    /// By how many percentage points more of its requests may fail, or be slow: 5 when not given. With 100 it stays.
    #[serde(default = "number::<5>")]
    pub tolerance_percent: u32,
    /// From when on a response is slow, in milliseconds: 1,000 when not given.
    #[serde(default = "number::<1_000>")]
    pub slow_ms: u32,
}

/// A version that gets copies of requests. Its responses are dropped.
#[data(json)]
pub struct Mirror {
    /// Which one, at most 63 characters.
    pub version: String,
    /// The share that is copied, 0 to 100: all when not given.
    #[serde(default = "number::<100>")]
    pub percent: u32,
}

/// How a server is chosen. All ways respect weights.
#[data(json)]
#[derive(Default)]
pub enum Balancing {
    /// In turn.
    #[default]
    RoundRobin,
    /// The one with the fewest requests of this node in flight.
    LeastConnections,
    /// A key has one server, on all nodes. A server that comes or goes moves only its own keys.
    Hash(ClientKey),
}

/// What tells clients apart. A request that lacks it counts by its address.
#[data(json)]
pub enum ClientKey {
    /// The IP address.
    Address,
    /// The account, the name of the API key or the subject of the JWT, on a route that needs one.
    User,
    /// The header with this name in lower case, at most 63 characters.
    Header(String),
}

/// What servers speak.
#[data(json)]
#[derive(Copy, Default)]
pub enum UpstreamProtocol {
    /// HTTP/1.1.
    #[default]
    Http1,
    /// HTTP/2, as gRPC needs it; without TLS by prior knowledge.
    Http2,
    /// Plain TCP, from a port of the nodes.
    Tcp,
}

/// Active health check. A server is down after two responses in a row without a status of 2xx or 3xx, and up after two with one.
#[data(json)]
pub struct HealthCheck {
    /// The path for `GET`, at most 1,024 bytes. None with the protocol `tcp`, where a connection is the check.
    #[serde(default)]
    pub path: String,
    /// The time between two checks, and the timeout of each: 5 when not given.
    #[serde(default = "number::<5>")]
    pub interval_seconds: u32,
}

/// Circuit breaker of each server. A request fails if it gets no response, or the status 502, 503 or 504. The last server
/// is taken out only if it accepts no connection, and a function never by a status.
#[data(json)]
#[derive(Copy)]
pub struct CircuitBreaker {
    /// Failures in a row that open it: 5 when not given. With 0 it never opens.
    #[serde(default = "number::<5>")]
    pub failures: u32,
    /// After how long one request probes the server: 10 when not given.
    #[serde(default = "number::<10>")]
    pub open_seconds: u32,
}

impl Default for CircuitBreaker {
    fn default() -> Self {
        Self { failures: 5, open_seconds: 10 }
    }
}

impl SetUpstream {
    /// An upstream that gets all requests to a host, with one server and the defaults.
    pub fn new(name: &str, host: &str, url: &str) -> Self {
        Self {
            name: name.to_owned(),
            routes: vec![ProxyRoute { host: host.to_owned(), ..ProxyRoute::default() }],
            servers: vec![UpstreamServer {
                url: url.to_owned(),
                weight: 1,
                version: String::new(),
            }],
            release: UpstreamRelease::default(),
            balancing: Balancing::default(),
            protocol: UpstreamProtocol::default(),
            rewrites_host: false,
            health_check: None,
            breaker: CircuitBreaker::default(),
            slow_start_seconds: 0,
            requests_max: 10_000,
            retries: 2,
            timeout_seconds: 60,
            idle_seconds: 600,
            is_logged: false,
        }
    }
}

/// An upstream as it holds now.
#[data(json, version = 2, previous = StoredUpstreamV1)]
pub struct StoredUpstream {
    /// Grows with each change.
    pub revision: Offset,
    /// When it was changed.
    pub changed_at: Time,
    /// What was set.
    pub upstream: SetUpstream,
    /// Why a node has taken its canary away, if that was the last change.
    pub aborted: Option<AbortReason>,
}

/// Upstreams.
#[data(json, version = 2)]
pub struct UpstreamList {
    /// At most [`UPSTREAMS_MAX`], by name.
    #[serde(rename = "items")]
    pub upstreams: Vec<StoredUpstream>,
}
