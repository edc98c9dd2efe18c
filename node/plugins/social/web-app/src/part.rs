//! The part: pages of the web app, and its files for all paths without a route.

use std::future::{Ready, ready};

use axum::response::Response;
use config::{Config, SettingError};
use entity::Problem;
use gateway::adapter::AdapterRequest;
use gateway::page::Page;
use gateway::part::{Mount, OpenError, Part};
use serde_json::json;

use crate::{app, preview};

const INDEX: &str = "\
roost: the back end of a social platform in one program.

/docs           every route and channel, to read and to try
/openapi.json   the same for programs: fields, replies and problems
/livez          whether the process runs
/readyz         whether requests can be served
/console        the cluster as it is now, in a browser, with a key
/metrics        figures of this node for Prometheus, with a key of the scope metrics

/connection/websocket   channels, and the same routes, over Centrifugo's protocol
";

/// The web app.
#[derive(Debug)]
pub struct WebApp;

impl Part for WebApp {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        // The console is empty until an operator logs in.
        let of_app = [
            ("Index", "/", "Shows an overview of the server's endpoints."),
            ("Console", "/console", "Operator console: the status of the cluster, in a browser."),
            ("Docs", "/docs", "Shows this document to people, who can try its routes there."),
        ];
        for (name, path, summary) in of_app {
            let (content_type, schema) = ("text/plain; charset=utf-8", json!({ "type": "string" }));
            node.page(&Page { content_type, schema, ..Page::json(name, path, summary) }, index);
        }
        preview::add(node);
        node.fallback = app::find;
        Ok(())
    }
}

/// The web app for browsers, and a text for programs.
fn index(request: AdapterRequest) -> Ready<Result<Response, Problem>> {
    let headers = request.head.headers;
    ready(Ok(if app::is_browser(&headers) {
        app::page(&request.gateway.site)
    } else {
        Response::new(INDEX.into())
    }))
}
