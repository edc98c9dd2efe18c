//! Requests to the drive, with retries. Their answers may gain fields, so they have types of their own here.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use boot::world;
use bytes::Bytes;
use client::access::Access;
use client::api::ApiError;
use client::transport::{self, SILENCE_MAX, Transport};
use indicatif::ProgressBar;
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::SyncError;

/// How often a request is sent at most. With the pauses between, about half a minute.
const TRIES_MAX: u32 = 14;

/// The first pause between two tries. Each is twice the one before.
const PAUSE_MIN: Duration = Duration::from_millis(50);

const PAUSE_MAX: Duration = Duration::from_secs(4);

/// What has gone over the network.
#[derive(Debug, Default)]
pub struct Traffic {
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
pub(crate) struct Remote {
    transport: Transport,
    /// The node that has answered last.
    node: AtomicUsize,
    token: String,
    /// The header `roost-epoch` of the last answer. It changes when the cluster is restored from a backup.
    pub(crate) epoch: AtomicU64,
    pub(crate) traffic: Traffic,
    pub(crate) progress: ProgressBar,
}

#[derive(Deserialize)]
struct Problem {
    code: String,
    detail: String,
}

impl Remote {
    pub(crate) fn new(access: &Access, progress: ProgressBar) -> Result<Self, SyncError> {
        let (transport, token) = (access.transport()?, access.token.clone());
        let (node, epoch, traffic) = Default::default();
        Ok(Self { transport, node, token, epoch, traffic, progress })
    }

    /// Shows the progress of a transfer of so many bytes.
    pub(crate) fn begin(&self, what: &'static str, bytes: u64) {
        self.progress.reset();
        self.progress.set_length(bytes);
        self.progress.set_message(what);
    }

    /// A request without a body to `/v1/drive/ROUTE`, with the parameters that have a value.
    pub(crate) async fn query<T: DeserializeOwned>(
        &self,
        method: Method,
        route: &str,
        parameters: &[(&str, Option<String>)],
    ) -> Result<T, SyncError> {
        let given = parameters.iter().filter_map(|(name, it)| Some((name, it.as_ref()?)));
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(given).finish();
        decode(&self.send(method, &format!("{route}?{query}"), None).await?)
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
        self.send(Method::POST, route, Some(("application/json", body.into()))).await
    }

    pub(crate) async fn send(
        &self,
        method: Method,
        route: &str,
        body: Option<(&str, Bytes)>,
    ) -> Result<Bytes, SyncError> {
        let (mut pause, mut why) = (PAUSE_MIN, String::new());
        let (nodes, path) = (self.transport.nodes(), format!("/v1/drive/{route}"));
        for _ in 0..TRIES_MAX {
            let node = self.node.load(Relaxed);
            let request = self.transport.request(node, method.clone(), &path)?;
            let mut request = request.bearer_auth(&self.token);
            if let Some((media_type, bytes)) = &body {
                request = request.header("content-type", *media_type).body(bytes.clone());
            }
            why = match self.attempt(request, body.as_ref().map_or(0, |it| it.1.len())).await {
                Ok((200..300, answer)) => return Ok(answer),
                Ok((status @ (429 | 502..=504), answer)) => {
                    // A proxy answers in a form of its own.
                    let code = decode(&answer).map(|it: Problem| format!(" ({})", it.code));
                    let code = code.unwrap_or_default();
                    format!("{} answers with status {status}{code}", nodes[node])
                }
                Ok((status, answer)) => {
                    let Problem { code, detail } = decode(&answer)?;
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
            sleep(pause / 2 + pause * u32::from(world::chance().to_le_bytes()[0]) / 256).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
        Err(SyncError::Unreachable(why))
    }

    async fn attempt(
        &self,
        request: reqwest::RequestBuilder,
        sent: usize,
    ) -> Result<(u16, Bytes), ApiError> {
        let late = |_elapsed| ApiError::Unavailable {
            what: "the drive".to_owned(),
            last: "no answer came in time".to_owned(),
        };
        let sending = timeout(SILENCE_MAX, Box::pin(transport::exchange(request)));
        let (_, answer) = sending.await.map_err(late)??;
        let epoch = answer
            .headers()
            .get("roost-epoch")
            .and_then(|it| u64::from_str_radix(it.to_str().ok()?, 16).ok());
        if answer.headers().contains_key("x-request-id") {
            self.epoch.store(epoch.unwrap_or(0), Relaxed);
        }
        let (status, body) = (answer.status().as_u16(), transport::read(answer).await?);
        self.traffic.requests.fetch_add(1, Relaxed);
        self.traffic.sent_bytes.fetch_add(sent as u64, Relaxed);
        self.traffic.received_bytes.fetch_add(body.len() as u64, Relaxed);
        Ok((status, body))
    }
}

fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, SyncError> {
    serde_json::from_slice(if body.is_empty() { b"null" } else { body })
        .map_err(|it| SyncError::Answer(it.to_string()))
}
