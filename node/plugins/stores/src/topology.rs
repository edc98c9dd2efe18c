//! Redis Cluster topology: the ports of all nodes, and the `CLUSTER` command.
//!
//! A cluster client sends `SCAN` to all primaries and adds up, while a plain client expects the whole store from one node. Both
//! send the same bytes, so `CLUSTER` names one primary at its usual port, and the others at their cluster ports, which list nothing.
//! Each list of primaries then adds up, however old it is and whichever nodes it lacks.

use std::collections::BTreeMap;
use std::iter::once;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;

use entity::{Data, Problem, Release, data};
use gateway::action::EmptyBody;
use resp::RespReply;
use runtime::client::address;
use stores::stores::api::{SLOTS, StorePartition, slot_of};
use stores::stores::commands::dispatch::subcommand_error;
use stores::stores::commands::slots::NO_CLUSTER;

use crate::connection::RedisConnection;
use crate::errors::{RedisCallError, RedisErrorText, TRY_AGAIN};
use crate::part::RedisServer;

const SERVICE: &str = "redis.port";
const CLUSTER_SERVICE: &str = "redis.cluster-port";

/// What a node with a port tells the others.
#[data(json)]
pub(crate) struct PortAnnouncement {
    pub(crate) address: String,
    /// The shards that it leads.
    pub(crate) leads: Vec<u32>,
}

/// The cluster port that a node advertises to the others.
#[data]
#[derive(Copy)]
pub(crate) struct ClusterPort {
    pub(crate) port: u16,
}

/// The nodes that serve the Redis protocol.
#[data(json)]
pub(crate) struct StorePorts {
    /// Those that have answered within a second.
    ports: Vec<StorePort>,
}

/// The Redis port of a node.
#[data(json)]
struct StorePort {
    /// The number of the node.
    node: u32,
    /// Where clients reach it, as `HOST:PORT`.
    address: String,
}

/// The host and the port of an address.
pub(crate) fn split(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':').filter(|it| !it.0.is_empty())?;
    Some((host.trim_matches(['[', ']']), port.parse().ok()?))
}

/// Serves this node's port to other nodes.
pub(crate) async fn report(server: Arc<RedisServer>) {
    let client = &server.gateway.client;
    let answer = |_| {
        let report = PortAnnouncement {
            address: server.address.get().cloned().unwrap_or_default(),
            leads: runtime::led::shards(client).iter().map(|it| it.0).collect(),
        };
        std::future::ready(report.encoded(Release::NEWEST).to_vec())
    };
    client.node().rpc().serve(SERVICE, answer).await;
}

/// The reports of all nodes by their numbers. One that listens on all addresses is reached at the host that nodes use.
pub(crate) async fn reports(server: &RedisServer) -> Vec<(u32, PortAnnouncement)> {
    let client = &server.gateway.client;
    let (reports, metadata) =
        (client.node().rpc().gather::<PortAnnouncement>(SERVICE).await, client.router().metadata());
    let reachable = reports.into_iter().filter_map(|(node, report)| {
        let mut report = report?;
        let (host, port) = split(&report.address)?;
        if host.parse().is_ok_and(|it: IpAddr| it.is_unspecified()) {
            report.address =
                format!("{}:{port}", metadata.nodes.get(&node)?.address.rsplit_once(':')?.0);
        }
        Some((node.0, report))
    });
    reachable.collect()
}

pub(crate) async fn list_ports(
    server: Arc<RedisServer>,
    _: String,
    _: EmptyBody,
) -> Result<StorePorts, Problem> {
    let ports = reports(&server)
        .await
        .into_iter()
        .map(|(node, it)| StorePort { node, address: it.address });
    Ok(StorePorts { ports: ports.collect() })
}

/// The cluster ports of the nodes that have one and answer.
async fn cluster_ports(server: &RedisServer) -> BTreeMap<u32, ClusterPort> {
    if server.cluster_port.get().is_none() {
        return BTreeMap::new();
    }
    let ports = server.gateway.client.node().rpc().gather(CLUSTER_SERVICE).await;
    ports.into_iter().filter_map(|(node, port)| Some((node.0, port?))).collect()
}

/// Serves this node's cluster port to other nodes.
pub(crate) async fn report_cluster_port(server: Arc<RedisServer>, port: ClusterPort) {
    let answer = |_| std::future::ready(port.encoded(Release::NEWEST).to_vec());
    server.gateway.client.node().rpc().serve(CLUSTER_SERVICE, answer).await;
}

impl RedisConnection {
    /// Whether the client gets lists of keys, counts of subscribers and keyspace notifications from another primary.
    pub(crate) fn is_on_cluster_port(&self) -> bool {
        self.store().first.count > 1 && self.server.cluster_port.get() == Some(&self.to.port())
    }
}

// `CLUSTER`: the nodes as the primaries of a Redis Cluster. Every node serves every slot, so clients are never
// redirected; they get the leader of each slot, which saves a hop. Without cluster ports they see one primary, because
// several would each list all keys. The other nodes are then its replicas, so that clients know where to connect when
// it fails.

