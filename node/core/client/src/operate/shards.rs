//! `roost shards`: the shards of a cluster, and their replicas.

use clap::Subcommand;

use super::moves::{ExplainShardArgs, MoveShardArgs};
use super::options::{ClientOptions, OperateError, print};
use super::splits::{SplitShardArgs, show_hot};
use super::status::shard_table;

/// The verbs of `roost shards`.
#[derive(Clone, Debug, Subcommand)]
pub enum ShardVerb {
    /// Lists the shards with their leaders, replicas and lag.
    #[command(after_help = EXAMPLES)]
    List(ClientOptions),
    /// Shows the load of each shard, and its hottest entities.
    #[command(after_help = "Examples:\n  roost shards hot\n  roost shards hot --json")]
    Hot(ClientOptions),
    /// Explains why a shard is where it is, and what it waits for.
    #[command(
        after_help = "Examples:\n  roost shards explain 3\n  roost shards explain meta --json"
    )]
    Explain(ExplainShardArgs),
    /// Has a node hold and lead a shard.
    #[command(after_help = "Examples:\n  roost shards move 3 b\n  roost shards move 3 --auto")]
    Move(MoveShardArgs),
    /// Gives half of a shard to a new one while it serves.
    #[command(
        after_help = "Examples:\n  roost shards split 3\n  roost shards split 3 --no-wait --json"
    )]
    Split(SplitShardArgs),
}

const EXAMPLES: &str = "\
Examples:
  roost shards list
  roost shards list --to http://10.0.0.1:8080 --token-file laptop.key --json

Replicas are shown as node:applied, the applied log index, and as node:- if the node does not
respond. A lower index than that of the others is replication lag. The index is that of the shard's
Raft group, so it changes with a migration, which is shown as group->group.";

impl ShardVerb {
    pub async fn run(self) -> Result<(), OperateError> {
        match self {
            Self::List(client) => list(&client).await,
            Self::Hot(client) => show_hot(&client).await,
            Self::Explain(shard) => shard.run().await,
            Self::Move(shard) => shard.run().await,
            Self::Split(shard) => shard.run().await,
        }
    }
}

async fn list(client: &ClientOptions) -> Result<(), OperateError> {
    let (answer, shards) = client.list("shards").await?;
    print(client, &answer, &shard_table(&shards));
    Ok(())
}
