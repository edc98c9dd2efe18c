//! The engine that runs SQL: its settings, the tables of a query, and the limits of an answer.

use std::io::ErrorKind;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::Output;
use std::time::Duration;

use base::zone::Zone;
use entity::{Problem, ProblemClass};
use serde::Deserialize;
use tokio::process::Child;
use warehouse::warehouse::api::Day;

use crate::bucket::{DayFile, WarehouseBucket};
use crate::event::COLUMNS;
use crate::parquet_io::{Cell, ColumnType, Table};
use crate::part::{WarehouseNode, failed};
use crate::snapshot::SNAPSHOTS;
use crate::{duckdb, identity, spark};

/// Most rows of an answer.
pub(crate) const ROWS_MAX: usize = 100_000;

/// Most bytes of an answer.
pub(crate) const ANSWER_BYTES_MAX: usize = 16 << 20;

pub(crate) const DUCKDB_MISSING: ProblemClass =
    ProblemClass { status: 501, code: "duckdb_missing" };
pub(crate) const SPARK_MISSING: ProblemClass = ProblemClass { status: 501, code: "spark_missing" };
const SQL_FAILED: ProblemClass = ProblemClass { status: 422, code: "sql_failed" };
const SQL_TIMEOUT: ProblemClass = ProblemClass { status: 422, code: "sql_timeout" };
const TOO_LARGE: ProblemClass = ProblemClass { status: 422, code: "result_too_large" };

/// Why a query fails, and would again.
pub(crate) const PROBLEMS: &[ProblemClass] =
    &[DUCKDB_MISSING, SPARK_MISSING, SQL_FAILED, SQL_TIMEOUT, TOO_LARGE];

/// The section `[warehouse]`; `config/roost.toml` explains it.
#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Engine {
    pub(crate) duckdb: PathBuf,
    pub(crate) memory_mib: u32,
    pub(crate) spill_mib: u32,
    pub(crate) threads: u16,
    pub(crate) timeout_seconds: u32,
    pub(crate) spark: Vec<String>,
    pub(crate) spark_bucket: String,
}

impl Default for Engine {
    fn default() -> Self {
        Self {
            duckdb: PathBuf::new(),
            memory_mib: 1_024,
            spill_mib: 4_096,
            threads: 2,
            timeout_seconds: 120,
            spark: Vec::new(),
            spark_bucket: String::new(),
        }
    }
}

impl Engine {
    pub(crate) fn check(&self) -> Result<(), &'static str> {
        if self.memory_mib < 64 || self.threads == 0 || self.timeout_seconds == 0 {
            return Err("memory_mib needs at least 64, threads and timeout_seconds at least 1");
        }
        if self.spark.is_empty() != self.spark_bucket.is_empty() {
            return Err("spark and spark_bucket need each other");
        }
        if self.spark_bucket.contains(['\'', '\\', '\n']) {
            return Err("spark_bucket has an apostrophe, a backslash or a line break");
        }
        Ok(())
    }

    /// Waits for the process of a query. Dropping the future kills it.
    pub(crate) async fn output(&self, child: Child, input: &str) -> Result<Output, Problem> {
        let (input, seconds) = (input.as_bytes(), self.timeout_seconds.into());
        match confine::output(child, input, ANSWER_BYTES_MAX, Duration::from_secs(seconds)).await {
            Err(it) if it.kind() == ErrorKind::FileTooLarge => Err(too_large()),
            Err(it) if it.kind() == ErrorKind::TimedOut => {
                Err(SQL_TIMEOUT
                    .because(format!("The query has not ended within {seconds} seconds.")))
            }
            ended => ended.map_err(failed),
        }
    }
}

/// A query with its input.
pub(crate) struct SqlQuery<'a> {
    pub(crate) sql: &'a str,
    /// The files of [`tables`], of any days.
    pub(crate) files: &'a [DayFile],
    /// The days that it sees. The last one is that of the view `report`.
    pub(crate) days: RangeInclusive<Day>,
    /// Where the days of events begin.
    pub(crate) zone: &'a Zone,
}

impl SqlQuery<'_> {
    /// The files that have rows of its days, and those with links.
    pub(crate) fn inputs(&self) -> Vec<&DayFile> {
        let (first, last) = (*self.days.start(), *self.days.end());
        let is_seen = |file: &&DayFile| {
            let is_near = file.day.0 + 1 >= first.0 && file.day.0 <= last.0 + 1;
            file.has_links()
                || is_near && file.days(self.zone).iter().any(|it| self.days.contains(it))
        };
        self.files.iter().filter(is_seen).collect()
    }

    /// The statements that define its views, from a view `stored_…` with the inputs of each table.
    pub(crate) fn views(&self) -> String {
        let (first, last) = (self.days.start(), self.days.end());
        let tables = all_tables().map(|(name, columns)| {
            if name != "events" || *self.zone == Zone::default() {
                return (name, format!("SELECT * FROM stored_{name}"));
            }
            let columns = columns.iter().map(|it| it.0).collect::<Vec<_>>().join(", ");
            let local = format!(
                "SELECT {columns}, CAST(timestamp_millis(at_ms) AS DATE) AS day FROM stored_events"
            );
            (
                name,
                format!(
                    "SELECT * FROM ({local}) WHERE day BETWEEN DATE '{first}' AND DATE '{last}'"
                ),
            )
        });
        let derived = [
            ("persons", include_str!("persons.sql").to_owned()),
            ("activity", include_str!("activity.sql").to_owned()),
            ("report", format!("SELECT DATE '{last}' AS day")),
        ];
        let views = tables
            .chain(derived)
            .map(|(name, sql)| format!("CREATE OR REPLACE TEMP VIEW {name} AS\n{sql};"));
        views.collect::<Vec<_>>().join("\n")
    }
}

