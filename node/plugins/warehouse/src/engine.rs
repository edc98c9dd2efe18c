//! The engine that runs SQL: its settings, the tables of a query, and the limits of an answer.

use std::fmt::Write;
use std::fs;
use std::io::ErrorKind;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use base::zone::Zone;
use confine::{ProcessLimits, start_confined};
use entity::digest::hex;
use entity::{Problem, ProblemClass};
use serde::Deserialize;
use tokio::process::Child;
use tokio::runtime::Handle;
use warehouse::warehouse::api::Day;

use crate::bucket::{DayFile, WarehouseBucket};
use crate::event::COLUMNS;
use crate::parquet_io::{ColumnType, ParquetCell, ParquetTable};
use crate::part::{WarehouseNode, failed};
use crate::snapshot::SNAPSHOTS;
use crate::{identity, spark};

/// Most rows of an answer.
pub(crate) const ROWS_MAX: usize = 100_000;

/// Most bytes of an answer.
pub(crate) const ANSWER_BYTES_MAX: usize = 16 << 20;

const DUCKDB_MISSING: ProblemClass = ProblemClass { status: 501, code: "duckdb_missing" };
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
pub(crate) struct WarehouseSection {
    pub(crate) duckdb: PathBuf,
    pub(crate) memory_mib: u32,
    pub(crate) spill_mib: u32,
    pub(crate) threads: u16,
    pub(crate) timeout_seconds: u32,
    pub(crate) spark: Vec<String>,
    pub(crate) spark_bucket: String,
}

impl Default for WarehouseSection {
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

impl WarehouseSection {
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
    /// The time zone in which days begin.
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
    ) -> Result<Vec<ParquetTable>, Problem> {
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
            answers.push(run(&self.engine, bucket, &scratch.0, query).await?);
        }
        Ok(answers)
    }
}

