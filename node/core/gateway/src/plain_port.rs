//! The port for plain HTTP, usually 80, and redirects to HTTPS. The port serves claimed hosts, and never the API.

use std::future::ready;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::Request;
use axum::http::uri::{Authority, PathAndQuery};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};

use crate::adapter::AdapterRequest;
use crate::connections::Responder;
use crate::own_port::{AcceptedConnection, PortSpec};
use crate::part::{Mount, OpenError};
use crate::peer::RemoteAddress;

pub const HTTP_PORT: u16 = 80;

pub const HTTPS_PORT: u16 = 443;

/// Marks a request that has come to the plain port.
#[derive(Clone, Copy)]
struct PlainPort {
    https_port: u16,
}

impl Mount<'_> {
    /// Listens for plain HTTP. Requests that no part claims by their host are redirected to HTTPS.
    pub fn listen_plain(&mut self, address: SocketAddr) -> Result<(), OpenError> {
        let mark = PlainPort { https_port: self.config.listen.port() };
        let (opened, connections) = (self.opened.subscribe(), self.connections.clone());
        let port = PortSpec { name: "plain_port", address, plain_refusal: None };
        self.listen(port, move |AcceptedConnection { stream, from, connection, .. }| {
            let (mut opened, connections) = (opened.clone(), connections.clone());
            async move {
                let router = opened.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
                let Some(router) = router else { return };
                let router = Responder::new(move |mut request, remote, connection| {
                    request.extensions_mut().insert(mark);
                    router.respond(request, remote, connection)
                });
                let remote = RemoteAddress { address: from.ip(), is_secure: false };
                connections.serve(stream, remote, router, connection).await;
            }
        })?;
        Ok(())
    }

    /// Makes the plain port also redirect the hosts that parts have claimed so far.
    pub fn redirect_plain_port(&mut self) {
        self.claim_hosts(
            "https_redirect",
            |(), _, request| request.extensions().get::<PlainPort>().is_some(),
            &Arc::new(()),
            |_, request, _| ready(Ok(request.redirect_to_https())),
        );
    }
}

impl AdapterRequest {
    /// Answers 308 with the same URL in HTTPS, or 400 if it has no valid host. `peer.is_secure` says whether the request
    /// has come over TLS already.
    pub fn redirect_to_https(&self) -> Response {
        redirect(self.peer.host.as_deref(), &self.head.uri, self.head.extensions.get().copied())
    }
}

/// The redirect for an unclaimed request, if it has come to the plain port.
pub(crate) fn divert(request: &Request) -> Option<Response> {
    let mark = *request.extensions().get::<PlainPort>()?;
    let host = request.uri().authority().map(Authority::as_str);
    let host = host.or_else(|| request.headers().get("host")?.to_str().ok());
    Some(redirect(host, request.uri(), Some(mark)))
}

fn redirect(host: Option<&str>, uri: &Uri, mark: Option<PlainPort>) -> Response {
    let Some(authority) = host.and_then(|it| it.parse::<Authority>().ok()) else {
        return StatusCode::BAD_REQUEST.into_response();
    };
    let port = match authority.port_u16() {
        // The default ports may be forwarded to any ports of the node.
        None | Some(HTTP_PORT) => HTTPS_PORT,
        // The main port speaks both protocols.
        Some(named) => mark.map_or(named, |it| it.https_port),
    };
    let port = if port == HTTPS_PORT { String::new() } else { format!(":{port}") };
    let target = uri.path_and_query().map(PathAndQuery::as_str).filter(|it| it.starts_with('/'));
    let location = format!("https://{}{port}{}", authority.host(), target.unwrap_or("/"));
    Redirect::permanent(&location).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_names_the_port_that_the_client_can_reach() {
        let plain = |https_port| Some(PlainPort { https_port });
        for (host, mark, expected) in [
            ("a.example", plain(8443), Some("https://a.example/x?y")),
            ("a.example:80", None, Some("https://a.example/x?y")),
            ("a.example:8080", None, Some("https://a.example:8080/x?y")),
            ("a.example:8080", plain(443), Some("https://a.example/x?y")),
            ("[::1]:8080", plain(8443), Some("https://[::1]:8443/x?y")),
            ("a.example/b", plain(443), None),
        ] {
            let response = redirect(Some(host), &Uri::from_static("/x?y"), mark);
            assert_eq!(response.headers().get("location").map(|it| it.to_str().unwrap()), expected);
        }
    }
}
