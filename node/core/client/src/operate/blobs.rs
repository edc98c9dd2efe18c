//! `roost blobs`: the copies of blobs, and their move to another store.

use axum::http::Method;
use clap::{Args, Subcommand};
use runtime::report::BlobReport;
use serde::Deserialize;
use serde_json::json;

use super::options::{ClientOptions, OperateError, WaitArgs, print, read};
use super::table::{TextTable, bytes, yes};

const PATH: &str = "blob-store/location";

/// Shows where the blobs of files and objects are kept, and which have too few copies; moves them.
#[derive(Args, Clone, Debug)]
pub struct BlobsArgs {
    #[command(subcommand)]
    command: BlobVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum BlobVerb {
    /// Shows the copies of blobs on the nodes.
    #[command(after_help = "Examples:\n  roost blobs status\n  roost blobs status --json")]
    Status(ClientOptions),
    /// Moves all blobs to another store while the cluster serves, and returns when they are there.
    #[command(
        after_help = "Examples:\n  roost blobs move place\n  roost blobs move nodes --no-wait"
    )]
    Move {
        /// `nodes`: the disks of the nodes. `place`: the folder or S3 bucket of that setting, which all nodes need.
        #[arg(value_parser = ["nodes", "place"])]
        location: String,
        #[command(flatten)]
        waiting: WaitArgs,
    },
}

#[derive(Deserialize)]
struct BlobStatusBody {
    location: String,
    is_moving: bool,
    waits_for: Option<String>,
    nodes: Vec<BlobNodeBody>,
}

#[derive(Deserialize)]
struct BlobNodeBody {
    name: String,
    report: Option<BlobReport>,
}

impl BlobsArgs {
    pub async fn run(self) -> Result<(), OperateError> {
        let (answer, client) = match self.command {
            BlobVerb::Status(client) => (client.send(Method::GET, PATH, None).await?, client),
            BlobVerb::Move { location, waiting } => {
                let begun = waiting.client.put(PATH, json!({ "location": location })).await?;
                let progress = |it: &BlobStatusBody| {
                    let cancelled = || {
                        OperateError::Refused(
                            "blob_move_cancelled: the blobs move back.".to_owned(),
                        )
                    };
                    (it.location == location).then(|| it.progress()).ok_or_else(cancelled)
                };
                (waiting.follow(PATH, begun, progress).await?.0, waiting.client)
            }
        };
        print(&client, &answer, &read::<BlobStatusBody>(&answer)?.text());
        Ok(())
    }
}

impl BlobStatusBody {
    fn reports(&self) -> impl Iterator<Item = &BlobReport> {
        self.nodes.iter().flat_map(|it| &it.report)
    }

    fn progress(&self) -> Option<String> {
        let moved: u64 = self.reports().map(|it| it.moved).sum();
        let waits = self.waits_for.as_ref().map_or_default(|it| format!("; waiting for {it}"));
        self.is_moving.then(|| format!("Blobs are moving: {moved} so far{waits}."))
    }

    fn text(&self) -> String {
        let mut table =
            TextTable::new(&["node", "copies", "size", "under-replicated", "damaged", "checked"]);
        for BlobNodeBody { name, report } in &self.nodes {
            let cells =
                report.as_ref().map(|it| &it.copies).map_or(["-"; 5].map(str::to_owned), |it| {
                    [
                        it.count.to_string(),
                        bytes(it.bytes),
                        it.under_replicated.to_string(),
                        it.damaged.to_string(),
                        yes(it.is_checked),
                    ]
                });
            table.row([name.clone()].into_iter().chain(cells).collect());
        }
        let location =
            if self.location == "nodes" { "on the disks of the nodes" } else { "at `place`" };
        let mut lines = vec![table.to_string(), format!("New blobs are kept {location}.")];
        lines.extend(self.progress());
        lines.extend(
            self.reports()
                .flat_map(|it| &it.copies.examples)
                .map(|it| format!("too few copies: {it}")),
        );
        let failures = self
            .nodes
            .iter()
            .filter_map(|it| Some((&it.name, it.report.as_ref()?.copies.failure.as_ref()?)));
        lines.extend(failures.map(|(node, why)| format!("repair on {node} is incomplete: {why}")));
        lines.join("\n")
    }
}
