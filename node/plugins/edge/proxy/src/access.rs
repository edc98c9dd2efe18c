//! Authentication of routes by a session, an API key or a JWT, and the headers that name the client to servers.

use std::time::Duration;

use axum::http::header::{AUTHORIZATION, COOKIE};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use edge::upstreams::api::{IDENTITY_HEADERS, JwtRule, ProxyRoute};
use entity::route::Access;
use entity::{Caller, Id, Problem, ProblemClass};
use gateway::adapter::AdapterRequest;
use gateway::admission::{Credentials, Pass};
use gateway::cookie;
use gateway::cors::is_cookie_valid;
use gateway::keys::{API_KEY_HEADER, API_SCOPE, ApiKey, ScopeForm, find_api_key};
use gateway::problem::{SCOPE_MISSING, TOKEN_EXPIRED, TOKEN_INVALID, UNAUTHENTICATED};
use jwt::{Claims, ExpectedClaims, Issuers, TokenError};

use crate::revocation::Revocation;

/// The scopes of the clients of routes.
pub(crate) const FORM: ScopeForm = ScopeForm {
    name: "api[:SCOPE]",
    fits: |it| it.split(':').next() == Some(API_SCOPE),
    signs: false,
};

/// How all tokens and keys of roost begin, and the names of its cookies.
pub(crate) const SECRET_PREFIX: &[u8] = b"roost_";

const ROLE_MISSING: ProblemClass = ProblemClass { status: 403, code: "role_missing" };

const ISSUER: ProblemClass = ProblemClass { status: 503, code: "issuer_unavailable" };

/// The client of a request, as far as its route has asked.
pub(crate) enum ProxyClientIdentity {
    Anonymous,
    Account(Id),
    Key(ApiKey),
    Subject(Claims),
}

/// Lets a request in. Its credentials decide which of the ways of the route is tried.
pub(crate) async fn admit(
    route: &ProxyRoute,
    request: &AdapterRequest,
    issuers: &Issuers,
) -> Result<(Pass, ProxyClientIdentity, Revocation), Problem> {
    let headers = &request.head.headers;
    let public = || request.enter(Access::Anyone, Credentials::Public(headers));
    if !route.needs_identity() {
        return Ok((public().await?, ProxyClientIdentity::Anonymous, Revocation::default()));
    }
    let text = |name| headers.get(name).and_then(|it| it.to_str().ok());
    let bearer = text(AUTHORIZATION.as_str()).and_then(|it| it.split_once(' '));
    let bearer = bearer.filter(|it| it.0.eq_ignore_ascii_case("bearer")).map(|it| it.1.trim());

    if let Some((rule, secret)) =
        route.api_key.as_ref().zip(find_api_key(text(API_KEY_HEADER), bearer))
    {
        let pass = request.enter(Access::Anyone, Credentials::Key(secret, Caller::Anyone)).await?;
        let key = Box::pin(request.gateway.keys().verify_client(secret)).await?;
        if !key.has_scope(API_SCOPE) && key.api_scopes().next().is_none() {
            return Err(SCOPE_MISSING.because("This route needs a key with the scope `api`."));
        }
        check_scopes(&rule.scopes, |scope| key.has_scope(&format!("{API_SCOPE}:{scope}")))?;
        let revocation = Revocation::of_key(&request.gateway, &key, secret);
        return Ok((pass, ProxyClientIdentity::Key(key), revocation));
    }
    // Tokens of roost have no dots.
    if let Some((rule, token)) = route.jwt.as_ref().zip(bearer.filter(|it| it.contains('.'))) {
        let pass = public().await?;
        let claims = Box::pin(verify_token(rule, token, request, issuers)).await?;
        check_scopes(&rule.scopes, |scope| claims.scopes().any(|it| it == scope))?;
        check_roles(rule, &claims)?;
        let revocation = Revocation::of_jwt(&claims, request.gateway.client.now());
        return Ok((pass, ProxyClientIdentity::Subject(claims), revocation));
    }
    if !route.needs_session {
        public().await?;
        return Err(
            UNAUTHENTICATED.because("This route needs an API key, or the JWT of its issuer.")
        );
    }
    let mut headers = headers.clone();
    // A bookmark or a typed address comes from the user, not from a page.
    let is_typed = text("sec-fetch-site") == Some("none") && request.head.method.is_safe();
    if !is_typed && !is_cookie_valid(&headers, &request.peer) {
        headers.remove(COOKIE);
    }
    let pass = request.enter(Access::Account, Credentials::Headers(&headers)).await?;
    let Caller::Account(user) = *pass.caller() else { unreachable!("only accounts pass") };
    let token = bearer.or_else(|| cookie::token(&headers)).unwrap_or_default();
    Ok((pass, ProxyClientIdentity::Account(user), Revocation::of_token(&request.gateway, token)))
}

