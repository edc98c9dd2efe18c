//! `CLUSTER`, and the ports of all nodes. Every node serves every slot, so clients are never redirected; they are told the
//! leader of each slot, which saves a hop.

use std::net::IpAddr;
use std::sync::Arc;

use entity::{Address, Data, Key, Kind, Problem, Release, data};
use gateway::action::Nothing;
use keys::stores::api::{PartitionId, Partitions, SLOTS, slot_of};
use keys::stores::commands::dispatch::subcommand_error;
use resp::Reply;

use crate::errors::{Error, TRY_AGAIN};
use crate::part::Server;

const SERVICE: &str = "redis.port";

/// What a node with a port tells the others.
#[data]
struct Report {
    address: String,
    /// The shards that it leads.
    leads: Vec<u32>,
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
pub(crate) async fn report(server: Arc<Server>) {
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
async fn reports(server: &Server) -> Vec<(u32, Report)> {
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
    server: Arc<Server>,
    _: String,
    _: Nothing,
) -> Result<StorePorts, Problem> {
    let ports = reports(&server)
        .await
        .into_iter()
        .map(|(node, it)| StorePort { node, address: it.address });
    Ok(StorePorts { ports: ports.collect() })
}

/// `CLUSTER`, `READONLY` and `READWRITE`. Reads stay linearizable.
pub(crate) async fn cluster(
    server: &Server,
    first: PartitionId,
    words: &[&[u8]],
) -> Result<Reply, Error> {
    if first.count == 1 {
        return Err("ERR This instance has cluster support disabled".to_owned());
    }
    let Some(subcommand) = words.get(1).map(|it| it.to_ascii_lowercase()) else {
        return Ok(Reply::ok());
    };
    let router = server.gateway.client.router();
    let (me, name) = (router.peers().me().0, |node: u32| format!("{node:040x}"));
    match (&*subcommand, &words[2..]) {
        (b"keyslot", [key]) => return Ok(Reply::Integer(slot_of(key).into())),
        (b"myid", []) => return Ok(Reply::bulk(name(me))),
        (b"slots" | b"nodes" | b"info", []) => {}
        _ => return Err(subcommand_error(words)),
    }

    let (nodes, known) = (reports(server).await, router.roster());
    let own = nodes.iter().find(|it| it.0 == me).ok_or(TRY_AGAIN)?;
    let owner = |partition: PartitionId| {
        let shard = known.shard_for(&Address { kind: Partitions::TAG, key: partition.to_bytes() });
        nodes
            .iter()
            .find(|it| shard.as_ref().is_ok_and(|shard| it.1.leads.contains(&shard.0)))
            .unwrap_or(own)
    };
    let ranges: Vec<_> =
        first.siblings().map(|it| (it.slots().start, it.slots().end - 1, owner(it))).collect();
    let text = match &*subcommand {
        b"slots" => {
            return Ok(Reply::array(ranges.into_iter().map(|(start, end, (node, report))| {
                let (host, port) = split(&report.address).unwrap_or_default();
                let node = Reply::array([
                    host.into(),
                    Reply::Integer(port.into()),
                    Reply::bulk(name(*node)),
                ]);
                Reply::array([Reply::Integer(start.into()), Reply::Integer(end.into()), node])
            })));
        }
        b"nodes" => {
            let line = |(node, report): &(u32, Report)| {
                let slots = ranges
                    .iter()
                    .filter(|it| it.2.0 == *node)
                    .map(|(start, end, _)| format!(" {start}-{end}"));
                let flags = if *node == me { "myself,master" } else { "master" };
                format!(
                    "{} {}@0 {flags} - 0 0 {node} connected{}\n",
                    name(*node),
                    report.address,
                    slots.collect::<Vec<_>>().concat()
                )
            };
            nodes.iter().map(line).collect::<Vec<_>>().concat()
        }
        _ => format!(
            "cluster_state:ok\r\ncluster_slots_assigned:{SLOTS}\r\ncluster_slots_ok:{SLOTS}\r\ncluster_known_nodes:{0}\r\ncluster_size:{0}\r\n",
            nodes.len()
        ),
    };
    Ok(Reply::Verbatim(*b"txt", text.into_bytes()))
}
