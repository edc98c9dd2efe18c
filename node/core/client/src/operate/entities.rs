//! `roost entities list`, `call` and `inspect`: any entity, by its kind and key.

use std::io::{self, Write};

use boot::world;
use clap::{Args, Subcommand, value_parser};
use reqwest::Method;
use serde_json::{Value, json};

use super::dead_letters::ListQuarantinedArgs;
use super::options::{ClientOptions, OperateError, hint, print, print_hint};
use super::pages::{PageRequest, read_pages};
use super::table::{TextTable, escaped, or_dash};
use crate::transport::ApiError;

/// Most items of a list, which is held in memory.
const LIST_ITEMS_MAX: i64 = 100_000;

/// The verbs of `roost entities` that take any kind.
#[derive(Clone, Debug, Subcommand)]
pub enum EntityVerb {
    /// Lists the keys of the stored entities of a kind.
    #[command(after_help = "Examples:\n  roost entities list shop.cart")]
    List(ListEntitiesArgs),
    /// Shows the state, timers and dead letters of an entity.
    #[command(
        after_help = "Examples:\n  roost entities inspect\n  roost entities inspect shop.cart ann\n  \
        roost entities inspect shop.cart ann --table lines"
    )]
    Inspect(InspectEntityArgs),
    /// Sends a command or query to an entity, and prints the reply as JSON.
    #[command(
        after_help = "Examples:\n  roost entities call shop.cart ann Add '{\"item\":\"tea\"}'"
    )]
    Call(CallEntityArgs),
    /// Lists the entities that are quarantined until an operator releases them.
    #[command(
        after_help = "Examples:\n  roost entities list-quarantined\n  roost entities list-quarantined 3"
    )]
    ListQuarantined(ListQuarantinedArgs),
}

/// The kind to list.
#[derive(Args, Clone, Debug)]
pub struct ListEntitiesArgs {
    /// The kind of the entities; `roost entities inspect` lists them.
    kind: String,
    #[command(flatten)]
    list: ListArgs,
}

/// The part of a list to print.
#[derive(Args, Clone, Debug)]
pub(super) struct ListArgs {
    /// Most items to print of each list.
    #[arg(long, value_name = "COUNT", default_value_t = 1_000, value_parser = value_parser!(u32).range(1..=LIST_ITEMS_MAX))]
    pub(super) limit: u32,
    /// Continues an earlier list.
    #[arg(long, value_name = "CURSOR", allow_hyphen_values = true)]
    pub(super) cursor: Option<String>,
    #[command(flatten)]
    pub(super) client: ClientOptions,
}

/// A command or query for an entity.
#[derive(Args, Clone, Debug)]
pub struct CallEntityArgs {
    /// The kind of the entity; `roost entities inspect` lists them.
    kind: String,
    /// The key of the entity.
    key: String,
    /// The name of a command or query; `roost entities inspect KIND` lists them.
    command: String,
    /// The command or query. One without fields needs none.
    #[arg(value_name = "JSON", allow_negative_numbers = true)]
    input: Option<String>,
    /// A repeat with the same key has no second effect [default: a new one]
    #[arg(long, value_name = "TEXT")]
    idempotency_key: Option<String>,
    #[command(flatten)]
    client: ClientOptions,
}

/// What to inspect.
#[derive(Args, Clone, Debug)]
pub struct InspectEntityArgs {
    /// The kind of the entity. Without it, lists the kinds.
    kind: Option<String>,
    /// The key of the entity. Without it, lists the commands, queries and tables of the kind.
    key: Option<String>,
    /// Shows a page of this table or stream.
    #[arg(long, value_name = "NAME", requires = "key")]
    table: Option<String>,
    /// Goes on behind an earlier page.
    #[arg(long, value_name = "CURSOR", requires = "table", allow_hyphen_values = true)]
    cursor: Option<String>,
    #[command(flatten)]
    client: ClientOptions,
}

impl EntityVerb {
    /// Runs the command. A refusal by the entity is an error too.
    pub async fn run(self) -> Result<(), OperateError> {
        match self {
            Self::List(list) => list.run().await,
            Self::Inspect(inspect) => inspect.run().await,
            Self::Call(call) => call.run().await,
            Self::ListQuarantined(list) => list.run().await,
        }
    }
}

impl ListEntitiesArgs {
    async fn run(self) -> Result<(), OperateError> {
        let page = self.list.read(&path(&self.kind, "list"), json!({})).await?;
        self.list.print(&page, &["key", "shard"], "No entity of this kind is stored.");
        if let Some(next) = page["next"].as_str() {
            self.list.print_cursor("entities", next);
        }
        Ok(())
    }
}

impl ListArgs {
    /// Reads a list whose route takes `cursor` and `limit` in the body of a `POST`.
    pub(super) async fn read(&self, path: &str, mut body: Value) -> Result<Value, OperateError> {
        let post = async |PageRequest { cursor, limit }: PageRequest| {
            body["cursor"] = if cursor.is_null() { json!(self.cursor) } else { cursor };
            body["limit"] = json!(limit);
            self.client.send(Method::POST, path, Some(body.clone())).await
        };
        read_pages(Some(self.limit as usize), post).await
    }

