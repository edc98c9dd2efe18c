//! Built-in pages of the gateway: health checks, metrics, documentation, and operator lists.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use bytes::Bytes;
use entity::Problem;
use entity::route::Access;
use serde_json::json;
use tokio::time::timeout_at;

use super::consumers::Consumers;
use super::edge::figures;
use super::envelope::Arrival;
use super::overview::{Overview, Readiness, Unready};
use super::problem::{NOT_READY, TIMEOUT};
use super::{Gateway, app, overview};

/// A page of the gateway.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Page {
    /// What this is and where to go.
    Index,
    /// The description of all routes, for people.
    Docs,
    /// Whether the process runs.
    Alive,
    /// The cluster as it is now, for browsers.
    Console,
    /// Figures for Prometheus.
    Metrics,
    /// Whether requests can be served.
    Ready,
    /// The description of all routes.
    OpenApi,
    /// How far each consumer of events is.
    Consumers,
    /// How each node is doing.
    Nodes,
    /// What each shard is doing.
    Shards,
    /// The public key of Web Push.
    WebPushKey,
}

impl Page {
    /// All pages in the order of their paths.
    pub(crate) const ALL: [Self; 11] = [
        Self::Index,
        Self::Console,
        Self::Docs,
        Self::Alive,
        Self::Metrics,
        Self::OpenApi,
        Self::Ready,
        Self::WebPushKey,
        Self::Consumers,
        Self::Nodes,
        Self::Shards,
    ];

    /// Where it is.
    pub(crate) fn path(self) -> &'static str {
        match self {
            Self::Index => "/",
            Self::Docs => "/docs",
            Self::Alive => "/livez",
            Self::Console => "/console",
            Self::Metrics => "/metrics",
            Self::OpenApi => "/openapi.json",
            Self::Ready => "/readyz",
            Self::Consumers => "/v1/operator/consumers",
            Self::Nodes => "/v1/operator/nodes",
            Self::Shards => "/v1/operator/shards",
            Self::WebPushKey => "/v1/notifications/web-push-key",
        }
    }

    /// What it is called in `OpenAPI`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Index => "Index",
            Self::Docs => "Docs",
            Self::Alive => "Alive",
            Self::Console => "Console",
            Self::Metrics => "Metrics",
            Self::OpenApi => "OpenApi",
            Self::Ready => "Ready",
            Self::Consumers => "Consumers",
            Self::Nodes => "Nodes",
            Self::Shards => "Shards",
            Self::WebPushKey => "WebPushKey",
        }
    }

    /// What it says, in a sentence.
    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::Index => "Shows an overview of the server's endpoints.",
            Self::Docs => "Shows this document to people, who can try its routes there.",
            Self::Alive => "Liveness probe: succeeds while the process runs.",
            Self::Console => "Operator console: the status of the cluster, in a browser.",
            Self::Metrics => "Metrics of this node in the Prometheus text format.",
            Self::OpenApi => "Describes all routes, as this document does.",
            Self::Ready => {
                "Readiness probe: succeeds if every shard of this node has a known leader and a reachable quorum, \
                 and its replica applies committed entries."
            }
            Self::Consumers => {
                "Lists the consumers of the event logs of all shards, and how far each is behind."
            }
            Self::Nodes => {
                "Lists the status of each node of the cluster, and the node that answers."
            }
            Self::Shards => "Lists the status of each shard of the cluster and of its replicas.",
            Self::WebPushKey => {
                "Yields the public key of this site for Web Push: the `applicationServerKey` of a subscription."
            }
        }
    }

    /// Who may see it.
    pub(crate) fn access(self) -> Access {
        match self {
            // The page is empty until an operator logs in.
            Self::Console
            | Self::Index
            | Self::Docs
            | Self::Alive
            | Self::OpenApi
            | Self::Ready
            | Self::WebPushKey => Access::Anyone,
            Self::Metrics | Self::Consumers | Self::Nodes | Self::Shards => Access::Operator,
        }
    }

    /// Whether browsers get the web app.
    fn is_app(self) -> bool {
        matches!(self, Self::Index | Self::Console | Self::Docs)
    }

    /// Type of its body for programs.
    pub(crate) fn content_type(self) -> &'static str {
        match self {
            Self::Console | Self::Docs | Self::Index => "text/plain; charset=utf-8",
            Self::Metrics => "text/plain; version=0.0.4; charset=utf-8",
            Self::Alive
            | Self::OpenApi
            | Self::Ready
            | Self::WebPushKey
            | Self::Consumers
            | Self::Nodes
            | Self::Shards => "application/json",
        }
    }
}

/// What is said by a process that runs.
pub(super) const ALIVE: &str = "{\"status\":\"alive\"}";

const INDEX: &str = "\
roost: the back end of a social platform in one program.