impl DayFile {
    pub(crate) fn has_links(&self) -> bool {
        self.object.key.starts_with(identity::FOLDER)
    }

    /// The first and the last day of a zone that it can have rows of. A snapshot keeps its day.
    pub(crate) fn days(&self, zone: &Zone) -> [Day; 2] {
        if self.object.key.starts_with("events/") {
            self.day.overlapping(zone)
        } else {
            [self.day; 2]
        }
    }
}

pub(crate) fn all_tables()
-> impl Iterator<Item = (&'static str, &'static [(&'static str, ColumnType)])> {
    [("events", COLUMNS), (identity::TABLE, identity::COLUMNS)]
        .into_iter()
        .chain(SNAPSHOTS.iter().map(|it| (it.name, it.columns)))
}

/// The files of the events, and of the other tables that the SQL needs.
pub(crate) async fn tables(
    bucket: &WarehouseBucket<'_>,
    sql: &str,
) -> Result<Vec<DayFile>, Problem> {
    let (sql, mut files) = (sql.to_lowercase(), Vec::new());
    let has_persons = sql.contains("activity") || sql.contains("persons");
    let is_needed = |name: &str| {
        name == "events" || sql.contains(name) || name == identity::TABLE && has_persons
    };
    for name in all_tables().map(|it| it.0).filter(|it| is_needed(it)).collect::<Vec<_>>() {
        files.extend(bucket.files(&format!("{name}/day=")).await?);
    }
    Ok(files)
}

pub(crate) fn too_large() -> Problem {
    TOO_LARGE.because(format!(
        "The result has more than {ROWS_MAX} rows or {ANSWER_BYTES_MAX} bytes; read the files through S3 instead."
    ))
}

pub(crate) fn sql_failed(why: &str) -> Problem {
    SQL_FAILED.because(format!("{:.1000}.", why.trim().trim_end_matches('.')))
}

impl WarehouseNode {
    /// Returns one answer for each query. Spark is started once for all.
    pub(crate) async fn query(
        &self,
        bucket: &WarehouseBucket<'_>,
        queries: &[SqlQuery<'_>],
    ) -> Result<Vec<Table>, Problem> {
        if queries.iter().any(|it| it.sql.contains('\0')) {
            return Err(sql_failed("The SQL has a NUL"));
        }
        if !self.engine.spark.is_empty() {
            let scratch = self.scratch()?;
            return spark::run(&self.engine, &scratch.0, queries).await;
        }
        let mut answers = Vec::new();
        for query in queries {
            let scratch = self.scratch()?;
            let _permit = self.processes.acquire().await.expect("the semaphore is never closed");
            answers.push(duckdb::run(&self.engine, bucket, &scratch.0, query).await?);
        }
        Ok(answers)
    }
}

/// The answer, from the names and SQL types of its columns, and its values as texts. Those that are no numbers stay texts.
pub(crate) fn table(
    columns: Vec<(String, String)>,
    rows: impl Iterator<Item = Result<Vec<Option<String>>, Problem>>,
) -> Result<Table, Problem> {
    let columns: Vec<_> = columns.into_iter().map(|(name, of)| (name, column_type(&of))).collect();
    let cell = |(text, (name, of)): (Option<String>, &(String, ColumnType))| {
        let Some(text) = text else { return Ok(Cell::Null) };
        let cell = match of {
            ColumnType::Integer => text.parse().ok().map(Cell::Integer),
            ColumnType::Real => text.parse().ok().map(Cell::Real),
            ColumnType::Text => Some(Cell::Text(text)),
        };
        cell.ok_or_else(|| {
            SQL_FAILED
                .because(format!("A number in {name} exceeds 64 bits; cast it to DOUBLE or TEXT."))
        })
    };
    let rows = rows.map(|texts| texts?.into_iter().zip(&columns).map(cell).collect());
    let rows: Vec<_> = rows.collect::<Result<_, _>>()?;
    if rows.len() > ROWS_MAX { Err(too_large()) } else { Ok(Table { columns, rows }) }
}

fn column_type(name: &str) -> ColumnType {
    let integers = ["TINYINT", "SMALLINT", "INT", "INTEGER", "BIGINT", "HUGEINT"];
    if integers.contains(&name.trim_start_matches('U')) {
        ColumnType::Integer
    } else if matches!(name, "FLOAT" | "DOUBLE" | "DECIMAL")
        || name.starts_with("DECIMAL(") && name.ends_with(')')
    {
        ColumnType::Real
    } else {
        ColumnType::Text
    }
}
