//! HTTP client of all commands: addresses, TLS, and the causes of failed connections.
//!
//! It follows no redirect, so a key goes only to the address that it was given for.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::error::Error;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reqwest::header::{CONTENT_TYPE, LOCATION};
use reqwest::redirect::Policy;
use reqwest::{Certificate, Client, Method, RequestBuilder, Response, StatusCode, Url};
use rustls::CertificateError;
use serde_json::Value;
use tokio::time::timeout;

use crate::operate::table::escaped;

/// Longest time to connect, with the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Read timeout: enough to send 8 MiB over a slow link before the response starts.
pub const SILENCE_MAX: Duration = Duration::from_mins(5);

/// Longest answer that is read whole, in bytes: above the blocks that `roost sync` fetches at once.
const ANSWER_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Connections to the nodes of a cluster. Clones share them.
#[derive(Clone, Debug)]
pub struct ApiTransport {
    client: Client,
    nodes: Arc<[String]>,
}

impl ApiTransport {
    /// Prepares connections that trust the system's certificate authorities, and those in the PEM text `authorities`.
    pub fn new(to: &[String], authorities: &str) -> Result<Self, ApiError> {
        let nodes: Arc<[_]> = to.iter().map(|it| origin(it)).collect::<Result<_, _>>()?;
        if nodes.is_empty() {
            return Err(ApiError::Address { to: String::new() });
        }
        let unusable = |error: reqwest::Error| {
            let why = causes(&error);
            permanent("tls_authorities_unusable", format!("{why}. Name a PEM file with --ca-file"))
        };
        // An error only means that the process has a provider already.
        rustls::crypto::ring::default_provider().install_default().ok();
        let own = Certificate::from_pem_bundle(authorities.as_bytes()).map_err(unusable)?;
        let mut builder =
            Client::builder().connect_timeout(CONNECT_TIMEOUT).redirect(Policy::none());
        // A proxy of the environment could read the key in plain HTTP, and cannot reach this machine.
        if nodes.iter().any(|it| is_plain(it) || is_loopback(it)) {
            builder = builder.no_proxy();
        }
        // Plain HTTP also works on a system that has no authorities.
        builder = if nodes.iter().all(|it| is_plain(it)) {
            builder.tls_certs_only(own)
        } else {
            builder.tls_certs_merge(own)
        };
        Ok(Self { client: builder.build().map_err(unusable)?, nodes })
    }

    /// The addresses, at least one, without a slash at the end.
    pub fn nodes(&self) -> &[String] {
        &self.nodes
    }

    /// Begins a request to the node at an index. The path may have a query string.
    ///
    /// # Errors
    ///
    /// A name in the path, such as `..`, would lead to another route.
    pub fn request(
        &self,
        node: usize,
        method: Method,
        path: &str,
    ) -> Result<RequestBuilder, ApiError> {
        let url = Url::parse(&format!("{}{path}", self.nodes[node])).ok();
        let url = url.filter(|it| Some(it.path()) == path.split('?').next());
        let invalid = || permanent("name_invalid", format!("{path:?} contains an invalid name"));
        Ok(self.client.request(method, url.ok_or_else(invalid)?))
    }
}

/// Sends a request once, and returns the answer if it is a success.
pub async fn send(request: RequestBuilder) -> Result<Response, ApiError> {
    let (what, answer) = exchange(request).await?;
    if answer.status().is_success() {
        return Ok(answer);
    }
    Err(ApiError::of_answer(what, answer.status().as_u16(), &read(answer).await?))
}

/// Sends a request once. Returns its description for errors, and the node's answer, which may be a refusal.
///
/// # Errors
///
/// The request has reached no node.
pub async fn exchange(request: RequestBuilder) -> Result<(String, Response), ApiError> {
    let (client, request) = request.build_split();
    let request = request.map_err(|it| permanent("request_invalid", causes(&it)))?;
    let what = format!("{} {}", request.method(), request.url());
    let node = request.url().origin().ascii_serialization();
    let answer = client.execute(request).await.map_err(|error| {
        tls_failure(&node, &error).unwrap_or_else(|| ApiError::Unavailable {
            what: what.clone(),
            last: format!("cannot be reached: {}", causes(&error.without_url())),
        })
    })?;
    let header = |name| answer.headers().get(name).and_then(|it| it.to_str().ok());
    if let Some(to) = header(LOCATION).filter(|_| answer.status().is_redirection()) {
        let detail = format!("{node} redirects to {to}. If that is the cluster, use its address");
        return Err(permanent("redirect_refused", detail));
    }
    let is_json = header(CONTENT_TYPE).is_some_and(|it| it.contains("json"));
    if answer.status() != StatusCode::BAD_REQUEST || is_json || !is_plain(&node) {
        return Ok((what, answer));
    }
    // Nodes and the common proxies all name the scheme in this answer.
    let body = read(answer).await?;
    if String::from_utf8_lossy(&body).to_lowercase().contains("https") {
        return Err(permanent("tls_required", format!("{node} speaks TLS. Use https://")));
    }
    Err(ApiError::of_answer(what, 400, &body))
}

