//! Cluster status in the form that the console gets.
//!
//! Even for the largest possible cluster it fits into the megabyte that may be queued for a connection.

use std::collections::BTreeMap;
use std::time::Duration;

use client::status::NodeStatus;
use cluster::slots::META;
use gateway::status::StatusField;
use schemars::{JsonSchema, SchemaGenerator};
use serde::Serialize;
use serde_json::Value;

/// How the cluster is doing.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub(crate) struct ClusterStatus {
    /// What it is called.
    pub(super) cluster: String,
    /// The node that says so.
    pub(super) node: u32,
    /// All in all.
    pub(super) health: Health,
    /// How many copies of the data there are.
    pub(super) copies: DataCopies,
    /// Of all nodes and shards.
    pub(super) totals: Totals,
    /// Figures of the parts of the node that says so.
    #[serde(flatten)]
    #[schemars(skip)]
    pub(super) parts: BTreeMap<&'static str, Value>,
    /// By their numbers.
    pub(super) nodes: Vec<NodeLine>,
    /// By their numbers, the meta group last.
    pub(super) shards: Vec<ShardLine>,
}

/// How a cluster is doing.
#[derive(Clone, Debug, Eq, JsonSchema, PartialEq, Serialize)]
pub(super) struct Health {
    /// How much of it matters to whom.
    pub(super) level: Level,
    /// For people.
    pub(super) sentence: String,
}

/// How much of it matters to whom.
#[derive(Clone, Copy, Debug, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Level {
    /// There is nothing to do.
    Well,
    /// Everything is served, or was a moment ago, and an operator should have a look.
    Degraded,
    /// Something is not served.
    Broken,
}

/// The number of copies of the data.
#[derive(Clone, Copy, Debug, JsonSchema, Serialize)]
pub(super) struct DataCopies {
    /// The fewest that a shard has, or will have once the drains are over.
    pub(super) kept: usize,
    /// The setting `copies` of the founding.
    pub(super) wanted: usize,
    /// Whether there is only one, or fewer than wanted.
    pub(super) is_short: bool,
}

/// Sums of what is known.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub(super) struct Totals {
    /// Requests answered per second.
    requests: f64,
    /// Those among them that failed for no reason of the client's.
    errors: f64,
    /// Items pushed to clients per second.
    deliveries: f64,
    /// Records committed per second.
    commits: f64,
    /// Sockets that are open.
    sockets: u64,
}

/// A node.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub(super) struct NodeLine {
    #[serde(flatten)]
    pub(super) status: NodeStatus,
    /// Requests answered per second.
    pub(super) requests: Option<f64>,
    /// Those among them that failed for no reason of the client's.
    pub(super) errors: Option<f64>,
    /// Items pushed to clients per second.
    pub(super) deliveries: Option<f64>,
    /// Sockets that are open.
    pub(super) sockets: u64,
}

/// A shard.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub(super) struct ShardLine {
    /// Which. 4294967295 is the meta group.
    pub(super) shard: u32,
    /// Whether it serves requests.
    pub(super) is_serving: bool,
    /// For how long no leader has been seen to serve it, in milliseconds: 0 at first sight.
    pub(super) unserved_ms: Option<u64>,
    /// The node that leads it.
    pub(super) leader: Option<u32>,
    /// The life of the shard that is under way.
    pub(super) activation: Option<u64>,
    /// Its records committed per second.
    pub(super) commits: Option<f64>,
    /// Requests and messages that wait.
    pub(super) queued: u64,
    /// Entities that wait for an operator.
    pub(super) quarantined: u64,
    /// Messages that wait for an operator.
    pub(super) dead_letters: u64,
    /// As the cluster assigns them; the first is to lead.
    pub(super) copies: Vec<CopyLine>,
}

/// A copy of a shard.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub(super) struct CopyLine {
    /// On which node.
    pub(super) node: u32,
    /// Entries of the log that are applied.
    pub(super) applied: Option<u64>,
    /// Entries that the leader has applied and this copy has not, or that the furthest copy has if there is
    /// no leader. Nodes are not asked at one moment: under load it is a little more, or 0.
    pub(super) lag: Option<u64>,
    /// Why it is of no use, if its node answers.
    pub(super) trouble: Option<&'static str>,
}

