//! HTTP client with retries, and the outcomes of its attempts.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cluster::trace::span_id;
use entity::{Id, Time};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use reqwest::header::CONTENT_TYPE;
use reqwest::redirect::Policy;
use reqwest::{Method, RequestBuilder};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::error::ChaosError;

/// Timeout of one attempt.
const ATTEMPT_MAX: Duration = Duration::from_secs(2);

/// Timeout of a request with all its attempts: longer than any fault.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_mins(2);

/// How long one node has to answer before the next one is tried as well.
const HEDGE_DELAY: Duration = Duration::from_millis(300);

/// Pause between attempts.
const PAUSE: Duration = Duration::from_millis(20);

/// Transient error codes that a node may answer while others are down: nothing happened, or the
/// outcome is unknown, and a retry under the same key is safe.
pub const PASSING: [&str; 5] =
    ["shard_moved", "outcome_unknown", "timeout", "overloaded", "not_ready"];

/// The header that names a request.
const REQUEST_ID: &str = "x-request-id";

#[derive(Clone, Debug)]
pub struct ChaosRequest {
    pub method: Method,
    /// The path, with the query.
    pub path: String,
    /// The idempotency key.
    pub key: String,
    /// `Null` for none.
    pub body: Value,
}

impl ChaosRequest {
    pub fn get(path: impl Into<String>) -> Self {
        Self { method: Method::GET, path: path.into(), key: String::new(), body: Value::Null }
    }
}

/// The outcome of one attempt.
#[derive(Clone, Debug, PartialEq)]
pub enum ChaosAttempt {
    /// Success, with the reply.
    Done(Value),
    /// Retryable under the same key: a code of [`PASSING`], or why there is no answer.
    Again(String),
    /// A permanent refusal, with its status and code.
    Refused(u16, String),
}

#[derive(Clone, Debug)]
pub struct ChaosClient {
    http: reqwest::Client,
    token: String,
    /// Error codes that are tolerated besides [`PASSING`].
    passing: &'static [&'static str],
}

/// A request that is retried at one node after the other.
#[derive(Debug)]
pub(crate) struct RetriedRequest<'a> {
    pub(crate) urls: &'a [String],
    /// The node that is tried first.
    pub(crate) first: usize,
    /// Counts of failed attempts, by error code.
    pub(crate) missed: &'a mut BTreeMap<String, u64>,
}

