//! `roost warehouse` and `reports`: runs a query on the warehouse, shows the results of a report, or lists the reports.

use std::time::Duration;

use axum::http::Method;
use clap::{Args, Subcommand};
use serde::Deserialize;
use serde_json::{Value, json};

use super::moves::word;
use super::options::{ClientOptions, OperateError, hint, print, read};
use super::table::{TextTable, or_dash};

/// Longest wait for a query. The node ends it sooner, after `timeout_seconds` of `[warehouse]`.
const QUERY_WAIT_MAX: Duration = Duration::from_hours(24);

/// The verbs of `roost warehouse`.
#[derive(Clone, Debug, Subcommand)]
pub enum WarehouseVerb {
    /// Runs one SELECT.
    #[command(
        after_help = "Examples:\n  roost warehouse query SELECT DISTINCT event FROM events --since 2026-01-31"
    )]
    Query {
        /// One SELECT on the tables events, activity, accounts, follows and posts; `-` reads it from standard input.
        #[arg(value_name = "SQL", required = true)]
        query: Vec<String>,
        /// The days, and the cluster.
        #[command(flatten)]
        days: DayRangeArgs,
    },
}

/// The verbs of `roost reports`.
#[derive(Clone, Debug, Subcommand)]
pub enum ReportVerb {
    /// Lists the reports with their last runs.
    #[command(after_help = "Examples:\n  roost reports list")]
    List(ClientOptions),
    /// Shows the kept results of a report.
    #[command(after_help = "Examples:\n  roost reports show active-users")]
    Show {
        /// The report whose kept results are shown.
        #[arg(value_name = "NAME", value_parser = word)]
        report: String,
        /// The days, and the cluster.
        #[command(flatten)]
        days: DayRangeArgs,
    },
}

/// The days to read, and where to ask for them.
#[derive(Args, Clone, Debug)]
pub struct DayRangeArgs {
    /// The first day; for a report 30 days by default.
    #[arg(long, value_name = "DAY", value_parser = word)]
    since: Option<String>,
    /// The last day; today by default.
    #[arg(long, value_name = "DAY", value_parser = word)]
    until: Option<String>,
    #[command(flatten)]
    client: ClientOptions,
}

#[derive(Deserialize)]
struct SqlResultBody {
    columns: Vec<SqlColumnBody>,
    rows: Vec<Vec<Value>>,
}

#[derive(Deserialize)]
struct SqlColumnBody {
    name: String,
}

impl WarehouseVerb {
    pub async fn run(self) -> Result<(), OperateError> {
        let Self::Query { query, mut days } = self;
        days.client.answer_max = Some(QUERY_WAIT_MAX);
        let mut sql = query.join(" ");
        if sql == "-" {
            sql = std::io::read_to_string(std::io::stdin())
                .map_err(|it| OperateError::Refused(format!("standard input: {it}")))?;
        }
        days.show(Method::POST, "sql", Some(json!({ "sql": sql }))).await
    }
}

impl ReportVerb {
    pub async fn run(self) -> Result<(), OperateError> {
        match self {
            Self::List(client) => list(&client).await,
            Self::Show { report, days } => {
                days.show(Method::GET, &format!("reports/{report}/results"), None).await
            }
        }
    }
}

impl DayRangeArgs {
    /// Prints the rows that a path has for these days.
    async fn show(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<(), OperateError> {
        let days = [("from", &self.since), ("to", &self.until)];
        let days = days.iter().filter_map(|(name, day)| Some(format!("{name}={}", day.as_ref()?)));
        let days = days.collect::<Vec<_>>().join("&");
        let answer = self.client.send(method, &format!("{path}?{days}"), body).await?;
        let SqlResultBody { columns, rows } = read(&answer)?;
        let mut table = TextTable::new(&columns.iter().map(|it| &*it.name).collect::<Vec<_>>());
        for row in rows {
            table.row(row.iter().map(cell).collect());
        }
        print(&self.client, &answer, &table.to_string());
        Ok(())
    }
}

async fn list(client: &ClientOptions) -> Result<(), OperateError> {
    let (answer, reports) = client.list::<Value>("reports").await?;
    let mut table = TextTable::new(&["report", "days", "schedule", "last run", "error"]);
    for it in reports {
        let set = &it["report"];
        table.row(
            [&set["name"], &set["days"], &set["schedule"], &it["ran_at"], &it["error"]]
                .map(cell)
                .into(),
        );
    }
    print(client, &answer, &table.to_string());
    hint(client, &answer["items"], "There are no reports. docs/warehouse.md shows how to add one.");
    Ok(())
}

/// Texts are untrusted, and must not control the terminal. Long ones are truncated, since all cells of a column are
/// padded.
pub(super) fn cell(value: &Value) -> String {
    match value.as_str() {
        Some(text) => format!("{:.200}", text.replace(char::is_control, " ")),
        None if value.is_null() => or_dash(""),
        None => value.to_string(),
    }
}