impl ClusterStatus {
    /// Its JSON schema, with the figures of parts.
    pub(crate) fn schema(generator: &mut SchemaGenerator, figures: &[StatusField]) -> Value {
        let mut schema = Self::json_schema(generator).to_value();
        for it in figures {
            schema["properties"][it.name] = it.schema.clone();
            schema["required"].as_array_mut().expect("it has fields").push(it.name.into());
        }
        schema
    }
}

impl DataCopies {
    pub(super) fn new((kept, wanted): (usize, usize)) -> Self {
        Self { kept, wanted, is_short: kept < wanted.max(2) }
    }
}

impl Totals {
    pub(super) fn of(nodes: &[NodeLine], shards: &[ShardLine]) -> Self {
        let sum = |of: fn(&NodeLine) -> Option<f64>| nodes.iter().filter_map(of).sum();
        Self {
            requests: sum(|it| it.requests),
            errors: sum(|it| it.errors),
            deliveries: sum(|it| it.deliveries),
            commits: shards.iter().filter_map(|it| it.commits).sum(),
            sockets: nodes.iter().map(|it| it.sockets).sum(),
        }
    }
}

impl NodeLine {
    pub(super) fn silent(status: NodeStatus) -> Self {
        Self { status, requests: None, errors: None, deliveries: None, sockets: 0 }
    }
}

/// A shard that is unserved for this long is not just changing its leader: that takes some milliseconds,
/// and a poll may happen to see it. Shorter than the poll interval.
const UNSERVED_MAX: Duration = Duration::from_millis(900);

/// Most nodes that the health summary names.
const NAMED_MAX: usize = 3;

/// The health of a cluster with these nodes and shards.
pub(super) fn health(nodes: &[NodeLine], shards: &[ShardLine], copies: DataCopies) -> Health {
    let (mine, meta): (Vec<_>, Vec<_>) = shards.iter().partition(|it| it.shard != META.0);
    let led = mine.iter().filter(|it| it.is_serving).count();
    let is_meta_led = meta.iter().all(|it| it.is_serving);
    let lag = shards.iter().flat_map(|it| &it.copies).filter_map(|it| it.lag).max();
    let mut troubles = troubles(nodes, shards);
    if copies.is_short {
        let noun = if copies.kept == 1 { "copy" } else { "copies" };
        troubles.push(format!("only {} {noun} of the data", copies.kept));
    }
    let mut said = vec![of_nodes(nodes)];
    said.push(match mine.len() {
        all if all == led => format!("all {} led", several(all, "shard")),
        all => format!("{led} of {} led", several(all, "shard")),
    });
    if !is_meta_led {
        said.push("the meta group has no leader".to_owned());
    }
    said.push(format!("largest lag {}", lag.unwrap_or(0)));
    let is_unserved = |it: &ShardLine| {
        it.unserved_ms.is_some_and(|it| u128::from(it) >= UNSERVED_MAX.as_millis())
    };
    let is_whole = nodes.iter().all(|it| it.status.is_there) && troubles.is_empty();
    said.extend(troubles);
    let level = if shards.iter().any(is_unserved) {
        Level::Broken
    } else if is_whole && shards.iter().all(|it| it.is_serving) {
        Level::Well
    } else {
        Level::Degraded
    };
    Health { level, sentence: said.join(", ") }
}

fn of_nodes(nodes: &[NodeLine]) -> String {
    let away: Vec<_> = nodes.iter().filter(|it| !it.status.is_there).collect();
    let counted = format!("{} of {}", nodes.len() - away.len(), several(nodes.len(), "node"));
    let names: Vec<_> = away.iter().take(NAMED_MAX).map(|it| &*it.status.name).collect();
    match away.len() {
        0 => counted,
        1 if away[0].status.silent_ms.is_none() => format!("{counted} ({} is slow)", names[0]),
        1 => format!("{counted} ({} is down)", names[0]),
        all if all > NAMED_MAX => {
            format!("{counted} ({} and {} more are away)", names.join(", "), all - NAMED_MAX)
        }
        _few => format!("{counted} ({} are away)", names.join(", ")),
    }
}

fn several(count: usize, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}

