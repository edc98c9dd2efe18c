//! `roost shards list`: the shards of a cluster, and their replicas.

use std::io::{self, Write};

use clap::Args;
use cluster::slots::META;

use super::asking::{Asking, OperateError};
use super::table::{Table, or_dash, yes};
use crate::status::{CopyStatus, ShardStatus};

/// Shows the status of the shards of a cluster: leader, replicas, lag.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct Shards {
    #[command(flatten)]
    asking: Asking,
}

const EXAMPLES: &str = "\
Examples:
  roost shards list
  roost shards list --to http://10.0.0.1:8080 --token-file laptop.key --json

Replicas are shown as node:applied, the applied log index, and as node:- if the node does not
respond. A lower index than that of the others is replication lag. The index is that of the shard's
Raft group, so it changes with a migration, which is shown as group->group.";

impl Shards {
    /// Requests the status of the shards, and prints it.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        let (answer, shards) = self.asking.list("shards").await?;
        let text = if self.asking.json { format!("{answer}\n") } else { table(&shards) };
        // A closed output is no failure.
        io::stdout().write_all(text.as_bytes()).ok();
        Ok(())
    }
}

/// The shards and their replicas, for people.
pub(super) fn table(shards: &[ShardStatus]) -> String {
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
    let mut table = Table::new(&head);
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
