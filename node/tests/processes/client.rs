//! Sends requests to whichever node answers.

use std::time::Duration;

use axum::http::response::Parts;
use axum::http::{Method, Response};
use chaos::client::{ChaosClient as Http, ChaosRequest};
use reqwest::RequestBuilder;
use serde_json::Value;
use testkit::TIMEOUT;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// How long one attempt may take: above what a node allows itself.
const ATTEMPT_MAX: Duration = Duration::from_secs(15);

/// Pause between attempts.
const PAUSE: Duration = Duration::from_millis(20);

/// Transient errors while other nodes are down. The request had no effect or an unknown outcome, so a retry under the
/// same key is safe.
pub(crate) const TRANSIENT: [&str; 4] = ["shard_moved", "outcome_unknown", "timeout", "overloaded"];

/// The current URLs of the nodes.
pub(crate) type Urls = watch::Receiver<Vec<String>>;

/// An HTTP client that retries.
#[derive(Clone)]
pub(crate) struct Client {
    http: Http,
    urls: Urls,
}

/// The final answer to a request.
#[derive(Debug)]
pub(crate) struct Answered {
    pub(crate) status: u16,
    pub(crate) body: Value,
    /// From the first attempt to the last answer.
    pub(crate) took: Duration,
}

impl Client {
    /// A client without an account.
    pub(crate) fn new(urls: &Urls) -> Self {
        Self { http: Http::new(&[]), urls: urls.clone() }
    }

    /// A client with the token of an account.
    pub(crate) fn with(&self, token: &str) -> Self {
        Self { http: self.http.with(token), urls: self.urls.clone() }
    }

    /// The token; empty without an account.
    pub(crate) fn token(&self) -> &str {
        self.http.token()
    }

    /// Sends a request under a key, to one node after the other, until it gets a final answer.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        key: &str,
        body: &Value,
    ) -> Answered {
        let began = Instant::now();
        let mut last = String::new();
        for attempt in 0.. {
            let took = began.elapsed();
            assert!(took < TIMEOUT, "{method} {path} is not answered: {last}");
            let url = {
                let urls = self.urls.borrow();
                urls[(attempt + path.len() + key.len()) % urls.len()].clone()
            };
            match self.once(&url, &method, path, key, body).await {
                Ok((status, body)) => return Answered { status, body, took: began.elapsed() },
                Err(why) => last = why,
            }
            sleep(PAUSE).await;
        }
        unreachable!("attempts do not run out")
    }

    /// Sends one request to one node, as a part of a trace.
    pub(crate) async fn ask(&self, uri: &str, traceparent: &str) -> (Parts, Value) {
        let request =
            self.http.request(uri, &ChaosRequest::get("")).header("traceparent", traceparent);
        attempt(request.timeout(TIMEOUT)).await.expect("it answers")
    }

    /// Sends a request to one node, once.
    ///
    /// # Errors
    ///
    /// One of [`TRANSIENT`], or why there is no answer.
    pub(crate) async fn once(
        &self,
        url: &str,
        method: &Method,
        path: &str,
        key: &str,
        body: &Value,
    ) -> Result<(u16, Value), String> {
        let key = if body.is_null() { "" } else { key }.to_owned();
        let call =
            ChaosRequest { method: method.clone(), path: path.to_owned(), key, body: body.clone() };
        let (head, body) = attempt(self.http.request(url, &call).timeout(ATTEMPT_MAX)).await?;
        match body["code"].as_str() {
            Some(code) if TRANSIENT.contains(&code) => Err(code.to_owned()),
            Some(_) | None => Ok((head.status.as_u16(), body)),
        }
    }
}

async fn attempt(request: RequestBuilder) -> Result<(Parts, Value), String> {
    let answer = request.send().await.map_err(|error| format!("{error:?}"))?;
    let (mut head, ()) = Response::new(()).into_parts();
    (head.status, head.headers) = (answer.status(), answer.headers().clone());
    let body = answer.bytes().await.map_err(|error| format!("{error:?}"))?;
    let body = if body.is_empty() { Ok(Value::Null) } else { serde_json::from_slice(&body) };
    Ok((head, body.map_err(|error| error.to_string())?))
}
