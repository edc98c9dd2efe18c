//! Browser sessions: a token in a cookie that scripts cannot read.
//!
//! `PUT /session` stores the token of its `Authorization` header in the cookie, and `DELETE /session` clears it. The
//! cookie is honoured only for same-origin requests that have no token of their own.

use std::sync::Arc;

use axum::extract::{Extension, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base::accounts::api::SESSION_TTL;
use entity::route::Access;
use entity::{Method, Problem};

use crate::Gateway;
use crate::authentication::bearer_text;
use crate::cors::is_own;
use crate::middleware::RequestArrival;
use crate::openapi::OpenApiBuilder;
use crate::outline::Outline;
use crate::peer::ForwardedClient;
use crate::problem::{ORIGIN_FORBIDDEN, TOKEN_INVALID, UNAUTHENTICATED, respond};

/// Path of the route that sets the session cookie.
pub(crate) const PATH: &str = "/session";

pub const NAME: &str = "roost_session";

/// The only cookie that is kept in a cross-site request: that of a browser returning from a login provider.
pub const CROSS_SITE: &str = "roost_oidc";

/// Longest token in the cookie, in bytes. Browsers silently drop a cookie of more than 4,096.
const TOKEN_BYTES_MAX: usize = 4_000;

/// Adds both routes to the `OpenAPI` document.
pub(crate) fn describe(description: &mut OpenApiBuilder) {
    let outline = |name, text| {
        let outline = Outline::new(name, "gateway", text).reply(204, "Done.", &[]);
        outline.reply_headers(204, &[("Set-Cookie", &format!("The cookie `{NAME}`."))])
    };
    outline(
        "KeepSession",
        "Puts the token into a cookie that scripts cannot read, for pages of this site.",
    )
    .secured("account")
    .problems(Method::Get, &[ORIGIN_FORBIDDEN, UNAUTHENTICATED])
    .add(description, "put", PATH);
    outline("ForgetSession", "Removes the cookie with the token. The token itself stays valid.")
        .add(description, "delete", PATH);
}

/// The token in the session cookie. Cross-site requests have had the cookie removed already.
pub fn token(headers: &HeaderMap) -> Option<&str> {
    find(headers, NAME)
}

pub fn find<'a>(headers: &'a HeaderMap, wanted: &str) -> Option<&'a str> {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|it| it.to_str().ok());
    let mut pairs = cookies.flat_map(|it| it.split(';')).filter_map(|it| it.trim().split_once('='));
    pairs.find(|(name, value)| *name == wanted && !value.is_empty()).map(|it| it.1)
}

/// Removes all cookies but [`CROSS_SITE`].
pub(crate) fn keep_cross_site(headers: &mut HeaderMap) {
    let kept = find(headers, CROSS_SITE).and_then(|it| format!("{CROSS_SITE}={it}").parse().ok());
    headers.remove(header::COOKIE);
    headers.extend(kept.map(|it| (header::COOKIE, it)));
}

/// Stores a token in the cookie.
pub(crate) async fn keep(
    State(gateway): State<Arc<Gateway>>,
    Extension(arrival): Extension<RequestArrival>,
    Extension(peer): Extension<ForwardedClient>,
    headers: HeaderMap,
) -> Response {
    let kept = try_keep(&gateway, arrival, peer, &headers).await;
    kept.unwrap_or_else(|problem| respond(&problem, arrival.trace))
}

async fn try_keep(
    gateway: &Gateway,
    arrival: RequestArrival,
    peer: ForwardedClient,
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    if !is_own(headers, &peer) {
        return Err(ORIGIN_FORBIDDEN
            .because("Cross-site request refused: only pages of this site may do this."));
    }
    let token = bearer_text(headers)?;
    let token = token.ok_or_else(|| UNAUTHENTICATED.because("Send the token of an account."))?;
    gateway.authenticate(headers, Access::Account, arrival).await?;
    if token.len() > TOKEN_BYTES_MAX || token.contains(';') {
        let why = format!("A cookie takes a token of at most {TOKEN_BYTES_MAX} bytes without `;`.");
        return Err(TOKEN_INVALID.because(why));
    }
    Ok(set(token, SESSION_TTL.as_secs(), headers))
}

pub(crate) async fn forget(headers: HeaderMap) -> Response {
    set("", 0, &headers)
}

fn set(token: &str, seconds: u64, headers: &HeaderMap) -> Response {
    let is_secure =
        headers.get(header::ORIGIN).is_some_and(|it| it.as_bytes().starts_with(b"https"));
    let secure = if is_secure { "; Secure" } else { "" };
    let cookie =
        format!("{NAME}={token}; Path=/; HttpOnly; SameSite=Strict; Max-Age={seconds}{secure}");
    let mut response = StatusCode::NO_CONTENT.into_response();
    let cookie = HeaderValue::from_str(&cookie).expect("tokens are plain ASCII");
    response.headers_mut().insert(header::SET_COOKIE, cookie);
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_token_is_found_among_other_cookies() {
        let cases = [
            ("a=b; roost_session=roost_a", Some("roost_a")),
            ("roost_session=", None),
            ("xroost_session=a", None),
        ];
        for (cookies, expected) in cases {
            let headers =
                HeaderMap::from_iter([(header::COOKIE, HeaderValue::from_static(cookies))]);
            assert_eq!(token(&headers), expected, "{cookies}");
        }
    }
}
