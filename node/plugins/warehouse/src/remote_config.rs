//! Remote configuration: what `posthog-js` and Segment's `analytics.js` fetch before they record or send anything.
//!
//! The answers are the same for every key, which is checked when events arrive.

use std::sync::Arc;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use entity::route::Access;
use entity::{Method, Problem};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Credentials;
use gateway::outline::Outline;
use gateway::part::Mount;
use serde_json::{Value, json};

use crate::capture::for_any_site;

/// The client library that sends the request.
enum AnalyticsLibrary {
    Posthog,
    Segment,
}

pub(crate) fn mount(node: &mut Mount<'_>) {
    let outline = |name: &str, like: Method| {
        Outline::new(
            name,
            "warehouse",
            "Configures an analytics client: it sends its events here, and has no flags.",
        )
        .reply(200, "The configuration.", &["application/json"])
        .problems(like, &[])
    };
    for (name, path, library) in [
        ("ReadPosthogConfig", "/array/{key}/config", AnalyticsLibrary::Posthog),
        ("ReadSegmentSettings", "/v1/projects/{key}/settings", AnalyticsLibrary::Segment),
    ] {
        node.adapter(Adapter { name, method: MethodFilter::GET, path }, &Arc::new(library), serve);
        outline(name, Method::Get).required("path", "key", "The key of the client.").add(
            &mut node.description,
            "get",
            path,
        );
    }
    let (name, method) = ("ReadPosthogFlags", MethodFilter::POST.or(MethodFilter::OPTIONS));
    for path in ["/flags", "/flags/"] {
        node.adapter(Adapter { name, method, path }, &Arc::new(AnalyticsLibrary::Posthog), serve);
    }
    outline(name, Method::Post).add(&mut node.description, "post", "/flags");
    Outline::new("AllowReadPosthogFlags", "warehouse", "Lets pages of any site ask.")
        .reply(204, "They may.", &[])
        .add(&mut node.description, "options", "/flags");
}

async fn serve(
    library: Arc<AnalyticsLibrary>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let answer = async {
        let _pass =
            request.enter(Access::Anyone, Credentials::Public(&request.head.headers)).await?;
        request.read(body).await?;
        let settings = match *library {
            AnalyticsLibrary::Posthog => posthog(),
            AnalyticsLibrary::Segment => segment(&request),
        };
        Ok::<_, Problem>(
            ([(header::CONTENT_TYPE, "application/json")], settings.to_string()).into_response(),
        )
    };
    Ok(for_any_site(&request, Box::pin(answer)).await)
}

fn posthog() -> Value {
    json!({
        "autocapture_opt_out": false,
        "errorsWhileComputingFlags": false,
        "flags": {},
        "hasFeatureFlags": false,
        "sessionRecording": false,
        "supportedCompression": ["gzip", "gzip-js"],
        "surveys": false,
    })
}

/// Without the sample rate of 0, the client would report on itself to Segment.
fn segment(request: &AdapterRequest) -> Value {
    let key = request.head.uri.path().rsplit('/').nth(1);
    let host = format!("{}/v1", request.peer.host.as_deref().unwrap_or_default());
    let protocol = if request.peer.is_secure { "https" } else { "http" };
    json!({
        "integrations": { "Segment.io": { "apiKey": key, "apiHost": host, "protocol": protocol } },
        "metrics": { "sampleRate": 0 },
    })
}
