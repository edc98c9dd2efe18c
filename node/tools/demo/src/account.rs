//! Requests and uploads of one account of the demo.

use std::time::Duration;

use axum::http::Method;
use boot::world;
use client::api::{ApiCall, ApiClient, ApiError};
use serde_json::{Value, json};
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::{Instant, sleep};

use crate::drawing::Landscape;

/// The password of all accounts of the demo.
pub const PASSWORD: &str = "correct horse";

/// Poll interval for the state of an upload, or of a new route.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Longest wait for an upload to be processed. Workers run at low priority, so a busy machine needs minutes.
const PROCESSING_TIMEOUT: Duration = Duration::from_mins(10);

#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    /// The cluster does not answer, or refuses a request.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// An upload has failed, or was not processed in time. It has the last state.
    #[error("an upload is not ready: {0}")]
    Upload(Value),
    /// The thread that draws has panicked.
    #[error("drawing failed: {0}")]
    Drawing(#[from] JoinError),
}

/// An account that is logged in.
#[derive(Debug)]
pub(crate) struct DemoAccount {
    api: ApiClient,
    pub(crate) token: String,
    pub(crate) user: String,
}

impl DemoAccount {
    pub(crate) async fn register(
        api: &ApiClient,
        operator_token: &str,
        handle: &str,
    ) -> Result<Self, ApiError> {
        let body = json!({ "handle": handle, "password": PASSWORD });
        let account = api
            .send(&call(Method::POST, "/v2/operator/accounts", Some(operator_token), Some(body)))
            .await?;
        Ok(Self { api: api.clone(), token: text(&account, "token"), user: text(&account, "user") })
    }

    pub(crate) async fn post(&self, path: &str, body: Value) -> Result<Value, ApiError> {
        self.api.send(&call(Method::POST, path, Some(&self.token), Some(body))).await
    }

    pub(crate) async fn put(&self, path: &str, body: Value) -> Result<Value, ApiError> {
        self.api.send(&call(Method::PUT, path, Some(&self.token), Some(body))).await
    }

    pub(crate) async fn patch(&self, path: &str, body: Value) -> Result<Value, ApiError> {
        self.api.send(&call(Method::PATCH, path, Some(&self.token), Some(body))).await
    }

    /// Draws and uploads a picture. Returns its id when it is ready.
    pub(crate) async fn picture(&self, of: Landscape) -> Result<String, DemoError> {
        let bytes = spawn_blocking(move || of.picture()).await?;
        self.upload("landscape.jpg", bytes, of.description()).await
    }

    /// Draws and uploads a video. Returns its id when it is ready.
    pub(crate) async fn video(&self, of: Landscape) -> Result<String, DemoError> {
        let bytes = spawn_blocking(move || of.video()).await?;
        let file = self.upload("birds.mkv", bytes, of.description()).await?;
        self.wait_until_ready(&format!("/v2/videos/{file}")).await?;
        Ok(file)
    }

    async fn upload(&self, name: &str, bytes: Vec<u8>, about: &str) -> Result<String, DemoError> {
        let upload =
            call(Method::POST, &format!("/files/upload?name={name}"), Some(&self.token), None);
        let file = text(&self.api.upload(&upload, bytes.into()).await?, "file");
        let path = format!("/v2/me/files/{file}");
        self.put(&path, json!({ "description": about })).await?;
        self.wait_until_ready(&path).await?;
        Ok(file)
    }

    async fn wait_until_ready(&self, path: &str) -> Result<(), DemoError> {
        let deadline = Instant::now() + PROCESSING_TIMEOUT;
        loop {
            let found = match self.api.send(&call(Method::GET, path, Some(&self.token), None)).await
            {
                // A video exists a moment after its file is ready.
                Err(ApiError::Refused { status: 404, .. }) => json!({ "state": "waiting" }),
                found => found?,
            };
            match found["state"].as_str() {
                Some("ready") => return Ok(()),
                Some("waiting" | "processing") if Instant::now() < deadline => {
                    sleep(POLL_INTERVAL).await;
                }
                Some(_) | None => return Err(DemoError::Upload(found)),
            }
        }
    }
}

/// A field of a reply.
pub(crate) fn text(reply: &Value, field: &str) -> String {
    reply[field].as_str().expect("the route replies this field").to_owned()
}

pub(crate) fn call(
    method: Method,
    path: &str,
    token: Option<&str>,
    body: Option<Value>,
) -> ApiCall {
    // Nodes whose clocks lag hold all writes with other keys.
    let key = format!("demo-{:x}", world::chance());
    ApiCall { method, path: path.to_owned(), token: token.map(str::to_owned), key, body }
}
