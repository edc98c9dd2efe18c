//! `CLUSTER`: the nodes as the primaries of a Redis Cluster. Every node serves every slot, so clients are never redirected;
//! they are told the leader of each slot, which saves a hop.

use std::ops::Range;

use entity::{Address, Key, Kind};
use keys::stores::api::{Partitions, SLOTS, slot_of};
use keys::stores::commands::dispatch::subcommand_error;
use keys::stores::commands::slots::NO_CLUSTER;
use resp::Reply;

use crate::connection::Connection;
use crate::errors::{Error, TRY_AGAIN};
use crate::topology::{cluster_ports, reports, split};

struct Primary {
    node: u32,
    host: String,
    port: u16,
    slots: Vec<Range<u32>>,
}

impl Connection {
    /// `CLUSTER`, `READONLY` and `READWRITE`. Reads stay linearizable.
    pub(crate) async fn cluster(&mut self, words: &[&[u8]]) -> Result<Reply, Error> {
        if self.store().first.count == 1 {
            return Err(NO_CLUSTER.to_owned());
        }
        let Some(subcommand) = words.get(1).map(|it| it.to_ascii_lowercase()) else {
            return Ok(Reply::ok());
        };
        let (me, text) =
            (self.server.node(), |text: String| Reply::Verbatim(*b"txt", text.into_bytes()));
        Ok(match (&*subcommand, &words[2..]) {
            (b"keyslot", [key]) => Reply::Integer(slot_of(key).into()),
            (b"myid" | b"myshardid", []) => Reply::bulk(id_of(me)),
            (b"slots", []) => slots(&self.primaries().await?),
            (b"shards", []) => Reply::array(self.primaries().await?.iter().map(Primary::shard)),
            (b"nodes", []) => text(self.primaries().await?.iter().map(|it| it.line(me)).collect()),
            (b"info", []) => text(format!(
                "cluster_state:ok\r\ncluster_slots_assigned:{SLOTS}\r\ncluster_slots_ok:{SLOTS}\r\ncluster_known_nodes:{0}\r\ncluster_size:{0}\r\n",
                reports(&self.server).await.len()
            )),
            _ => return Err(subcommand_error(words)),
        })
    }

    /// The nodes that answer, with their cluster ports if all have one. A single node needs none.
    async fn primaries(&mut self) -> Result<Vec<Primary>, Error> {
        let (server, first) = (&*self.server, self.store().first);
        let (nodes, mut ports) = futures::join!(reports(server), cluster_ports(server));
        if nodes.len() == 1 && !self.is_cluster_client() {
            ports.clear();
        } else if nodes.iter().any(|it| !ports.contains_key(&it.0)) {
            ports.clear();
            server.cluster_port_warning.call_once(|| {
                tracing::warn!("cluster clients count each key once for each node until all nodes set stores.cluster_port");
            });
        }
        let mut primaries = Vec::new();
        for (node, report) in &nodes {
            let (host, port) = split(&report.address).ok_or(TRY_AGAIN)?;
            let port = ports.get(node).map_or(port, |it| it.port);
            primaries.push(Primary { node: *node, host: host.to_owned(), port, slots: Vec::new() });
        }
        let own = nodes.iter().position(|it| it.0 == server.node()).ok_or(TRY_AGAIN)?;
        let roster = server.gateway.client.router().roster();
        for partition in first.siblings() {
            let shard =
                roster.shard_for(&Address { kind: Partitions::TAG, key: partition.to_bytes() });
            let leader = shard
                .ok()
                .and_then(|shard| nodes.iter().position(|it| it.1.leads.contains(&shard.0)));
            primaries[leader.unwrap_or(own)].slots.push(partition.slots());
        }
        give_each_a_slot(&mut primaries);
        Ok(primaries)
    }
}

/// Clients know only primaries with slots, and a node that leads no partition may still have subscribers or list the keys.
fn give_each_a_slot(primaries: &mut [Primary]) {
    while let Some(idle) = primaries.iter().position(|it| it.slots.is_empty()) {
        let donor =
            primaries.iter_mut().flat_map(|it| &mut it.slots).find(|it| it.end - it.start > 1);
        let slot = donor.and_then(Iterator::next).expect("there are more slots than nodes");
        primaries[idle].slots.push(slot..slot + 1);
    }
}

fn id_of(node: u32) -> String {
    format!("{node:040x}")
}

/// The first and the last slot of a range.
fn bounds(slots: &Range<u32>) -> [Reply; 2] {
    [slots.start, slots.end - 1].map(|it| Reply::Integer(it.into()))
}

fn slots(primaries: &[Primary]) -> Reply {
    let mut ranges: Vec<_> =
        primaries.iter().flat_map(|it| it.slots.iter().map(move |slots| (slots, it))).collect();
    ranges.sort_by_key(|it| it.0.start);
    Reply::array(ranges.into_iter().map(|(slots, Primary { node, host, port, .. })| {
        let node = [Reply::bulk(host), Reply::Integer((*port).into()), Reply::bulk(id_of(*node))];
        Reply::array(bounds(slots).into_iter().chain([Reply::array(node)]))
    }))
}

impl Primary {
    /// Its item of `CLUSTER SHARDS`.
    fn shard(&self) -> Reply {
        let node = Reply::fields([
            ("id", Reply::bulk(id_of(self.node))),
            ("port", Reply::Integer(self.port.into())),
            ("ip", Reply::bulk(&self.host)),
            ("endpoint", Reply::bulk(&self.host)),
            ("role", "master".into()),
            ("replication-offset", Reply::Integer(0)),
            ("health", "online".into()),
        ]);
        let slots = Reply::array(self.slots.iter().flat_map(bounds));
        Reply::fields([("slots", slots), ("nodes", Reply::array([node]))])
    }

    /// Its line of `CLUSTER NODES` on node `me`.
    fn line(&self, me: u32) -> String {
        let Self { node, host, port, slots } = self;
        let slots: Vec<_> = slots.iter().map(|it| format!("{}-{}", it.start, it.end - 1)).collect();
        let flags = if *node == me { "myself,master" } else { "master" };
        format!(
            "{} {host}:{port}@0 {flags} - 0 0 {node} connected {}\n",
            id_of(*node),
            slots.join(" ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_that_lead_nothing_get_one_slot() {
        let mut primaries = [Vec::new(), vec![0..2, 2..9], Vec::new()].map(|slots| Primary {
            node: 0,
            host: String::new(),
            port: 0,
            slots,
        });
        give_each_a_slot(&mut primaries);
        assert_eq!(
            primaries.map(|it| format!("{:?}", it.slots)),
            ["[0..1]", "[1..2, 3..9]", "[2..3]"]
        );
    }
}
