//! Load balancer of shards: moves leaders off the busiest node, splits shards that are too busy, and requests more Raft
//! groups. Runs on the leader of the meta group.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::executor::ShardLoadSample;
use cluster::meta::ClusterMetadata;
use cluster::meta::groups::{NeedGroups, PreferLeader};
use cluster::meta::splits::SplitAbovePerSecond;
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use entity::{Data, Release, data};

use crate::host::HostParts;
use crate::rpc::Rpc;
use crate::{meta, splitter};

const SERVICE: &str = "shards.load";

/// Interval between decisions: longer than a leader takes to move and to measure its load again.
const PERIOD: Duration = Duration::from_secs(15);

/// Load of a node below which its leaders stay, in requests and messages per second.
const NODE_PER_SECOND_MIN: u64 = 1_000;

/// Load of a group, apart from its busiest shard, above which one more group is worth its entries.
const GROUP_PER_SECOND_MAX: u64 = 50_000;

/// A leader moves only if neither of the two nodes has more than this afterwards, in per cent of the busier one's load.
const PEAK_PERCENT_MAX: u64 = 80;

/// The shards that a node leads.
#[data]
struct LedShardLoads(Vec<(ShardId, ShardLoadSample)>);

/// The leader and the load of each shard.
pub type LoadsByShard = BTreeMap<ShardId, (NodeId, ShardLoadSample)>;

/// Collects the load of each shard from its leader. The shards of an unresponsive node are missing.
pub async fn loads(rpc: &Rpc) -> LoadsByShard {
    let nodes = rpc.gather::<LedShardLoads>(SERVICE).await.into_iter();
    let of_node = |(node, led): (NodeId, Option<LedShardLoads>)| {
        led.into_iter().flat_map(|it| it.0).map(move |(shard, load)| (shard, (node, load)))
    };
    nodes.flat_map(of_node).collect()
}

/// Serves the requests of [`loads`].
pub(crate) async fn serve(parts: &HostParts) {
    let report = async |_| {
        let mut led = Vec::new();
        for (shard, hosted) in parts.router.all_hosted().range(..META) {
            led.extend(hosted.executor().await.map(|it| (*shard, it.load)));
        }
        LedShardLoads(led).encoded(Release::NEWEST).to_vec()
    };
    parts.rpc.serve(SERVICE, report).await;
}

