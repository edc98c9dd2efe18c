//! `roost event-consumers list`: the consumers of the event logs, and their lag.

use std::collections::BTreeMap;

use boot::world;
use clap::Subcommand;
use entity::Time;

use super::options::{ClientOptions, OperateError, hint, print};
use super::table::{TextTable, or_dash};
use crate::status::ConsumerStatus;

/// The verbs of `roost event-consumers`.
#[derive(Clone, Debug, Subcommand)]
pub enum ConsumerVerb {
    /// Shows the consumers of events and their lag; with a consumer, its position in each shard.
    #[command(after_help = EXAMPLES)]
    List {
        /// The consumer to look into, such as archive.
        consumer: Option<String>,
        /// The cluster.
        #[command(flatten)]
        client: ClientOptions,
    },
}

const EXAMPLES: &str = "\
Examples:
  roost event-consumers list
  roost event-consumers list archive

A consumer that has fallen behind misses events that are no longer kept: it has to rebuild.";

impl ConsumerVerb {
    /// Requests the status of the consumers, and prints it.
    pub async fn run(self) -> Result<(), OperateError> {
        let Self::List { consumer, client } = self;
        let (answer, consumers) = client.list::<ConsumerStatus>("consumers").await?;
        hint(&client, &answer["items"], "No consumer has stored a position yet.");
        let table = match &consumer {
            None => summary(&consumers, world::now()),
            Some(name) => positions(name, &consumers, world::now()),
        };
        let silent = answer["silent_shards"].as_array().into_iter().flatten();
        let silent = listed(silent.map(ToString::to_string));
        let missing = format!("No answer from shards {silent}: their consumers are missing.");
        let text = if silent.is_empty() { table } else { table + &missing };
        print(&client, &answer, &text);
        Ok(())
    }
}

/// A row for each consumer, all shards together.
pub fn summary(consumers: &[ConsumerStatus], now: Time) -> String {
    let mut by_name: BTreeMap<&str, Vec<&ConsumerStatus>> = BTreeMap::new();
    for it in consumers {
        by_name.entry(&it.name).or_default().push(it);
    }
    let mut table = TextTable::new(&["consumer", "lag", "oldest", "shards", "fallen behind in"]);
    for (name, shards) in by_name {
        let lag: u64 = shards.iter().map(|it| it.lag).sum();
        let oldest = shards.iter().filter_map(|it| it.oldest_at).min();
        let behind = shards.iter().filter(|it| it.is_behind).map(|it| it.shard.to_string());
        table.row(vec![
            name.to_owned(),
            lag.to_string(),
            age(oldest, now),
            shards.len().to_string(),
            or_dash(&listed(behind)),
        ]);
    }
    table.to_string()
}

/// A row for each shard in which a consumer has a position.
pub fn positions(name: &str, consumers: &[ConsumerStatus], now: Time) -> String {
    let mut table = TextTable::new(&["shard", "position", "lag", "oldest", "is"]);
    for it in consumers.iter().filter(|it| it.name == name) {
        let is = if it.is_behind { "FALLEN BEHIND" } else { "consuming" };
        let numbers = [u64::from(it.shard), it.position, it.lag].map(|it| it.to_string());
        table.row([&numbers[..], &[age(it.oldest_at, now), is.to_owned()]].concat());
    }
    table.to_string()
}

fn age(oldest: Option<Time>, now: Time) -> String {
    oldest.map_or("-".to_owned(), |it| format!("{} s", now.since(it).as_secs()))
}

fn listed(all: impl Iterator<Item = String>) -> String {
    all.collect::<Vec<_>>().join(", ")
}
