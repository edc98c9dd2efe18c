//! Replica placement: weighted rendezvous hashing, spread over regions and zones.
//!
//! Every node has a score for every shard, and the highest scores win. So shards move only to a node that joins, and
//! only from a node that leaves. Leaderships per node are bounded: with few shards the scores alone could make one node
//! lead most of them. Changing the leader copies no data.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::sharing::GroupId;
use crate::slots::{META, ShardId};
use crate::transport::NodeId;

/// A node that can hold replicas.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PlacementCandidate<'a> {
    node: NodeId,
    zone: &'a str,
    weight: u32,
}

impl<'a> PlacementCandidate<'a> {
    /// A node with its zone and its weight. With weight 0 it gets no replicas.
    pub fn new(node: NodeId, zone: &'a str, weight: u32) -> Self {
        Self { node, zone, weight }
    }

    pub fn node(&self) -> NodeId {
        self.node
    }

    /// The higher, the better. With a weight of n it wins n times as often as with 1.
    ///
    /// The usual formula is weight / -ln(u) for a uniform u in (0, 1). The logarithm must be the same on every machine,
    /// so it is computed in integers, to base 2.
    fn score(&self, shard: ShardId) -> u64 {
        let drawn = mix(mix(u64::from(shard.0)) ^ u64::from(self.node.0));
        let logarithm = 64 * ONE - log2(drawn | 1);
        (u64::from(self.weight) << 40) / logarithm.max(1)
    }
}

/// The nodes by their score for a shard, the best first, without those of weight 0.
pub fn rank<'a>(
    shard: ShardId,
    candidates: &[PlacementCandidate<'a>],
) -> Vec<PlacementCandidate<'a>> {
    let mut ranked: Vec<_> = candidates.iter().filter(|it| it.weight > 0).cloned().collect();
    ranked.sort_by_key(|it| (Reverse(it.score(shard)), it.node));
    ranked
}

/// The region of a zone that is named `region/zone`.
pub fn region(zone: &str) -> Option<&str> {
    zone.split_once('/').map(|(region, _)| region)
}