async fn verify_token(
    JwtRule { issuer, audience, audiences, jwks_url, .. }: &JwtRule,
    token: &str,
    request: &AdapterRequest,
    issuers: &Issuers,
) -> Result<Claims, Problem> {
    let now = Duration::from_micros(request.gateway.client.now().0);
    let expected = ExpectedClaims { issuer, audience, jwks_url: jwks_url.as_deref(), now };
    issuers.verify_for(token, &expected, audiences).await.map_err(|error| match error {
        // The reason is in the log; it names addresses behind the proxy.
        TokenError::Unavailable(_) => ISSUER.because("The keys of the issuer cannot be read now."),
        TokenError::Expired => TOKEN_EXPIRED.because("The token has expired."),
        TokenError::Malformed | TokenError::Signature | TokenError::Claim(_) => {
            TOKEN_INVALID.because(format!("Refused: {error}."))
        }
    })
}

fn check_scopes(needed: &[String], is_granted: impl Fn(&str) -> bool) -> Result<(), Problem> {
    let missing = needed.iter().find(|it| !is_granted(it));
    missing.map_or(Ok(()), |it| {
        Err(SCOPE_MISSING.because(format!("This route needs the scope {it}.")))
    })
}

fn check_roles(rule: &JwtRule, claims: &Claims) -> Result<(), Problem> {
    let clients: Vec<_> =
        rule.audiences.iter().chain([&rule.audience]).map(String::as_str).collect();
    let missing = rule.roles.iter().find(|it| !claims.has_role(it, &clients));
    missing
        .map_or(Ok(()), |it| Err(ROLE_MISSING.because(format!("This route needs the role {it}."))))
}

/// Whether `Authorization` has a secret of roost, or repeats the API key.
fn has_own_secret(headers: &HeaderMap) -> bool {
    let key = headers.get(API_KEY_HEADER).map(HeaderValue::as_bytes);
    let values = headers.get_all(AUTHORIZATION).into_iter();
    let mut words = values.flat_map(|it| it.as_bytes().split(u8::is_ascii_whitespace));
    words.any(|it| it.starts_with(SECRET_PREFIX) || Some(it) == key)
}

impl ProxyClientIdentity {
    /// Names the client to the server. With a secret of roost the server could act as the client, so it gets none.
    pub(crate) fn announce(self, headers: &mut HeaderMap) {
        let words = |all: Vec<&str>| Some(all.join(" "));
        let values = match self {
            Self::Anonymous => return,
            Self::Account(user) => [Some(user.to_string()), None, None, None, None],
            Self::Key(key) => {
                [None, Some(key.name.clone()), None, None, words(key.api_scopes().collect())]
            }
            Self::Subject(claims) => {
                let text = |name| claims.text(name).map(str::to_owned);
                [None, None, text("sub"), text("iss"), words(claims.scopes().collect())]
            }
        };
        if values[0].is_some() || has_own_secret(headers) {
            headers.remove(AUTHORIZATION);
        }
        if values[1].is_some() {
            headers.remove(API_KEY_HEADER);
        }
        for (name, value) in IDENTITY_HEADERS.into_iter().zip(values) {
            let value = value.map(|it| it.try_into().expect("it was checked to be ASCII"));
            headers.extend(value.map(|it| (HeaderName::from_static(name), it)));
        }
    }
}
