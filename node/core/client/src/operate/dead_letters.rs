//! Dead letters and quarantined entities. Each shard keeps its own, and these commands read those of all.

use clap::{Args, Subcommand};
use reqwest::Method;
use serde_json::{Value, json};

use super::entities::{ListArgs, cell, items, segment};
use super::options::{ClientOptions, OperateError, hint, print, print_hint};
use super::pages::{PageRequest, read_pages};
use super::table::TextTable;
use crate::transport::ApiError;

/// The verbs of `roost dead-letters` that concern all shards.
#[derive(Clone, Debug, Subcommand)]
pub enum DeadLetterVerb {
    /// Lists messages that were not handled, oldest first.
    #[command(after_help = "Examples:\n  roost dead-letters list\n  roost dead-letters list 3")]
    List(ListDeadLettersArgs),
    /// Sends a dead letter again, or all that are for one entity.
    #[command(
        after_help = "Examples:\n  roost dead-letters retry 3 0000000000000g000000000001\n  \
        roost dead-letters retry --entity shop.order 17"
    )]
    Retry(RetryDeadLettersArgs),
}

/// Which dead letters to list.
#[derive(Args, Clone, Debug)]
#[command(mut_arg("cursor", |it| it.requires("shard")))]
pub struct ListDeadLettersArgs {
    /// The number of a shard. Without it, lists those of all.
    shard: Option<u32>,
    #[command(flatten)]
    list: ListArgs,
}

/// Which dead letters to send again.
#[derive(Args, Clone, Debug)]
pub struct RetryDeadLettersArgs {
    /// The shard that keeps the dead letter.
    #[arg(required_unless_present = "entity", requires = "id")]
    shard: Option<u32>,
    /// The id of the dead letter.
    id: Option<String>,
    /// Sends all dead letters for this entity again, oldest first.
    #[arg(long, num_args = 2, action = clap::ArgAction::Set, value_names = ["KIND", "KEY"], conflicts_with = "shard")]
    entity: Vec<String>,
    #[command(flatten)]
    client: ClientOptions,
}

/// Which quarantined entities to list.
#[derive(Args, Clone, Debug)]
pub struct ListQuarantinedArgs {
    /// The number of a shard. Without it, lists those of all.
    shard: Option<u32>,
    #[command(flatten)]
    client: ClientOptions,
}

impl DeadLetterVerb {
    /// Runs the command.
    pub async fn run(self) -> Result<(), OperateError> {
        match self {
            Self::List(list) => list.run().await,
            Self::Retry(retry) => retry.run().await,
        }
    }
}

impl ListDeadLettersArgs {
    async fn run(self) -> Result<(), OperateError> {
        let ListArgs { limit, cursor, client } = &self.list;
        let list = ShardList {
            name: "dead-letters",
            limit: Some(*limit as usize),
            cursor: cursor.as_deref(),
        };
        let mut all = list.read(client, self.shard, |_| true).await?;
        all.items.sort_by_key(|it| cell(&it["id"]));
        let columns = ["shard", "id", "created_at", "from", "to", "command", "code"];
        let empty = "There are no dead letters. `roost queues list` counts those of jobs.";
        self.list.print(&all.json(), &columns, empty);
        for (shard, next) in &all.unfinished {
            self.list.print_cursor(&format!("in shard {shard}"), next);
        }
        all.check_complete()
    }
}

