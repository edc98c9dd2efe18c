//! Requests to the drive, with retries. Their answers may gain fields, so they have types of their own here.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use boot::world;
use bytes::Bytes;
use client::access::ClusterAccess;
use client::api::ApiError;
use client::transport::{self, SILENCE_MAX, Transport};
use indicatif::ProgressBar;
use reqwest::{Method, RequestBuilder};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::SyncError;

/// How often a request is sent at most. With the pauses between, about half a minute.
const TRIES_MAX: u32 = 14;

/// The first pause between two tries. Each is twice the one before.
const PAUSE_MIN: Duration = Duration::from_millis(50);

const PAUSE_MAX: Duration = Duration::from_secs(4);

/// The slowest line for which the time of a request is enough, in bytes per second.
const RATE_MIN: u64 = 32 << 10;

/// What has gone over the network.
#[derive(Debug, Default)]
pub struct TransferStats {
    /// Requests that were answered.
    pub requests: AtomicU64,
    /// Bytes of their bodies.
    pub sent_bytes: AtomicU64,
    /// Bytes of the bodies of answers.
    pub received_bytes: AtomicU64,
    /// When the last blocks arrived, in microseconds since 1970.
    pub fetched_at: AtomicU64,
}

/// The drive of an account, at any of some nodes.
#[derive(Debug)]
pub(crate) struct DriveClient {
    transport: Transport,
    /// The node that has answered last.
    node: AtomicUsize,
    token: String,
    pub(crate) traffic: TransferStats,
    pub(crate) progress: ProgressBar,
}

#[derive(Deserialize)]
struct DriveProblemBody {
    code: String,
    detail: String,
}

impl DriveClient {
    pub(crate) fn new(access: &ClusterAccess, progress: ProgressBar) -> Result<Self, SyncError> {
        let (transport, token) = (access.transport()?, access.token.clone());
        let (node, traffic) = Default::default();
        Ok(Self { transport, node, token, traffic, progress })
    }

    /// Shows the progress of a transfer of so many bytes.
    pub(crate) fn begin(&self, what: &'static str, bytes: u64) {
        self.progress.reset();
        self.progress.set_length(bytes);
        self.progress.set_message(what);
    }

    /// A request without a body to `/v2/drive/ROUTE`, with the parameters that have a value.
    pub(crate) async fn query<T: DeserializeOwned>(
        &self,
        method: Method,
        route: &str,
        parameters: &[(&str, Option<String>)],
    ) -> Result<T, SyncError> {
        decode(&self.send(method, &with_query(route, parameters), 0, |it| it).await?)
    }

    pub(crate) async fn post<T: DeserializeOwned>(
        &self,
        route: &str,
        body: &impl Serialize,
    ) -> Result<T, SyncError> {
        decode(&self.post_json(route, body).await?)
    }

    pub(crate) async fn post_json(
        &self,
        route: &str,
        body: &impl Serialize,
    ) -> Result<Bytes, SyncError> {
        let body = serde_json::to_vec(body).expect("plain data has a JSON form");
        self.post_bytes(route, "application/json", body.into()).await
    }

    pub(crate) async fn post_bytes(
        &self,
        route: &str,
        media_type: &str,
        body: Bytes,
    ) -> Result<Bytes, SyncError> {
        let fill = |it: RequestBuilder| it.header("content-type", media_type).body(body.clone());
        self.send(Method::POST, route, body.len() as u64, fill).await
    }

    /// Sends a request until it is answered. For each try, `fill` adds the headers, and a body of so many bytes.
    pub(crate) async fn send(
        &self,
        method: Method,
        route: &str,
        bytes: u64,
        fill: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Bytes, SyncError> {
        let (backoff, mut why) = (entity::Backoff::new(PAUSE_MIN, PAUSE_MAX), String::new());
        let (nodes, path) = (self.transport.nodes(), format!("/v2/drive/{route}"));
        for retries in 0..TRIES_MAX {
            let node = self.node.load(Relaxed);
            let request = self.transport.request(node, method.clone(), &path)?;
            why = match self.attempt(fill(request.bearer_auth(&self.token)), bytes).await {
                Ok((200..300, answer)) => return Ok(answer),
                Ok((status @ (429 | 502..=504), answer)) => {
                    // A proxy answers in a form of its own.
                    let code =
                        decode(&answer).map(|it: DriveProblemBody| format!(" ({})", it.code));
                    let code = code.unwrap_or_default();
                    format!("{} answers with status {status}{code}", nodes[node])
                }
                Ok((status, answer)) => {
                    let DriveProblemBody { code, detail } = decode(&answer)?;
                    return Err(SyncError::Refused { status, code, detail });
                }
                Err(ApiError::Unavailable { last, .. }) => format!("{}: {last}", nodes[node]),
                Err(error) => {
                    // The next run of `--watch` tries another node.
                    self.node.store((node + 1) % nodes.len(), Relaxed);
                    return Err(error.into());
                }
            };
            self.node.store((node + 1) % nodes.len(), Relaxed);
            sleep(backoff.delay(retries) / 2 + backoff.fully_jittered(retries, world::chance()))
                .await;
        }
        Err(SyncError::Unreachable(why))
    }

    async fn attempt(&self, request: RequestBuilder, sent: u64) -> Result<(u16, Bytes), ApiError> {
        let late = |_elapsed| ApiError::Unavailable {
            what: "the drive".to_owned(),
            last: "no answer came in time".to_owned(),
        };
        let limit = SILENCE_MAX.max(Duration::from_secs(sent / RATE_MIN));
        let sending = timeout(limit, Box::pin(transport::exchange(request)));
        let (_, answer) = sending.await.map_err(late)??;
        let (status, body) = (answer.status().as_u16(), transport::read(answer).await?);
        self.traffic.requests.fetch_add(1, Relaxed);
        self.traffic.sent_bytes.fetch_add(sent, Relaxed);
        self.traffic.received_bytes.fetch_add(body.len() as u64, Relaxed);
        Ok((status, body))
    }
}

/// A route with the parameters that have a value.
pub(crate) fn with_query(route: &str, parameters: &[(&str, Option<String>)]) -> String {
    let given = parameters.iter().filter_map(|(name, it)| Some((name, it.as_ref()?)));
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish();
    format!("{route}?{query}")
}

pub(crate) fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, SyncError> {
    serde_json::from_slice(if body.is_empty() { b"null" } else { body })
        .map_err(|it| SyncError::Answer(it.to_string()))
}
