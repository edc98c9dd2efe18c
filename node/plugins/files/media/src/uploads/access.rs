//! Access check in front of the edge cache, for files and videos, and the `Cache-Control` that follows from it.
//! Also authenticates uploads, with the state that they share with downloads.

use std::sync::Arc;

use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use base::accounts::api::UserId;
use blobs::ObjectClient;
use entity::route::Access;
use entity::{Caller, Problem, RequestContext};
use files::media::api::{FileAudience, ViewerKey};
use gateway::adapter::AdapterRequest;
use gateway::admission::{Credentials, Pass};
use gateway::middleware::SANDBOX;
use gateway::problem::UNAUTHENTICATED;
use proxy::EdgeCache;

use crate::uploads::object_bytes::ascii;
use crate::uploads::resizer::Resizer;

/// Only the client keeps the response, and revalidates it before each use.
pub const REVALIDATED: HeaderValue = HeaderValue::from_static("private, no-cache");

/// State shared by all uploads and downloads.
pub(crate) struct UploadsState {
    pub(crate) objects: ObjectClient,
    pub(crate) cache: Arc<EdgeCache>,
    pub(crate) resizer: Resizer,
}

/// An authenticated account, with its storage.
pub(crate) struct Uploader {
    pub(crate) pass: Pass,
    pub(crate) user: UserId,
    pub(crate) objects: ObjectClient,
}

impl UploadsState {
    /// Authenticates the request of an account.
    pub(crate) async fn enter(&self, request: &AdapterRequest) -> Result<Uploader, Problem> {
        let pass =
            request.enter(Access::Account, Credentials::Headers(&request.head.headers)).await?;
        let Caller::Account(user) = *pass.caller() else {
            return Err(
                UNAUTHENTICATED.because("Operators have no files; send the token of an account.")
            );
        };
        let objects = self.objects.on_behalf(pass.caller(), pass.trace());
        Ok(Uploader { pass, user: UserId(user), objects })
    }
}

/// Reads the viewer key of an address. None unless it is valid for `subject`.
pub fn viewer_key(request: &AdapterRequest, text: &str, subject: &str) -> Option<ViewerKey> {
    let driver = &request.gateway.driver;
    let is_signed = |text: &str, signature: &str| driver.signer.is_signed(text, signature);
    ViewerKey::verify(text, subject, driver.ports.clock.now(), is_signed)
}

/// Admits a download: as the account of its viewer key, or else without an account.
pub async fn enter(request: &AdapterRequest, key: Option<ViewerKey>) -> Result<Pass, Problem> {
    let Some(key) = key else {
        return request.enter(Access::Anyone, Credentials::Public(&request.head.headers)).await;
    };
    let text = key.to_string();
    request.enter(Access::Anyone, Credentials::Key(&text, Caller::Account(key.viewer.0))).await
}

/// Runs the access rule. The token in `headers` is verified only if the file is refused without it.
pub async fn authorize<F: Future<Output = Result<FileAudience, Problem>> + Send>(
    pass: &mut Pass,
    headers: &HeaderMap,
    rule: impl Fn(RequestContext) -> F + Send + Sync,
) -> Result<FileAudience, Problem> {
    match pass.run(&rule).await {
        Err(problem) if problem.class.status == 404 && has_credentials(headers) => {
            pass.identify(headers).await?;
            pass.run(&rule).await
        }
        decided => decided,
    }
}

/// Finishes a response of the edge cache, which keeps one copy for all callers, for caches outside the cluster.
pub fn restrict(mut response: Response, audience: FileAudience, asked: &HeaderMap) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, SANDBOX);
    let Some(control) = headers.get_mut(header::CACHE_CONTROL) else { return response };
    match audience {
        FileAudience::Readers => *control = REVALIDATED,
        // The owner's preview of an upload must not reach a shared cache: a private message may show it next.
        FileAudience::Untracked if has_credentials(asked) => {
            *control = ascii(&control.to_str().unwrap_or_default().replace("public", "private"));
        }
        FileAudience::Public | FileAudience::PublicBackfilled | FileAudience::Untracked => {}
    }
    response
}

fn has_credentials(headers: &HeaderMap) -> bool {
    headers.contains_key(header::AUTHORIZATION) || gateway::cookie::token(headers).is_some()
}
