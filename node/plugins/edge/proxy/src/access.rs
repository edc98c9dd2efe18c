//! Authentication of routes by a session, an API key or a JWT, and the headers that name the client to servers.

use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use axum::body::{Body as AxumBody, HttpBody};
use axum::http::header::{AUTHORIZATION, COOKIE};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use cluster::request::Trace;
use edge::upstreams::api::{IDENTITY_HEADERS, JwtRule, ProxyRoute};
use entity::route::Access;
use entity::{Caller, Id, Problem, ProblemClass, Refusal, Time};
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use gateway::adapter::AdapterRequest;
use gateway::admission::{Credentials, Pass};
use gateway::cors::is_cookie_valid;
use gateway::keys::{
    API_KEY_HEADER, API_SCOPE, ApiKey, ApiKeyError, ScopeForm, find_api_key, is_copied,
};
use gateway::problem::{NOT_READY, SCOPE_MISSING, TOKEN_EXPIRED, TOKEN_INVALID, UNAUTHENTICATED};
use gateway::{Gateway, cookie};
use http_body_util::{BodyStream, StreamBody};
use jwt::{Claims, ExpectedClaims, IssuerKeyCache, JwtError};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::http_cache::CacheBody;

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

/// The client of a request, as far as its route authenticates it.
pub(crate) enum ProxyClientIdentity {
    Anonymous,
    Account(Id),
    Key(ApiKey),
    Subject(Claims),
}