/docs           every route and channel, to read and to try
/openapi.json   the same for programs: fields, replies and problems
/livez          whether the process runs
/readyz         whether requests can be served
/console        the cluster as it is now, in a browser, with the operator token
/metrics        figures of this node for Prometheus, with the operator token

/connection/websocket   channels, and the same routes, over Centrifugo's protocol
";

/// Answers with a page.
pub(crate) async fn show(
    page: Page,
    gateway: &Gateway,
    arrival: Arrival,
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    // A probe carries no token and must not depend on the shard of one.
    if page.access() != Access::Anyone {
        let admitting = gateway.authenticator.admit(headers, page.access(), arrival.trace);
        timeout_at(arrival.deadline, admitting).await.unwrap_or_else(|_| Err(late()))?;
    }
    if page.is_app() && app::is_browser(headers) {
        return Ok(app::page(headers));
    }
    let client = &gateway.client;
    let telling = async {
        Ok(match page {
            Page::Index | Page::Console | Page::Docs => Bytes::from_static(INDEX.as_bytes()),
            Page::Alive => Bytes::from_static(ALIVE.as_bytes()),
            Page::OpenApi => gateway.openapi.clone(),
            Page::WebPushKey => json!({ "key": gateway.web_push_key }).to_string().into(),
            Page::Metrics => gateway.metrics.text(client, figures(&gateway.edge.counts())).await?,
            Page::Ready => ready(&overview::readiness(client).await)?,
            Page::Consumers => {
                let Consumers { consumers, silent_shards } = Consumers::of_cluster(client).await;
                let list = json!({ "consumers": consumers, "silent_shards": silent_shards });
                list.to_string().into()
            }
            Page::Nodes => {
                let (me, overview) = (client.router().peers().me().0, Overview::take(client).await);
                json!({ "node": me, "nodes": overview.nodes() }).to_string().into()
            }
            Page::Shards => {
                let overview = Overview::take(client).await;
                json!({ "shards": overview.shards() }).to_string().into()
            }
        })
    };
    let body = timeout_at(arrival.deadline, telling).await.unwrap_or_else(|_| Err(late()))?;
    let mut response = Response::new(Body::from(body));
    let content_type = HeaderValue::from_static(page.content_type());
    response.headers_mut().insert(header::CONTENT_TYPE, content_type);
    Ok(response)
}

/// Whether this node is of use for all of its shards.
fn ready(Readiness { unready, full_disk, failing }: &Readiness) -> Result<Bytes, Problem> {
    let unready = match unready {
        Some(unready) if unready.is_empty() && failing.is_empty() => {
            return Ok(Bytes::from_static(b"{\"status\":\"ready\"}"));
        }
        Some(unready) if unready.is_empty() => {
            format!("Tasks keep failing: {}; see the log of this node.", failing.join(", "))
        }
        Some(unready) => format!("Shards not ready: {}.", listed(unready)),
        // It may have been in one before: a full disk keeps it from reading which.
        None if full_disk.is_some() => "No shard is ready.".to_owned(),
        None => "This node is not part of a cluster yet.".to_owned(),
    };
    Err(NOT_READY.because(match full_disk {
        None => format!("{unready} Try again later."),
        Some(free) => format!(
            "The disk of this node is nearly full: {} MiB are free, fewer than `disk_free_min_mib`. Free space \
             on it, and the node goes on by itself. {unready}",
            free >> 20
        ),
    }))
}

/// Reasons, each with its shards.
fn listed(unready: &BTreeMap<Unready, Vec<u32>>) -> String {
    let listed = unready.iter().map(|(why, shards)| {
        let shards = shards.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
        format!("{}: {shards}", why.why())
    });
    listed.collect::<Vec<_>>().join("; ")
}

fn late() -> Problem {
    TIMEOUT.because("Request timeout. Nothing happened; try again.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_shard_is_enough() {
        let shards =
            BTreeMap::from([(Unready::NoLeader, vec![1, 2]), (Unready::ApplyStalled, vec![3])]);
        let cases = [
            (Some(BTreeMap::new()), None, None),
            (Some(BTreeMap::new()), Some(7 << 20), None),
            (None, None, Some("not part of a cluster yet.")),
            (None, Some(7 << 20), Some("disk of this node is nearly full: 7 MiB are free")),
            (Some(shards.clone()), None, Some("no known leader: 1, 2; apply stalled: 3.")),
            (Some(shards), Some(0), Some("nearly full: 0 MiB are free")),
        ];
        for (unready, full_disk, expected) in cases {
            let readiness = Readiness { unready, full_disk };
            let problem = ready(&readiness).err();
            assert_eq!(problem.is_some(), expected.is_some(), "{readiness:?}");
            let detail = problem.map(|it| it.detail).unwrap_or_default();
            assert!(detail.contains(expected.unwrap_or_default()), "{detail}");
            assert!(full_disk.is_none() || !detail.contains("cluster"), "{detail}");
        }
    }
}
