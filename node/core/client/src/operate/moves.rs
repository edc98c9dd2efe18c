//! `roost nodes`, `shards move` and `shards explain`: moves of shards by command.

use axum::http::Method;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::options::{ClientOptions, OperateError, WaitArgs, print, read};
use super::status::{StatusArgs, TWO_NODES};
use super::table::{TextTable, or_dash};
use crate::status::{NodePlacement, ShardPlacement, ShardRole};

/// Printed for a move that is not awaited.
const BEGUN: &str = "The move has begun.";

/// The verbs of `roost nodes`.
#[derive(Clone, Debug, Subcommand)]
pub enum NodeVerb {
    /// Shows the nodes, shards and backups of a cluster, and names what is unsafe.
    #[command(after_help = "Examples:\n  roost nodes list")]
    List(StatusArgs),
    /// Moves all shards, blobs, jobs and sockets off a node, and returns when it is empty.
    #[command(
        after_help = "Examples:\n  roost nodes drain c\n  roost nodes drain c --no-wait --json"
    )]
    Drain(NodeMoveArgs),
    /// Ends a drain: the node takes its share again.
    #[command(after_help = "Examples:\n  roost nodes undrain c")]
    Undrain(NodeMoveArgs),
    /// Changes a node's share of shards and blobs.
    #[command(after_help = "Examples:\n  roost nodes weigh c 200")]
    Weigh(WeighNodeArgs),
    /// Removes a node that is drained and stopped.
    #[command(after_help = "Examples:\n  roost nodes remove c")]
    Remove(RemoveNodeArgs),
}

/// A move that concerns a node.
#[derive(Args, Clone, Debug)]
pub struct NodeMoveArgs {
    /// Name of the node.
    #[arg(value_parser = word)]
    name: String,
    #[command(flatten)]
    waiting: WaitArgs,
}

/// A node to remove.
#[derive(Args, Clone, Debug)]
pub struct RemoveNodeArgs {
    /// Name of the node.
    #[arg(value_parser = word)]
    name: String,
    #[command(flatten)]
    client: ClientOptions,
}

/// A new weight.
#[derive(Args, Clone, Debug)]
pub struct WeighNodeArgs {
    #[command(flatten)]
    node: NodeMoveArgs,
    /// 0 to 1000; nodes begin with 100.
    weight: u32,
}

/// A shard to explain.
#[derive(Args, Clone, Debug)]
pub struct ExplainShardArgs {
    /// Number of the shard, or `meta`.
    #[arg(value_parser = word)]
    shard: String,
    #[command(flatten)]
    client: ClientOptions,
}

/// A shard to move.
#[derive(Args, Clone, Debug)]
pub struct MoveShardArgs {
    /// Number of the shard, or `meta`.
    #[arg(value_parser = word)]
    shard: String,
    /// Name of the node. The shard stays there until `--auto`, except while the node is drained or gone.
    #[arg(required_unless_present = "auto")]
    name: Option<String>,
    /// Leaves the shard to the ranking of the nodes again.
    #[arg(long, conflicts_with = "name")]
    auto: bool,
    #[command(flatten)]
    waiting: WaitArgs,
}

impl NodeVerb {
    pub async fn run(self) -> Result<(), OperateError> {
        match self {
            Self::Drain(node) => node.drain().await,
            Self::List(status) => status.run().await,
            Self::Remove(RemoveNodeArgs { name, client }) => {
                let answer = client.send(Method::DELETE, &format!("nodes/{name}"), None).await?;
                print(&client, &answer, &format!("{name} is removed."));
                Ok(())
            }
            Self::Undrain(node) => node.rebalance(Method::DELETE, "drain", None).await,
            Self::Weigh(WeighNodeArgs { node, weight }) => {
                node.rebalance(Method::PUT, "weight", Some(json!({ "weight": weight }))).await
            }
        }
    }
}

