//! HTTP client for upstreams: bodies stream both ways, connections are kept, redirects are not followed.

use std::time::Duration;

use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioTimer;
use outbound::{Egress, Tasks};
use upstreams::upstreams::api::UpstreamProtocol;

use crate::bodies::Upload;

/// How long a server may take to accept a connection.
pub(crate) const CONNECT_MAX: Duration = Duration::from_secs(5);

/// How long a connection without requests is kept: less than the 5 seconds after which Node.js, Apache and uvicorn would
/// close it, perhaps under a request.
const IDLE_MAX: Duration = Duration::from_secs(4);

/// Interval of pings on a connection of HTTP/2 with requests. gRPC servers refuse more frequent ones.
const PING_PERIOD: Duration = Duration::from_mins(5);

/// Sends requests to servers.
pub(crate) type UpstreamClient = Client<HttpsConnector<HttpConnector>, Upload>;

pub(crate) fn client(egress: &Egress, protocol: UpstreamProtocol) -> UpstreamClient {
    let mut connector = HttpConnector::new();
    connector.enforce_http(false);
    connector.set_nodelay(true);
    connector.set_connect_timeout(Some(CONNECT_MAX));
    let builder = HttpsConnectorBuilder::new().with_tls_config(egress.tls.clone()).https_or_http();
    let connector = if protocol == UpstreamProtocol::Http2 {
        builder.enable_http2().wrap_connector(connector)
    } else {
        builder.enable_http1().wrap_connector(connector)
    };
    Client::builder(Tasks(egress.context.clone()))
        .timer(TokioTimer::new())
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(IDLE_MAX)
        .http2_only(protocol == UpstreamProtocol::Http2)
        .http2_keep_alive_interval(PING_PERIOD)
        .build(connector)
}
