//! Responses of a node that has not joined its cluster yet.

use axum::Router;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use boot::world;
use cluster::request::Trace;
use gateway::middleware::REQUEST_ID;
use gateway::problem::{NOT_READY, respond};
use tokio::sync::watch;

use crate::pages::ALIVE;

/// A router that answers the liveness check, and every other request with the reason for waiting, `why`.
pub fn waiting(why: watch::Receiver<String>) -> Router {
    let alive = || async { ([(header::CONTENT_TYPE, "application/json")], ALIVE).into_response() };
    Router::new().route("/livez", get(alive)).route("/livez/", get(alive)).fallback(move || {
        let why = why.borrow().clone();
        async move { not_yet(&why) }
    })
}

fn not_yet(why: &str) -> Response {
    let trace = Trace::unsampled(world::id().0);
    let detail = format!(
        "This node has not joined its cluster yet: {why}. Try again later, or ask another node."
    );
    let mut response = respond(&NOT_READY.because(detail), trace);
    let headers = response.headers_mut();
    headers
        .insert(REQUEST_ID, HeaderValue::from_str(&trace.to_string()).expect("digits are ASCII"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // Closing the connection lets the client's next request reach whichever router is current then.
    headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    response
}
