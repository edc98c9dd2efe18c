//! Shared options of operator commands, and their requests.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::http::Method;
use boot::world;
use clap::Args;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::proof::{OperatorCredentials, ProofError};
use crate::access::{AccessError, ClusterAccess, LoginRole, account_token_file, read_token};
use crate::api::{Api, ApiError, Call, problem};

/// The page that every message about a lost quorum names.
const DISASTERS: &str = "docs/disasters.md";

/// Where to ask, and how to prove who asks.
#[derive(Args, Clone, Debug)]
pub struct ClientOptions {
    /// Address of any node [default: that of `roost login` or --config; with another credential 127.0.0.1:8080]
    #[arg(long, value_name = "URL")]
    to: Option<String>,
    /// PEM file with certificate authorities to trust besides those of the system.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// File with a key or the operator token, in place of the login.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// A file with settings, as `roost node` takes it: it may name the one with the secret.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Prints JSON instead of a table.
    #[arg(long)]
    pub json: bool,
    /// The longest wait for an answer, if a command sets its own before its first request.
    #[arg(skip)]
    pub(super) answer_max: Option<Duration>,
    /// Set by the first request, so that a command stays with one cluster when the login changes.
    #[arg(skip)]
    connection: Arc<OnceLock<OperatorConnection>>,
}

/// A client with its credential.
#[derive(Debug)]
pub(crate) struct OperatorConnection {
    api: Api,
    access: ClusterAccess,
}

/// Why an operator command failed.
#[derive(Debug, thiserror::Error)]
pub enum OperateError {
    /// The operator token cannot be derived.
    #[error(transparent)]
    Proof(#[from] ProofError),
    /// There is no address or credential.
    #[error(transparent)]
    Access(#[from] AccessError),
    /// The request failed.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The answer has a format that this release does not know.
    #[error("the node runs another release: {0}")]
    Answer(serde_json::Error),
    /// The cluster does not do it: a code, and why.
    #[error("{0}")]
    Refused(String),
}

impl ClientOptions {
    /// Gets the list at a path, both as raw JSON and parsed.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn list<T: DeserializeOwned>(
        &self,
        name: &str,
    ) -> Result<(Value, Vec<T>), OperateError> {
        let answer = self.send(Method::GET, name, None).await?;
        let list = serde_json::from_value(answer["items"].clone());
        Ok((answer, list.map_err(OperateError::Answer)?))
    }

    /// Sends a `PUT` to a path of operators.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn put(&self, name: &str, body: Value) -> Result<Value, OperateError> {
        self.send(Method::PUT, name, Some(body)).await
    }

    /// Sends a request to a path of operators.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn send(
        &self,
        method: Method,
        name: &str,
        body: Option<Value>,
    ) -> Result<Value, OperateError> {
        self.request(method, format!("/v2/operator/{name}"), body).await
    }

    /// Sends a request to any path, as the operator.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn request(
        &self,
        method: Method,
        path: String,
        body: Option<Value>,
    ) -> Result<Value, OperateError> {
        self.connection()?.request(method, path, body).await
    }

    /// Sends a `POST` to a path of operators, under an idempotency key. Its own problems may have any code.
    pub(super) async fn post_with_key(
        &self,
        name: &str,
        body: Value,
        key: &str,
    ) -> Result<Value, OperateError> {
        let OperatorConnection { api, access } = self.connection()?;
        let (path, token) = (format!("/v2/operator/{name}"), Some(access.token.clone()));
        let call =
            Call { method: Method::POST, path, token, key: key.to_owned(), body: Some(body) };
        let result = api.send(&call).await;
        if let Err(ApiError::Refused { status: 404, answer, .. }) = &result
            && let Some(text) = problem(answer)
        {
            // An unknown credential gets 404 too.
            self.send(Method::GET, "whoami", None).await?;
            return Err(OperateError::Refused(text));
        }
        result.map_err(plain)
    }

    /// Gets a path as the operator, and leaves the body of the response unread.
    pub(super) async fn download(&self, path: &str) -> Result<reqwest::Response, OperateError> {
        let access = &self.connection()?.access;
        let request = access.transport()?.request(0, Method::GET, path)?.bearer_auth(&access.token);
        Box::pin(crate::transport::send(request)).await.map_err(plain)
    }

    /// Sends all requests with the token or the login of an account. Call it before the first one.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub fn connect_as_account(&self) -> Result<(), OperateError> {
        let file = account_token_file(self.token_file.clone());
        let token = file.as_deref().map(read_token).transpose()?;
        let access = ClusterAccess::find(
            LoginRole::Account,
            self.to.as_slice(),
            self.ca_file.as_deref(),
            token,
        )?;
        self.connection.set(OperatorConnection::new(access)?).expect("no request has been sent");
        Ok(())
    }

    fn connection(&self) -> Result<&OperatorConnection, OperateError> {
        if let Some(connection) = self.connection.get() {
            return Ok(connection);
        }
        let proof = OperatorCredentials::of_settings(self.config.clone());
        let token = match (&self.token_file, proof.file()?) {
            (Some(file), _) => Some(read_token(file)?),
            (None, Some(secret)) => {
                Some(OperatorCredentials::of(secret).token()?.text().to_owned())
            }
            (None, None) => None,
        };
        let to = self.to.clone().or(proof.node()?);
        let access = ClusterAccess::find(
            LoginRole::Operator,
            to.as_slice(),
            self.ca_file.as_deref(),
            token,
        )?;
        let mut connection = OperatorConnection::new(access)?;
        if let Some(answer_max) = self.answer_max {
            connection.api = connection.api.waiting(answer_max);
        }
        Ok(self.connection.get_or_init(|| connection))
    }
}

impl OperatorConnection {
    pub(crate) fn new(access: ClusterAccess) -> Result<Self, ApiError> {
        Ok(Self { api: Api::from(access.transport()?).once(), access })
    }

    pub(crate) async fn request(
        &self,
        method: Method,
        path: String,
        body: Option<Value>,
    ) -> Result<Value, OperateError> {
        let token = Some(self.access.token.clone()).filter(|it| !it.is_empty());
        let call = Call { method, path, token, key: world::id().to_string(), body };
        let mut answer = self.api.send(&call).await;
        // A request that waits for a shard in vain does not learn that the quorum is lost.
        if let Err(ApiError::Unavailable { last, .. }) = &mut answer
            && last.starts_with("status 50")
            && !last.contains(DISASTERS)
            && let probe =
                (Call { method: Method::GET, path: "/readyz".to_owned(), body: None, ..call })
            && let Err(ApiError::Unavailable { last: cause, .. }) = self.api.send(&probe).await
            && cause.contains(DISASTERS)
        {
            *last = format!("{last}.\nGET /readyz: {cause}");
        }
        answer.map_err(plain)
    }
}

/// Shows a refusal as its code and its sentence. An unknown credential gets `not_found`, as if there were no route.
fn plain(error: ApiError) -> OperateError {
    let ApiError::Refused { what, answer, .. } = &error else { return error.into() };
    match problem(answer) {
        Some(text) if text.starts_with("not_found:") => OperateError::Refused(format!(
            "not_found: {what}: the key or secret is not one of this cluster, or the node has no such route"
        )),
        Some(text) => OperateError::Refused(text),
        None => error.into(),
    }
}
