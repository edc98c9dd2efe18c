//! The part: requests that are signed for S3, whatever their path, which is a bucket and a key.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use config::{Config, SettingError};
use entity::Problem;
use gateway::adapter::AdapterRequest;
use gateway::part::{Mount, OpenError, Part};

use crate::requests::is_s3;
use crate::service::Service;

/// The protocol of S3. It needs the [`ObjectClient`](blobs::ObjectClient).
#[derive(Debug)]
pub struct S3;

impl Part for S3 {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let service = Service::new(node.need(), Arc::clone(&node.gateway));
        node.claim("S3", is_s3, &Arc::new(service), serve);
        Ok(())
    }
}

async fn serve(
    service: Arc<Service>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let AdapterRequest { arrival, head, .. } = request;
    let served = service.serve(Request::from_parts(head, s3s::Body::http_body_unsync(body))).await;
    Ok(match served {
        Ok(response) => response.map(Body::new),
        Err(error) => {
            tracing::debug!(trace = %arrival.trace, ?error, "a request of S3 broke off");
            StatusCode::BAD_REQUEST.into_response()
        }
    })
}
