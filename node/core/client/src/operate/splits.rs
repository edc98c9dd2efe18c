//! `roost shards split`, `shards hot` and `regions`: the size of shards, their load, and where they are led.

use axum::http::Method;
use clap::{Args, Subcommand};
use serde_json::json;

use super::moves::word;
use super::options::{ClientOptions, OperateError, WaitArgs, print, read};
use super::table::{TextTable, bytes, or_dash};
use crate::status::{LeaderRegion, ShardLoads, SplitProgress};

/// The verbs of `roost regions`.
#[derive(Clone, Debug, Subcommand)]
pub enum RegionVerb {
    /// Shows the preferred region.
    #[command(after_help = "Examples:\n  roost regions show")]
    Show(ClientOptions),
    /// Moves the leaders to a region.
    #[command(after_help = "Examples:\n  roost regions prefer eu")]
    Prefer {
        /// What the zones of its nodes begin with, before the slash.
        region: String,
        /// The cluster.
        #[command(flatten)]
        client: ClientOptions,
    },
    /// Prefers no region.
    #[command(after_help = "Examples:\n  roost regions clear")]
    Clear(ClientOptions),
}

/// A shard to split.
#[derive(Args, Clone, Debug)]
pub struct SplitShardArgs {
    /// Number of the shard.
    #[arg(value_parser = word)]
    shard: String,
    #[command(flatten)]
    waiting: WaitArgs,
}

impl RegionVerb {
    pub async fn run(self) -> Result<(), OperateError> {
        let (client, method, body) = match self {
            Self::Show(client) => (client, Method::GET, None),
            Self::Prefer { region, client } => {
                (client, Method::PUT, Some(json!({ "region": region })))
            }
            Self::Clear(client) => (client, Method::PUT, Some(json!({ "region": null }))),
        };
        let answer = client.send(method, "region", body).await?;
        let region = read::<LeaderRegion>(&answer)?.region;
        let region = region.as_deref().unwrap_or("any region");
        print(&client, &answer, &format!("Shards are to be led in {region}."));
        Ok(())
    }
}

impl SplitShardArgs {
    pub(super) async fn run(self) -> Result<(), OperateError> {
        let Self { shard, waiting } = self;
        let path = format!("shards/{shard}/split");
        let begun = waiting.client.send(Method::POST, &path, None).await?;
        let child = read::<SplitProgress>(&begun)?.new_shard;
        let progress = |it: &SplitProgress| {
            let is_over = it.new_shard > child || it.new_shard == child && !it.is_running;
            Ok((!is_over).then(|| format!("shard {shard}: {} copied", bytes(it.copied_bytes))))
        };
        let (answer, is_over) = waiting.follow(&path, begun, progress).await?;
        let verb = if is_over { "has" } else { "is getting" };
        let text = format!("Shard {} {verb} half of shard {shard}.", child.unwrap_or_default());
        print(&waiting.client, &answer, &text);
        Ok(())
    }
}

pub(super) async fn show_hot(client: &ClientOptions) -> Result<(), OperateError> {
    let answer = client.send(Method::GET, "hot", None).await?;
    print(client, &answer, &loads(read(&answer)?));
    Ok(())
}

fn loads(loads: ShardLoads) -> String {
    let mut table = TextTable::new(&["shard", "leader", "per second", "hottest entities"]);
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
    let mut costs = TextTable::new(&["cost of", "name", "ms per second"]);
    for it in loads.costs {
        let (of, name) =
            (format!("{:?}", it.of).to_lowercase(), it.name.escape_debug().to_string());
        costs.row(vec![of, name, it.ms_per_second.to_string()]);
    }
    let mut waits = TextTable::new(&["class", "longest wait"]);
    for it in loads.waits {
        waits.row(vec![it.class, format!("{} ms", it.max_ms)]);
    }
    let shown = [table, costs, waits].into_iter().zip(is_shown).filter(|it| it.1);
    shown.map(|it| it.0.to_string()).collect::<Vec<_>>().join("\n")
}