    /// Prints the `items` of a list, or a hint if it has none.
    pub(super) fn print(&self, list: &Value, columns: &[&str], empty: &str) {
        let table = TextTable::of_items(items(&list["items"]), columns);
        print(&self.client, list, &table.to_string());
        hint(&self.client, &list["items"], empty);
    }

    pub(super) fn print_cursor(&self, what: &str, next: &str) {
        if !self.client.json {
            let hint = format!("There may be more {what}. Raise --limit, or add --cursor {next}");
            print_hint(&escaped(&hint));
        }
    }
}

pub(super) fn parse_input(input: Option<&str>) -> Result<Option<Value>, OperateError> {
    input.map(serde_json::from_str).transpose().map_err(|error| {
        OperateError::Refused(format!("malformed_json: the input is not JSON: {error}"))
    })
}

/// Sends a command that must not take effect twice. If its outcome is unknown, the error names the key for a repeat.
pub(super) async fn change(
    client: &ClientOptions,
    path: &str,
    body: Value,
    idempotency_key: Option<String>,
) -> Result<Value, OperateError> {
    let key = idempotency_key.unwrap_or_else(|| world::id().to_string());
    let answer = client.post_with_key(path, body, &key).await;
    if let Err(error @ OperateError::Api(ApiError::Unavailable { .. })) = &answer {
        let advice =
            format!("{error}, with `--idempotency-key {key}` so that it has no second effect");
        return Err(OperateError::Refused(advice));
    }
    answer
}

impl CallEntityArgs {
    async fn run(self) -> Result<(), OperateError> {
        let input = parse_input(self.input.as_deref())?;
        let body = json!({ "key": self.key, "command": self.command, "input": input });
        let path = path(&self.kind, "call");
        let reply = &change(&self.client, &path, body, self.idempotency_key).await?["reply"];
        // A closed output is no failure.
        writeln!(io::stdout(), "{}", escaped(&reply.to_string())).ok();
        Ok(())
    }
}

impl InspectEntityArgs {
    async fn run(self) -> Result<(), OperateError> {
        let (Some(kind), Some(key)) = (&self.kind, &self.key) else { return self.describe().await };
        let body = json!({ "key": key, "table": self.table, "cursor": self.cursor });
        let view = self.client.send(Method::POST, &path(kind, "inspect"), Some(body)).await?;
        let text = if self.table.is_some() { tables(&view) } else { overview(&view) };
        print(&self.client, &view, &text);
        Ok(())
    }

    async fn describe(&self) -> Result<(), OperateError> {
        let all = self.client.send(Method::GET, "entities", None).await?;
        let Some(name) = self.kind.as_deref() else {
            print(&self.client, &all, &section("Kinds", &all["items"], &["name", "inspection"]));
            return Ok(());
        };
        let unknown = || {
            format!("kind_unknown: there is no kind {name:?}; `roost entities inspect` lists them")
        };
        let kind = items(&all["items"]).iter().find(|it| it["name"] == name);
        let kind = kind.ok_or_else(|| OperateError::Refused(unknown()))?;
        let mut table = TextTable::new(&["inspection", &cell(&kind["inspection"])]);
        for part in ["commands", "queries", "tables"] {
            let names: Vec<_> = items(&kind[part]).iter().map(cell).collect();
            table.row(vec![part.to_owned(), or_dash(&names.join(", "))]);
        }
        print(&self.client, kind, &table.to_string());
        Ok(())
    }
}

fn path(kind: &str, action: &str) -> String {
    format!("entities/{}/{action}", segment(kind))
}

/// Escapes a part of a path.
pub(super) fn segment(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>().replace('+', "%20")
}

fn overview(view: &Value) -> String {
    let mut lines = vec![format!("State, on shard {}:", view["shard"])];
    lines.extend(format!("{:#}", view["state"]).lines().map(escaped));
    lines.extend(view["quarantined_at"].as_str().map(|it| format!("Quarantined since {it}.")));
    let timers = format!("Timers ({} of {})", items(&view["timers"]).len(), view["timer_count"]);
    let letters = if view["has_all_dead_letters"] == true {
        "Dead letters"
    } else {
        "Dead letters (there may be more)"
    };
    let columns =
        ["at=created_at", "from", "to", "command", "code", "shard", "id", "input", "detail"];
    [
        lines.join("\n") + "\n\n",
        tables(view),
        section(&timers, &view["timers"], &["at", "command", "input"]),
        section(letters, &view["dead_letters"], &columns),
    ]
    .concat()
}

fn tables(view: &Value) -> String {
    let show = |table: &Value| {
        let name = cell(&table["name"]);
        let more =
            table["next"].as_str().map(|it| format!("More rows: --table {name} --cursor {it}\n\n"));
        section(&format!("Table {name}"), &table["rows"], &["key", "value"])
            + &more.unwrap_or_default()
    };
    items(&view["tables"]).iter().map(show).collect()
}

/// A title, and some fields of each item of a list.
fn section(title: &str, list: &Value, columns: &[&str]) -> String {
    if items(list).is_empty() {
        return format!("{title}: none\n\n");
    }
    let (mut table, fields) = TextTable::of_fields(columns);
    for item in items(list) {
        table.row(fields.iter().map(|it| cell(&item[*it])).collect());
    }
    format!("{title}:\n{table}\n")
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn cell(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
