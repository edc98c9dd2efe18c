//! Start page of a program without the web app: its routes as text, and a pointer to the console.

use std::sync::{Arc, OnceLock};

use axum::response::{Redirect, Response};
use axum::routing::get;
use entity::route::Access;
use futures::future;
use gateway::Gateway;
use gateway::outline::Outline;
use gateway::page::PageSpec;
use gateway::part::Mount;
use serde_json::json;

const BUILT_IN: &str = "
/openapi.json           all routes with their fields, replies and problems
/connection/websocket   live channels, and the same routes, over Centrifugo's protocol
/livez, /readyz         health checks
/metrics                metrics for Prometheus, with a key
/console                entities and their state, with a key
";

/// Adds the pages whose paths neither the application nor the web app has taken.
pub(crate) fn add(node: &mut Mount<'_>) {
    for (name, path) in [("Index", "/"), ("Docs", "/docs")] {
        if node.description.has(path) {
            continue;
        }
        let (content_type, schema) = ("text/plain; charset=utf-8", json!({ "type": "string" }));
        let page =
            PageSpec { content_type, schema, ..PageSpec::json(name, path, "Lists the routes.") };
        let text = Arc::new(OnceLock::new());
        node.page(&page, move |request| {
            let text: &String = text.get_or_init(|| overview(&request.gateway));
            future::ok(Response::new(text.clone().into()))
        });
    }
    if !node.description.has("/console") {
        node.fallback = |request, _| crate::entities::console_file(request);
        node.route("/console", get(async || Redirect::temporary("/console/entities")));
        Outline::new("Console", "gateway", "Redirects to the console.")
            .reply(307, "The view of entities.", &[])
            .add(&mut node.description, "get", "/console");
    }
}

fn overview(gateway: &Gateway) -> String {
    let mut endpoints: Vec<_> = gateway.endpoints.values().collect();
    endpoints.retain(|it| it.route.access != Access::Operator);
    endpoints.sort_by_key(|it| it.route.path);
    let mut lines = vec![format!("The routes of {}:\n", config::program::name())];
    for endpoint in endpoints {
        let (method, path) = (endpoint.route.method.name(), endpoint.route.path);
        lines.push(format!("{method:6} {path:40} {}", endpoint.summary()));
    }
    lines.push(BUILT_IN.to_owned());
    lines.join("\n")
}
