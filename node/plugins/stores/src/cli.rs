//! `roost stores`: key-value stores, with import and export.

use std::io::stdout;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use client::operate::moves::word;
use client::operate::options::{ClientOptions, OperateError, hint, print, read};
use client::operate::table::{TextTable, bytes, or_dash};
use http::Method;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::transfer::{ImportOptions, JsonLines, TransferOutput, compare, export, import};

const PATH: &str = "/v2/stores";

/// Shows the key-value stores of a cluster; creates, changes and deletes them.
#[derive(Args, Clone, Debug)]
pub(crate) struct StoresArgs {
    #[command(subcommand)]
    command: StoreVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum StoreVerb {
    /// Lists the stores with their usage.
    #[command(after_help = "Examples:\n  roost stores list\n\n\
        A volatile store counts hits, misses and evictions from the last change of its leaders.")]
    List(ClientOptions),
    /// Creates a store. Its layout and its durability never change.
    #[command(after_help = "Examples:\n  roost stores create jobs\n  \
        roost stores create cache --layout sharded --durability volatile --eviction lfu")]
    Create {
        #[command(flatten)]
        of: StoreNameArgs,
        /// `single`: transactions and scripts span all keys. `sharded`: the hash slots of Redis Cluster, over all shards.
        #[arg(long, default_value = "single", value_parser = ["single", "sharded"])]
        layout: String,
        /// `durable`: writes are synced on a majority. `volatile`: a cache in the leader's memory.
        #[arg(long, default_value = "durable", value_parser = ["durable", "volatile"])]
        durability: String,
        #[command(flatten)]
        budget: Budget,
    },
    /// Changes the memory or the eviction policy of a volatile store.
    #[command(after_help = "Examples:\n  roost stores set cache --memory-mib 2048")]
    #[command(mut_group("Budget", |it| it.required(true)))]
    Set {
        #[command(flatten)]
        of: StoreNameArgs,
        #[command(flatten)]
        budget: Budget,
    },
    /// Deletes a store with all its keys. Cannot be undone.
    #[command(after_help = "Examples:\n  roost stores delete cache")]
    Delete(StoreNameArgs),
    #[command(flatten)]
    Transfer(TransferVerb),
}

#[derive(Clone, Debug, Subcommand)]
enum TransferVerb {
    /// Copies all keys and function libraries of Redis into a store, and compares the two. A repeat continues it.
    #[command(after_help = "Examples:\n  \
        roost stores import dump.rdb --store redis://jobs:SECRET@node-1:6379\n  \
        roost stores import redis://:PASSWORD@old:6379 --store redis://jobs:SECRET@node-1:6379 --replace")]
    Import {
        #[command(flatten)]
        pair: SourceAndStore,
        /// Overwrites the keys and libraries that the store has already.
        #[arg(long)]
        replace: bool,
        /// Goes on without the keys whose type or database the store does not have, and lists them.
        #[arg(long)]
        skip_unsupported: bool,
    },
    /// Lists the keys and function libraries of Redis that are missing or different in a store.
    #[command(after_help = "Examples:\n  \
        roost stores compare dump.rdb --store redis://jobs:SECRET@node-1:6379")]
    Compare(SourceAndStore),
    /// Writes all keys and function libraries of a store into an RDB file, which Redis loads.
    #[command(after_help = "Examples:\n  \
        roost stores export dump.rdb --store redis://jobs:SECRET@node-1:6379")]
    Export {
        /// The file, which must not exist.
        file: PathBuf,
        #[command(flatten)]
        flags: TransferFlags,
    },
}

#[derive(Args, Clone, Debug)]
struct SourceAndStore {
    /// An RDB file, or the URL of a running Redis or Valkey.
    #[arg(env = "SOURCE_URL", hide_env_values = true)]
    source: String,
    #[command(flatten)]
    flags: TransferFlags,
}

#[derive(Args, Clone, Debug)]
struct TransferFlags {
    /// The URL of the store, with a secret from `roost keys create NAME --scope stores:STORE`.
    #[arg(long, value_name = "URL", env = "STORE_URL", hide_env_values = true)]
    store: String,
    /// Prints a line of JSON for each finding, and one for the summary.
    #[arg(long)]
    json: bool,
}

#[derive(Args, Clone, Debug)]
struct StoreNameArgs {
    /// Name of the store: a-z, 0-9 and hyphens.
    #[arg(value_parser = word)]
    store: String,
    #[command(flatten)]
    asking: ClientOptions,
}

#[derive(Args, Clone, Debug)]
struct Budget {
    /// Memory of a volatile store, on all nodes together; a new one has 256 by default.
    #[arg(long, value_name = "MIB")]
    memory_mib: Option<u32>,
    /// Which keys a full volatile store evicts: the least recently used (the default of a new one), the least
    /// frequently used, or those that expire first.
    #[arg(long, value_parser = ["lru", "lfu", "expiry"])]
    eviction: Option<String>,
}

#[derive(Deserialize)]
struct StoreViewBody {
    store: String,
    id: String,
    layout: String,
    durability: String,
    memory_bytes_max: Option<u64>,
    eviction: Option<String>,
    usage: Option<StoreUsageBody>,
}

#[derive(Deserialize)]
struct StoreUsageBody {
    keys: u64,
    memory_bytes: u64,
    hits: u64,
    misses: u64,
    evicted_keys: u64,
}

impl StoresArgs {
    pub(crate) async fn run(self) -> Result<(), OperateError> {
        match self.command {
            StoreVerb::List(asking) => list(&asking).await,
            StoreVerb::Create { of, layout, durability, budget } => {
                let mut body = budget.body();
                body["store"] = of.store.as_str().into();
                (body["layout"], body["durability"]) = (layout.into(), durability.into());
                of.show(&of.asking.request(Method::POST, PATH.to_owned(), Some(body)).await?)
            }
            StoreVerb::Set { of, budget } => {
                of.show(&of.send(Method::PUT, Some(budget.body())).await?)
            }
            StoreVerb::Delete(of) => {
                print(&of.asking, &of.send(Method::DELETE, None).await?, "The store is deleted.");
                Ok(())
            }
            StoreVerb::Transfer(transfer) => {
                transfer.run().map_err(|it| OperateError::Refused(it.to_string()))
            }
        }
    }
}

impl TransferVerb {
    /// Blocks its thread, which has nothing else to do.
    fn run(self) -> Result<(), crate::transfer::TransferError> {
        match self {
            Self::Import { pair, replace, skip_unsupported } => {
                let options =
                    ImportOptions { replaces: replace, skips_unsupported: skip_unsupported };
                import(&pair.source, &pair.flags.store, options, &mut *pair.flags.output())
            }
            Self::Compare(pair) => {
                compare(&pair.source, &pair.flags.store, &mut *pair.flags.output())
            }
            Self::Export { file, flags } => export(&flags.store, &file, &mut *flags.output()),
        }
    }
}

impl TransferFlags {
    fn output(&self) -> Box<dyn TransferOutput> {
        if self.json { Box::new(JsonLines(stdout())) } else { Box::new(stdout()) }
    }
}

impl StoreNameArgs {
    fn show(&self, store: &Value) -> Result<(), OperateError> {
        print(&self.asking, store, &store_table(&[read(store)?]));
        Ok(())
    }

