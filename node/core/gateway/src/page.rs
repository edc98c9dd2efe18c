//! Pages: `GET` routes of a part that no service answers, such as health checks.

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::{Extension, Request};
use axum::http::{HeaderValue, header};
use axum::response::Response;
use axum::routing::get;
use entity::route::Access;
use entity::{Problem, ProblemClass};
use serde_json::{Value, json};
use tokio::time::timeout_at;

use crate::adapter::AdapterRequest;
use crate::admission::{Credentials, Pass};
use crate::compression::ResponseCompression;
use crate::middleware::UntracedMarker;
use crate::outline::{Outline, security};
use crate::paging::{PageSelection, RoutePaging};
use crate::part::Mount;
use crate::problem::{
    DUPLICATE_PARAMETER, HEADER_TOO_LARGE, INTERNAL, INVALID_INPUT, MALFORMED_QUERY, NOT_READY,
    TOO_MANY_REQUESTS, late, respond,
};

/// A page, as the `OpenAPI` document describes it.
#[derive(Clone, Debug)]
pub struct PageSpec {
    /// Its `operationId`.
    pub name: &'static str,
    pub path: &'static str,
    /// Its description, in a sentence.
    pub summary: &'static str,
    pub access: Access,
    /// Type of its body, unless the response names one.
    pub content_type: &'static str,
    pub schema: Value,
    /// Its problems, besides those of all pages.
    pub problems: &'static [ProblemClass],
    /// The field of its JSON that is a list, usually `items`, for which it takes `limit` and `cursor`.
    pub list: Option<&'static str>,
}

impl PageSpec {
    /// A JSON object for everyone.
    pub fn json(name: &'static str, path: &'static str, summary: &'static str) -> Self {
        let (content_type, schema) = ("application/json", json!({ "type": "object" }));
        let access = Access::Anyone;
        Self { name, path, summary, access, content_type, schema, problems: &[], list: None }
    }

    /// `query` has the optional parameters that the page reads itself, with their schemas.
    pub(crate) fn outline(&self, mut query: Vec<(String, Value)>) -> Outline {
        let always = [HEADER_TOO_LARGE, INTERNAL, NOT_READY, TOO_MANY_REQUESTS];
        let (mut schema, mut problems) = (self.schema.clone(), [&always, self.problems].concat());
        if let Some(list) = self.list {
            problems.extend([DUPLICATE_PARAMETER, INVALID_INPUT, MALFORMED_QUERY]);
            query.extend(RoutePaging::whole(list).describe(&mut schema));
        }
        let tag = if self.access == Access::Operator { "operator" } else { "gateway" };
        let outline = Outline::new(self.name, tag, self.summary).reply_as(
            200,
            "Done.",
            self.content_type,
            &schema,
        );
        let outline = Outline { security: security(self.access), problems, ..outline };
        query.iter().fold(outline, |it, (name, schema)| it.parameter("query", name, false, schema))
    }
}

impl Mount<'_> {
    /// Adds a page, and describes it. `show` has until the deadline of the request.
    pub fn page<F>(
        &mut self,
        page: &PageSpec,
        show: impl Fn(AdapterRequest) -> F + Clone + Send + Sync + 'static,
    ) where
        F: Future<Output = Result<Response, Problem>> + Send + 'static,
    {
        self.add_page(page, move |request, pass| {
            let showing = show(request);
            async move {
                let _pass = pass;
                showing.await
            }
        });
    }

    /// As [`Mount::page`]. `show` also gets the pass, unless the page is for everyone.
    pub(crate) fn add_page<F>(
        &mut self,
        page: &PageSpec,
        show: impl Fn(AdapterRequest, Option<Pass>) -> F + Clone + Send + Sync + 'static,
    ) where
        F: Future<Output = Result<Response, Problem>> + Send + 'static,
    {
        let PageSpec { path, access, content_type, list, .. } = *page;
        page.outline(Vec::new()).add(&mut self.description, "get", path);

        let gateway = Arc::clone(&self.gateway);
        let serve = async move |request: Request| {
            let (request, _body) = AdapterRequest::of(Arc::clone(&gateway), request);
            let (arrival, compression) = (request.arrival, ResponseCompression::of(&request.head));
            let showing = async {
                // A probe carries no token, and must not depend on the shard of one.
                let pass = match access {
                    Access::Anyone => None,
                    Access::Account | Access::Operator => Some(
                        request.enter(access, Credentials::Headers(&request.head.headers)).await?,
                    ),
                };
                let uri = request.head.uri.clone();
                let mut response = show(request, pass).await?;
                if let Some(list) = list {
                    response = cut(list, uri.query().unwrap_or_default(), response).await?;
                }
                let content_type = HeaderValue::from_static(content_type);
                response.headers_mut().entry(header::CONTENT_TYPE).or_insert(content_type);
                compression.apply(response).await
            };
            let shown = timeout_at(arrival.deadline, showing).await.unwrap_or_else(|_| Err(late()));
            let shown = shown.unwrap_or_else(|problem| respond(&problem, arrival.trace));
            (Extension(UntracedMarker), shown)
        };
        self.route(path, get(serve));
    }
}

/// Paginates the response of a list as the query string requests.
async fn cut(list: &str, query: &str, response: Response) -> Result<Response, Problem> {
    let wanted = PageSelection::in_query(query)?;
    let (head, body) = response.into_parts();
    let unread = |error| INTERNAL.because(format!("The list was not read: {error}"));
    let whole = to_bytes(body, usize::MAX).await.map_err(unread)?;
    let paging = RoutePaging::whole(list);
    let page = if wanted.is_all() {
        paging.uncut(&String::from_utf8_lossy(&whole))
    } else {
        paging.cut(&whole, wanted)
    };
    Ok(Response::from_parts(head, Body::from(page)))
}
