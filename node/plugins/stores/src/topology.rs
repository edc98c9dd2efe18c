//! The ports of all nodes.
//!
//! A cluster client sends `SCAN` to all primaries and adds up, while a plain client expects the whole store from one node. Both
//! send the same bytes, so `CLUSTER` names one primary at its usual port, and the others at their cluster ports, which list nothing.
//! Each list of primaries then adds up, however old it is and whichever nodes it lacks.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use entity::{Data, Problem, Release, data};
use gateway::action::Nothing;

use crate::connection::RedisConnection;
use crate::part::RedisServer;

const SERVICE: &str = "redis.port";
const CLUSTER_SERVICE: &str = "redis.cluster-port";

/// What a node with a port tells the others.
#[data]
pub(crate) struct Report {
    pub(crate) address: String,
    /// The shards that it leads.
    pub(crate) leads: Vec<u32>,
}

/// What a node with a cluster port tells the others.
#[data]
#[derive(Copy)]
pub(crate) struct ClusterPort {
    pub(crate) port: u16,
}

/// The nodes that serve the Redis protocol.
#[data]
pub(crate) struct StorePorts {
    /// Those that have answered within a second.
    ports: Vec<StorePort>,
}

/// The Redis port of a node.
#[data]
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

/// Answers other nodes.
pub(crate) async fn report(server: Arc<RedisServer>) {
    let client = &server.gateway.client;
    let answer = |_| {
        let report = Report {
            address: server.address.get().cloned().unwrap_or_default(),
            leads: runtime::led::shards(client).iter().map(|it| it.0).collect(),
        };
        std::future::ready(report.encoded(Release::NEWEST).to_vec())
    };
    client.node().rpc().serve(SERVICE, answer).await;
}

/// The reports of all nodes by their numbers. One that listens on all addresses is reached at the host that nodes use.
pub(crate) async fn reports(server: &RedisServer) -> Vec<(u32, Report)> {
    let client = &server.gateway.client;
    let (reports, roster) =
        (client.node().rpc().gather::<Report>(SERVICE).await, client.router().roster());
    let reachable = reports.into_iter().filter_map(|(node, report)| {
        let mut report = report?;
        let (host, port) = split(&report.address)?;
        if host.parse().is_ok_and(|it: IpAddr| it.is_unspecified()) {
            report.address =
                format!("{}:{port}", roster.nodes.get(&node)?.address.rsplit_once(':')?.0);
        }
        Some((node.0, report))
    });
    reachable.collect()
}

pub(crate) async fn list_ports(
    server: Arc<RedisServer>,
    _: String,
    _: Nothing,
) -> Result<StorePorts, Problem> {
    let ports = reports(&server)
        .await
        .into_iter()
        .map(|(node, it)| StorePort { node, address: it.address });
    Ok(StorePorts { ports: ports.collect() })
}

/// The cluster ports of the nodes that have one and answer.
pub(crate) async fn cluster_ports(server: &RedisServer) -> BTreeMap<u32, ClusterPort> {
    if server.cluster_port.get().is_none() {
        return BTreeMap::new();
    }
    let ports = server.gateway.client.node().rpc().gather(CLUSTER_SERVICE).await;
    ports.into_iter().filter_map(|(node, port)| Some((node.0, port?))).collect()
}

/// Tells other nodes the cluster port.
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