impl NodeMoveArgs {
    async fn drain(&self) -> Result<(), OperateError> {
        let Self { name, waiting } = self;
        let (path, drain) = (format!("nodes/{name}"), format!("nodes/{name}/drain"));
        let begun = waiting.client.send(Method::PUT, &drain, None).await?;
        let progress = |it: &NodePlacement| match (it.is_draining, it.is_empty) {
            (false, _) => Err(OperateError::Refused(format!(
                "drain_cancelled: {name} was undrained meanwhile."
            ))),
            (true, is_empty) => Ok((!is_empty).then(|| progress(it))),
        };
        let (answer, is_empty) = waiting.follow(&path, begun, progress).await?;
        let mut text = BEGUN.to_owned();
        if is_empty {
            text = format!(
                "{name} is empty. `roost nodes remove {name}` removes it once it is stopped; `roost nodes undrain {name}` keeps it."
            );
        }
        match read::<NodePlacement>(&answer)?.copies {
            1 => text += "\nThe cluster keeps a single copy of its data.",
            2 => text = format!("{text}\n{TWO_NODES}"),
            _ => {}
        }
        print(&waiting.client, &answer, &text);
        Ok(())
    }

    /// Changes the node, and waits until all shards are in their target placement.
    async fn rebalance(
        &self,
        method: Method,
        what: &str,
        body: Option<Value>,
    ) -> Result<(), OperateError> {
        let (waiting, path) = (&self.waiting, format!("nodes/{}", self.name));
        let begun = waiting.client.send(method, &format!("{path}/{what}"), body).await?;
        let progress = |it: &NodePlacement| Ok((it.shards_to_move > 0).then(|| progress(it)));
        let (answer, is_over) = waiting.follow(&path, begun, progress).await?;
        let NodePlacement { name, weight, replicas, .. } = read(&answer)?;
        let text = format!("{name} has the weight {weight}, and holds {replicas} replicas.");
        print(&waiting.client, &answer, if is_over { &text } else { BEGUN });
        Ok(())
    }
}

impl ExplainShardArgs {
    pub(super) async fn run(self) -> Result<(), OperateError> {
        let Self { shard, client } = self;
        let answer = client.send(Method::GET, &format!("shards/{shard}/placement"), None).await?;
        print(&client, &answer, &explanation(&read(&answer)?));
        Ok(())
    }
}

impl MoveShardArgs {
    pub(super) async fn run(self) -> Result<(), OperateError> {
        let (waiting, path) = (self.waiting, format!("shards/{}/placement", self.shard));
        let method = if self.auto { Method::DELETE } else { Method::PUT };
        let begun =
            waiting.client.send(method, &path, self.name.map(|it| json!({ "node": it }))).await?;
        let progress =
            |it: &ShardPlacement| Ok(it.waits_for.as_ref().map(|it| format!("waiting for {it}")));
        let (answer, _) = waiting.follow(&path, begun, progress).await?;
        print(&waiting.client, &answer, &explanation(&read(&answer)?));
        Ok(())
    }
}

/// Validates a text as a single path segment.
pub fn word(text: &str) -> Result<String, &'static str> {
    let is_plain = text.chars().all(|it| it.is_ascii_alphanumeric() || ".-_".contains(it));
    (is_plain && !text.is_empty())
        .then(|| text.to_owned())
        .ok_or("use letters, digits, dots, hyphens and underscores")
}

fn progress(node: &NodePlacement) -> String {
    let NodePlacement { name, replicas, shards_to_move, .. } = node;
    let blobs = node.blobs.map_or_else(|| "no answer".to_owned(), |it| format!("{it} blobs"));
    let waits = node.waits_for.as_ref().map_or_default(|it| format!("; waiting for {it}"));
    format!("{name}: {replicas} replicas, {blobs}; {shards_to_move} shards to move{waits}")
}

fn explanation(shard: &ShardPlacement) -> String {
    let role = |role| match role {
        ShardRole::Leader => "leader",
        ShardRole::Voter => "voter",
        ShardRole::Learner => "learner",
        ShardRole::None => "-",
    };
    let mut table = TextTable::new(&["node", "zone", "is", "should be", "because"]);
    for it in &shard.nodes {
        table.row(
            [&it.name, &or_dash(&it.zone), role(it.role), role(it.wanted), &it.reason]
                .map(str::to_owned)
                .into(),
        );
    }
    match &shard.waits_for {
        Some(what) => format!("{table}\nThe shard waits for {what}."),
        None => format!("{table}\nThe shard is where it should be."),
    }
}