/// A node as `CLUSTER` replies show it. One without slots is a replica of the first.
struct RedisClusterNode {
    node: u32,
    host: String,
    port: u16,
    slots: Vec<Range<u32>>,
}

impl RedisConnection {
    /// `CLUSTER`, `READONLY` and `READWRITE`. Reads stay linearizable.
    pub(crate) async fn cluster(&mut self, words: &[&[u8]]) -> Result<RespReply, RedisErrorText> {
        if self.store().first.count == 1 {
            return Err(NO_CLUSTER.to_owned());
        }
        let Some(subcommand) = words.get(1).map(|it| it.to_ascii_lowercase()) else {
            self.accepts_replica = words[0].eq_ignore_ascii_case(b"readonly");
            return Ok(RespReply::ok());
        };
        let (me, text) =
            (self.server.node(), |text: String| RespReply::Verbatim(*b"txt", text.into_bytes()));
        Ok(match (&*subcommand, &words[2..]) {
            (b"keyslot", [key]) => RespReply::Integer(slot_of(key).into()),
            (b"myid" | b"myshardid", []) => RespReply::bulk(id_of(me)),
            (b"slots", []) => slots(&self.members().await?),
            (b"shards", []) => shards(&self.members().await?),
            (b"nodes", []) => text(lines(&self.members().await?, me)),
            (b"info", []) => {
                let members = self.members().await?;
                text(format!(
                    "cluster_state:ok\r\ncluster_slots_assigned:{SLOTS}\r\ncluster_slots_ok:{SLOTS}\r\ncluster_known_nodes:{}\r\ncluster_size:{}\r\n",
                    members.len(),
                    members.len() - replicas(&members).count()
                ))
            }
            _ => return Err(subcommand_error(words)),
        })
    }

    /// Whether this node is advertised as a replica. Cluster clients add its subscribers to those of the primary, which
    /// counts all. `READONLY` alone is not conclusive, because some clients also send it to primaries.
    pub(crate) async fn is_on_replica(&mut self) -> Result<bool, RedisCallError> {
        self.settle().await?;
        let members = self.members().await?;
        Ok(replicas(&members).any(|it| it.node == self.server.node()))
    }

    /// The nodes that answer, in the order of their numbers. Of the primaries, only the first has its usual port.
    async fn members(&mut self) -> Result<Vec<RedisClusterNode>, RedisErrorText> {
        let (server, first) = (&*self.server, self.store().first);
        let (nodes, ports) = futures::join!(reports(server), cluster_ports(server));
        let own = nodes.iter().position(|it| it.0 == server.node()).ok_or(TRY_AGAIN)?;
        let mut members = Vec::new();
        for (node, report) in &nodes {
            let (host, port) = split(&report.address).ok_or(TRY_AGAIN)?;
            members.push(RedisClusterNode {
                node: *node,
                host: host.to_owned(),
                port,
                slots: Vec::new(),
            });
        }
        let lacks_ports = nodes.len() > 1 && nodes.iter().any(|it| !ports.contains_key(&it.0));
        if lacks_ports {
            server.cluster_port_warning.call_once(|| {
                tracing::warn!(
                    "cluster clients are sent to one node until all nodes set stores.cluster_port"
                );
            });
        }
        if lacks_ports || self.lists_by_tag() {
            members[0].slots.push(0..u32::from(SLOTS));
            return Ok(members);
        }
        for member in &mut members[1..] {
            member.port = ports[&member.node].port;
        }
        let metadata = server.gateway.client.router().metadata();
        for partition in first.siblings() {
            let shard = metadata.shard_for(&address::<StorePartition>(&partition));
            let leader = shard
                .ok()
                .and_then(|shard| nodes.iter().position(|it| it.1.leads.contains(&shard.0)));
            members[leader.unwrap_or(own)].slots.push(partition.slots());
        }
        give_each_a_slot(&mut members);
        Ok(members)
    }

    /// Whether the client's library sends `SCAN` and `KEYS` only to the primary of the pattern's hash tag. The primary that
    /// lists the keys must then have all slots: if another listed them too, other clients would get them twice.
    fn lists_by_tag(&self) -> bool {
        self.listed.with(|it| it.names[1].starts_with("jedis"))
    }
}

/// Clients know only primaries with slots, and the node that lists the keys may lead no partition. It gets slot 0,
/// whose primary redis-py uses by default.
fn give_each_a_slot(primaries: &mut [RedisClusterNode]) {
    let lowest = primaries[1..].iter_mut().flat_map(|it| &mut it.slots).find(|it| it.start == 0);
    if let Some(slots) = lowest {
        slots.start = 1;
        primaries[0].slots.insert(0, 0..1);
    }
    while let Some(idle) = primaries.iter().position(|it| it.slots.is_empty()) {
        let donor =
            primaries.iter_mut().flat_map(|it| &mut it.slots).find(|it| it.end - it.start > 1);
        let slot = donor.and_then(Range::next_back).expect("there are more slots than nodes");
        primaries[idle].slots.push(slot..slot + 1);
    }
}

fn id_of(node: u32) -> String {
    format!("{node:040x}")
}

