//! The authorization code flow. Nodes store nothing of it: state, nonce and PKCE follow from a secret in a cookie,
//! which is new for each log-in.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, LOCATION, SET_COOKIE};
use axum::http::{Request, StatusCode};
use axum::response::{AppendHeaders, IntoResponse, Response};
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use edge::identities::api::{TICKET_COOKIE, TICKET_TTL, issue_ticket, spend_nonce};
use entity::digest::{DIGEST_BYTES, hex, sha256};
use entity::route::Access;
use entity::{Problem, ProblemClass, Time};
use form_urlencoded::{Serializer, byte_serialize};
use gateway::adapter::AdapterRequest;
use gateway::admission::{Credentials, Pass};
use gateway::cookie;
use gateway::cors::is_cookie_valid;
use gateway::problem::{NOT_FOUND, ORIGIN_FORBIDDEN, TOKEN_INVALID};
use jwt::{Claims, ExpectedClaims, IssuerKeyCache, JwtError};
use outbound::WebClient;
use serde_json::Value;

use crate::provider::{OidcProvider, needs_form_post};

/// The cookie of a browser that is at a provider.
const FLOW_COOKIE: &str = cookie::CROSS_SITE;

/// Lifetime of a log-in flow: how long a user may take at the provider.
const FLOW_TTL: Duration = Duration::from_mins(30);

/// Most log-ins that the tabs of one browser have under way. Bounds the cookie.
const FLOWS_MAX: usize = 5;

/// The page of the app that takes the ticket, or shows `error`.
const APP_PAGE: &str = "/login/provider";

/// How long a provider may take for its tokens.
const EXCHANGE_MAX: Duration = Duration::from_secs(10);

/// How long a nonce is kept after its token has expired: longer than the clock skew that verification allows.
const NONCE_MARGIN: Duration = Duration::from_mins(10);

/// Longest response with tokens, in bytes.
const TOKENS_BYTES_MAX: usize = 256 << 10;

pub(crate) const FORM: &str = "application/x-www-form-urlencoded";

const UNAVAILABLE: ProblemClass = ProblemClass { status: 503, code: "issuer_unavailable" };

pub(crate) const PROBLEMS: [ProblemClass; 1] = [NOT_FOUND];

pub(crate) const TOKEN_PROBLEMS: [ProblemClass; 4] =
    [NOT_FOUND, ORIGIN_FORBIDDEN, TOKEN_INVALID, UNAVAILABLE];

/// State shared by all log-ins.
pub(crate) struct OidcFlow {
    pub(crate) providers: Vec<OidcProvider>,
    pub(crate) issuers: IssuerKeyCache,
    pub(crate) client: WebClient,
}

struct OidcLoginAttempt<'a> {
    flow: &'a OidcFlow,
    provider: &'a OidcProvider,
    request: &'a AdapterRequest,
    pass: Pass,
}

pub(crate) async fn begin(
    flow: Arc<OidcFlow>,
    request: AdapterRequest,
) -> Result<Response, Problem> {
    let attempt = OidcLoginAttempt::enter(&flow, &request).await?;
    let OidcProvider { issuer, client_id, .. } = attempt.provider;
    let metadata = match flow.issuers.metadata(issuer).await {
        Ok(metadata) => metadata,
        Err(error) => return Ok(attempt.fail("provider_failed", &error.to_string())),
    };
    let secret = hex(&request.gateway.driver.ports.secret());
    let (endpoint, [state, nonce, verifier]) =
        (&metadata.authorization_endpoint, attempt.derive(&secret));
    let mut query = form(&[
        ("response_type", "code"),
        ("scope", &attempt.provider.scope(&metadata)),
        ("client_id", client_id),
        ("redirect_uri", &attempt.callback()),
        ("state", &state),
        ("nonce", &nonce),
        ("code_challenge", &BASE64_URL_SAFE_NO_PAD.encode(sha256(verifier.as_bytes()))),
        ("code_challenge_method", "S256"),
    ]);
    if needs_form_post(&metadata) {
        query.push_str("&response_mode=form_post");
    }
    let url = format!("{endpoint}{}{query}", if endpoint.contains('?') { '&' } else { '?' });
    let mut secrets = attempt.secrets();
    secrets.insert(0, &secret);
    secrets.truncate(FLOWS_MAX);
    Ok(redirect(url, [attempt.flow_cookie(&secrets)]))
}

/// Turns the form of `response_mode=form_post` into a `GET`: a browser sends its cookie with no `POST` from another site.
pub(crate) async fn relay_form(
    flow: Arc<OidcFlow>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let attempt = OidcLoginAttempt::enter(&flow, &request).await?;
    let body = request.read(body).await?;
    let fields =
        form_urlencoded::parse(&body).filter(|it| matches!(&*it.0, "code" | "error" | "state"));
    let query = Serializer::new(String::new()).extend_pairs(fields).finish();
    Ok(redirect(format!("/oidc/{}/callback?{query}", attempt.provider.name), []))
}

