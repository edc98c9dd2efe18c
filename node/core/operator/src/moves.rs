//! Routes that drain, remove and reweight nodes, and move shards. Each responds at once, and the moves run in the
//! background.

use std::sync::Arc;
use std::time::Duration;

use client::status::{NodePlacement, ShardPlacement};
use cluster::meta::ClusterMetadata;
use cluster::meta::api::{
    MoveError, NodeDrain, PinShard, RemoveNode, SetDrain, SetWeight, WEIGHT_MAX,
};
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use entity::Method::{Delete, Get, Put};
use entity::{Permission, Problem, ProblemClass, Refusal, json};
use gateway::action::{ActionSpec, EmptyBody, change_meta};
use gateway::part::Mount;
use runtime::client::Client;

use crate::placement::{DISK_FULL, PlacementSnapshot, QUORUM_LOST};

/// A node is not removed while it runs.
const RUNNING: ProblemClass = ProblemClass { status: 409, code: "node_running" };

/// Poll interval for drains that may be complete.
const PERIOD: Duration = Duration::from_secs(1);

const NODE: &str = "/v2/operator/nodes/{node}";
const DRAIN: &str = "/v2/operator/nodes/{node}/drain";
const WEIGHT: &str = "/v2/operator/nodes/{node}/weight";
const SHARD: &str = "/v2/operator/shards/{shard}/placement";

/// A node's share of shards and blobs.
#[json]
struct NodeWeightBody {
    /// 0 to 1000; 100 is usual.
    weight: u32,
}

/// The node for a shard.
#[json]
struct ShardDestinationBody {
    /// Its name.
    node: String,
}

pub(crate) fn add(node: &mut Mount<'_>) {
    let client = &Arc::new(node.gateway.client.clone());
    let watcher = node.gateway.client.clone();
    client.supervisor().keep("drains", move || complete_drains(watcher.clone()));
    let problems = &[MoveError::PROBLEMS, &[DISK_FULL, QUORUM_LOST, RUNNING]].concat();
    let action = |name, method, path, summary| ActionSpec { name, method, path, summary, problems };
    let cluster = Permission::of("cluster").metrics().essential().naming(&["node", "weight"]);
    node.permit(cluster, &["DrainNode", "ReadNode", "RemoveNode", "UndrainNode", "WeighNode"]);
    node.permit(cluster, &["ExplainShard", "PinShard", "UnpinShard"]);

    let summary = "Shows what a node holds, and how far its drain and other moves have come.";
    node.action(
        &action("ReadNode", Get, NODE, summary),
        client,
        |client, name, EmptyBody {}| async move {
            let node = find(&client, &name)?;
            Ok(PlacementSnapshot::take(&client).await.of_node(node))
        },
    );
    let summary = "Removes a node that is drained and stopped.";
    node.action(&action("RemoveNode", Delete, NODE, summary), client, remove);
    let summary = "Begins to move all shards, blobs, jobs and sockets off a node.";
    node.action(&action("DrainNode", Put, DRAIN, summary), client, drain);
    let summary = "Ends a drain: the node takes its share again.";
    node.action(&action("UndrainNode", Delete, DRAIN, summary), client, undrain);
    let summary = "Changes a node's share of shards and blobs.";
    node.action(&action("WeighNode", Put, WEIGHT, summary), client, weigh);

    let summary = "Explains why a shard is where it is, and what it waits for.";
    node.action(
        &action("ExplainShard", Get, SHARD, summary),
        client,
        |client, shard, EmptyBody {}| async move {
            let shard = find_shard(&client, &shard)?;
            Ok(PlacementSnapshot::take(&client).await.explain(shard))
        },
    );
    let summary = "Has a node hold and lead a shard, whatever its rank.";
    node.action(
        &action("PinShard", Put, SHARD, summary),
        client,
        |client, shard, ShardDestinationBody { node }| async move {
            pin(&client, find_shard(&client, &shard)?, Some(find(&client, &node)?)).await
        },
    );
    let summary = "Leaves a shard to the ranking of the nodes again.";
    node.action(
        &action("UnpinShard", Delete, SHARD, summary),
        client,
        |client, shard, EmptyBody {}| async move {
            pin(&client, find_shard(&client, &shard)?, None).await
        },
    );
}

/// The node with this name. One that has lost its disk may still be listed before it.
fn find(client: &Client, name: &str) -> Result<NodeId, Problem> {
    let metadata = client.router().metadata();
    metadata
        .nodes
        .iter()
        .rfind(|it| it.1.name == name)
        .map(|it| *it.0)
        .ok_or_else(|| MoveError::Node.problem())
}

pub(crate) fn find_shard(client: &Client, text: &str) -> Result<ShardId, Problem> {
    let shard = if text == "meta" { Some(META) } else { text.parse().ok().map(ShardId) };
    shard
        .filter(|it| client.router().metadata().assignment(*it).is_some())
        .ok_or_else(|| MoveError::Shard.problem())
}