    /// Sends a request to the path of the store.
    async fn send(&self, method: Method, body: Option<Value>) -> Result<Value, OperateError> {
        self.asking.request(method, format!("{PATH}/{}", self.store), body).await
    }
}

impl Budget {
    fn body(&self) -> Value {
        let memory_bytes = self.memory_mib.map(|it| u64::from(it) << 20);
        json!({ "memory_bytes_max": memory_bytes, "eviction": self.eviction })
    }
}

/// Prints the stores of all pages.
async fn list(asking: &ClientOptions) -> Result<(), OperateError> {
    let answer = asking.pages(&format!("{PATH}?limit=50"), None).await?;
    print(asking, &answer, &store_table(&read::<Vec<_>>(&answer["items"])?));
    hint(
        asking,
        &answer["items"],
        "There are no stores. Create one with `roost stores create NAME`.",
    );
    Ok(())
}

fn store_table(stores: &[StoreViewBody]) -> String {
    let mut table = TextTable::new(&[
        "store",
        "layout",
        "durability",
        "keys",
        "memory",
        "budget",
        "hit rate",
        "eviction",
        "evicted",
        "id",
    ]);
    for it in stores {
        let usage =
            |of: fn(&StoreUsageBody) -> String| it.usage.as_ref().map_or("?".to_owned(), of);
        table.row(vec![
            it.store.clone(),
            it.layout.clone(),
            it.durability.clone(),
            usage(|it| it.keys.to_string()),
            usage(|it| bytes(it.memory_bytes)),
            or_dash(&it.memory_bytes_max.map_or_default(bytes)),
            usage(hit_rate),
            or_dash(it.eviction.as_deref().unwrap_or_default()),
            usage(|it| it.evicted_keys.to_string()),
            or_dash(&it.id),
        ]);
    }
    let is_complete = stores.iter().all(|it| it.usage.is_some());
    table.to_string() + if is_complete { "" } else { "?: a shard of the store has no leader.\n" }
}

fn hit_rate(usage: &StoreUsageBody) -> String {
    let per_mille = (usage.hits * 1_000).checked_div(usage.hits + usage.misses);
    per_mille.map_or("-".to_owned(), |it| format!("{}.{} %", it / 10, it % 10))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_without_a_leader_has_no_figures() {
        let store =
            json!([{ "store": "jobs", "id": "", "layout": "single", "durability": "durable" }]);
        let text = store_table(&read::<Vec<_>>(&store).unwrap());
        let row: Vec<_> = text.lines().nth(1).unwrap().split_whitespace().collect();
        assert_eq!(row, ["jobs", "single", "durable", "?", "?", "-", "?", "-", "?", "-"]);
        assert!(text.ends_with("has no leader.\n"), "{text}");
    }
}