/// The first and the last slot of a range.
fn bounds(slots: &Range<u32>) -> [RespReply; 2] {
    [slots.start, slots.end - 1].map(|it| RespReply::Integer(it.into()))
}

/// There are replicas only beside a single primary.
fn replicas(members: &[RedisClusterNode]) -> impl Iterator<Item = &RedisClusterNode> {
    members.iter().filter(|it| it.slots.is_empty())
}

/// `CLUSTER SLOTS`
fn slots(members: &[RedisClusterNode]) -> RespReply {
    let mut ranges: Vec<_> =
        members.iter().flat_map(|it| it.slots.iter().map(move |slots| (slots, it))).collect();
    ranges.sort_by_key(|it| it.0.start);
    RespReply::array(ranges.into_iter().map(|(slots, primary)| {
        let nodes = once(primary).chain(replicas(members)).map(RedisClusterNode::endpoint);
        RespReply::array(bounds(slots).into_iter().chain(nodes))
    }))
}

/// `CLUSTER SHARDS`
fn shards(members: &[RedisClusterNode]) -> RespReply {
    RespReply::array(members.iter().filter(|it| !it.slots.is_empty()).map(|primary| {
        let slots = RespReply::array(primary.slots.iter().flat_map(bounds));
        let nodes = once(primary).chain(replicas(members)).map(RedisClusterNode::fields);
        RespReply::fields([("slots", slots), ("nodes", RespReply::array(nodes))])
    }))
}

/// `CLUSTER NODES` on node `me`.
fn lines(members: &[RedisClusterNode], me: u32) -> String {
    members.iter().map(|it| it.line(me, members[0].node)).collect()
}

impl RedisClusterNode {
    fn endpoint(&self) -> RespReply {
        let Self { node, host, port, .. } = self;
        RespReply::array([
            RespReply::bulk(host),
            RespReply::Integer((*port).into()),
            RespReply::bulk(id_of(*node)),
        ])
    }

    fn fields(&self) -> RespReply {
        RespReply::fields([
            ("id", RespReply::bulk(id_of(self.node))),
            ("port", RespReply::Integer(self.port.into())),
            ("ip", RespReply::bulk(&self.host)),
            ("endpoint", RespReply::bulk(&self.host)),
            ("role", RespReply::bulk(if self.slots.is_empty() { "replica" } else { "master" })),
            ("replication-offset", RespReply::Integer(0)),
            ("health", "online".into()),
        ])
    }

    fn line(&self, me: u32, first: u32) -> String {
        let Self { node, host, port, slots } = self;
        let slots: Vec<_> =
            slots.iter().map(|it| format!(" {}-{}", it.start, it.end - 1)).collect();
        let myself = if *node == me { "myself," } else { "" };
        let role = if slots.is_empty() {
            format!("slave {}", id_of(first))
        } else {
            "master -".to_owned()
        };
        format!(
            "{} {host}:{port}@0 {myself}{role} 0 0 {node} connected{}\n",
            id_of(*node),
            slots.concat()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_without_slots_are_replicas_of_the_first() {
        let mut members = [1, 2].map(|node| RedisClusterNode {
            node,
            host: "h".to_owned(),
            port: 7,
            slots: Vec::new(),
        });
        members[0].slots.push(0..9);
        let [one, two] = [1, 2].map(id_of);
        assert_eq!(
            lines(&members, 2),
            format!(
                "{one} h:7@0 master - 0 0 1 connected 0-8\n{two} h:7@0 myself,slave {one} 0 0 2 connected\n"
            )
        );
        let range = [
            RespReply::Integer(0),
            RespReply::Integer(8),
            members[0].endpoint(),
            members[1].endpoint(),
        ];
        assert_eq!(slots(&members), RespReply::array([RespReply::array(range)]));
    }

    #[test]
    fn the_first_primary_keeps_slot_zero_when_it_leads_all() {
        let mut primaries = [vec![0..4, 4..8], Vec::new()].map(|slots| RedisClusterNode {
            node: 0,
            host: String::new(),
            port: 0,
            slots,
        });
        give_each_a_slot(&mut primaries);
        assert_eq!(primaries.map(|it| it.slots[0].clone()), [0..3, 3..4]);
    }

    #[test]
    fn the_first_primary_gets_slot_zero() {
        let mut primaries = [vec![2..4, 6..8], vec![0..2, 4..6]].map(|slots| RedisClusterNode {
            node: 0,
            host: String::new(),
            port: 0,
            slots,
        });
        give_each_a_slot(&mut primaries);
        assert_eq!(primaries.map(|it| it.slots), [vec![0..1, 2..4, 6..8], vec![1..2, 4..6]]);
    }

    #[test]
    fn nodes_that_lead_nothing_get_one_slot() {
        let mut primaries = [Vec::new(), vec![0..2, 2..9], Vec::new()]
            .map(|slots| RedisClusterNode { node: 0, host: String::new(), port: 0, slots });
        give_each_a_slot(&mut primaries);
        assert_eq!(
            primaries.map(|it| format!("{:?}", it.slots)),
            ["[0..1]", "[1..2, 2..8]", "[8..9]"]
        );
    }
}
