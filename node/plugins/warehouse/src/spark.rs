//! Spark's command line `spark-sql`, as one process for a query, or for many days of a report. Its executors read the bucket themselves.
//!
//! The SQL reaches it in hexadecimal, as the query of a view: so it is neither split at semicolons nor run as a command.
//! It is not confined, since it needs the network and the files of the operator's installation.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;
use std::process::{Output, Stdio};

use entity::Problem;
use entity::digest::hex;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::engine::{
    ROWS_MAX, SPARK_MISSING, SqlQuery, WarehouseSection, all_tables, sql_failed, table,
};
use crate::parquet_io::{ColumnType, ParquetTable};
use crate::part::{failed, offload};

/// Spark settings that follow the operator's. Without a metastore and without SQL on files, a query sees only our tables.
const SETTINGS: [&str; 2] =
    ["spark.sql.catalogImplementation=in-memory", "spark.sql.runSQLOnFiles=false"];

/// Most days of a report for one start.
pub(crate) const DAYS_AT_ONCE: usize = 32;

/// The line that follows each answer. All others are JSON objects.
const END: &str = "end";

/// How much of the end of the log is searched for the error, in bytes.
const LOG_TAIL_BYTES: u64 = 1 << 20;

/// Beginnings of the error classes that are no fault of the SQL.
const TRANSIENT: [&str; 5] = [
    "[CANNOT_READ_FILE",
    "[FAILED_READ_FILE",
    "[INTERNAL_ERROR_NETWORK",
    "[PATH_NOT_FOUND",
    "[UNABLE_TO_ACQUIRE_MEMORY",
];

/// The answer to `DESCRIBE … AS JSON`.
#[derive(Deserialize)]
struct SparkDescription {
    columns: Vec<SparkColumn>,
}

#[derive(Deserialize)]
struct SparkColumn {
    name: String,
    r#type: SparkType,
}

#[derive(Deserialize)]
struct SparkType {
    name: String,
}