pub(crate) async fn finish(
    flow: Arc<OidcFlow>,
    request: AdapterRequest,
) -> Result<Response, Problem> {
    let attempt = OidcLoginAttempt::enter(&flow, &request).await?;
    let query = gateway::query::parameters(request.head.uri.query().unwrap_or_default())?;
    let mut secrets = attempt.secrets();
    let own = secrets.iter().position(|it| query.get("state") == Some(&attempt.derive(it)[0]));
    let Some(own) = own else {
        return Ok(attempt.fail("provider_state", "the state is not that of this browser"));
    };
    let [_, nonce, verifier] = attempt.derive(secrets.remove(own));
    let response = match query.get("code") {
        None => attempt.fail("provider_denied", query.get("error").map_or("no code", |it| it)),
        Some(code) => match attempt.exchange(code, &verifier, &nonce).await {
            Ok(claims) => {
                redirect(APP_PAGE.to_owned(), attempt.ticket_cookies(&claims, None).await?)
            }
            Err(why) => attempt.fail("provider_failed", &why),
        },
    };
    Ok((AppendHeaders([(SET_COOKIE, attempt.flow_cookie(&secrets))]), response).into_response())
}

/// Trades the ID token of a native app for a ticket, once. The token has only the digest of the app's nonce, so it is useless alone.
pub(crate) async fn accept_token(
    flow: Arc<OidcFlow>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let attempt = OidcLoginAttempt::enter(&flow, &request).await?;
    let apps = &attempt.provider.native_client_ids;
    if apps.is_empty() {
        return Err(NOT_FOUND.because("This provider has no `native_client_ids`."));
    }
    if !is_cookie_valid(&request.head.headers, &request.peer) {
        return Err(ORIGIN_FORBIDDEN.because("Pages of other sites cannot log a browser in."));
    }
    let body = request.read(body).await?;
    let [Some(token), Some(nonce)] = ["id_token", "nonce"].map(|name| {
        form_urlencoded::parse(&body).find(|it| it.0 == name).map(|it| it.1.into_owned())
    }) else {
        return Err(TOKEN_INVALID.because("Send a form with `id_token` and `nonce`."));
    };
    let claims = match attempt.verify(&token, &hex(&sha256(nonce.as_bytes())), apps).await {
        Ok(claims) => claims,
        Err(JwtError::Unavailable(_)) => {
            return Err(UNAVAILABLE.because("The keys of the provider cannot be read now."));
        }
        Err(error) => return Err(TOKEN_INVALID.because(format!("Refused: {error}."))),
    };
    let until = Time(0) + claims.expiry() + NONCE_MARGIN;
    let cookies = attempt.ticket_cookies(&claims, Some((nonce.as_str(), until))).await?;
    let cookies = cookies.map(|it| (SET_COOKIE, it));
    Ok((StatusCode::NO_CONTENT, AppendHeaders(cookies)).into_response())
}

impl<'a> OidcLoginAttempt<'a> {
    async fn enter(flow: &'a OidcFlow, request: &'a AdapterRequest) -> Result<Self, Problem> {
        let pass =
            request.enter(Access::Anyone, Credentials::Public(&request.head.headers)).await?;
        let name = request.head.uri.path().split('/').nth(2);
        let provider = flow.providers.iter().find(|it| Some(&*it.name) == name);
        let provider = provider.ok_or_else(|| NOT_FOUND.because("There is no such provider."))?;
        Ok(Self { flow, provider, request, pass })
    }

    /// The secrets of the log-ins that the browser has under way, newest first.
    fn secrets(&self) -> Vec<&str> {
        let all = cookie::find(&self.request.head.headers, FLOW_COOKIE).unwrap_or_default();
        all.split('.').filter(|it| it.len() == 2 * DIGEST_BYTES).take(FLOWS_MAX).collect()
    }

    /// State, nonce and PKCE verifier. Each provider has its own, so that none can pass its response off as another's.
    fn derive(&self, secret: &str) -> [String; 3] {
        let name = &self.provider.name;
        ["state", "nonce", "verifier"]
            .map(|it| hex(&sha256(format!("{it} {name} {secret}").as_bytes())))
    }

    /// The provider refuses any URL but those that the operator has registered.
    fn callback(&self) -> String {
        let (peer, name) = (&self.request.peer, &self.provider.name);
        let scheme = if peer.is_secure { "https" } else { "http" };
        format!("{scheme}://{}/oidc/{name}/callback", peer.host.as_deref().unwrap_or_default())
    }

