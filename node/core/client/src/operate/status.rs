//! `roost status`: the nodes, the shards and the backups of a cluster, and what is unsafe about it.

use std::io::{self, Write};

use axum::http::Method;
use clap::Args;
use cluster::recovery::ADVICE;
use cluster::slots::META;
use serde_json::{Value, json};

use super::backup::BackupStatusBody;
use super::options::{ClientOptions, OperateError, read};
use super::risks;
use super::table::{TextTable, bytes, or_dash, yes};
use crate::status::{CopyStatus, NodeStatus, ShardStatus};

/// Note on the limits of a cluster of two nodes, shown by `roost node`, `roost dev` and `roost status`.
pub const TWO_NODES: &str = "Two nodes lose nothing, but stop while either is away. A third one \
                                    lets them go on without any one of the three.";

const PAUSED: &str = "The cluster is paused: schedules, queues, functions and crawls wait. `roost resume` ends that.";

const FINALIZE_DUE: &str = "All nodes have the new program. Run `roost finalize` to end the upgrade; after that there is no way back.";

const CLOCKS_DISAGREE: &str =
    "No majority of the clocks agrees, so the right time is unknown. Set the clocks of all nodes.";

/// Shows the nodes, shards and backups of a cluster, and names what is unsafe.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct StatusArgs {
    #[command(flatten)]
    client: ClientOptions,
}

const EXAMPLES: &str = "\
Examples:
  roost status
  roost status --to http://10.0.0.1:8080 --token-file laptop.key --json

The shards are those of `roost shards list`, whose help says how replicas are written.";

impl StatusArgs {
    /// Requests the status of the cluster, and prints it.
    pub async fn run(self) -> Result<(), OperateError> {
        let client = &self.client;
        // Concurrently, because each waits for the nodes that are down.
        let (nodes, shards, backups) = tokio::join!(
            client.list::<NodeStatus>("nodes"),
            client.list("shards"),
            client.send(Method::GET, "backups", None)
        );
        let ((of_nodes, nodes), (of_shards, shards)) = (nodes?, shards?);
        let is_paused = client.send(Method::GET, "pause", None).await?["is_paused"] == true;
        let has_quorum = !shards.iter().any(|it| lacks_quorum(it, &nodes));
        // Without a quorum, these requests would only delay the output that matters.
        let risks = if has_quorum {
            Some(risks::find(client, backups.as_ref().unwrap_or(&Value::Null)).await)
        } else {
            None
        };
        let text = if client.json {
            let (nodes, shards, backups) = (&of_nodes["items"], &of_shards["items"], backups.ok());
            let all = json!({ "nodes": nodes, "shards": shards, "backups": backups, "is_paused": is_paused, "unsafe": risks });
            format!("{all}\n")
        } else {
            let mut remarks = match backups.and_then(|it| read::<BackupStatusBody>(&it)) {
                Ok(view) => view.summary(),
                Err(error) => vec![format!("The state of backups is unknown: {error}")],
            };
            remarks.extend(is_paused.then(|| PAUSED.to_owned()));
            if has_quorum && let Ok(releases) = client.send(Method::GET, "application", None).await
            {
                remarks.extend(is_finalize_due(&releases).then(|| FINALIZE_DUE.to_owned()));
            }
            // A majority that agrees is never marked as wrong.
            let up = || nodes.iter().filter(|it| it.is_there);
            if 2 * up().filter(|it| it.is_clock_wrong).count() > up().count() {
                remarks.push(CLOCKS_DISAGREE.to_owned());
            }
            if let Some(risks) = risks.filter(|it| !it.is_empty()) {
                remarks.push("\nUnsafe:".to_owned());
                remarks.extend(risks.iter().map(|it| format!("  {}: {}", it.code, it.detail)));
            }
            if !has_quorum {
                remarks.push(format!(
                    "A shard has no quorum. Start the nodes that are down. {ADVICE}"
                ));
            }
            format!("{}\n{}\n{}\n", report(&nodes), shard_table(&shards), remarks.join("\n"))
        };
        // A closed output is no failure.
        io::stdout().write_all(text.as_bytes()).ok();
        Ok(())
    }
}