pub(crate) async fn run(
    engine: &WarehouseSection,
    folder: &Path,
    queries: &[SqlQuery<'_>],
) -> Result<Vec<ParquetTable>, Problem> {
    let statements: String = queries.iter().map(|it| script(engine, it)).collect();
    tokio::fs::write(folder.join("query.sql"), statements).await.map_err(failed)?;
    let mut command = confine::command(&engine.spark[0]);
    command.args(&engine.spark[1..]).args(SETTINGS.into_iter().flat_map(|it| ["--conf", it]));
    command
        .args(queries.first().map(|it| format!("--conf=spark.sql.session.timeZone={}", it.zone)));
    command.args(["--silent", "-f", "query.sql"]).current_dir(folder).stdin(Stdio::null());
    let log = folder.join("spark.log");
    command.stderr(File::create(&log).map_err(failed)?);
    // The variables of roost may be secrets.
    let is_ours = |name: &std::ffi::OsString| name.as_encoded_bytes().starts_with(b"ROOST_");
    command.envs(std::env::vars_os().filter(|it| !is_ours(&it.0)));
    let child = command.spawn().map_err(|why| {
        SPARK_MISSING.because(format!(
            "This node cannot start {}: {why}. Install Spark 4, or change `spark` in [warehouse].",
            engine.spark[0]
        ))
    })?;

    let Output { status, stdout, .. } = engine.output(child, "").await?;
    if !status.success() {
        return Err(refusal(&String::from_utf8_lossy(&tail(&log).map_err(failed)?)));
    }
    let count = queries.len();
    offload(move || {
        let (output, end) = (String::from_utf8_lossy(&stdout), format!("\n{END}\n"));
        let mut answers = output.split(&end);
        (0..count).map(|_| answer(answers.next().unwrap_or_default().as_bytes())).collect()
    })
    .await
}

fn tail(log: &Path) -> std::io::Result<Vec<u8>> {
    let (mut file, mut bytes) = (File::open(log)?, Vec::new());
    let start = file.metadata()?.len().saturating_sub(LOG_TAIL_BYTES);
    file.seek(SeekFrom::Start(start))?;
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The script prints a line that describes the result, one for each row, and [`END`].
fn script(engine: &WarehouseSection, query: &SqlQuery<'_>) -> String {
    let (inputs, mut script) = (query.inputs(), String::new());
    for (name, columns) in all_tables() {
        let columns = columns.iter().map(|(name, of)| match of {
            ColumnType::Integer => (*name, "BIGINT"),
            ColumnType::Real => (*name, "DOUBLE"),
            ColumnType::Text => (*name, "STRING"),
        });
        let columns = columns.chain([("day", "DATE")]);
        let own = inputs.iter().filter(|it| it.object.key.starts_with(&format!("{name}/")));
        let days: BTreeSet<_> = own.map(|it| it.day.to_string()).collect();
        // Spark refuses a folder that does not exist, and lists the files of all folders that it is given.
        let source = if days.is_empty() {
            let nulls: Vec<_> =
                columns.map(|(name, of)| format!("CAST(NULL AS {of}) AS {name}")).collect();
            format!("AS SELECT {} WHERE false", nulls.join(", "))
        } else {
            let columns: Vec<_> = columns.map(|(name, of)| format!("{name} {of}")).collect();
            let base = format!("{}/{name}", engine.spark_bucket.trim_end_matches('/'));
            let (columns, days) = (columns.join(", "), Vec::from_iter(days).join(","));
            format!(
                "({columns}) USING parquet OPTIONS (basePath '{base}', path '{base}/day={{{days}}}')"
            )
        };
        writeln!(script, "CREATE OR REPLACE TEMP VIEW stored_{name} {source};")
            .expect("a string takes any text");
    }
    format!(
        "{script}{}
        DECLARE OR REPLACE VARIABLE roost_statement = 'CREATE OR REPLACE TEMP VIEW answer AS ' || decode(X'{}', 'UTF-8');
        EXECUTE IMMEDIATE roost_statement;
        DESCRIBE EXTENDED answer AS JSON;
        SELECT to_json(struct(*)) FROM answer LIMIT {};
        SELECT '{END}';\n",
        query.views(),
        hex(query.sql.as_bytes()),
        ROWS_MAX + 1,
    )
}

fn answer(output: &[u8]) -> Result<ParquetTable, Problem> {
    let mut lines = output.trim_ascii_end().split(|it| *it == b'\n');
    let SparkDescription { columns } =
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
    match log.lines().rfind(|it| has_class(it)) {
        Some(line) if !TRANSIENT.iter().any(|it| line.starts_with(it)) => sql_failed(line),
        line => {
            let last = || log.lines().rfind(|it| it.starts_with(|it: char| !it.is_whitespace()));
            failed(format_args!("Spark says: {:.1000}", line.or_else(last).unwrap_or("nothing")))
        }
    }
}

/// Whether a line begins with an error class, and not with a log level or a progress bar, which have no underscore.
fn has_class(line: &str) -> bool {
    let name = line.strip_prefix('[').and_then(|it| it.split_once(']')).map_or("", |it| it.0);
    name.starts_with(char::is_uppercase) && name.contains('_') && !name.contains(' ')
}

#[cfg(test)]
mod tests {
    use base::zone::Zone;
    use entity::Time;
    use files::objects::api::ListedObject;
    use warehouse::warehouse::api::Day;

    use super::*;
    use crate::bucket;

    #[test]
    fn only_errors_of_sql_are_final() {
        let cases = [
            ("[PARSE_SYNTAX_ERROR] Syntax error\n\tat a.B", "sql_failed"),
            ("[FAILED_READ_FILE.FILE_NOT_EXIST] a.parquet", "warehouse_failed"),
            ("[FAILED_READ_FILE.NO_HINT] a.parquet\n[INFO] Stopped", "warehouse_failed"),
            ("[Stage 0:> (0 + 1) / 1]\nAll masters are unresponsive", "warehouse_failed"),
            ("", "warehouse_failed"),
        ];
        for (log, expected) in cases {
            assert_eq!(refusal(log).class.code, expected, "{log}");
        }
    }

    #[test]
    fn a_query_lists_only_the_folders_of_its_days() {
        let files = [1, 2, 3, 4].map(Day).map(|day| {
            let key = format!("events/day={day}/000001.parquet");
            let object = ListedObject { key, size: 1, etag: String::new(), modified_at: Time(0) };
            bucket::DayFile { day, object }
        });
        let zone = Zone::default();
        let query = SqlQuery { sql: "SELECT 1", files: &files, days: Day(2)..=Day(3), zone: &zone };
        let text = script(&WarehouseSection::default(), &query);
        assert!(text.contains("path '/events/day={1970-01-03,1970-01-04}'"), "{text}");
    }
}