/// The problems that need an operator's attention.
fn troubles(nodes: &[NodeLine], shards: &[ShardLine]) -> Vec<String> {
    let sum = |of: fn(&ShardLine) -> u64| shards.iter().map(of).sum::<u64>();
    let is_troubled = |it: &&CopyLine| it.trouble.is_some();
    // Without a serving leader, none of a shard's replicas is usable.
    let served = shards.iter().filter(|it| it.is_serving).flat_map(|it| &it.copies);
    let counts = [
        (served.filter(is_troubled).count() as u64, "replica is", "replicas are", "unhealthy"),
        (sum(|it| it.quarantined), "entity is", "entities are", "in quarantine"),
        (sum(|it| it.dead_letters), "letter is", "letters are", "dead"),
    ];
    let counted = counts.into_iter().filter(|it| it.0 > 0);
    let counted = counted.map(|(count, one, several, what)| {
        format!("{count} {} {what}", if count == 1 { one } else { several })
    });
    let full = nodes.iter().filter(|it| it.status.is_storage_full);
    let full = full.map(|it| format!("the disk of {} is nearly full", it.status.name));
    let wrong = nodes.iter().filter(|it| it.status.is_clock_wrong);
    let wrong = wrong.map(|it| format!("clock skew on {}", it.status.name));
    counted.chain(full).chain(wrong).collect()
}

#[cfg(test)]
mod tests {
    use cluster::meta::api::{
        ADDRESS_BYTES_MAX, COPIES_MAX, NAME_BYTES_MAX, NODES_MAX, SHARDS_MAX,
    };
    use runtime::readiness::ReplicaUnreadyReason;

    use super::*;

    /// A responsive node.
    fn node(number: u32) -> NodeLine {
        NodeLine::silent(NodeStatus {
            node: number,
            name: format!("n{number}"),
            zone: String::new(),
            weight: 1,
            is_draining: false,
            address: format!("10.0.0.{number}:7400"),
            release: 1,
            is_there: true,
            silent_ms: None,
            version: "0.1.0".to_owned(),
            up_ms: 5_000,
            copies: 1,
            leads: 1,
            log_bytes: 1,
            is_storage_full: false,
            used_bytes: 1,
            free_bytes: 1,
            clock_ahead_ms: None,
            is_clock_wrong: false,
        })
    }

    /// A shard that is led by one node, and has a replica on another.
    fn shard(number: u32) -> ShardLine {
        let copy = |node| CopyLine { node, applied: Some(7), lag: Some(0), trouble: None };
        ShardLine {
            shard: number,
            is_serving: true,
            unserved_ms: None,
            leader: Some(1),
            activation: Some(3),
            commits: Some(0.0),
            queued: 0,
            quarantined: 0,
            dead_letters: 0,
            copies: vec![copy(1), copy(2)],
        }
    }

    #[test]
    fn the_largest_cluster_fits() {
        let long = |bytes| "x".repeat(bytes);
        let largest = |number: usize| {
            let mut line = node(u32::try_from(number).expect("a few"));
            line.status.name = long(NAME_BYTES_MAX);
            line.status.zone = long(NAME_BYTES_MAX);
            line.status.address = long(ADDRESS_BYTES_MAX);
            line.status.silent_ms = Some(u64::MAX);
            (line.status.log_bytes, line.status.used_bytes) = (u64::MAX, u64::MAX);
            (line.status.free_bytes, line.status.up_ms, line.sockets) =
                (u64::MAX, u64::MAX, 1 << 50);
            (line.requests, line.errors, line.deliveries) = (Some(1e15), Some(1e15), Some(1e15));
            line
        };
        let nodes: Vec<_> = (0..NODES_MAX).map(largest).collect();
        let worst = |number| {
            let (applied, lag) = (Some(u64::MAX), Some(u64::MAX));
            let copy = CopyLine {
                node: u32::MAX,
                applied,
                lag,
                trouble: Some(ReplicaUnreadyReason::NoLeader.why()),
            };
            let (activation, commits) = (Some(u64::MAX), Some(1e15));
            let (unserved_ms, copies) = (Some(u64::MAX), vec![copy; COPIES_MAX]);
            ShardLine { unserved_ms, activation, commits, copies, ..shard(number) }
        };
        let shards: Vec<_> = (0..=SHARDS_MAX).map(worst).collect();
        let copies = DataCopies::new((1, COPIES_MAX));
        let health = health(&nodes, &shards, copies);
        let totals = Totals::of(&nodes, &shards);
        let cluster = long(NAME_BYTES_MAX);
        // Room for the figures of parts.
        let parts = [("parts", long(4_096).into())].into();
        let status =
            ClusterStatus { cluster, node: 1, health, copies, totals, parts, nodes, shards };
        let text = serde_json::to_string(&status).expect("it is plain data");
        assert!(text.len() < 1024 * 1024, "{} bytes", text.len());
    }