/// Chooses `copies` nodes for a shard, or all if there are fewer. No two are in one region as long as another region is
/// left, and the same holds for zones.
pub fn place(shard: ShardId, candidates: &[PlacementCandidate<'_>], copies: usize) -> Vec<NodeId> {
    let (mut left, mut zones) = (rank(shard, candidates), Vec::<&str>::new());
    let next = |_| {
        let neighbours = |zone: &str| {
            let in_region = zones.iter().filter(|it| region(it) == region(zone));
            (in_region.clone().count(), in_region.filter(|it| **it == zone).count())
        };
        let next = left.remove((0..left.len()).min_by_key(|at| neighbours(left[*at].zone))?);
        zones.push(next.zone);
        Some(next.node)
    };
    (0..copies).map_while(next).collect()
}

/// Places all groups as [`place`] does, and puts the leader of each first: the best of its nodes that does not lead its
/// share yet, or the best of all if each does. The meta group has almost no load and does not count.
pub fn spread(
    groups: impl IntoIterator<Item = GroupId>,
    candidates: &[PlacementCandidate<'_>],
    copies: usize,
) -> BTreeMap<GroupId, Vec<NodeId>> {
    let groups: BTreeSet<_> = groups.into_iter().collect();
    let mut left = shares(groups.iter().filter(|it| **it != META.0).count(), candidates);
    let mut spread = BTreeMap::new();
    // The meta group comes last, and takes any remaining share of leaderships.
    for group in groups {
        let mut nodes = place(ShardId(group), candidates, copies);
        let leads = nodes.iter().position(|it| left[it] > 0).unwrap_or(0);
        if let Some(left) = nodes.get(leads).and_then(|it| left.get_mut(it)) {
            *left = left.saturating_sub(1);
            nodes[..=leads].rotate_right(1);
        }
        spread.insert(group, nodes);
    }
    spread
}

/// Puts a node first among those of a shard, if it is a candidate. If it is not among them, it replaces the last one
/// of its zone, or else of its region, or else the last one.
pub fn pin(nodes: &mut [NodeId], node: NodeId, candidates: &[PlacementCandidate<'_>]) {
    let zone = |node: NodeId| candidates.iter().find(|it| it.node == node).map(|it| it.zone);
    if zone(node).is_none() || nodes.is_empty() {
        return;
    }
    let region = |node: NodeId| zone(node).and_then(region);
    let nearness = |it: NodeId| (it == node, zone(it) == zone(node), region(it) == region(node));
    let at = (0..nodes.len()).max_by_key(|at| nearness(nodes[*at])).expect("there is one");
    nodes[at] = node;
    nodes[..=at].rotate_right(1);
}

/// The number of shards that each node should lead, by weight. The remainder goes to the nodes that are furthest below
/// their share.
fn shares(count: usize, candidates: &[PlacementCandidate<'_>]) -> BTreeMap<NodeId, u64> {
    let (count, weight) = (count as u64, |it: &PlacementCandidate<'_>| u64::from(it.weight));
    let whole = candidates.iter().map(weight).sum::<u64>().max(1);
    let part = |it: &PlacementCandidate<'_>| (it.node, count * weight(it) / whole);
    let mut leads: BTreeMap<_, _> = candidates.iter().map(part).collect();
    let mut lacking: Vec<_> = candidates.iter().collect();
    lacking.sort_by_key(|it| (Reverse(count * weight(it) % whole), it.node));
    let rest = count.saturating_sub(leads.values().sum());
    for (candidate, _) in lacking.iter().zip(0..rest) {
        *leads.entry(candidate.node).or_default() += 1;
    }
    leads
}

/// One in the fixed-point numbers of [`log2`].
const ONE: u64 = 1 << 24;

/// The logarithm of base 2, in units of 1 / [`ONE`], rounded down. By squaring: each square above 2
/// is one more binary digit.
fn log2(number: u64) -> u64 {
    let whole = u64::from(number.ilog2());
    // The number as 1.63 fixed point.
    let mut rest = u128::from(number << (63 - whole));
    let mut logarithm = whole * ONE;
    let mut digit = ONE;
    while digit > 1 {
        digit >>= 1;
        rest = (rest * rest) >> 63;
        if rest >= 1 << 64 {
            logarithm += digit;
            rest >>= 1;
        }
    }
    logarithm
}

const fn mix(number: u64) -> u64 {
    let mut z = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(weights: &[u32]) -> Vec<PlacementCandidate<'static>> {
        let node = |index: usize| NodeId(u32::try_from(index + 1).unwrap());
        let one =
            |(index, weight): (usize, &u32)| PlacementCandidate::new(node(index), "", *weight);
        weights.iter().enumerate().map(one).collect()
    }

    #[test]
    fn logarithms() {
        let cases = [(1, 0.0), (2, 1.0), (3, 1.584_962_5), (1 << 40, 40.0), (u64::MAX, 64.0)];
        for (number, expected) in cases {
            #[expect(clippy::cast_precision_loss, reason = "a test compares with the true one")]
            let found = log2(number) as f64 / ONE as f64;
            assert!((found - expected).abs() < 1e-6, "{number}: {found}");
        }
    }

    #[test]
    fn shares_follow_weights() {
        for weights in [&[100, 100, 100][..], &[100, 200, 300], &[1, 1, 1, 1, 1, 1, 5], &[100, 0]] {
            let (nodes, shards) = (nodes(weights), 20_000);
            let mut won = vec![0_u32; weights.len()];
            for shard in 0..shards {
                let first = place(ShardId(shard), &nodes, 1)[0];
                won[first.0 as usize - 1] += 1;
            }
            let total: u32 = weights.iter().sum();
            for (weight, won) in weights.iter().zip(won) {
                let expected = weight * shards / total;
                assert!(
                    won.abs_diff(expected) <= expected / 10,
                    "{weights:?}: {won} of {expected}"
                );
            }
        }
    }

    #[test]
    fn a_node_that_comes_or_goes_moves_only_its_own() {
        let (four, five) = (nodes(&[100; 4]), nodes(&[100; 5]));
        for shard in (0..2_000).map(ShardId) {
            let (before, after) = (place(shard, &four, 3), place(shard, &five, 3));
            let left: Vec<_> = before.iter().filter(|it| !after.contains(it)).collect();
            assert!(left.is_empty() || left.len() == 1 && after.contains(&NodeId(5)));
            let rest: Vec<_> = after.iter().filter(|it| **it != NodeId(5)).collect();
            assert!(rest.iter().all(|it| before.contains(it)));
        }
    }

    #[test]
    fn leaders_are_balanced_by_weight() {
        let leads = |weights: &[u32], shards: u32| {
            let candidates = nodes(weights);
            let spread = spread((0..shards).chain([META.0]), &candidates, 3);
            for (shard, found) in &spread {
                let placed: BTreeSet<_> =
                    place(ShardId(*shard), &candidates, 3).into_iter().collect();
                assert_eq!(found.iter().copied().collect::<BTreeSet<_>>(), placed);
            }
            let shards = spread.range(..META.0);
            let leads = |node: u32| shards.clone().filter(|it| it.1[0] == NodeId(node)).count();
            (1..).take(weights.len()).map(leads).collect::<Vec<_>>()
        };
        for shards in [3, 9, 33, 300] {
            assert_eq!(leads(&[100; 3], shards), vec![shards as usize / 3; 3]);
        }
        assert_eq!(leads(&[100; 3], 4), [2, 1, 1]);
        assert_eq!(leads(&[100; 3], 8), [3, 3, 2]);
        assert_eq!(leads(&[100, 200, 100], 8), [2, 4, 2]);
        assert_eq!(leads(&[100, 0, 100], 8), [4, 0, 4]);
        let many = leads(&[100; 12], 256);
        assert!(many.iter().all(|it| (14..=25).contains(it)), "{many:?}");
        assert_eq!(spread([1], &[], 3)[&1], []);
    }

    #[test]
    fn a_node_that_comes_changes_few_leaders() {
        let spread = |count: usize| spread(0..256, &nodes(&vec![100; count]), 3);
        let (before, after) = (spread(11), spread(12));
        let others = before.iter().filter(|(shard, it)| it[0] != after[shard][0]).count();
        // The new node's own share is 22.
        assert!(others <= 66, "{others}");
    }

    #[test]
    fn a_pinned_node_comes_first_and_keeps_the_zones_apart() {
        let zones = (1..).map(NodeId).zip(["a", "b", "c", "b", "d"]);
        let candidates: Vec<_> =
            zones.map(|(it, zone)| PlacementCandidate::new(it, zone, 100)).collect();
        for (node, expected) in [(2, [2, 1, 3]), (4, [4, 1, 3]), (5, [5, 1, 2]), (9, [1, 2, 3])] {
            let mut nodes = [1, 2, 3].map(NodeId);
            pin(&mut nodes, NodeId(node), &candidates);
            assert_eq!(nodes, expected.map(NodeId));
        }
    }

    #[test]
    fn copies_are_spread_over_regions_before_zones() {
        let zones = ["eu/a", "eu/b", "eu/c", "eu/c", "us/a", "us/a", "asia/a"];
        let candidates: Vec<_> = (0..)
            .zip(zones)
            .map(|(it, zone)| PlacementCandidate::new(NodeId(it), zone, 100))
            .collect();
        for shard in (0..200).map(ShardId) {
            let in_eu = |nodes: Vec<NodeId>| nodes.iter().filter(|it| it.0 < 4).count();
            let three = place(shard, &candidates, 3);
            assert!(three.contains(&NodeId(6)) && in_eu(three) == 1);
            assert_eq!(in_eu(place(shard, &candidates, 5)), 2);
        }
    }

    #[test]
    fn copies_are_spread_over_zones() {
        let zones = ["a", "a", "a", "b", "b", "c"];
        let nodes: Vec<_> = (1..).map(NodeId).zip(zones).collect();
        let candidates: Vec<_> =
            nodes.iter().map(|(node, zone)| PlacementCandidate::new(*node, zone, 100)).collect();
        let zone = |node: &NodeId| zones[node.0 as usize - 1];
        for shard in (0..500).map(ShardId) {
            let placed: BTreeSet<_> = place(shard, &candidates, 3).iter().map(zone).collect();
            assert_eq!(placed.len(), 3);
            let five = place(shard, &candidates, 5);
            assert_eq!(five.iter().collect::<BTreeSet<_>>().len(), 5);
        }
        assert_eq!(place(ShardId(1), &candidates, 9).len(), 6, "as many as there are");
        assert_eq!(place(ShardId(1), &[], 3), []);
    }
}
