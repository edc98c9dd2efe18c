//! `roost search`: the state of the search index, and its rebuild.

use std::time::Duration;

use axum::http::Method;
use clap::{Args, Subcommand};
use serde::Deserialize;
use tokio::time::sleep;

use super::options::{ClientOptions, OperateError, print, read};
use super::table::{TextTable, or_dash};

/// Poll interval for a rebuild. Nodes have begun theirs after the first one.
const POLL_PERIOD: Duration = Duration::from_secs(2);

/// Shows how far the search index of each node is; rebuilds it.
#[derive(Args, Clone, Debug)]
pub struct SearchIndexArgs {
    #[command(subcommand)]
    command: SearchVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum SearchVerb {
    /// Shows how far the index of each node is.
    #[command(after_help = "Examples:\n  roost search status")]
    Status(ClientOptions),
    /// Indexes all rows again, and returns when that is done. Search answers meanwhile; it goes on after Ctrl-C.
    #[command(after_help = "Examples:\n  roost search rebuild")]
    Rebuild(ClientOptions),
}

#[derive(Deserialize)]
struct SearchNodeBody {
    name: String,
    index: Option<SearchIndexBody>,
}

#[derive(Deserialize)]
struct SearchIndexBody {
    shards: Vec<SearchShardBody>,
    error: Option<String>,
}

#[derive(Deserialize)]
struct SearchShardBody {
    state: String,
    lag_ms: u64,
    rebuilt_percent: Option<u8>,
}

impl SearchIndexArgs {
    /// Starts a rebuild if requested, and prints the status.
    pub async fn run(self) -> Result<(), OperateError> {
        let is_rebuilding = matches!(self.command, SearchVerb::Rebuild(_));
        let (SearchVerb::Status(client) | SearchVerb::Rebuild(client)) = self.command;
        if is_rebuilding {
            client.send(Method::POST, "search/rebuild", None).await?;
            sleep(POLL_PERIOD).await;
        }
        let (answer, nodes) = loop {
            let answer = client.send(Method::GET, "search", None).await?;
            let nodes: Vec<SearchNodeBody> = read(&answer["nodes"])?;
            let mut shards = nodes.iter().flat_map(|it| &it.index).flat_map(|it| &it.shards);
            if !is_rebuilding || shards.all(|it| it.rebuilt_percent.is_none()) {
                break (answer, nodes);
            }
            eprint!("{}", table(&nodes));
            sleep(POLL_PERIOD).await;
        };
        let engine = answer["engine"].as_str().unwrap_or_default();
        print(&client, &answer, &format!("Engine: {engine}\n{}", table(&nodes)));
        Ok(())
    }
}

fn table(nodes: &[SearchNodeBody]) -> String {
    let mut table = TextTable::new(&["node", "shards", "current", "lag", "rebuilt", "error"]);
    for SearchNodeBody { name, index } in nodes {
        let shards = index.as_ref().map_or(&[][..], |it| &it.shards);
        let percents: Vec<_> =
            shards.iter().filter_map(|it| it.rebuilt_percent).map(usize::from).collect();
        let done = percents.iter().sum::<usize>() + 100 * (shards.len() - percents.len());
        table.row(vec![
            name.clone(),
            shards.len().to_string(),
            shards.iter().filter(|it| it.state == "current").count().to_string(),
            format!("{} ms", shards.iter().map(|it| it.lag_ms).max().unwrap_or(0)),
            if percents.is_empty() { "-".to_owned() } else { format!("{} %", done / shards.len()) },
            index.as_ref().map_or("no answer".to_owned(), |it| {
                or_dash(it.error.as_deref().unwrap_or_default())
            }),
        ]);
    }
    table.to_string()
}
