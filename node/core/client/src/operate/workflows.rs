//! `roost workflows`: lists, shows, signals, cancels and resumes the runs of workflows.

use clap::{Args, Subcommand};
use reqwest::Method;
use serde_json::{Value, json};

use super::entities::{ListArgs, cell, change, items, parse_input, segment};
use super::options::{ClientOptions, OperateError, print};
use super::table::{TextTable, escaped};

const STATUSES: [&str; 7] =
    ["unstarted", "running", "compensating", "parked", "completed", "failed", "cancelled"];

/// The verbs of `roost workflows`.
#[derive(Clone, Debug, Subcommand)]
pub enum WorkflowVerb {
    /// Lists the runs of one workflow, or of all.
    #[command(
        after_help = "Examples:\n  roost workflows list\n  roost workflows list checkout --status parked"
    )]
    List(ListRunsArgs),
    /// Shows a run, with its steps and signals on a timeline.
    #[command(after_help = "Examples:\n  roost workflows show checkout 17")]
    Show(RunArgs),
    /// Sends a signal to a run.
    #[command(
        after_help = "Examples:\n  roost workflows signal checkout 17 Paid '{\"cents\":900}'"
    )]
    Signal(SignalRunArgs),
    /// Cancels a run: its open steps are cancelled, and its compensations run.
    #[command(after_help = "Examples:\n  roost workflows cancel checkout 17")]
    Cancel(CancelRunArgs),
    /// Makes a parked run try again at once.
    #[command(after_help = "Examples:\n  roost workflows resume checkout 17")]
    Resume(RunArgs),
}

/// Which runs to list.
#[derive(Args, Clone, Debug)]
#[command(mut_arg("cursor", |it| it.requires("name")))]
pub struct ListRunsArgs {
    /// The name of a workflow. Without it, lists the runs of all.
    name: Option<String>,
    /// Lists only the runs with this status.
    #[arg(long, value_name = "CHOICE", value_parser = STATUSES)]
    status: Option<String>,
    #[command(flatten)]
    list: ListArgs,
}

/// A run.
#[derive(Args, Clone, Debug)]
pub struct RunArgs {
    /// The name of the workflow.
    name: String,
    /// The key of the run.
    key: String,
    #[command(flatten)]
    client: ClientOptions,
}

/// A signal for a run.
#[derive(Args, Clone, Debug)]
pub struct SignalRunArgs {
    #[command(flatten)]
    run: RunArgs,
    /// The name of the signal's type.
    signal: String,
    /// The signal. One without fields needs none.
    #[arg(value_name = "JSON", allow_negative_numbers = true)]
    input: Option<String>,
    /// A repeat with the same key has no second effect [default: a new one]
    #[arg(long, value_name = "TEXT")]
    idempotency_key: Option<String>,
}

/// The run to cancel.
#[derive(Args, Clone, Debug)]
pub struct CancelRunArgs {
    #[command(flatten)]
    run: RunArgs,
    /// Ends it at once, without its compensations. That also ends a parked run.
    #[arg(long)]
    force: bool,
}

impl WorkflowVerb {
    /// Runs the command. A refusal by the run is an error too.
    pub async fn run(self) -> Result<(), OperateError> {
        let (reply, run) = match self {
            Self::List(list) => return list.run().await,
            Self::Show(run) => return run.show().await,
            Self::Signal(SignalRunArgs { run, signal, input, idempotency_key }) => {
                let input = parse_input(input.as_deref())?;
                let body = json!({ "key": run.key, "signal": signal, "input": input });
                (change(&run.client, &path(&run.name, "signal"), body, idempotency_key).await?, run)
            }
            Self::Cancel(CancelRunArgs { run, force }) => {
                (run.post("cancel", json!({ "key": run.key, "is_forced": force })).await?, run)
            }
            Self::Resume(run) => (run.post("resume", json!({ "key": run.key })).await?, run),
        };
        print(&run.client, &reply, "Done.");
        Ok(())
    }
}

impl ListRunsArgs {
    async fn run(self) -> Result<(), OperateError> {
        let names: Vec<String> = if let Some(name) = self.name {
            vec![name]
        } else {
            let (all, _) = self.list.client.list::<Value>("workflows").await?;
            items(&all["items"]).iter().map(|it| cell(&it["name"])).collect()
        };
        let (mut runs, mut unfinished) = (Vec::new(), Vec::new());
        for name in &names {
            let body = json!({ "status": self.status });
            let page = self.list.read(&path(name, "list"), body).await?;
            for run in items(&page["items"]) {
                let mut run = run.clone();
                run["workflow"] = json!(name);
                runs.push(run);
            }
            unfinished.extend(page["next"].as_str().map(|it| (name, it.to_owned())));
        }
        let empty =
            if names.is_empty() { "The program has no workflows." } else { "No run matches." };
        let next = unfinished.first().map(|it| &it.1);
        let list = json!({ "items": runs, "next": next, "unfinished": unfinished });
        let columns = ["workflow", "key", "status", "started_at", "ended_at", "parked_reason"];
        self.list.print(&list, &columns, empty);
        for (name, next) in &unfinished {
            self.list.print_cursor(&format!("runs of {name}"), next);
        }
        Ok(())
    }
}

impl RunArgs {
    async fn post(&self, action: &str, body: Value) -> Result<Value, OperateError> {
        self.client.send(Method::POST, &path(&self.name, action), Some(body)).await
    }

    /// Prints the run as of the last page of its timeline, with the entries of all pages.
    async fn show(&self) -> Result<(), OperateError> {
        let (mut entries, mut cursor) = (Vec::new(), Value::Null);
        loop {
            let mut view = self.post("show", json!({ "key": self.key, "cursor": cursor })).await?;
            entries.extend_from_slice(items(&view["timeline"]["items"]));
            cursor = view["timeline"]["next"].clone();
            if cursor.is_null() {
                view["timeline"]["items"] = Value::Array(entries);
                print(&self.client, &view, &overview(&view));
                return Ok(());
            }
        }
    }
}

fn path(name: &str, action: &str) -> String {
    format!("workflows/{}/{action}", segment(name))
}

fn overview(view: &Value) -> String {
    let fields = "status started_at ended_at parked_at parked_reason error input progress result";
    let set = fields.split(' ').filter(|it| !view[*it].is_null());
    let lines: Vec<_> = set.map(|it| format!("{it:<14} {}", escaped(&cell(&view[it])))).collect();
    let columns = ["step", "started_at", "ended_at", "state", "label", "attempts", "error"];
    let timeline = TextTable::of_items(items(&view["timeline"]["items"]), &columns);
    format!("{}\n\n{timeline}", lines.join("\n"))
}