impl ChaosClient {
    /// An anonymous client that tolerates these codes besides [`PASSING`].
    pub fn new(passing: &'static [&'static str]) -> Self {
        // This fails only if the process has a provider already.
        rustls::crypto::ring::default_provider().install_default().ok();
        let http =
            reqwest::Client::builder().no_proxy().redirect(Policy::none()).tls_certs_only([]);
        Self { http: http.build().expect("it reads no certificate"), token: String::new(), passing }
    }

    /// A copy of this client that sends `token`.
    #[must_use]
    pub fn with(&self, token: &str) -> Self {
        Self { token: token.to_owned(), ..self.clone() }
    }

    /// The token; empty without one.
    pub fn token(&self) -> &str {
        &self.token
    }

    /// Sends a call to one node, once.
    pub async fn once(&self, url: &str, call: &ChaosRequest) -> ChaosAttempt {
        // Some responses are not JSON, and count as having no fields.
        let json = |body: Bytes| serde_json::from_slice::<Value>(&body).unwrap_or_default();
        match self.exchange(url, call).await {
            Err(why) => ChaosAttempt::Again(why),
            Ok((200..=299, body)) => ChaosAttempt::Done(json(body)),
            Ok((status, body)) => {
                let code = json(body)["code"].as_str().unwrap_or_default().to_owned();
                let passes = PASSING.iter().chain(self.passing).any(|it| *it == code);
                if passes { ChaosAttempt::Again(code) } else { ChaosAttempt::Refused(status, code) }
            }
        }
    }

    /// Sends a repeatable call until it has a final outcome, with hedged attempts at further nodes;
    /// [`ChaosAttempt::Again`] after `REQUEST_TIMEOUT`.
    pub(crate) async fn send_hedged(
        &self,
        call: &ChaosRequest,
        trying: RetriedRequest<'_>,
    ) -> ChaosAttempt {
        let RetriedRequest { urls, first, missed } = trying;
        let (began, mut asked) = (Instant::now(), FuturesUnordered::new());
        for url in urls.iter().cycle().skip(first) {
            asked.push(self.once(url, call));
            let next = sleep(HEDGE_DELAY);
            tokio::pin!(next);
            loop {
                let answer = tokio::select! {
                    Some(answer) = asked.next() => answer,
                    () = &mut next => break,
                };
                let ChaosAttempt::Again(why) = answer else { return answer };
                *missed.entry(why).or_default() += 1;
                if asked.is_empty() {
                    sleep(PAUSE).await;
                    break;
                }
            }
            if began.elapsed() > REQUEST_TIMEOUT {
                return ChaosAttempt::Again("no_answer_at_all".to_owned());
            }
        }
        ChaosAttempt::Again("no_node".to_owned())
    }

    /// Retries a call until it has a final outcome; [`ChaosAttempt::Again`] after `REQUEST_TIMEOUT`.
    pub(crate) async fn send_with_retries(
        &self,
        call: &ChaosRequest,
        trying: RetriedRequest<'_>,
    ) -> ChaosAttempt {
        let RetriedRequest { urls, first, missed } = trying;
        let (began, mut answer) = (Instant::now(), ChaosAttempt::Again("no_node".to_owned()));
        for url in urls.iter().cycle().skip(first) {
            answer = self.once(url, call).await;
            let ChaosAttempt::Again(why) = &answer else { return answer };
            *missed.entry(why.clone()).or_default() += 1;
            if began.elapsed() > REQUEST_TIMEOUT {
                return answer;
            }
            sleep(PAUSE).await;
        }
        answer
    }

    /// Sends a call that must succeed.
    pub async fn must(&self, urls: &[String], call: &ChaosRequest) -> Result<Value, ChaosError> {
        let trying = RetriedRequest { urls, first: call.key.len(), missed: &mut BTreeMap::new() };
        match self.send_with_retries(call, trying).await {
            ChaosAttempt::Done(body) => Ok(body),
            other @ (ChaosAttempt::Again(_) | ChaosAttempt::Refused(..)) => {
                let ChaosRequest { method, path, .. } = call;
                Err(ChaosError::broken(format!("{method} {path}: {other:?}")))
            }
        }
    }

    /// Reads the clock of a node from the trace id that it gives a request.
    pub async fn clock(&self, url: &str) -> Option<Time> {
        let answer = self.request(url, &ChaosRequest::get("/livez")).send().await.ok()?;
        let trace = answer.headers().get(REQUEST_ID)?.to_str().ok()?;
        // The gateway has mixed the random half of an id into the half with the time.
        let trace = u128::from_str_radix(trace, 16).ok()?;
        let mixed = span_id(u64::try_from(trace & u128::from(u64::MAX)).ok()?, 0);
        Some(Id(trace ^ u128::from(mixed) << 64).time())
    }

    /// Fetches a plain-text answer from a node, without retries.
    pub async fn text(&self, url: &str, path: &str) -> Result<String, String> {
        let (_, body) = self.exchange(url, &ChaosRequest::get(path)).await?;
        String::from_utf8(body.into()).map_err(|error| error.to_string())
    }

    async fn exchange(&self, url: &str, call: &ChaosRequest) -> Result<(u16, Bytes), String> {
        let why = |error: reqwest::Error| match (error.is_timeout(), error.is_connect()) {
            (true, _) => "no_answer",
            (false, true) => "no_connection",
            (false, false) => "connection_broken",
        };
        let answer = self.request(url, call).send().await.map_err(why)?;
        Ok((answer.status().as_u16(), answer.bytes().await.map_err(why)?))
    }

    /// Prepares one attempt of a call.
    pub fn request(&self, url: &str, call: &ChaosRequest) -> RequestBuilder {
        let mut request = self.http.request(call.method.clone(), format!("{url}{}", call.path));
        if !self.token.is_empty() {
            request = request.bearer_auth(&self.token);
        }
        if !call.key.is_empty() {
            request = request.header("idempotency-key", &call.key);
        }
        if !call.body.is_null() {
            request = request.header(CONTENT_TYPE, "application/json").body(call.body.to_string());
        }
        request.timeout(ATTEMPT_MAX)
    }
}
