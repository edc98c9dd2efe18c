//! Built-in pages: health checks, metrics, documentation, and the lists of operators.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::response::Response;
use blob_store::BlobReadiness;
use client::status::{ConsumerStatus, NodeStatus, ShardStatus};
use cluster::slots::{META, ShardId};
use entity::permission::{METRICS, READ_ONLY};
use entity::route::Access;
use entity::{Permission, Problem, ProblemClass};
use gateway::adapter::AdapterRequest;
use gateway::page::PageSpec;
use gateway::part::Mount;
use gateway::problem::{NOT_FOUND, NOT_READY, OVERLOADED, TIMEOUT};
use runtime::client::Client;
use runtime::readiness::{NodeUnreadyReason, ReplicaUnreadyReason};
use serde_json::{Value, json};

use crate::consumers::ConsumerSurvey;
use crate::overview::ClusterSnapshot;
use crate::scrape;

/// The body of the liveness check.
pub(crate) const ALIVE: &str = "{\"status\":\"alive\"}";

const OPERATOR_PROBLEMS: &[ProblemClass] = &[NOT_FOUND, OVERLOADED, TIMEOUT];

pub(crate) fn add_public(node: &mut Mount<'_>) {
    let page =
        PageSpec::json("Alive", "/livez", "Liveness probe: succeeds while the process runs.");
    node.page(&page, async |_| Ok(body(ALIVE)));
    let page =
        PageSpec::json("OpenApi", "/openapi.json", "Describes all routes, as this document does.");
    node.page(&page, async |request: AdapterRequest| Ok(body(request.gateway.openapi())));
    let summary = "Readiness probe: succeeds if this node counts for the quorum of each of its Raft groups, so that \
                   another node may stop. It fails while the disk is stalled, a task keeps failing, the node is \
                   drained, or FoundationDB is the ledger and does not answer.";
    let page = PageSpec { problems: &[TIMEOUT], ..PageSpec::json("Ready", "/readyz", summary) };
    let blobs: BlobReadiness = node.find().unwrap_or_default();
    node.page(&page, move |request: AdapterRequest| {
        let shortage = blobs.shortage();
        async move { ready(&request.gateway.client, shortage).map(|()| body("{\"status\":\"ready\"}")) }
    });
}

pub(crate) fn add_private(node: &mut Mount<'_>) {
    let page = |name, path, summary, schema| PageSpec {
        access: Access::Operator,
        schema,
        problems: OPERATOR_PROBLEMS,
        ..PageSpec::json(name, path, summary)
    };
    let summary = "Metrics of this node in the Prometheus text format.";
    let metrics = page("Metrics", "/metrics", summary, json!({ "type": "string" }));
    let metrics = PageSpec { content_type: "text/plain; version=0.0.4; charset=utf-8", ..metrics };
    node.page(&metrics, async |request: AdapterRequest| {
        scrape::text(&request.gateway).await.map(body)
    });

    let mut schema = list(&node.description.schema::<ConsumerStatus>());
    schema["properties"]["silent_shards"] = json!({
        "description": "Shards that have not answered: their consumers are missing.",
        "type": "array",
        "items": { "type": "integer" },
    });
    schema["required"] = json!(["items", "silent_shards"]);
    let summary =
        "Lists the consumers of the event logs of all shards, and how far each is behind.";
    let all = page("Consumers", "/v2/operator/consumers", summary, schema);
    node.page(&PageSpec { list: Some("items"), ..all }, consumers);

    let mut schema = list(&node.description.schema::<NodeStatus>());
    schema["properties"]["node"] = json!({ "type": "integer" });
    let summary = "Lists the status of each node of the cluster, and the node that answers.";
    let all = page("Nodes", "/v2/operator/nodes", summary, schema);
    node.page(&PageSpec { list: Some("items"), ..all }, nodes);

    let schema = list(&node.description.schema::<ShardStatus>());
    let summary = "Lists the status of each shard of the cluster and of its replicas.";
    let all = page("Shards", "/v2/operator/shards", summary, schema);
    node.permit(Permission::of("cluster").metrics(), &["Metrics", "Nodes"]);
    // Consumers of events have to find the shards.
    let readers = &["events", METRICS, READ_ONLY];
    node.permit(Permission { readers, ..Permission::of("cluster") }, &["Shards"]);
    node.permit(Permission::of("events").metrics(), &["Consumers"]);
    node.page(&PageSpec { list: Some("items"), ..all }, shards);
}

async fn consumers(request: AdapterRequest) -> Result<Response, Problem> {
    let ConsumerSurvey { consumers, silent_shards } =
        ConsumerSurvey::of_cluster(&request.gateway.client).await;
    Ok(body(json!({ "items": consumers, "silent_shards": silent_shards }).to_string()))
}

