//! `roost alert-rules`, `alert-receivers` and `silences`. No service declares their routes, so no verb can be derived.

use std::io;

use axum::http::Method;
use clap::{Args, Subcommand};
use futures::future::LocalBoxFuture;
use serde_json::{Value, json};

use super::moves::word;
use super::options::{ClientOptions, OperateError, hint, print, read, read_input};
use super::sql::cell;
use super::table::TextTable;

/// Manages alerting rules.
#[derive(Args, Clone, Debug)]
pub struct AlertRules {
    #[command(subcommand)]
    verb: RuleVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum RuleVerb {
    /// Lists the rules.
    #[command(after_help = "Examples:\n  roost alert-rules list")]
    List(ClientOptions),
    /// Creates or replaces a rule.
    #[command(after_help = "Examples:\n  roost alert-rules set DiskLow --input rule.json")]
    Set(AlertDefinitionArgs),
    /// Deletes a rule.
    #[command(after_help = "Examples:\n  roost alert-rules delete DiskLow")]
    Delete(AlertNameArgs),
}

/// Manages and tests the receivers of alerts.
#[derive(Args, Clone, Debug)]
pub struct AlertReceivers {
    #[command(subcommand)]
    verb: ReceiverVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum ReceiverVerb {
    /// Lists the receivers.
    #[command(after_help = "Examples:\n  roost alert-receivers list")]
    List(ClientOptions),
    /// Creates or replaces a receiver.
    #[command(after_help = "Examples:\n  roost alert-receivers set pager --input receiver.json")]
    Set(AlertDefinitionArgs),
    /// Deletes a receiver.
    #[command(after_help = "Examples:\n  roost alert-receivers delete pager")]
    Delete(AlertNameArgs),
    /// Sends a test notification to a receiver.
    #[command(after_help = "Examples:\n  roost alert-receivers test pager")]
    Test(AlertNameArgs),
}

/// Manages the silences of alerts.
#[derive(Args, Clone, Debug)]
pub struct SilencesArgs {
    #[command(subcommand)]
    verb: SilenceVerb,
}

#[derive(Clone, Debug, Subcommand)]
enum SilenceVerb {
    /// Lists the silences.
    #[command(after_help = "Examples:\n  roost silences list")]
    List(ClientOptions),
    /// Creates or replaces a silence.
    #[command(after_help = "Examples:\n  roost silences set new_disk --input silence.json")]
    Set(AlertDefinitionArgs),
    /// Deletes a silence.
    #[command(after_help = "Examples:\n  roost silences delete new_disk")]
    Delete(AlertNameArgs),
}

#[derive(Args, Clone, Debug)]
struct AlertNameArgs {
    /// Its name.
    #[arg(value_parser = word)]
    name: String,
    #[command(flatten)]
    client: ClientOptions,
}

#[derive(Args, Clone, Debug)]
struct AlertDefinitionArgs {
    /// JSON file with the fields that docs/alerts.md describes, or - for standard input.
    #[arg(long, value_name = "FILE")]
    input: String,
    #[command(flatten)]
    of: AlertNameArgs,
}

impl AlertRules {
    pub fn run(self) -> LocalBoxFuture<'static, Result<(), OperateError>> {
        Box::pin(async move {
            const COLUMNS: &str = "name rule/severity is_custom rule/is_disabled rule/summary";
            match self.verb {
                RuleVerb::List(it) => list(&it, "alert-rules", COLUMNS).await,
                RuleVerb::Set(it) => it.set("alert-rules").await,
                RuleVerb::Delete(it) => it.delete("alert-rules").await,
            }
        })
    }
}

impl AlertReceivers {
    pub fn run(self) -> LocalBoxFuture<'static, Result<(), OperateError>> {
        Box::pin(async move {
            const COLUMNS: &str = "name receiver/severity_min receiver/format is_locked";
            match self.verb {
                ReceiverVerb::List(it) => list(&it, "alert-receivers", COLUMNS).await,
                ReceiverVerb::Set(it) => it.set("alert-receivers").await,
                ReceiverVerb::Delete(it) => it.delete("alert-receivers").await,
                ReceiverVerb::Test(it) => {
                    let path = format!("alert-receivers/{}/test", it.name);
                    it.send(Method::POST, &path, Some(json!({}))).await
                }
            }
        })
    }
}

impl SilencesArgs {
    pub fn run(self) -> LocalBoxFuture<'static, Result<(), OperateError>> {
        Box::pin(async move {
            const COLUMNS: &str = "name silence/ends_at silence/matchers silence/comment";
            match self.verb {
                SilenceVerb::List(it) => list(&it, "silences", COLUMNS).await,
                SilenceVerb::Set(it) => it.set("silences").await,
                SilenceVerb::Delete(it) => it.delete("silences").await,
            }
        })
    }
}

impl AlertDefinitionArgs {
    async fn set(&self, noun: &str) -> Result<(), OperateError> {
        let Self { input, of } = self;
        let body = read_input(input)
            .and_then(|it| serde_json::from_str::<Value>(&it).map_err(io::Error::from))
            .map_err(|why| OperateError::Refused(format!("input_invalid: {input}: {why}")))?;
        of.send(Method::PUT, &format!("{noun}/{}", of.name), Some(body)).await
    }
}

impl AlertNameArgs {
    async fn delete(&self, noun: &str) -> Result<(), OperateError> {
        self.send(Method::DELETE, &format!("{noun}/{}", self.name), None).await
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<(), OperateError> {
        print(&self.client, &self.client.send(method, path, body).await?, "Done.");
        Ok(())
    }
}

/// Prints a table. Its `columns` are paths within an item, separated by spaces.
async fn list(client: &ClientOptions, noun: &str, columns: &str) -> Result<(), OperateError> {
    let answer = client.send(Method::GET, noun, None).await?;
    let field = noun.trim_start_matches("alert-");
    let head: Vec<_> = columns.split(' ').filter_map(|it| it.rsplit('/').next()).collect();
    let mut table = TextTable::new(&head);
    for item in read::<Vec<Value>>(&answer["items"])? {
        let values = columns.split(' ').map(|it| it.split('/').fold(&item, |at, name| &at[name]));
        table.row(values.map(cell).collect());
    }
    print(client, &answer, &table.to_string());
    let remedy = format!("There are no {field}. `roost {noun} set --help` shows how to add one.");
    hint(client, &answer["items"], &remedy);
    Ok(())
}
