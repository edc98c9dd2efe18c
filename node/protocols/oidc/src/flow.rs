//! The way to a provider and back. Nodes keep nothing of it: state, nonce and PKCE all follow from one secret in a cookie.

use std::sync::Arc;
use std::time::Duration;

use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, LOCATION, SET_COOKIE};
use axum::http::{Request, StatusCode};
use axum::response::{AppendHeaders, IntoResponse, Response};
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use entity::digest::{DIGEST_BYTES, hex, sha256};
use entity::route::Access;
use entity::{Problem, ProblemClass};
use form_urlencoded::{Serializer, byte_serialize};
use gateway::adapter::AdapterRequest;
use gateway::admission::{Credentials, Pass};
use gateway::cookie;
use gateway::problem::NOT_FOUND;
use jwt::{Claims, Expected, Issuers};
use outbound::WebClient;
use serde_json::Value;
use upstreams::identities::api::{TICKET_COOKIE, TICKET_TTL, issue_ticket};

use crate::part::Provider;

/// The cookie of a browser that is at a provider.
const FLOW_COOKIE: &str = cookie::CROSS_SITE;

/// How long a user may take there.
const FLOW_TTL: Duration = Duration::from_mins(30);

/// The page of the app that takes the ticket, or shows `error`.
const APP_PAGE: &str = "/login/provider";

/// How long a provider may take for its tokens.
const EXCHANGE_MAX: Duration = Duration::from_secs(10);

/// Longest response with tokens, in bytes.
const TOKENS_BYTES_MAX: usize = 256 << 10;

pub(crate) const PROBLEMS: [ProblemClass; 1] = [NOT_FOUND];

/// What all log-ins share.
pub(crate) struct Flow {
    pub(crate) providers: Vec<Provider>,
    pub(crate) issuers: Issuers,
    pub(crate) client: WebClient,
}

/// One log-in.
struct Attempt<'a> {
    flow: &'a Flow,
    provider: &'a Provider,
    request: &'a AdapterRequest,
    pass: Pass,
}

pub(crate) async fn begin(flow: Arc<Flow>, request: AdapterRequest) -> Result<Response, Problem> {
    let attempt = Attempt::enter(&flow, &request).await?;
    let Provider { issuer, client_id, .. } = attempt.provider;
    let metadata = match flow.issuers.metadata(issuer).await {
        Ok(metadata) => metadata,
        Err(error) => return Ok(attempt.fail("provider_failed", &error.to_string())),
    };
    let secret =
        attempt.secret().map_or_else(|| hex(&request.gateway.driver.ports.secret()), str::to_owned);
    let (endpoint, [state, nonce, verifier]) =
        (metadata.authorization_endpoint, attempt.derive(&secret));
    let query = form(&[
        ("response_type", "code"),
        ("scope", "openid email profile"),
        ("client_id", client_id),
        ("redirect_uri", &attempt.callback()),
        ("state", &state),
        ("nonce", &nonce),
        ("code_challenge", &BASE64_URL_SAFE_NO_PAD.encode(sha256(verifier.as_bytes()))),
        ("code_challenge_method", "S256"),
    ]);
    let url = format!("{endpoint}{}{query}", if endpoint.contains('?') { '&' } else { '?' });
    // `Lax`, because the browser comes back from another site.
    let cookie = format!("{FLOW_COOKIE}={secret}; Path=/oidc; SameSite=Lax");
    Ok(redirect(url, [attempt.cookie(&cookie, FLOW_TTL)]))
}

