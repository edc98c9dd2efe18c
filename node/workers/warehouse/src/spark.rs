//! Spark's command line `spark-sql`, as one process for each query. Its executors read the bucket themselves.
//!
//! The SQL reaches it in hexadecimal, as the query of a view: so it is neither split at semicolons nor run as a command.
//! It is not confined, since it needs the network and the files of the operator's installation.

use std::fmt::Write;
use std::path::Path;
use std::process::{Output, Stdio};

use entity::Problem;
use entity::digest::hex;
use parquet_io::{ColumnType, Table};
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::engine::{Engine, Query, ROWS_MAX, SPARK_MISSING, all_tables, sql_failed, table};
use crate::part::{failed, offload};

/// They follow those of the operator. Without a metastore and without SQL on files, a query has only our tables.
const SETTINGS: [&str; 3] = [
    "spark.sql.session.timeZone=UTC",
    "spark.sql.catalogImplementation=in-memory",
    "spark.sql.runSQLOnFiles=false",
];

/// The answer to `DESCRIBE … AS JSON`.
#[derive(Deserialize)]
struct Description {
    columns: Vec<Column>,
}

#[derive(Deserialize)]
struct Column {
    name: String,
    r#type: Type,
}

#[derive(Deserialize)]
struct Type {
    name: String,
}

pub(crate) async fn run(
    engine: &Engine,
    folder: &Path,
    query: &Query<'_>,
) -> Result<Table, Problem> {
    tokio::fs::write(folder.join("query.sql"), script(engine, query)).await.map_err(failed)?;
    let mut command = confine::command(&engine.spark[0]);
    command.args(&engine.spark[1..]).args(SETTINGS.into_iter().flat_map(|it| ["--conf", it]));
    command.args(["--silent", "-f", "query.sql"]).current_dir(folder).stdin(Stdio::null());
    // The variables of roost may be secrets.
    let is_ours = |name: &std::ffi::OsString| name.as_encoded_bytes().starts_with(b"ROOST_");
    command.envs(std::env::vars_os().filter(|it| !is_ours(&it.0)));
    let child = command.spawn().map_err(|why| {
        SPARK_MISSING.because(format!(
            "This node cannot start {}: {why}. Install Spark 4, or change `spark` in [warehouse].",
            engine.spark[0]
        ))
    })?;

    let Output { status, stdout, stderr } = engine.output(child, "").await?;
    if !status.success() {
        return Err(refusal(&String::from_utf8_lossy(&stderr)));
    }
    offload(move || answer(&stdout)).await
}

/// Its output is a line that describes the answer, and one for each row.
fn script(engine: &Engine, query: &Query<'_>) -> String {
    let (first, last, mut script) = (query.days.start(), query.days.end(), String::new());
    for (name, columns) in all_tables() {
        let columns = columns.iter().map(|(name, of)| match of {
            ColumnType::Integer => (*name, "BIGINT"),
            ColumnType::Real => (*name, "DOUBLE"),
            ColumnType::Text => (*name, "STRING"),
        });
        let columns = columns.chain([("day", "DATE")]);
        // Spark refuses a folder that does not exist.
        if query.files.iter().any(|it| it.object.key.starts_with(&format!("{name}/"))) {
            let columns: Vec<_> = columns.map(|(name, of)| format!("{name} {of}")).collect();
            writeln!(
                script,
                "CREATE TEMP VIEW all_{name} ({}) USING parquet OPTIONS (path '{}/{name}');
                CREATE TEMP VIEW {name} AS SELECT * FROM all_{name} WHERE day BETWEEN DATE '{first}' AND DATE '{last}';",
                columns.join(", "),
                engine.spark_bucket.trim_end_matches('/'),
            )
        } else {
            let nulls: Vec<_> =
                columns.map(|(name, of)| format!("CAST(NULL AS {of}) AS {name}")).collect();
            writeln!(script, "CREATE TEMP VIEW {name} AS SELECT {} WHERE false;", nulls.join(", "))
        }
        .expect("a string takes any text");
    }
    format!(
        "{script}CREATE TEMP VIEW activity AS\n{};
        CREATE TEMP VIEW report AS SELECT DATE '{last}' AS day;
        DECLARE VARIABLE roost_statement = 'CREATE TEMP VIEW answer AS ' || decode(X'{}', 'UTF-8');
        EXECUTE IMMEDIATE roost_statement;
        DESCRIBE EXTENDED answer AS JSON;
        SELECT to_json(struct(*)) FROM answer LIMIT {};\n",
        include_str!("activity.sql"),
        hex(query.sql.as_bytes()),
        ROWS_MAX + 1,
    )
}

fn answer(output: &[u8]) -> Result<Table, Problem> {
    let mut lines = output.trim_ascii_end().split(|it| *it == b'\n');
    let Description { columns } =
        serde_json::from_slice(lines.next().unwrap_or_default()).map_err(failed)?;
    let text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let rows = lines.map(|line| {
        let mut row: Map<_, _> = serde_json::from_slice(line).map_err(failed)?;
        Ok(columns.iter().map(|it| row.remove(&it.name).map(text)).collect())
    });
    table(columns.iter().map(|it| (it.name.clone(), it.r#type.name.to_uppercase())).collect(), rows)
}

/// An error of SQL is a line with its class in brackets. Any other, such as a cluster that does not answer, may pass.
fn refusal(log: &str) -> Problem {
    let has_class = |it: &&str| it.starts_with('[') && it[1..].starts_with(char::is_uppercase);
    log.lines().rfind(has_class).map_or_else(
        || {
            let last = log.lines().rfind(|it| it.starts_with(|it: char| !it.is_whitespace()));
            failed(format_args!("Spark says: {:.1000}", last.unwrap_or("nothing")))
        },
        sql_failed,
    )
}