impl RetryDeadLettersArgs {
    async fn run(self) -> Result<(), OperateError> {
        if let (Some(shard), Some(id)) = (self.shard, &self.id) {
            let reply = self.redrive(&shard.to_string(), id).await?;
            print(&self.client, &reply, "Done.");
            return Ok(());
        }
        // A dead letter stays in its shard when a split moves its receiver.
        let receiver = self.entity.join(" ");
        let list = ShardList { name: "dead-letters", limit: None, cursor: None };
        let mut all = list.read(&self.client, None, |it| it["to"] == receiver.as_str()).await?;
        // A silent shard may have older ones, which have to go first.
        all.check_complete()?;
        if all.items.is_empty() {
            let why = format!("dead_letter_unknown: there is no dead letter for {receiver:?}");
            return Err(OperateError::Refused(why));
        }
        all.items.sort_by_key(|it| cell(&it["id"]));
        for letter in &all.items {
            self.redrive(&cell(&letter["shard"]), &cell(&letter["id"])).await?;
        }
        let count = all.items.len();
        print(&self.client, &json!({ "count": count }), &format!("Sent again: {count}."));
        Ok(())
    }

    async fn redrive(&self, shard: &str, id: &str) -> Result<Value, OperateError> {
        let path = format!("shards/{shard}/dead-letters/{}/redrive", segment(id));
        self.client.send(Method::POST, &path, Some(json!({}))).await
    }
}

impl ListQuarantinedArgs {
    pub(super) async fn run(self) -> Result<(), OperateError> {
        let list = ShardList { name: "quarantined", limit: None, cursor: None };
        let all = list.read(&self.client, self.shard, |_| true).await?;
        let table = TextTable::of_items(&all.items, &["shard", "kind", "key", "since", "panic"]);
        let json = all.json();
        print(&self.client, &json, &table.to_string());
        hint(&self.client, &json["items"], "There are no quarantined entities.");
        all.check_complete()
    }
}

/// A list that each shard has.
struct ShardList<'a> {
    name: &'a str,
    /// Most items of each shard.
    limit: Option<usize>,
    cursor: Option<&'a str>,
}

/// The items of some shards, each with the field `shard`.
#[derive(Default)]
struct ShardItems {
    items: Vec<Value>,
    /// The shards that may have more, with their cursors.
    unfinished: Vec<(u32, String)>,
    silent_shards: Vec<u32>,
}

impl ShardList<'_> {
    /// Reads the wanted items of one shard, or of all. A shard that is down does not hide the others.
    async fn read(
        &self,
        client: &ClientOptions,
        only: Option<u32>,
        is_wanted: impl Fn(&Value) -> bool,
    ) -> Result<ShardItems, OperateError> {
        let shards = if let Some(shard) = only {
            vec![shard]
        } else {
            let (_, all) = client.list::<ShardNumber>("shards").await?;
            all.into_iter().map(|it| it.shard).collect()
        };
        let mut all = ShardItems::default();
        for shard in shards {
            let path = format!("/v2/operator/shards/{shard}/{}", self.name);
            let get = async |mut page: PageRequest| {
                if page.cursor.is_null() {
                    page.cursor = json!(self.cursor);
                }
                client.request(Method::GET, page.path(&path), None).await
            };
            let page = match read_pages(self.limit, get).await {
                Err(error @ OperateError::Api(ApiError::Unavailable { .. })) if only.is_none() => {
                    print_hint(&format!("Shard {shard}: {error}"));
                    all.silent_shards.push(shard);
                    continue;
                }
                page => page?,
            };
            for item in items(&page["items"]).iter().filter(|it| is_wanted(it)) {
                let mut item = item.clone();
                item["shard"] = json!(shard);
                all.items.push(item);
            }
            all.unfinished.extend(page["next"].as_str().map(|it| (shard, it.to_owned())));
        }
        Ok(all)
    }
}

#[derive(serde::Deserialize)]
struct ShardNumber {
    shard: u32,
}

impl ShardItems {
    fn json(&self) -> Value {
        json!({ "items": self.items, "next": self.unfinished.first().map(|it| &it.1) })
    }

    fn check_complete(&self) -> Result<(), OperateError> {
        let silent = &self.silent_shards;
        if silent.is_empty() {
            return Ok(());
        }
        Err(OperateError::Refused(format!("not_ready: the shards {silent:?} have not answered")))
    }
}
