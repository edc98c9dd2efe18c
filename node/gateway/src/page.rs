//! Pages: `GET` routes of a part that no service answers, such as health checks.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use axum::routing::get;
use entity::route::Access;
use entity::{Problem, ProblemClass};
use serde_json::{Value, json};
use tokio::time::timeout_at;

use crate::adapter::AdapterRequest;
use crate::compression::Compression;
use crate::door::Credentials;
use crate::openapi::security;
use crate::part::Mount;
use crate::problem::{late, respond};
use crate::responses::of_page;

/// A page, as the `OpenAPI` document describes it.
#[derive(Clone, Debug)]
pub struct Page {
    /// Its `operationId`.
    pub name: &'static str,
    /// Where it is.
    pub path: &'static str,
    /// What it says, in a sentence.
    pub summary: &'static str,
    /// Access rule of the page.
    pub access: Access,
    /// Type of its body, unless the response names one.
    pub content_type: &'static str,
    /// The JSON schema of its body.
    pub schema: Value,
    /// Its problems, besides those of all pages.
    pub problems: &'static [ProblemClass],
}

impl Page {
    /// A JSON object for everyone.
    pub fn json(name: &'static str, path: &'static str, summary: &'static str) -> Self {
        let (content_type, schema) = ("application/json", json!({ "type": "object" }));
        Self { name, path, summary, access: Access::Anyone, content_type, schema, problems: &[] }
    }
}

impl Mount<'_> {
    /// Adds a page, and describes it. `show` has until the deadline of the request.
    pub fn page<F>(
        &mut self,
        page: &Page,
        show: impl Fn(AdapterRequest) -> F + Clone + Send + Sync + 'static,
    ) where
        F: Future<Output = Result<Response, Problem>> + Send + 'static,
    {
        let Page { name, path, summary, access, content_type, .. } = *page;
        let operation = json!({
            "operationId": name,
            "summary": summary,
            "tags": [if access == Access::Operator { "operator" } else { "gateway" }],
            "security": security(access),
            "responses": of_page(page),
        });
        self.description.add(path, "get", operation);

        let gateway = Arc::clone(&self.gateway);
        let serve = async move |request: Request| {
            let (request, _body) = AdapterRequest::of(Arc::clone(&gateway), request);
            let (arrival, compression) = (request.arrival, Compression::of(&request.head));
            let showing = async {
                // A probe carries no token, and must not depend on the shard of one.
                let _pass = match access {
                    Access::Anyone => None,
                    Access::Account | Access::Operator => Some(
                        request.enter(access, Credentials::Headers(&request.head.headers)).await?,
                    ),
                };
                let mut response = show(request).await?;
                let content_type = HeaderValue::from_static(content_type);
                response.headers_mut().entry(header::CONTENT_TYPE).or_insert(content_type);
                compression.apply(response).await
            };
            let shown = timeout_at(arrival.deadline, showing).await.unwrap_or_else(|_| Err(late()));
            shown.unwrap_or_else(|problem| respond(&problem, arrival.trace))
        };
        self.route(path, get(serve));
    }
}