/// The placement, unless the meta group has no quorum to change it.
async fn before_change(client: &Client) -> Result<PlacementSnapshot, Problem> {
    match client.router().lost_quorum(META..) {
        Some(why) => Err(QUORUM_LOST.because(why)),
        None => Ok(PlacementSnapshot::take(client).await),
    }
}

async fn set_drain(client: &Client, node: NodeId, drain: Option<NodeDrain>) -> Result<(), Problem> {
    // A drain may be complete by the time that this node learns of its beginning.
    let is_done = |it: &ClusterMetadata| {
        it.drains.get(&node) == drain.as_ref() || drain.is_some() && it.is_evacuated(node)
    };
    change_meta(client, &SetDrain { node, drain }, is_done).await
}

/// Makes the leader of the meta group record that a drained node is empty. The meta group refuses that after an
/// undrain.
async fn complete_drains(client: Client) {
    let leads = || client.router().all_hosted().get(&META).is_some_and(|it| it.inbox.is_some());
    let mut metadata_updates = client.router().metadata_updates();
    loop {
        client.router().peers().context().sleep(PERIOD).await;
        let metadata = Arc::clone(&metadata_updates.borrow_and_update());
        for (&node, _) in metadata.drains.iter().filter(|it| !it.1.is_complete) {
            let is_due = metadata.hosted(node).is_empty() && leads();
            let is_empty = is_due && PlacementSnapshot::take(&client).await.is_vacated(node);
            // After a change of the cluster metadata, the answers may be about an earlier drain.
            if is_empty && matches!(metadata_updates.has_changed(), Ok(false)) {
                let complete = SetDrain { node, drain: Some(NodeDrain { is_complete: true }) };
                if let Err(problem) = change_meta(&client, &complete, |_| true).await {
                    tracing::info!(node = node.0, problem.detail, "completing a drain failed");
                }
            }
        }
    }
}

/// Starts a drain. A retry writes nothing, so it cannot undo a completion or an undrain that comes meanwhile.
async fn drain(client: Arc<Client>, name: String, _: EmptyBody) -> Result<NodePlacement, Problem> {
    let (node, now) = (find(&client, &name)?, before_change(&client).await?);
    now.check(|it| it.drains.extend([(node, NodeDrain::default())]))?;
    // Polling the nodes has given this node time to learn of an earlier request to another.
    if !client.router().metadata().drains.contains_key(&node) {
        set_drain(&client, node, Some(NodeDrain::default())).await?;
    }
    Ok(PlacementSnapshot::take(&client).await.of_node(node))
}

async fn undrain(
    client: Arc<Client>,
    name: String,
    _: EmptyBody,
) -> Result<NodePlacement, Problem> {
    let node = find(&client, &name)?;
    before_change(&client).await?.check(|it| it.drains.retain(|it, _| *it != node))?;
    set_drain(&client, node, None).await?;
    Ok(PlacementSnapshot::take(&client).await.of_node(node))
}

async fn remove(client: Arc<Client>, name: String, _: EmptyBody) -> Result<NodePlacement, Problem> {
    let (node, now) = (find(&client, &name)?, before_change(&client).await?);
    let last = now.of_node(node);
    if !last.is_empty {
        let Problem { class, detail } = MoveError::NotEmpty.problem();
        return Err(class.because(client.router().lost_quorum(..).unwrap_or(detail)));
    }
    if now.report(node).is_some() || client.node().silence(node).is_none() {
        return Err(
            RUNNING.because(format!("The node {name} is empty, and still runs. Stop it first."))
        );
    }
    change_meta(&client, &RemoveNode { node }, |it| !it.nodes.contains_key(&node)).await?;
    Ok(last)
}

async fn weigh(
    client: Arc<Client>,
    name: String,
    NodeWeightBody { weight }: NodeWeightBody,
) -> Result<NodePlacement, Problem> {
    let node = find(&client, &name)?;
    let change = |it: &mut ClusterMetadata| {
        it.nodes.get_mut(&node).into_iter().for_each(|it| it.weight = weight.min(WEIGHT_MAX));
    };
    before_change(&client).await?.check(change)?;
    let is_done = |it: &ClusterMetadata| it.nodes.get(&node).is_none_or(|it| it.weight == weight);
    change_meta(&client, &SetWeight { node, weight }, is_done).await?;
    Ok(PlacementSnapshot::take(&client).await.of_node(node))
}

async fn pin(
    client: &Client,
    shard: ShardId,
    node: Option<NodeId>,
) -> Result<ShardPlacement, Problem> {
    before_change(client).await?.check(|metadata| {
        metadata.pins.remove(&shard);
        metadata.pins.extend(node.map(|it| (shard, it)));
    })?;
    change_meta(client, &PinShard { shard: shard.0, node }, |it| {
        it.pins.get(&shard) == node.as_ref()
    })
    .await?;
    Ok(PlacementSnapshot::take(client).await.explain(shard))
}