/// Whether every node has a later release than the cluster.
fn is_finalize_due(releases: &Value) -> bool {
    let nodes = releases["nodes"].as_array().into_iter().flatten();
    nodes.map(|it| it["release"].as_u64()).min().flatten() > releases["release"].as_u64()
}

fn lacks_quorum(shard: &ShardStatus, nodes: &[NodeStatus]) -> bool {
    let is_up = |node| nodes.iter().any(|it| it.node == node && it.is_there);
    2 * shard.copies.iter().filter(|it| is_up(it.node)).count() <= shard.copies.len()
}

/// The table of nodes, with a note if there are two.
fn report(nodes: &[NodeStatus]) -> String {
    let table = table(nodes);
    if nodes.len() == 2 { format!("{table}\n{TWO_NODES}\n") } else { table }
}

fn table(nodes: &[NodeStatus]) -> String {
    let head = [
        "node", "name", "zone", "weight", "up", "leaders", "replicas", "log", "disk", "free",
        "clock", "release", "address",
    ];
    let mut table = TextTable::new(&head);
    for node in nodes {
        let free = match (node.is_there, node.is_storage_full) {
            (false, _) => "-".to_owned(),
            (true, true) => format!("{} FULL", bytes(node.free_bytes)),
            (true, false) => bytes(node.free_bytes),
        };
        table.row(vec![
            node.node.to_string(),
            node.name.clone(),
            or_dash(&node.zone),
            if node.is_draining { "drained".to_owned() } else { node.weight.to_string() },
            yes(node.is_there),
            node.leads.to_string(),
            node.copies.to_string(),
            bytes(node.log_bytes),
            bytes(node.used_bytes),
            free,
            clock(node),
            node.release.to_string(),
            node.address.clone(),
        ]);
    }
    table.to_string()
}

/// A node's clock offset from the median, to a millisecond, and whether that is too much.
fn clock(node: &NodeStatus) -> String {
    let ahead = node.clock_ahead_ms.map_or("-".to_owned(), |ahead| {
        let (sign, apart) = (if ahead < 0 { '-' } else { '+' }, ahead.unsigned_abs());
        format!("{sign}{}.{:03} s", apart / 1_000, apart % 1_000)
    });
    if node.is_clock_wrong { format!("{ahead} WRONG") } else { ahead }
}

/// The shards and their replicas, for people.
pub(super) fn shard_table(shards: &[ShardStatus]) -> String {
    let head = [
        "shard",
        "serving",
        "leader",
        "activation",
        "lag",
        "queued",
        "quarantined",
        "dead letters",
        "replicas",
        "group",
    ];
    let mut table = TextTable::new(&head);
    for shard in shards {
        let of = |get: fn(&runtime::report::LedReport) -> u64| {
            shard.led.as_ref().map_or("-".to_owned(), |it| get(it).to_string())
        };
        let name = if shard.shard == META.0 { "meta".to_owned() } else { shard.shard.to_string() };
        let leader = shard.leader.map_or_default(|it| it.to_string());
        table.row(vec![
            name,
            yes(shard.is_serving),
            or_dash(&leader),
            of(|it| it.activation),
            of(|it| it.lag_max),
            of(|it| it.queued),
            of(|it| it.quarantined),
            of(|it| it.dead_letters),
            shard.copies.iter().map(copy).collect::<Vec<_>>().join(" "),
            group(shard),
        ]);
    }
    table.to_string()
}

fn group(shard: &ShardStatus) -> String {
    let groups = shard.group.into_iter().chain(shard.migrates_to).filter(|it| *it != META.0);
    or_dash(&groups.map(|it| it.to_string()).collect::<Vec<_>>().join("->"))
}

fn copy(copy: &CopyStatus) -> String {
    let applied = copy.copy.as_ref().map_or("-".to_owned(), |it| it.applied.to_string());
    format!("{}:{applied}", copy.node)
}