pub(crate) async fn finish(flow: Arc<Flow>, request: AdapterRequest) -> Result<Response, Problem> {
    let attempt = Attempt::enter(&flow, &request).await?;
    let query = gateway::query::parameters(request.head.uri.query().unwrap_or_default())?;
    let derived = attempt.secret().map(|it| attempt.derive(it));
    let Some([_, nonce, verifier]) = derived.filter(|it| query.get("state") == Some(&it[0])) else {
        return Ok(attempt.fail("provider_state", "the state is not that of this browser"));
    };
    let Some(code) = query.get("code") else {
        return Ok(attempt.fail("provider_denied", query.get("error").map_or("no code", |it| it)));
    };
    let claims = match attempt.exchange(code, &verifier).await {
        Ok(claims) if claims.text("nonce") == Some(&nonce) => claims,
        Ok(_) => return Ok(attempt.fail("provider_failed", "the ID token has another nonce")),
        Err(why) => return Ok(attempt.fail("provider_failed", &why)),
    };

    let Provider { name, issuer, .. } = attempt.provider;
    let label =
        ["email", "preferred_username", "name", "sub"].iter().find_map(|it| claims.text(it));
    let (subject, label) = ([issuer, claims.subject()], label.unwrap_or_default());
    let ticket = attempt.pass.run_anew(|cx| issue_ticket(name, subject, label, cx)).await?;
    let ticket =
        attempt.cookie(&format!("{TICKET_COOKIE}={ticket}; Path=/v1; SameSite=Strict"), TICKET_TTL);
    Ok(redirect(APP_PAGE.to_owned(), [ticket]))
}

impl<'a> Attempt<'a> {
    async fn enter(flow: &'a Flow, request: &'a AdapterRequest) -> Result<Self, Problem> {
        let pass =
            request.enter(Access::Anyone, Credentials::Public(&request.head.headers)).await?;
        let name = request.head.uri.path().split('/').nth(2);
        let provider = flow.providers.iter().find(|it| Some(&*it.name) == name);
        let provider = provider.ok_or_else(|| NOT_FOUND.because("There is no such provider."))?;
        Ok(Self { flow, provider, request, pass })
    }

    /// The secret of the browser, which all its tabs share.
    fn secret(&self) -> Option<&str> {
        cookie::find(&self.request.head.headers, FLOW_COOKIE)
            .filter(|it| it.len() == 2 * DIGEST_BYTES)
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
    async fn exchange(&self, code: &str, verifier: &str) -> Result<Claims, String> {
        let Provider { issuer, client_id, client_secret, .. } = self.provider;
        let metadata = self.flow.issuers.metadata(issuer).await.map_err(|it| it.to_string())?;
        let callback = self.callback();
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &callback),
            ("code_verifier", verifier),
            ("client_id", client_id),
        ];
        let mut request = Request::post(&metadata.token_endpoint)
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let methods = metadata.token_endpoint_auth_methods_supported;
        match client_secret {
            Some(secret)
                if methods.is_none_or(|it| it.iter().any(|it| it == "client_secret_basic")) =>
            {
                let pair =
                    [client_id, secret].map(|it| byte_serialize(it.as_bytes()).collect::<String>());
                let basic = format!("Basic {}", BASE64_STANDARD.encode(pair.join(":")));
                request = request.header(AUTHORIZATION, basic);
            }
            Some(secret) => fields.push(("client_secret", secret)),
            None => {}
        }
        let request = request.body(form(&fields).into()).map_err(|it| it.to_string())?;
        let response = self.flow.client.fetch(request, TOKENS_BYTES_MAX, EXCHANGE_MAX).await;
        let response = response.map_err(|it| it.to_string())?;
        let tokens: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let missing = || format!("no ID token: {} {}", response.status(), tokens["error"]);
        let token = tokens["id_token"].as_str().ok_or_else(missing)?;
        let now = Duration::from_micros(self.request.gateway.client.now().0);
        let expected = Expected { issuer, audience: client_id, jwks_url: None, now };
        let claims =
            self.flow.issuers.verify(token, &expected).await.map_err(|it| it.to_string())?;
        let is_own = claims.text("azp").is_none_or(|it| it == client_id);
        is_own
            .then_some(claims)
            .ok_or_else(|| "the ID token was issued to another client".to_owned())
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

fn form(fields: &[(&str, &str)]) -> String {
    Serializer::new(String::new()).extend_pairs(fields).finish()
}

fn redirect<const N: usize>(to: String, cookies: [String; N]) -> Response {
    let cookies = AppendHeaders(cookies.map(|it| (SET_COOKIE, it)));
    (StatusCode::SEE_OTHER, [(LOCATION, to)], cookies).into_response()
}