    /// Trades a code for an ID token, and verifies that.
    async fn exchange(&self, code: &str, verifier: &str, nonce: &str) -> Result<Claims, String> {
        let OidcProvider { issuer, client_id, .. } = self.provider;
        let metadata = self.flow.issuers.metadata(issuer).await.map_err(|it| it.to_string())?;
        let (callback, secret) = (self.callback(), self.provider.secret(self.now()));
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &callback),
            ("code_verifier", verifier),
        ];
        let mut request = Request::post(&metadata.token_endpoint).header(CONTENT_TYPE, FORM);
        let methods = metadata.token_endpoint_auth_methods_supported;
        // Okta refuses a client that names itself both in the header and in the body.
        match &secret {
            Some(secret)
                if methods.is_none_or(|it| it.iter().any(|it| it == "client_secret_basic")) =>
            {
                let pair =
                    [client_id, secret].map(|it| byte_serialize(it.as_bytes()).collect::<String>());
                let basic = format!("Basic {}", BASE64_STANDARD.encode(pair.join(":")));
                request = request.header(AUTHORIZATION, basic);
            }
            Some(secret) => fields
                .extend([("client_id", client_id.as_str()), ("client_secret", secret.as_str())]),
            None => fields.push(("client_id", client_id)),
        }
        let request = request.body(form(&fields).into()).map_err(|it| it.to_string())?;
        let response = self.flow.client.fetch(request, TOKENS_BYTES_MAX, EXCHANGE_MAX).await;
        let response = response.map_err(|it| it.to_string())?;
        let tokens: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let missing = || format!("no ID token: {} {}", response.status(), tokens["error"]);
        let token = tokens["id_token"].as_str().ok_or_else(missing)?;
        let mut outcome = self.verify(token, nonce, &[]).await;
        if matches!(outcome, Err(JwtError::Signature)) {
            self.flow.issuers.refresh(issuer).await;
            outcome = self.verify(token, nonce, &[]).await;
        }
        outcome.map_err(|it| it.to_string())
    }

    /// Verifies an ID token that was issued to the site, or to one of these apps.
    async fn verify(&self, token: &str, nonce: &str, apps: &[String]) -> Result<Claims, JwtError> {
        let OidcProvider { issuer, client_id, .. } = self.provider;
        let expected =
            ExpectedClaims { issuer, audience: client_id, jwks_url: None, now: self.now() };
        let claims = self.flow.issuers.verify_any_tenant(token, &expected, apps).await?;
        let is_own = |party: &str| party == client_id || apps.iter().any(|it| it == party);
        let checks = [
            ("azp", claims.text("azp").is_none_or(is_own)),
            ("nonce", claims.text("nonce") == Some(nonce)),
            ("tid or hd", self.provider.admits_tenant(&claims)),
        ];
        checks.into_iter().find(|it| !it.1).map_or(Ok(claims), |it| Err(JwtError::Claim(it.0)))
    }

    fn now(&self) -> Duration {
        Duration::from_micros(self.request.gateway.client.now().0)
    }

    /// Issues a ticket for the subject of a verified token. Each version of the API gets a cookie: with the path `/`,
    /// browsers would send the ticket to every upstream on this host.
    ///
    /// A nonce is spent until a time by the same operation, so that a failure after that has an unknown effect.
    async fn ticket_cookies(
        &self,
        claims: &Claims,
        nonce: Option<(&str, Time)>,
    ) -> Result<[String; 2], Problem> {
        let subject = subject_of(claims);
        let labels = ["email", "preferred_username", "name", "nickname"];
        let label = labels.iter().find_map(|it| claims.text(it)).unwrap_or(subject[1]);
        let name = &self.provider.name;
        let issued = self.pass.run_anew(async |cx| {
            if let Some((nonce, until)) = nonce {
                spend_nonce(subject, nonce, until, &cx).await?;
            }
            issue_ticket(name, subject, label, &cx).await
        });
        let ticket = issued.await?;
        let start = |path: &str| format!("{TICKET_COOKIE}={ticket}; Path={path}; SameSite=Strict");
        Ok(["/v1", "/v2"].map(|it| self.cookie(&start(it), TICKET_TTL)))
    }

    /// It is `Lax`, because the browser comes back from another site.
    fn flow_cookie(&self, secrets: &[&str]) -> String {
        let ttl = if secrets.is_empty() { Duration::ZERO } else { FLOW_TTL };
        self.cookie(&format!("{FLOW_COOKIE}={}; Path=/oidc; SameSite=Lax", secrets.join(".")), ttl)
    }

    fn cookie(&self, start: &str, ttl: Duration) -> String {
        let secure = if self.request.peer.is_secure { "; Secure" } else { "" };
        format!("{start}; HttpOnly; Max-Age={}{secure}", ttl.as_secs())
    }

    /// Sends the browser to the app with a code. The reason is for the operator.
    fn fail(&self, code: &str, why: &str) -> Response {
        tracing::warn!(provider = self.provider.name, code, ?why, "log-in with a provider failed");
        redirect(format!("{APP_PAGE}?error={code}"), [])
    }
}

/// The issuer and subject of a verified token.
fn subject_of(claims: &Claims) -> [&str; 2] {
    [claims.text("iss").expect("it was verified"), claims.subject()]
}

/// Encodes a form or a query. Apple requests `%20` between scopes.
fn form(fields: &[(&str, &str)]) -> String {
    Serializer::new(String::new()).extend_pairs(fields).finish().replace('+', "%20")
}

fn redirect<const N: usize>(to: String, cookies: [String; N]) -> Response {
    let cookies = AppendHeaders(cookies.map(|it| (SET_COOKIE, it)));
    (StatusCode::SEE_OTHER, [(LOCATION, to)], cookies).into_response()
}
