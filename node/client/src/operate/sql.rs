//! `roost warehouse` and `reports`: runs a query on the warehouse, shows the results of a report, or lists the reports.

use std::time::Duration;

use axum::http::Method;
use clap::Args;
use serde::Deserialize;
use serde_json::{Value, json};

use super::asking::{Asking, OperateError};
use super::moves::word;
use super::progress::{hint, print, read};
use super::table::{Table, or_dash};

/// Longest wait for a query. The node ends it sooner, after `timeout_seconds` of `[warehouse]`.
const QUERY_WAIT_MAX: Duration = Duration::from_hours(24);

/// Runs a query on the warehouse. Without one it lists the reports.
#[derive(Args, Clone, Debug)]
#[command(after_help = EXAMPLES)]
pub struct Sql {
    /// One SELECT on the tables events, activity, accounts, follows and posts; `-` reads it from standard input.
    #[arg(value_name = "SQL", group = "table")]
    query: Vec<String>,
    /// The report whose kept results are shown.
    #[arg(long, value_name = "NAME", group = "table", value_parser = word)]
    report: Option<String>,
    /// The first day; for a report 30 days by default.
    #[arg(long, value_name = "DAY", requires = "table", value_parser = word)]
    since: Option<String>,
    /// The last day; today by default.
    #[arg(long, value_name = "DAY", requires = "table", value_parser = word)]
    until: Option<String>,
    #[command(flatten)]
    asking: Asking,
}

const EXAMPLES: &str = "\
Examples:
  roost warehouse query SELECT DISTINCT event FROM events --since 2026-01-31
  roost reports show active-users
  roost reports list";

#[derive(Deserialize)]
struct Answer {
    columns: Vec<Column>,
    rows: Vec<Vec<Value>>,
}

#[derive(Deserialize)]
struct Column {
    name: String,
}

impl Sql {
    /// Does what the command says.
    ///
    /// # Errors
    ///
    /// [`OperateError`]
    pub async fn run(mut self) -> Result<(), OperateError> {
        let days = [("from", &self.since), ("to", &self.until)];
        let days = days.iter().filter_map(|(name, day)| Some(format!("{name}={}", day.as_ref()?)));
        let days = days.collect::<Vec<_>>().join("&");
        let (method, path, body) = match (&self.report, &*self.query.join(" ")) {
            (Some(name), _) => (Method::GET, format!("reports/{name}/results?{days}"), None),
            (None, "") => return self.list().await,
            (None, sql) => {
                self.asking.answer_max = Some(QUERY_WAIT_MAX);
                let sql = if sql == "-" {
                    std::io::read_to_string(std::io::stdin())
                } else {
                    Ok(sql.to_owned())
                };
                let sql =
                    sql.map_err(|it| OperateError::Refused(format!("standard input: {it}")))?;
                (Method::POST, format!("sql?{days}"), Some(json!({ "sql": sql })))
            }
        };
        let answer = self.asking.send(method, &path, body).await?;
        let Answer { columns, rows } = read(&answer)?;
        let mut table = Table::new(&columns.iter().map(|it| &*it.name).collect::<Vec<_>>());
        for row in rows {
            table.row(row.iter().map(cell).collect());
        }
        print(&self.asking, &answer, &table.to_string());
        Ok(())
    }

    async fn list(&self) -> Result<(), OperateError> {
        let (answer, reports) = self.asking.list::<Value>("reports").await?;
        let mut table = Table::new(&["report", "days", "schedule", "last run", "error"]);
        for it in reports {
            let set = &it["report"];
            table.row(
                [&set["name"], &set["days"], &set["schedule"], &it["ran_at"], &it["error"]]
                    .map(cell)
                    .into(),
            );
        }
        print(&self.asking, &answer, &table.to_string());
        hint(
            &self.asking,
            &answer["reports"],
            "There are no reports. docs/warehouse.md shows how to add one.",
        );
        Ok(())
    }
}

/// Texts come from anywhere, and must not steer the terminal. Long ones are cut, since all cells of a column are padded.
pub(super) fn cell(value: &Value) -> String {
    match value.as_str() {
        Some(text) => format!("{:.200}", text.replace(char::is_control, " ")),
        None if value.is_null() => or_dash(""),
        None => value.to_string(),
    }
}