/// Takes one balancing step at a time, once two consecutive polls have called for it.
pub(crate) async fn balance(parts: &HostParts) {
    let (router, mut before) = (&parts.router, None);
    let per_second_max = parts.registry.settings.get::<SplitAbovePerSecond>();
    loop {
        router.peers().context().sleep(PERIOD).await;
        let loads = loads(&parts.rpc).await;
        let is_up = |it| !parts.health.detector.is_down(it);
        let known = router.metadata();
        let step = too_busy(&loads, per_second_max)
            .map(BalancerStep::Split)
            .or_else(|| next_transfer(&known, &loads, is_up))
            .or_else(|| crowded(&known, &loads));
        let source = step.map(|it| loads[&it.shard()].0);
        match step.filter(|_| source == before) {
            Some(BalancerStep::Split(shard)) => splitter::begin_split(router, shard, "load").await,
            Some(BalancerStep::Transfer(shard, node)) => {
                let done = meta::once(router, "leader", &PreferLeader { shard, node }).await;
                tracing::info!(shard = shard.0, to = node.0, ?done, "moving leader for its load");
            }
            Some(BalancerStep::AddGroup(_)) => {
                let groups = u32::try_from(known.groups_wanted(0) + 1).expect("as many as shards");
                let done = meta::once(router, "groups", &NeedGroups { count: groups }).await;
                tracing::info!(groups, ?done, "asking for another Raft group for the load");
            }
            None => {}
        }
        before = source.filter(|_| source != before);
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum BalancerStep {
    Split(ShardId),
    /// Transfers leadership of this shard's group to the node.
    Transfer(ShardId, NodeId),
    AddGroup(ShardId),
}

impl BalancerStep {
    fn shard(self) -> ShardId {
        let (Self::Split(shard) | Self::Transfer(shard, _) | Self::AddGroup(shard)) = self;
        shard
    }
}

/// The busiest shard above a limit, unless one entity has most of its load: that could not be divided.
fn too_busy(loads: &LoadsByShard, per_second_max: u64) -> Option<ShardId> {
    let is_divisible =
        |it: &ShardLoadSample| it.hot.iter().all(|hot| 2 * hot.per_second < it.per_second);
    let busy =
        loads.iter().filter(|(_, (_, it))| it.per_second > per_second_max && is_divisible(it));
    busy.max_by_key(|(_, (_, it))| it.per_second).map(|it| *it.0).filter(|_| per_second_max > 0)
}

/// The busiest shard of each group, and the load of the whole group.
fn of_groups(
    metadata: &ClusterMetadata,
    loads: &LoadsByShard,
) -> BTreeMap<GroupId, (ShardId, u64)> {
    let mut groups = BTreeMap::new();
    for (shard, (_, load)) in loads {
        let (busiest, sum) = groups.entry(metadata.group_of(*shard)).or_insert((*shard, 0));
        *sum += load.per_second;
        if load.per_second > loads[busiest].1.per_second {
            *busiest = *shard;
        }
    }
    groups
}

/// Requests another group if one is too busy, while some node leads none.
fn crowded(metadata: &ClusterMetadata, loads: &LoadsByShard) -> Option<BalancerStep> {
    let groups = of_groups(metadata, loads);
    let may_grow = (metadata.groups_wanted(0)..metadata.nodes.len()).contains(&groups.len());
    let is_crowded =
        |(shard, sum): &(ShardId, u64)| sum - loads[shard].1.per_second > GROUP_PER_SECOND_MAX;
    groups
        .into_values()
        .find(is_crowded)
        .filter(|_| may_grow)
        .map(|it| BalancerStep::AddGroup(it.0))
}

/// The leadership transfer that relieves the busiest node most, by load per weight.
fn next_transfer(
    metadata: &ClusterMetadata,
    loads: &LoadsByShard,
    is_up: impl Fn(NodeId) -> bool,
) -> Option<BalancerStep> {
    let mut totals = BTreeMap::<NodeId, u64>::new();
    for (node, load) in loads.values() {
        *totals.entry(*node).or_default() += load.per_second;
    }
    let weighed = |node, load: u64| (100 * load).checked_div(metadata.weight(node).into());
    let (&busiest, &total) = totals.iter().max_by_key(|(node, load)| weighed(**node, **load))?;
    let peak = weighed(busiest, total).filter(|_| total >= NODE_PER_SECOND_MIN)?;
    let mut options = Vec::new();
    for (group, (shard, load)) in &of_groups(metadata, loads) {
        if loads[shard].0 != busiest
            || metadata.pins.keys().any(|it| metadata.group_of(*it) == *group)
        {
            continue;
        }
        let nodes = metadata.members(*shard).into_iter().map(|it| NodeId(it.node));
        for node in nodes.filter(|it| *it != busiest && is_up(*it) && metadata.is_in_region(*it)) {
            let there = weighed(node, totals.get(&node).unwrap_or(&0) + load);
            let here = weighed(busiest, total - load);
            options.extend(there.zip(here).map(|(there, here)| (there.max(here), *shard, node)));
        }
    }
    let (after, shard, node) = options.into_iter().min()?;
    (100 * after <= PEAK_PERCENT_MAX * peak).then_some(BalancerStep::Transfer(shard, node))
}

#[cfg(test)]
mod tests {
    use cluster::executor::HotEntitySample;
    use cluster::meta::{NodeRecord, RaftMember, ReplicaAssignment};

    use super::*;

    fn loads(of_shards: &[(u32, u64)]) -> LoadsByShard {
        let one = |(node, per_second): &(u32, u64)| {
            (NodeId(*node), ShardLoadSample { per_second: *per_second, hot: Vec::new() })
        };
        (0..).map(ShardId).zip(of_shards.iter().map(one)).collect()
    }

    #[test]
    fn a_leader_moves_where_that_lowers_the_peak() {
        let mut metadata = ClusterMetadata::default();
        for number in 0..4 {
            let (name, zone, address) = Default::default();
            let record = NodeRecord { name, disk: 0, zone, weight: 100, address, release: 3 };
            metadata.nodes.insert(NodeId(number), record);
            let members = [1, 2, 3].map(|node| RaftMember { node, life: 1 }).into();
            metadata.assignments.insert(number, ReplicaAssignment { version: 1, members });
        }
        let cases = [
            ([(1, 5_000), (1, 4_000), (2, 500), (3, 900)], Some((1, 2))),
            ([(1, 3_000), (1, 3_000), (2, 3_000), (3, 3_000)], None),
            ([(1, 9_000), (1, 100), (2, 100), (3, 100)], None),
            ([(1, 400), (1, 400), (2, 0), (3, 0)], None),
        ];
        for (of_shards, expected) in cases {
            let expected =
                expected.map(|(shard, to)| BalancerStep::Transfer(ShardId(shard), NodeId(to)));
            assert_eq!(next_transfer(&metadata, &loads(&of_shards), |_| true), expected);
        }

        metadata.nodes.remove(&NodeId(0));
        metadata.cluster.copies = 3;
        metadata.homes = (0..4)
            .map(|it| (ShardId(it), cluster::meta::groups::ShardGroupPlacement::first(0)))
            .collect();
        assert_eq!(next_transfer(&metadata, &loads(&[(1, 9_000); 4]), |_| true), None);
        assert_eq!(crowded(&metadata, &loads(&[(1, 9_000), (1, 90_000)])), None);
        assert_eq!(
            crowded(&metadata, &loads(&[(1, 20_000); 4])),
            Some(BalancerStep::AddGroup(ShardId(0)))
        );
        metadata.groups_needed = 2;
        assert_eq!(crowded(&metadata, &loads(&[(1, 20_000); 4])), None, "that one is on its way");
    }

    #[test]
    fn a_busy_shard_is_split_unless_one_entity_makes_it_so() {
        let mut loads = loads(&[(1, 900), (1, 2_000), (2, 1_500)]);
        assert_eq!(
            [0, 1_000, 2_000].map(|it| too_busy(&loads, it)),
            [None, Some(ShardId(1)), None]
        );
        let hot = HotEntitySample { entity: String::new(), per_second: 1_200 };
        loads.get_mut(&ShardId(1)).unwrap().1.hot.push(hot);
        assert_eq!(too_busy(&loads, 1_000), Some(ShardId(2)));
    }
}