/// The answer, from the names and SQL types of its columns, and its values as texts. Those that are no numbers stay texts.
pub(crate) fn table(
    columns: Vec<(String, String)>,
    rows: impl Iterator<Item = Result<Vec<Option<String>>, Problem>>,
) -> Result<ParquetTable, Problem> {
    let columns: Vec<_> = columns.into_iter().map(|(name, of)| (name, column_type(&of))).collect();
    let cell = |(text, (name, of)): (Option<String>, &(String, ColumnType))| {
        let Some(text) = text else { return Ok(ParquetCell::Null) };
        let cell = match of {
            ColumnType::Integer => text.parse().ok().map(ParquetCell::Integer),
            ColumnType::Real => text.parse().ok().map(ParquetCell::Real),
            ColumnType::Text => Some(ParquetCell::Text(text)),
        };
        cell.ok_or_else(|| {
            SQL_FAILED
                .because(format!("A number in {name} exceeds 64 bits; cast it to DOUBLE or TEXT."))
        })
    };
    let rows = rows.map(|texts| texts?.into_iter().zip(&columns).map(cell).collect());
    let rows: Vec<_> = rows.collect::<Result<_, _>>()?;
    if rows.len() > ROWS_MAX { Err(too_large()) } else { Ok(ParquetTable { columns, rows }) }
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

// `DuckDB`'s command line, as one confined process for each query.
//
// It sees a folder with links to the files that the query may read, and writes only what it spills. The SQL reaches it as the
// hexadecimal argument of `query`, which takes one `SELECT`: so it is never read as a command of the shell.

/// Address space of the process besides twice its memory: libraries, stacks, and what the allocator reserves.
const RESERVED_BYTES: u64 = 2 << 30;

/// Paths of the program, relative to the folder of roost. The Debian package uses the second, and leaves
/// `/usr/bin/duckdb` to others.
const BESIDE: [&str; 2] = ["duckdb", "../lib/roost/duckdb"];

/// Folders that are searched for the program if no setting names it, after the folder of roost.
const FOLDERS: [&str; 2] = ["/usr/local/bin", "/usr/bin"];

/// Paths from which it reads the limits of its machine and control group. It does not start without
/// them.
const SYSTEM: [&str; 3] = ["/proc", "/sys/devices/system/cpu", "/sys/fs/cgroup"];

pub(crate) async fn run(
    engine: &WarehouseSection,
    bucket: &WarehouseBucket<'_>,
    folder: &Path,
    query: &SqlQuery<'_>,
) -> Result<ParquetTable, Problem> {
    let program = program(engine)?;
    let place = |key: &str| {
        let path = folder.join("tables").join(key);
        fs::create_dir_all(path.parent().expect("it is in a folder")).map_err(failed)?;
        Ok::<_, Problem>(path)
    };
    // A table without files has its columns all the same.
    for (name, columns) in all_tables() {
        let empty = ParquetTable::new(columns, Vec::new()).to_parquet().map_err(failed)?;
        fs::write(place(&format!("{name}/day={}/empty.parquet", Day(0)))?, empty)
            .map_err(failed)?;
    }
    for file in query.inputs() {
        bucket.fetch(file, &place(&file.object.key)?).await?;
    }

    let (child, script) = (start(engine, bucket, &program, folder).await?, script(engine, query));
    let Output { status, stdout, stderr } = engine.output(child, &script).await?;
    if !status.success() {
        // Later paragraphs quote our statement, or recommend settings that are locked.
        let errors = String::from_utf8_lossy(&stderr);
        let why = errors.split("\n\n").next().filter(|it| !it.trim().is_empty());
        return Err(sql_failed(why.unwrap_or(&status.to_string())));
    }
    bucket
        .compute(move || {
            let mut lines = stdout.trim_ascii_end().split(|it| *it == b'\n');
            let columns =
                serde_json::from_slice(lines.next().unwrap_or_default()).map_err(failed)?;
            table(columns, lines.map(|it| serde_json::from_slice(it).map_err(failed)))
        })
        .await
}

/// Looks for the program each time, so that installing it needs no restart.
fn program(engine: &WarehouseSection) -> Result<PathBuf, Problem> {
    let own = std::env::current_exe().into_iter();
    let beside = own.flat_map(|own| BESIDE.map(|it| own.with_file_name(it)));
    let usual = beside.chain(FOLDERS.map(|it| Path::new(it).join("duckdb")));
    let places = if engine.duckdb.as_os_str().is_empty() {
        usual.collect()
    } else {
        vec![engine.duckdb.clone()]
    };
    let found = places.iter().find_map(|it| fs::canonicalize(it).ok());
    found.ok_or_else(|| {
        DUCKDB_MISSING.because(
            "This node has no DuckDB. Install its command line (`duckdb-cli` of PyPI), \
             and put its file `duckdb_cli/duckdb` beside roost or name it in [warehouse].",
        )
    })
}

fn script(engine: &WarehouseSection, query: &SqlQuery<'_>) -> String {
    let WarehouseSection { memory_mib, spill_mib, threads, .. } = engine;
    let zone = query.zone;
    let mut script = format!(
        "SET TimeZone = '{zone}'; SET threads = {threads}; SET memory_limit = '{memory_mib}MiB';
        SET temp_directory = 'spill'; SET max_temp_directory_size = '{spill_mib}MiB';
        SET autoinstall_known_extensions = false; SET autoload_known_extensions = false;
        SET allowed_directories = ['tables/']; SET enable_external_access = false; SET lock_configuration = true;\n"
    );
    for (name, _) in all_tables() {
        let files =
            format!("read_parquet('tables/{name}/*/*.parquet', hive_types = {{day: DATE}})");
        writeln!(script, "CREATE VIEW stored_{name} AS FROM {files};")
            .expect("a string takes any text");
    }
    // Spark has the functions; with `try` in the second, DuckDB 1.5.1 crashes. The answer is a line with the columns, and one for each row.
    format!(
        "{script}CREATE MACRO timestamp_millis(ms) AS make_timestamptz(ms::BIGINT * 1000);
        {}
        CREATE MACRO get_json_object(text, path) AS json_extract_string(CASE WHEN json_valid(text) THEN text END, path);
        CREATE TEMP TABLE answer AS FROM query(decode(unhex('{}'))) LIMIT {};
        SELECT to_json(list([column_name, column_type])) FROM (DESCRIBE answer);
        SELECT to_json([*COLUMNS(*)]) FROM (SELECT COLUMNS(*)::VARCHAR FROM answer);\n",
        query.views(),
        hex(query.sql.as_bytes()),
        ROWS_MAX + 1,
    )
}

/// Starts the process, with the priority of the bucket. If the node dies, its limit of CPU time ends it.
async fn start(
    engine: &WarehouseSection,
    bucket: &WarehouseBucket<'_>,
    program: &Path,
    folder: &Path,
) -> Result<Child, Problem> {
    let mut command = confine::command(program);
    command.args(["-no-init", "-batch", "-bail", "-list", "-noheader"]).current_dir(folder);
    let spill = folder.join("spill");
    fs::create_dir(&spill).map_err(failed)?;
    let own = [program.to_owned(), program.with_file_name("../lib"), folder.join("tables")];
    let readable = [own, SYSTEM.map(PathBuf::from)].concat();
    let limits = ProcessLimits {
        address_bytes: (u64::from(engine.memory_mib) << 21) + RESERVED_BYTES,
        cpu_seconds: Some(u64::from(engine.timeout_seconds) * u64::from(engine.threads) + 1),
    };
    let runtime = Handle::current();
    let spawn = move || {
        let _entered = runtime.enter();
        start_confined(&mut command, &readable, &spill, limits).map_err(failed)
    };
    bucket.compute(spawn).await
}