/// Authenticates a request. Its credentials decide which of the route's methods is tried.
pub(crate) async fn admit(
    route: &ProxyRoute,
    request: &AdapterRequest,
    issuers: &IssuerKeyCache,
) -> Result<(Pass, ProxyClientIdentity, RevocationSignal), Problem> {
    let headers = &request.head.headers;
    let public = || request.enter(Access::Anyone, Credentials::Public(headers));
    if !route.needs_identity() {
        return Ok((public().await?, ProxyClientIdentity::Anonymous, RevocationSignal::default()));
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
        let revocation = RevocationSignal::of_key(&request.gateway, &key, secret);
        return Ok((pass, ProxyClientIdentity::Key(key), revocation));
    }
    // Tokens of roost have no dots.
    if let Some((rule, token)) = route.jwt.as_ref().zip(bearer.filter(|it| it.contains('.'))) {
        let pass = public().await?;
        let claims = Box::pin(verify_token(rule, token, request, issuers)).await?;
        check_scopes(&rule.scopes, |scope| claims.scopes().any(|it| it == scope))?;
        check_roles(rule, &claims)?;
        let revocation = RevocationSignal::of_jwt(&claims, request.gateway.client.now());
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
    Ok((
        pass,
        ProxyClientIdentity::Account(user),
        RevocationSignal::of_token(&request.gateway, token),
    ))
}

async fn verify_token(
    JwtRule { issuer, audience, audiences, jwks_url, .. }: &JwtRule,
    token: &str,
    request: &AdapterRequest,
    issuers: &IssuerKeyCache,
) -> Result<Claims, Problem> {
    let now = Duration::from_micros(request.gateway.client.now().0);
    let expected = ExpectedClaims { issuer, audience, jwks_url: jwks_url.as_deref(), now };
    issuers.verify_for(token, &expected, audiences).await.map_err(|error| match error {
        // The reason is in the log; it names addresses behind the proxy.
        JwtError::Unavailable(_) => ISSUER.because("The keys of the issuer cannot be read now."),
        JwtError::Expired => TOKEN_EXPIRED.because("The token has expired."),
        JwtError::Malformed | JwtError::Signature | JwtError::Claim(_) => {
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

// Revocation: a request ends with its credentials, also while its response streams or its socket is open.

/// Interval at which a token, or a key that the node has no copy of, is verified again. The read cache answers.
const PERIOD: Duration = Duration::from_secs(1);

/// How long a request continues whose credentials cannot be verified: longer than a failover.
const UNVERIFIED_MAX: Duration = Duration::from_secs(10);

/// How long a JWT is accepted after its `exp`, because clocks differ.
const JWT_LEEWAY: Duration = Duration::from_mins(1);

/// Resolves when the credentials of a request end. The default never resolves.
#[derive(Default)]
pub(crate) struct RevocationSignal(Option<BoxFuture<'static, Problem>>);

impl RevocationSignal {
    /// Resolves when a key is revoked or expires.
    fn of_key(gateway: &Gateway, key: &ApiKey, secret: &str) -> Self {
        let (keys, secret) = (gateway.keys().clone(), secret.to_owned());
        if is_copied(&secret) {
            let key = key.clone();
            let ended = async move {
                keys.ended(&key, &secret).map(|_| ApiKeyError::Unknown.problem()).await
            };
            return Self(Some(ended.boxed()));
        }
        Self::in_task(gateway, async move { refusal(|| keys.verify_client(&secret).boxed()).await })
    }

    /// Resolves when the session of a token ends, or its account is suspended or deleted.
    fn of_token(gateway: &Arc<Gateway>, token: &str) -> Self {
        let (own, token) = (Arc::clone(gateway), token.to_owned());
        Self::in_task(gateway, async move {
            refusal(|| own.authenticator.identify(&token, Trace::default()).boxed()).await
        })
    }

    /// Verifies in a task, once the request has lasted for a period. A body is not polled while its client is slow, and a
    /// lookup that is not polled holds up all who wait for the same answer of the read cache.
    fn in_task(gateway: &Gateway, refused: impl Future<Output = Problem> + Send + 'static) -> Self {
        let client = gateway.client.clone();
        Self(Some(Box::pin(async move {
            sleep(PERIOD).await;
            let (mut sender, receiver) = oneshot::channel();
            client.supervisor().spawn("proxy.revocations", async move {
                tokio::select! {
                    biased;
                    () = sender.closed() => {}
                    problem = refused => drop(sender.send(problem)),
                }
            });
            receiver.await.unwrap_or_else(|_| unverified())
        })))
    }

    /// Resolves when a JWT is no longer accepted.
    fn of_jwt(claims: &Claims, now: Time) -> Self {
        let end =
            Instant::now() + (claims.expiry() + JWT_LEEWAY).saturating_sub(now.since(Time(0)));
        Self(Some(
            sleep_until(end).map(|()| TOKEN_EXPIRED.because("The token has expired.")).boxed(),
        ))
    }

    /// Waits until the credentials have ended.
    pub(crate) async fn wait(&mut self) -> Problem {
        match &mut self.0 {
            Some(ended) => ended.await,
            None => std::future::pending().await,
        }
    }

    /// Aborts a body when the credentials end.
    pub(crate) fn limit(self, body: CacheBody) -> AxumBody {
        let Some(ended) = self.0.filter(|_| !body.is_end_stream()) else {
            return AxumBody::new(body);
        };
        let (mut ended, mut frames) = (ended.fuse(), BodyStream::new(body));
        AxumBody::new(StreamBody::new(stream::poll_fn(move |cx| match ended.poll_unpin(cx) {
            Poll::Ready(problem) => Poll::Ready(Some(Err(problem.detail.into()))),
            Poll::Pending => frames.poll_next_unpin(cx),
        })))
    }
}

/// Verifies credentials until they are refused, or cannot be verified for long.
async fn refusal<'a, T>(verify: impl Fn() -> BoxFuture<'a, Result<T, Problem>>) -> Problem {
    let mut deadline = None;
    loop {
        let until = *deadline.get_or_insert_with(|| Instant::now() + UNVERIFIED_MAX);
        match timeout_at(until, verify()).await {
            Ok(Ok(_)) => deadline = None,
            Ok(Err(problem)) if problem.class.status < 500 => return problem,
            Ok(Err(_)) if Instant::now() < until => {}
            Ok(Err(_)) | Err(_) => return unverified(),
        }
        sleep(PERIOD).await;
    }
}

fn unverified() -> Problem {
    NOT_READY.because("The credentials cannot be verified now. Try again.")
}
