//! JSON requests to a running cluster, with retries.

use std::time::Duration;

use boot::world;
use bytes::Bytes;
use entity::Backoff;
use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use serde_json::Value;
use tokio::time::sleep;

pub use crate::transport::ApiError;
use crate::transport::{self, ApiTransport};

/// Most attempts of one request. With the pauses between them, about half a minute.
const TRIES_MAX: u32 = 16;

/// Pauses between attempts.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(5));

/// Longest wait for an answer: above what roost itself allows for a request.
const ANSWER_MAX: Duration = Duration::from_mins(1);

/// A request that may be sent several times.
#[derive(Clone, Debug)]
pub struct ApiCall {
    pub method: Method,
    /// Path, with the query string.
    pub path: String,
    /// The token of an account.
    pub token: Option<String>,
    pub key: String,
    pub body: Option<Value>,
}

/// HTTP client for the nodes of a cluster.
#[derive(Clone, Debug)]
pub struct ApiClient {
    transport: ApiTransport,
    tries_max: u32,
    answer_max: Duration,
    is_bulk: bool,
}

/// The body of a request, with its media type.
type TypedBody = (&'static str, Bytes);

impl From<ApiTransport> for ApiClient {
    fn from(transport: ApiTransport) -> Self {
        Self { transport, tries_max: TRIES_MAX, answer_max: ANSWER_MAX, is_bulk: false }
    }
}

impl ApiClient {
    /// Creates a client for an address such as `http://127.0.0.1:8080`.
    pub fn new(to: &str) -> Result<Self, ApiError> {
        Self::any(&[to.to_owned()])
    }

    /// Creates a client for several nodes: a request that one does not answer goes to the next.
    pub fn any(to: &[String]) -> Result<Self, ApiError> {
        ApiTransport::new(to, "").map(Self::from)
    }

    /// Turns retries off.
    #[must_use]
    pub fn once(self) -> Self {
        Self { tries_max: 1, ..self }
    }

    /// Sets the longest wait for an answer.
    #[must_use]
    pub fn waiting(self, answer_max: Duration) -> Self {
        Self { answer_max, ..self }
    }

    /// Marks its requests as bulk work, which gives way to other requests.
    #[must_use]
    pub fn bulk(self) -> Self {
        Self { is_bulk: true, ..self }
    }

    /// Sends a request, and retries until it gets a final response.
    pub async fn send(&self, call: &ApiCall) -> Result<Value, ApiError> {
        let body = call.body.as_ref().map(|it| ("application/json", it.to_string().into()));
        self.send_body(call, body).await
    }

    /// Sends a request with the bytes of a file in place of its JSON body.
    pub async fn upload(&self, call: &ApiCall, bytes: Bytes) -> Result<Value, ApiError> {
        self.send_body(call, Some(("application/octet-stream", bytes))).await
    }

    async fn send_body(&self, call: &ApiCall, body: Option<TypedBody>) -> Result<Value, ApiError> {
        let count = self.transport.nodes().len();
        let mut node = usize::try_from(world::chance() % count as u64).expect("it was a length");
        for tries in 1..self.tries_max {
            match self.attempt(node, call, body.clone()).await {
                Err(ApiError::Unavailable { .. }) => node = (node + 1) % count,
                outcome => return outcome,
            }
            sleep(BACKOFF.fully_jittered(tries - 1, world::chance())).await;
        }
        self.attempt(node, call, body).await
    }

    async fn attempt(
        &self,
        node: usize,
        call: &ApiCall,
        body: Option<TypedBody>,
    ) -> Result<Value, ApiError> {
        let request = self.transport.request(node, call.method.clone(), &call.path)?;
        let mut request = request.timeout(self.answer_max).header("idempotency-key", &call.key);
        if self.is_bulk {
            request = request.header("priority", "u=7");
        }
        if let Some(token) = &call.token {
            request = request.bearer_auth(token);
        }
        if let Some((media_type, bytes)) = body {
            request = request.header(CONTENT_TYPE, media_type).body(bytes);
        }
        // Boxed, since its size would add to the future of every command.
        let (what, answer) = Box::pin(transport::exchange(request)).await?;
        judge(what, answer.status().as_u16(), &transport::read(answer).await?)
    }
}

/// Parses a response. Fails unless its status is a success.
pub fn judge(what: String, status: u16, body: &[u8]) -> Result<Value, ApiError> {
    let reply = if body.is_empty() { Some(Value::Null) } else { serde_json::from_slice(body).ok() };
    let reply = reply.filter(|_| (200..300).contains(&status));
    reply.ok_or_else(|| ApiError::of_answer(what, status, body))
}
