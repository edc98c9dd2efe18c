//! `roost shards split`, `shards hot` and `regions`: the size of shards, their load, and where they are led.

use axum::http::Method;
use clap::{Args, Subcommand};
use serde_json::json;

use super::asking::{Asking, OperateError};
use super::moves::word;
use super::progress::{Waiting, print, read};
use super::table::{Table, bytes, or_dash};
use crate::placement::{LeaderRegion, ShardLoads, SplitProgress};

/// The commands.
#[derive(Clone, Debug, Subcommand)]
pub enum Splits {
    /// Shows the load of each shard, and its hottest entities.
    #[command(after_help = "Examples:\n  roost shards hot\n  roost shards hot --json")]
    Hot(Hot),
    /// Shows or chooses the region in which shards are led.
    #[command(
        after_help = "Examples:\n  roost regions show\n  roost regions prefer eu\n  roost regions clear"
    )]
    Region(Region),
    /// Gives half of a shard to a new one while it serves.
    #[command(
        after_help = "Examples:\n  roost shards split 3\n  roost shards split 3 --no-wait --json"
    )]
    Split(Split),
}

/// Where to ask for the load.
#[derive(Args, Clone, Debug)]
pub struct Hot {
    #[command(flatten)]
    asking: Asking,
}

/// A region for the leaders.
#[derive(Args, Clone, Debug)]
pub struct Region {
    /// What the zones of its nodes begin with, before the slash.
    #[arg(value_name = "REGION")]
    name: Option<String>,
    /// Prefers no region.
    #[arg(long, conflicts_with = "name")]
    any: bool,
    #[command(flatten)]
    asking: Asking,
}

/// A shard to split.
#[derive(Args, Clone, Debug)]
pub struct Split {
    /// Number of the shard.
    #[arg(value_parser = word)]
    shard: String,
    #[command(flatten)]
    waiting: Waiting,
}

impl Splits {
    /// Does what the command says.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(self) -> Result<(), OperateError> {
        match self {
            Self::Hot(Hot { asking }) => {
                let answer = asking.send(Method::GET, "hot", None).await?;
                print(&asking, &answer, &loads(read(&answer)?));
            }
            Self::Region(Region { name, any, asking }) => {
                let body = (any || name.is_some()).then(|| json!({ "region": name }));
                let method = if body.is_some() { Method::PUT } else { Method::GET };
                let answer = asking.send(method, "region", body).await?;
                let region = read::<LeaderRegion>(&answer)?.region;
                let text = format!(
                    "Shards are to be led in {}.",
                    region.as_deref().unwrap_or("any region")
                );
                print(&asking, &answer, &text);
            }
            Self::Split(Split { shard, waiting }) => {
                let path = format!("shards/{shard}/split");
                let begun = waiting.asking.send(Method::POST, &path, None).await?;
                let child = read::<SplitProgress>(&begun)?.new_shard;
                let progress = |it: &SplitProgress| {
                    let is_over = it.new_shard > child || it.new_shard == child && !it.is_running;
                    Ok((!is_over)
                        .then(|| format!("shard {shard}: {} copied", bytes(it.copied_bytes))))
                };
                let (answer, is_over) = waiting.follow(&path, begun, progress).await?;
                let verb = if is_over { "has" } else { "is getting" };
                let text =
                    format!("Shard {} {verb} half of shard {shard}.", child.unwrap_or_default());
                print(&waiting.asking, &answer, &text);
            }
        }
        Ok(())
    }
}

fn loads(loads: ShardLoads) -> String {
    let mut table = Table::new(&["shard", "leader", "per second", "hottest entities"]);
    for it in loads.shards {
        let hot =
            it.hot.iter().map(|it| format!("{} ({})", it.entity.escape_debug(), it.per_second));
        let hot = or_dash(&hot.collect::<Vec<_>>().join(", "));
        table.row(vec![it.shard.to_string(), it.leader, it.per_second.to_string(), hot]);
    }
    for shard in loads.silent_shards {
        table.row(vec![shard.to_string(), or_dash(""), or_dash(""), "no answer".to_owned()]);
    }
    let is_shown = [true, !loads.costs.is_empty(), !loads.waits.is_empty()];
    let mut costs = Table::new(&["cost of", "name", "ms per second"]);
    for it in loads.costs {
        let (of, name) =
            (format!("{:?}", it.of).to_lowercase(), it.name.escape_debug().to_string());
        costs.row(vec![of, name, it.ms_per_second.to_string()]);
    }
    let mut waits = Table::new(&["class", "longest wait"]);
    for it in loads.waits {
        waits.row(vec![it.class, format!("{} ms", it.max_ms)]);
    }
    let shown = [table, costs, waits].into_iter().zip(is_shown).filter(|it| it.1);
    shown.map(|it| it.0.to_string()).collect::<Vec<_>>().join("\n")
}
