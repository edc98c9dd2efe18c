//! Shared options of operator commands, and their requests.

use axum::http::Method;
use boot::world;
use clap::Args;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::proof::{Proof, ProofError};
use crate::api::{Api, ApiError, Call};

/// Where to ask, and how to prove who asks.
#[derive(Args, Clone, Debug)]
pub struct Asking {
    /// Address of any node of the cluster.
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8080")]
    to: String,
    #[command(flatten)]
    proof: Proof,
    /// Prints JSON instead of a table.
    #[arg(long)]
    pub(super) json: bool,
}

/// Why an operator command failed.
#[derive(Debug, thiserror::Error)]
pub enum OperateError {
    /// The operator token cannot be derived.
    #[error(transparent)]
    Proof(#[from] ProofError),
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

impl Asking {
    /// Gets the list at a path, both as raw JSON and parsed.
    pub(super) async fn list<T: DeserializeOwned>(
        &self,
        name: &str,
    ) -> Result<(Value, Vec<T>), OperateError> {
        let answer = self.send(Method::GET, name, None).await?;
        let list = serde_json::from_value(answer[name].clone());
        Ok((answer, list.map_err(OperateError::Answer)?))
    }

    /// Sends a `PUT` to a path of operators.
    pub(super) async fn put(&self, name: &str, body: Value) -> Result<Value, OperateError> {
        self.send(Method::PUT, name, Some(body)).await
    }

    /// Sends a request to a path of operators.
    pub(super) async fn send(
        &self,
        method: Method,
        name: &str,
        body: Option<Value>,
    ) -> Result<Value, OperateError> {
        self.request(method, format!("/v1/operator/{name}"), body).await
    }

    /// Sends a request to any path, as the operator.
    pub(super) async fn request(
        &self,
        method: Method,
        path: String,
        body: Option<Value>,
    ) -> Result<Value, OperateError> {
        let token = self.proof.token()?;
        let call = Call {
            method,
            path,
            token: Some(token.text().to_owned()),
            key: world::id().to_string(),
            body,
        };
        Api::new(&self.to)?.once().send(&call).await.map_err(plain)
    }
}

/// Shows a refusal as its code and its sentence. `not_found` is what a wrong token gets, so there the request stays.
fn plain(error: ApiError) -> OperateError {
    if let ApiError::Refused { answer, .. } = &error
        && let Ok(problem) = serde_json::from_str::<Value>(answer)
        && let (Some(code), Some(detail)) = (problem["code"].as_str(), problem["detail"].as_str())
        && code != "not_found"
    {
        return OperateError::Refused(format!("{code}: {detail}"));
    }
    error.into()
}