    const ENOUGH: DataCopies = DataCopies { kept: 3, wanted: 3, is_short: false };

    /// A change to a healthy cluster.
    type Change = fn(&mut [NodeLine], &mut [ShardLine]);

    #[test]
    fn too_few_copies_are_never_well() {
        let (nodes, shards) = ([1, 2, 3].map(node), [0, META.0].map(shard));
        let cases =
            [((2, 3), "2 copies"), ((1, 3), "1 copy"), ((1, 1), "1 copy"), ((3, 5), "3 copies")];
        for (copies, words) in cases {
            let Health { level, sentence } = health(&nodes, &shards, DataCopies::new(copies));
            assert_eq!(level, Level::Degraded, "{sentence}");
            assert!(sentence.ends_with(&format!("only {words} of the data")), "{sentence}");
        }
    }

    #[test]
    fn a_sentence_says_what_is_wrong() {
        let well = "all 2 shards led, largest lag 0";
        let cases: [(Change, Level, String); 11] = [
            (|_, _| {}, Level::Well, format!("3 of 3 nodes, {well}")),
            (
                |_, it| it[0].copies[1].lag = Some(9),
                Level::Well,
                "3 of 3 nodes, all 2 shards led, largest lag 9".to_owned(),
            ),
            (
                |it, _| (it[2].status.is_there, it[2].status.silent_ms) = (false, Some(900)),
                Level::Degraded,
                format!("2 of 3 nodes (n3 is down), {well}"),
            ),
            (
                |it, _| it[2].status.is_there = false,
                Level::Degraded,
                format!("2 of 3 nodes (n3 is slow), {well}"),
            ),
            (
                |it, _| it[1..].iter_mut().for_each(|it| it.status.is_there = false),
                Level::Degraded,
                format!("1 of 3 nodes (n2, n3 are away), {well}"),
            ),
            (
                |_, it| (it[1].is_serving, it[1].unserved_ms) = (false, Some(899)),
                Level::Degraded,
                "3 of 3 nodes, 1 of 2 shards led, largest lag 0".to_owned(),
            ),
            (
                |_, it| (it[1].is_serving, it[1].unserved_ms) = (false, Some(900)),
                Level::Broken,
                "3 of 3 nodes, 1 of 2 shards led, largest lag 0".to_owned(),
            ),
            (
                |_, it| (it[2].is_serving, it[2].unserved_ms) = (false, Some(2_000)),
                Level::Broken,
                "3 of 3 nodes, all 2 shards led, the meta group has no leader, largest lag 0"
                    .to_owned(),
            ),
            (
                |_, it| it[0].copies[1].trouble = Some("stuck"),
                Level::Degraded,
                format!("3 of 3 nodes, {well}, 1 replica is unhealthy"),
            ),
            (
                |_, it| (it[0].quarantined, it[1].dead_letters) = (1, 2),
                Level::Degraded,
                format!("3 of 3 nodes, {well}, 1 entity is in quarantine, 2 letters are dead"),
            ),
            (
                |it, _| (it[1].status.is_storage_full, it[2].status.is_clock_wrong) = (true, true),
                Level::Degraded,
                format!("3 of 3 nodes, {well}, the disk of n2 is nearly full, clock skew on n3"),
            ),
        ];
        for (change, level, sentence) in cases {
            let (mut nodes, mut shards) = ([1, 2, 3].map(node), [0, 1, META.0].map(shard));
            change(&mut nodes, &mut shards);
            assert_eq!(health(&nodes, &shards, ENOUGH), Health { level, sentence });
        }
        let mut many = [1, 2, 3, 4, 5, 6].map(node);
        many[1..].iter_mut().for_each(|it| it.status.is_there = false);
        let said = health(&many, &[], ENOUGH).sentence;
        assert_eq!(
            said,
            "1 of 6 nodes (n2, n3, n4 and 2 more are away), all 0 shards led, largest lag 0"
        );
    }
}
