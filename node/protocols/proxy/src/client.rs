//! HTTP client for upstreams: bodies stream both ways, connections are kept, redirects are not followed.

use std::time::Duration;

use hyper::Version;
use outbound::{ConnectionPool, Egress, PoolOptions};
use upstreams::upstreams::api::UpstreamProtocol;

use crate::bodies::Upload;

/// How long a server may take to accept a connection.
pub(crate) const CONNECT_MAX: Duration = Duration::from_secs(5);

/// Interval of pings on a connection of HTTP/2 with requests. gRPC servers refuse more frequent ones.
const PING_PERIOD: Duration = Duration::from_mins(5);

/// Sends requests to servers.
pub(crate) type UpstreamClient = ConnectionPool<Upload>;

pub(crate) fn client(egress: &Egress, protocol: UpstreamProtocol) -> UpstreamClient {
    let is_http2 = protocol == UpstreamProtocol::Http2;
    egress.pool(PoolOptions {
        version: Some(if is_http2 { Version::HTTP_2 } else { Version::HTTP_11 }),
        connect_max: Some(CONNECT_MAX),
        ping_period: Some(PING_PERIOD),
        ..PoolOptions::default()
    })
}