async fn nodes(request: AdapterRequest) -> Result<Response, Problem> {
    let client = &request.gateway.client;
    let (me, overview) = (client.router().peers().me().0, ClusterSnapshot::take(client).await);
    Ok(body(json!({ "node": me, "items": overview.nodes() }).to_string()))
}

async fn shards(request: AdapterRequest) -> Result<Response, Problem> {
    let overview = ClusterSnapshot::take(&request.gateway.client).await;
    Ok(body(json!({ "items": overview.shards() }).to_string()))
}

fn body(bytes: impl Into<Body>) -> Response {
    Response::new(bytes.into())
}

/// The schema of an object with a list of one kind.
fn list(items: &Value) -> Value {
    json!({
        "type": "object",
        "required": ["items"],
        "properties": { "items": { "type": "array", "items": items } },
    })
}

fn ready(client: &Client, blob_shortage: Option<String>) -> Result<(), Problem> {
    if client.router().is_drained() {
        return Err(NOT_READY
            .because("This node is drained; use another one, or `roost nodes undrain` it."));
    }
    if let Some(error) = client.node().fdb().and_then(|it| it.health().failure) {
        return Err(NOT_READY.because(format!("The ledger is unavailable: {error}.")));
    }
    let (readiness, failing) = (client.node().readiness(), client.supervisor().failing());
    let why = match readiness {
        Ok(()) if failing.is_empty() => match blob_shortage {
            Some(why) => format!("Blobs are being repaired: {why}. See `roost blobs status`."),
            None => return Ok(()),
        },
        Ok(()) => format!("Tasks keep failing: {}; see the log of this node.", failing.join(", ")),
        Err(not_ready) => {
            let disk = client.node().disk();
            explain(&not_ready, disk.is_full().then(|| disk.free_bytes()))
        }
    };
    Err(NOT_READY.because(match client.router().lost_quorum(..) {
        Some(lost) => format!("{why} {lost} If that is done already, stop this node."),
        None => format!("{why} Try again later."),
    }))
}

/// Says why this node is not ready. `full_disk` has the free bytes, if its disk is nearly full.
fn explain(not_ready: &NodeUnreadyReason, full_disk: Option<u64>) -> String {
    let why = match not_ready {
        // The node may be a member already: a full disk keeps it from reading its cluster metadata.
        NodeUnreadyReason::NoCluster if full_disk.is_some() => "No shard is ready.".to_owned(),
        NodeUnreadyReason::NoCluster => "This node is not part of a cluster yet.".to_owned(),
        NodeUnreadyReason::BelowFloor => {
            "The upgrade needs all nodes to start with this program.".to_owned()
        }
        NodeUnreadyReason::DataMigration => {
            "The data of an earlier version is being migrated.".to_owned()
        }
        NodeUnreadyReason::DiskStalled => {
            "The disk of this node is stalled: it completes no writes.".to_owned()
        }
        NodeUnreadyReason::Shards(unready) => format!("Shards not ready: {}.", listed(unready)),
        NodeUnreadyReason::Replacing(node) => {
            format!("This node replaces node {}, whose replicas are still being rebuilt.", node.0)
        }
    };
    let Some(free) = full_disk else { return why };
    format!(
        "The disk of this node is nearly full: {} MiB are free, fewer than `disk_free_min_mib`. Free space on it, \
         and the node goes on by itself. {why}",
        free >> 20
    )
}

/// Reasons, each with its shards.
fn listed(unready: &BTreeMap<ReplicaUnreadyReason, Vec<ShardId>>) -> String {
    let listed = unready.iter().map(|(why, shards)| {
        let name = |it: &ShardId| if *it == META { "meta".to_owned() } else { it.0.to_string() };
        let shards = shards.iter().map(name).collect::<Vec<_>>().join(", ");
        format!("{}: {shards}", why.why())
    });
    listed.collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use cluster::transport::NodeId;

    use super::*;

    #[test]
    fn the_reason_is_explained() {
        let shards = NodeUnreadyReason::Shards(BTreeMap::from([
            (ReplicaUnreadyReason::NoLeader, vec![ShardId(1), META]),
            (ReplicaUnreadyReason::Stalled, vec![ShardId(3)]),
        ]));
        let cases = [
            (NodeUnreadyReason::NoCluster, None, "not part of a cluster yet."),
            (
                NodeUnreadyReason::NoCluster,
                Some(7 << 20),
                "disk of this node is nearly full: 7 MiB are free",
            ),
            (NodeUnreadyReason::DiskStalled, None, "is stalled"),
            (NodeUnreadyReason::Replacing(NodeId(2)), None, "replaces node 2"),
            (shards.clone(), None, "no known leader: 1, meta; apply stalled: 3."),
            (shards, Some(0), "nearly full: 0 MiB are free"),
        ];
        for (not_ready, full_disk, expected) in cases {
            let detail = explain(&not_ready, full_disk);
            assert!(detail.contains(expected), "{detail}");
            assert!(full_disk.is_none() || !detail.contains("cluster"), "{detail}");
        }
    }
}
