//! The S3 plugin: serves requests that are signed for S3, whatever their path, and those for public buckets.

use std::sync::Arc;

use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use config::{Config, SettingError};
use entity::Problem;
use gateway::Plugin;
use gateway::adapter::AdapterRequest;
use gateway::middleware::SANDBOX;
use gateway::part::{Mount, OpenError, Part};

use crate::requests::is_s3;
use crate::service::S3HttpService;

/// Adds object storage with the API of S3.
pub fn plugin() -> Plugin {
    Plugin::new("s3").with(blob_maintenance::plugin()).part::<S3>()
}

/// Media types that browsers show in a viewer of their own. That runs no script of the site, and a sandbox would block it.
const VIEWED: [&str; 5] = ["application/pdf", "audio/mp4", "audio/mpeg", "video/mp4", "video/webm"];

/// The protocol of S3. It needs the [`ObjectClient`](blobs::ObjectClient).
#[derive(Debug)]
pub struct S3;

impl Part for S3 {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let service = S3HttpService::new(node.need(), Arc::clone(&node.gateway));
        node.scope_form(crate::access::FORM);
        node.claim("S3", is_s3, &Arc::new(service), serve);
        Ok(())
    }
}

async fn serve(
    service: Arc<S3HttpService>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let AdapterRequest { arrival, head, .. } = request;
    let served = service.serve(head, body, arrival.trace).await;
    Ok(match served {
        Ok(response) => sandboxed(response.map(Body::new)),
        Err(error) => {
            tracing::debug!(trace = %arrival.trace, ?error, "a request of S3 broke off");
            StatusCode::BAD_REQUEST.into_response()
        }
    })
}

/// Keeps an object from running as a page: a presigned address has the origin of the web app.
fn sandboxed(mut response: Response) -> Response {
    let headers = response.headers_mut();
    if !headers.get(header::CONTENT_TYPE).is_some_and(|of| VIEWED.iter().any(|it| of == it)) {
        headers.insert(header::CONTENT_SECURITY_POLICY, SANDBOX);
    }
    response
}