/// Reads the whole body of an answer.
///
/// # Errors
///
/// The body is truncated, or too long.
pub async fn read(mut answer: Response) -> Result<Bytes, ApiError> {
    let mut body = Vec::new();
    while let Some(chunk) = chunk(&mut answer).await? {
        if body.len() + chunk.len() > ANSWER_BYTES_MAX {
            let detail = format!("{} has more than {ANSWER_BYTES_MAX} bytes", answer.url());
            return Err(permanent("answer_size", detail));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body.into())
}

/// Reads the next bytes of an answer, unless it is at its end.
pub async fn chunk(answer: &mut Response) -> Result<Option<Bytes>, ApiError> {
    let why = match timeout(SILENCE_MAX, answer.chunk()).await {
        Ok(Ok(chunk)) => return Ok(chunk),
        Ok(Err(error)) => causes(&error.without_url()),
        Err(late) => late.to_string(),
    };
    let last = format!("the answer was cut off: {why}");
    Err(ApiError::Unavailable { what: answer.url().to_string(), last })
}

/// Scheme, host and port of an address that has nothing else, in their canonical spelling.
pub fn origin(to: &str) -> Result<String, ApiError> {
    let url = Url::parse(to).ok().filter(|it| matches!(it.scheme(), "http" | "https"));
    let origin = url.and_then(|url| {
        Some(url.origin().ascii_serialization()).filter(|it| url.as_str() == format!("{it}/"))
    });
    origin.ok_or_else(|| ApiError::Address { to: to.to_owned() })
}

pub(crate) fn is_plain(origin: &str) -> bool {
    origin.starts_with("http:")
}

pub(crate) fn is_loopback(origin: &str) -> bool {
    Url::parse(origin).ok().as_ref().and_then(Url::host_str).is_some_and(|host| {
        let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
        host == "localhost" || address.is_ok_and(|it| it.is_loopback())
    })
}

fn permanent(code: &'static str, detail: String) -> ApiError {
    ApiError::Permanent { code, detail }
}

/// Explains a failed handshake that a retry would not fix.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other failures share one advice")]
fn tls_failure(node: &str, error: &reqwest::Error) -> Option<ApiError> {
    use CertificateError as Why;
    let cause = tls_cause(error).filter(|_| error.is_connect())?;
    let (code, advice) = match cause {
        rustls::Error::InvalidCertificate(Why::UnknownIssuer | Why::BadSignature) => {
            ("tls_authority_unknown", "Name the authority that has signed it with --ca-file FILE")
        }
        rustls::Error::InvalidCertificate(
            Why::NotValidForName | Why::NotValidForNameContext { .. },
        ) => ("tls_name_wrong", "Use a name that the certificate has"),
        rustls::Error::InvalidCertificate(Why::Expired | Why::ExpiredContext { .. }) => {
            ("tls_certificate_expired", "Renew it, or check the clock of this machine")
        }
        rustls::Error::InvalidMessage(_) => {
            ("tls_not_offered", "This port does not speak TLS: use another one, or http://")
        }
        // rustls has no variant for it, and `openssl req -x509` makes such certificates by default.
        other if format!("{other:?}").contains("CaUsedAsEndEntity") => {
            ("tls_failed", "Give the node a certificate with basicConstraints=CA:FALSE")
        }
        _ => ("tls_failed", "Check the certificate and the TLS settings of the node"),
    };
    Some(permanent(code, format!("{node}: {cause}. {advice}")))
}

fn tls_cause<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    // The `source` of an I/O error skips the error that it wraps.
    if let Some(wrapped) = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        return tls_cause(wrapped);
    }
    error.downcast_ref().or_else(|| tls_cause(error.source()?))
}

/// An error with all its causes: reqwest's own message is only "builder error" or the like.
pub fn causes(error: &dyn Error) -> String {
    let causes = std::iter::successors(Some(error), |it| (*it).source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// Most characters that an error shows of an answer which is not roost's, such as the page of a proxy.
const SHOWN_CHARS_MAX: usize = 300;

#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    #[error("address_invalid: {to:?} is no address such as https://example.org:8080")]
    Address { to: String },
    /// The connection fails in a way that no retry can fix, such as an unknown certificate authority.
    #[error("{code}: {}", escaped(.detail))]
    Permanent {
        /// The stable code.
        code: &'static str,
        /// The cause, and what to do.
        detail: String,
    },
    /// roost is unreachable or not ready, even after retries.
    #[error("{what}: {last}.{} Try again to go on", if .last.starts_with("status ") { "" } else { " Is roost running?" })]
    Unavailable {
        what: String,
        /// The failure of the last attempt.
        last: String,
    },
    #[error("{what}: refused with status {status}: {}", shown(.answer))]
    Refused { what: String, status: u16, answer: String },
}

impl ApiError {
    /// The error for an unsuccessful response.
    pub(crate) fn of_answer(what: String, status: u16, body: &[u8]) -> Self {
        let answer = String::from_utf8_lossy(body).into_owned();
        // A proxy answers 502, in a form of its own, while its node restarts.
        if matches!(status, 429 | 503 | 504) || status == 502 && problem(&answer).is_none() {
            let last = format!("status {status}: {}", shown(&answer).trim_end_matches('.'));
            return Self::Unavailable { what, last };
        }
        Self::Refused { what, status, answer }
    }
}

fn shown(answer: &str) -> String {
    problem(answer).unwrap_or_else(|| escaped(&format!("{answer:.SHOWN_CHARS_MAX$}")))
}

/// Code and message of a refusal by roost, escaped for a terminal.
pub(crate) fn problem(answer: &str) -> Option<String> {
    let problem: Value = serde_json::from_str(answer).ok()?;
    let text = format!("{}: {}", problem["code"].as_str()?, problem["detail"].as_str()?);
    // Errors of SQL and of scripts have several lines.
    Some(text.lines().map(escaped).collect::<Vec<_>>().join("\n"))
}
