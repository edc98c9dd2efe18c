//! Routes that split shards, show their load, and choose the region of their leaders.

use std::cmp::Reverse;
use std::sync::Arc;

use client::status::{
    ClassWait, Cost, CostSubject, HotEntity, LeaderRegion, ShardLoad, ShardLoads, SplitProgress,
};
use cluster::executor::ShardLoadSample;
use cluster::meta::api::MoveError;
use cluster::meta::groups::PreferRegion;
use cluster::meta::splits::{BeginSplit, SplitError};
use cluster::operator::ReadState;
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::Method::{Get, Post, Put};
use entity::{Permission, Problem, Refusal};
use gateway::action::{ActionSpec, EmptyBody, change_meta};
use gateway::metrics::as_float;
use gateway::part::Mount;
use prometheus::core::Collector;
use prometheus::proto::MetricFamily;
use prometheus::{CounterVec, GaugeVec, Opts};
use runtime::balancer::loads;
use runtime::client::Client;
use runtime::costs::{CostProfile, CostReport, QueueWaits, WorkClass};

use crate::moves::find_shard;

const SPLIT: &str = "/v2/operator/shards/{shard}/split";
const REGION: &str = "/v2/operator/region";

pub(crate) fn add(node: &mut Mount<'_>) {
    let client = &Arc::new(node.gateway.client.clone());
    let problems = &[SplitError::PROBLEMS, MoveError::PROBLEMS].concat();
    let action = |name, method, path, summary| ActionSpec { name, method, path, summary, problems };
    let cluster = Permission::of("cluster").metrics().essential().naming(&["region"]);
    node.permit(cluster, &["PreferRegion", "ReadRegion", "ReadSplit", "SplitShard"]);
    // The key of an entity may be private, as the code of a link is.
    node.permit(Permission::of("cluster"), &["ReadHotShards"]);
    let costs = Arc::clone(client.node().costs());
    let context = client.router().peers().context().clone();
    let metrics = move || [cost_metric(&costs), wait_metric(costs.waits(context.now()))].concat();
    node.gateway.metrics.add_source(metrics);

    let summary = "Begins to give half of a shard to a new one. A repeat before that has ended has no effect.";
    node.action(&action("SplitShard", Post, SPLIT, summary), client, split);
    let summary = "Shows how far the last split of a shard has come.";
    node.action(&action("ReadSplit", Get, SPLIT, summary), client, read_split);
    let summary = "Shows the load of each shard and its hottest entities, the busiest shard first.";
    node.action(&action("ReadHotShards", Get, "/v2/operator/hot", summary), client, read_hot);
    let summary = "Shows the region in which shards are to be led.";
    node.action(
        &action("ReadRegion", Get, REGION, summary),
        client,
        |client, _, EmptyBody {}| async move {
            Ok(LeaderRegion { region: client.router().metadata().region.clone() })
        },
    );
    let summary = "Has shards led in one region, or in any.";
    node.action(&action("PreferRegion", Put, REGION, summary), client, prefer_region);
}

async fn split(client: Arc<Client>, shard: String, _: EmptyBody) -> Result<SplitProgress, Problem> {
    let parent = find_shard(&client, &shard)?;
    let child = ShardId(client.router().metadata().cluster.shards);
    change_meta(&client, &BeginSplit { parent, child }, |it| it.splits.contains_key(&child))
        .await?;
    Ok(SplitProgress {
        shard: parent.0,
        new_shard: Some(child.0),
        is_running: true,
        copied_bytes: 0,
    })
}

async fn read_split(
    client: Arc<Client>,
    shard: String,
    _: EmptyBody,
) -> Result<SplitProgress, Problem> {
    let (parent, metadata) = (find_shard(&client, &shard)?, client.router().metadata());
    let new_shard = metadata.splits.iter().rfind(|(_, it)| it.parent == parent).map(|(it, _)| it.0);
    let is_running = new_shard == Some(metadata.cluster.shards);
    let mut copied_bytes = 0;
    if is_running {
        copied_bytes = client.context().ask(&parent, &ReadState {}).await?.copied_bytes;
    }
    Ok(SplitProgress { shard: parent.0, new_shard, is_running, copied_bytes })
}

async fn read_hot(client: Arc<Client>, _: String, _: EmptyBody) -> Result<ShardLoads, Problem> {
    let metadata = client.router().metadata();
    let view = |(shard, (node, load)): (ShardId, (NodeId, ShardLoadSample))| {
        let hot = load.hot.into_iter();
        ShardLoad {
            shard: shard.0,
            leader: metadata.nodes.get(&node).map_or_default(|it| it.name.clone()),
            per_second: load.per_second,
            hot: hot.map(|it| HotEntity { entity: it.entity, per_second: it.per_second }).collect(),
        }
    };
    let rpc = client.node().rpc();
    let (loads, CostReport { systems, callers, entities, waits }) =
        tokio::join!(loads(rpc), CostReport::gather(rpc));
    let mut costs = Vec::new();
    for (of, list) in [
        (CostSubject::System, systems),
        (CostSubject::Caller, callers),
        (CostSubject::Entity, entities),
    ] {
        costs.extend(list.into_iter().map(|(name, ms_per_second)| Cost {
            of,
            name,
            ms_per_second,
        }));
    }
    let silent_shards =
        (0..metadata.cluster.shards).filter(|it| !loads.contains_key(&ShardId(*it))).collect();
    let mut shards: Vec<_> = loads.into_iter().map(view).collect();
    shards.sort_by_key(|it| Reverse(it.per_second));
    let waits = WorkClass::NAMES.into_iter().zip(waits);
    let waits = waits.map(|(class, max_ms)| ClassWait { class: class.into(), max_ms }).collect();
    Ok(ShardLoads { shards, silent_shards, costs, waits })
}

fn cost_metric(costs: &CostProfile) -> Vec<MetricFamily> {
    let name = Opts::new("roost_cost_seconds_total", "Time in handlers and operations, by system.");
    let metric = CounterVec::new(name, &["system"]).expect("sound names");
    // A family without a series cannot be encoded.
    for (system, millis) in costs.totals().into_iter().chain([("gateway", 0)]) {
        metric.with_label_values(&[system]).inc_by(as_float(millis) / 1e3);
    }
    metric.collect()
}

fn wait_metric(waits: QueueWaits) -> Vec<MetricFamily> {
    let help = "Longest wait for a turn within five recent seconds, by class of work.";
    let name = Opts::new("roost_wait_max_seconds", help);
    let metric = GaugeVec::new(name, &["class"]).expect("sound names");
    for (class, millis) in WorkClass::NAMES.into_iter().zip(waits) {
        metric.with_label_values(&[class]).set(as_float(millis) / 1e3);
    }
    metric.collect()
}

async fn prefer_region(
    client: Arc<Client>,
    _: String,
    it: LeaderRegion,
) -> Result<LeaderRegion, Problem> {
    let prefer = PreferRegion { region: it.region.clone() };
    change_meta(&client, &prefer, |metadata| metadata.region == prefer.region).await?;
    Ok(it)
}
