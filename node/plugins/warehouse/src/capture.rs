//! Capture: the routes to which the clients of `PostHog` and Segment send events. Pages of any site may use them.

use std::sync::Arc;

use axum::body::Body;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use entity::route::Access;
use entity::{Permission, Problem, ProblemClass};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Credentials;
use gateway::keys::CAPTURE_SCOPE;
use gateway::outline::Outline;
use gateway::part::Mount;
use gateway::problem::respond;
use serde_json::json;
use warehouse::warehouse::api::Day;

use crate::event::EventRow;
use crate::part::{FAILED, WarehouseNode, failed, offload};
use crate::payload::{BODY_BYTES_MAX, CaptureFormat, CaptureRequest, PROBLEMS, ParsedCapture};

const KEY_INVALID: ProblemClass = ProblemClass { status: 401, code: "capture_key_invalid" };

/// Name, paths and format of each route. Clients put a slash at the end of some.
const ROUTES: [(&str, &[&str], CaptureFormat); 19] = [
    ("CapturePosthogEvents", &["/i/v1/analytics/events"], CaptureFormat::PosthogV1),
    ("CapturePosthogBatch", &["/batch", "/batch/"], CaptureFormat::Posthog),
    ("CapturePosthogPage", &["/e", "/e/"], CaptureFormat::Posthog),
    ("CapturePosthogEvent", &["/i/v0/e", "/i/v0/e/"], CaptureFormat::Posthog),
    ("CapturePosthogSingle", &["/capture", "/capture/"], CaptureFormat::Posthog),
    ("CaptureSegmentAlias", &["/v1/alias"], CaptureFormat::Segment("alias")),
    ("CaptureSegmentBrowserAlias", &["/v1/a"], CaptureFormat::Segment("alias")),
    ("CaptureSegmentBatch", &["/v1/batch"], CaptureFormat::Segment("track")),
    ("CaptureSegmentBrowserBatch", &["/v1/b"], CaptureFormat::Segment("track")),
    ("CaptureSegmentGroup", &["/v1/group"], CaptureFormat::Segment("group")),
    ("CaptureSegmentBrowserGroup", &["/v1/g"], CaptureFormat::Segment("group")),
    ("CaptureSegmentIdentify", &["/v1/identify"], CaptureFormat::Segment("identify")),
    ("CaptureSegmentBrowserIdentify", &["/v1/i"], CaptureFormat::Segment("identify")),
    ("CaptureSegmentPage", &["/v1/page"], CaptureFormat::Segment("page")),
    ("CaptureSegmentBrowserPage", &["/v1/p"], CaptureFormat::Segment("page")),
    ("CaptureSegmentScreen", &["/v1/screen"], CaptureFormat::Segment("screen")),
    ("CaptureSegmentBrowserScreen", &["/v1/s"], CaptureFormat::Segment("screen")),
    ("CaptureSegmentTrack", &["/v1/track"], CaptureFormat::Segment("track")),
    ("CaptureSegmentBrowserTrack", &["/v1/t"], CaptureFormat::Segment("track")),
];

pub(crate) fn mount(node: &mut Mount<'_>, warehouse: &Arc<WarehouseNode>) {
    node.public_scope(CAPTURE_SCOPE);
    for (name, paths, format) in ROUTES {
        node.permit(Permission::of(CAPTURE_SCOPE).unaudited(), &[name]);
        let (method, path) = (MethodFilter::POST.or(MethodFilter::OPTIONS), paths[0]);
        let route = Arc::new((Arc::clone(warehouse), format));
        for path in paths {
            node.adapter(Adapter { name, method, path }, &route, serve);
        }
        let text = format!("Takes events of the {} clients into the warehouse.", format.source());
        Outline::new(name, "warehouse", &text)
            .body(&["application/json"])
            .reply(
                200,
                "The events are durable, but for those in `results`.",
                &["application/json"],
            )
            .problems(entity::Method::Post, &[PROBLEMS, &[KEY_INVALID, FAILED]].concat())
            .add(&mut node.description, "post", path);
        Outline::new(&format!("Allow{name}"), "warehouse", "Lets pages of any site send events.")
            .reply(204, "They may.", &[])
            .add(&mut node.description, "options", path);
    }
}

async fn serve(
    route: Arc<(Arc<WarehouseNode>, CaptureFormat)>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    Ok(for_any_site(&request, Box::pin(capture(&route.0, route.1, &request, body))).await)
}

/// Answers a preflight, or awaits the answer. Pages of any site may read either.
pub(crate) async fn for_any_site(
    request: &AdapterRequest,
    answer: impl Future<Output = Result<Response, Problem>>,
) -> Response {
    let mut response = if request.head.method == Method::OPTIONS {
        let allowed = [
            (header::ACCESS_CONTROL_ALLOW_METHODS, "POST"),
            (header::ACCESS_CONTROL_ALLOW_HEADERS, "*, authorization"),
            (header::ACCESS_CONTROL_MAX_AGE, "7200"),
        ];
        (StatusCode::NO_CONTENT, allowed).into_response()
    } else {
        answer.await.unwrap_or_else(|problem| respond(&problem, request.arrival.trace))
    };
    response
        .headers_mut()
        .insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    response
}

async fn capture(
    warehouse: &WarehouseNode,
    format: CaptureFormat,
    request: &AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let headers = &request.head.headers;
    let _pass = request.enter(Access::Anyone, Credentials::Public(headers)).await?;
    let body = request.read_at_most(body, BODY_BYTES_MAX).await?;
    let off = || KEY_INVALID.because("The warehouse is off.");
    let settings = warehouse.view().await?.settings.ok_or_else(off)?;

    let request_id = warehouse.objects.id();
    let first_day = Day::of(request_id.time()).first_of(settings.kept_days);
    let query = request.head.uri.query().unwrap_or_default().to_owned();
    let payload =
        CaptureRequest { format, headers: headers.clone(), query, body, request_id, first_day };
    let parser = warehouse.parsers.acquire().await.map_err(failed)?;
    let ParsedCapture { key, mut rows, dropped } = offload(move || payload.parse()).await?;
    drop(parser);
    match request.gateway.keys().verify(&key.unwrap_or_default()).await {
        Ok(key) if key.has_scope(CAPTURE_SCOPE) => {}
        Err(problem) if problem.class.status >= 500 => return Err(problem),
        Ok(_) | Err(_) => return Err(KEY_INVALID.because("Send a key with the scope `capture`.")),
    }

    // Most clients never read the response, so the operator is notified too.
    let is_refused = rows.is_empty() && format != CaptureFormat::PosthogV1;
    if let Some((_, first)) = dropped.first() {
        warehouse.dropped.inc_by(dropped.len() as u64);
        let about =
            json!({ "source": format.source(), "events": dropped.len(), "reason": first.detail });
        rows.push(EventRow::of_node(request_id, 0, "capture.dropped", about.to_string()).into());
    }
    // Clients try again after 503, also when the storage is full.
    warehouse.intake.store(rows).await.map_err(|it| FAILED.because(it.detail))?;
    if is_refused && let Some((_, first)) = dropped.first() {
        return Err(first.clone());
    }
    let result =
        |(id, why): (String, Problem)| (id, json!({ "result": "drop", "details": why.detail }));
    let results: serde_json::Map<_, _> = dropped.into_iter().map(result).collect();
    let answer = json!({ "status": 1, "success": true, "results": results });
    Ok(([(header::CONTENT_TYPE, "application/json")], answer.to_string()).into_response())
}
