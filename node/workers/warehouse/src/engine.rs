//! The engine: `DuckDB`'s command line, as one confined process for each query.
//!
//! It sees a folder with links to the files that the query may read, and writes only what it spills. The SQL reaches it as the
//! hexadecimal argument of `query`, which takes one `SELECT`: so it is never read as a command of the shell.

use std::fmt::Write;
use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use columns::{Cell, ColumnType, Table};
use confine::{Limits, limit_program, start_confined};
use entity::digest::hex;
use entity::{Problem, ProblemClass};
use futures::future::try_join3;
use serde::Deserialize;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;
use tokio::runtime::Handle;
use tokio::time::timeout;
use warehouse::warehouse::api::Day;

use crate::bucket::{Bucket, File};
use crate::event::COLUMNS;
use crate::part::{Running, failed, offload};
use crate::snapshot::SNAPSHOTS;

/// Most rows of an answer.
pub(crate) const ROWS_MAX: usize = 100_000;

/// Most bytes of an answer.
pub(crate) const ANSWER_BYTES_MAX: usize = 16 << 20;

/// Address space of the process besides twice its memory: libraries, stacks, and what the allocator reserves.
const RESERVED_BYTES: u64 = 2 << 30;

/// Where the program is looked for when no setting names it, after the folder of roost.
const FOLDERS: [&str; 2] = ["/usr/local/bin", "/usr/bin"];

/// Where it reads the limits of its machine and its control group. It does not start without them.
const SYSTEM: [&str; 3] = ["/proc", "/sys/devices/system/cpu", "/sys/fs/cgroup"];

const MISSING: ProblemClass = ProblemClass { status: 501, code: "duckdb_missing" };
const SQL_FAILED: ProblemClass = ProblemClass { status: 422, code: "sql_failed" };
const SQL_TIMEOUT: ProblemClass = ProblemClass { status: 422, code: "sql_timeout" };
const TOO_LARGE: ProblemClass = ProblemClass { status: 422, code: "result_too_large" };

/// Why a query fails, and would again.
pub(crate) const PROBLEMS: &[ProblemClass] = &[MISSING, SQL_FAILED, SQL_TIMEOUT, TOO_LARGE];

/// The section `[warehouse]`; `config/roost.toml` explains it.
#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Engine {
    duckdb: PathBuf,
    memory_mib: u32,
    spill_mib: u32,
    threads: u16,
    timeout_seconds: u32,
}

impl Default for Engine {
    fn default() -> Self {
        Self {
            duckdb: PathBuf::new(),
            memory_mib: 1_024,
            spill_mib: 4_096,
            threads: 2,
            timeout_seconds: 120,
        }
    }
}

/// A query with its input.
pub(crate) struct Query<'a> {
    pub(crate) sql: &'a str,
    /// The files of [`tables`], of any days.
    pub(crate) files: &'a [File],
    /// The days that it sees. The last one is that of the view `report`.
    pub(crate) days: RangeInclusive<Day>,
}

fn all_tables() -> impl Iterator<Item = (&'static str, &'static [(&'static str, ColumnType)])> {
    [("events", COLUMNS)].into_iter().chain(SNAPSHOTS.iter().map(|it| (it.name, it.columns)))
}

/// The files of the events, and of the snapshots that the SQL names.
pub(crate) async fn tables(bucket: &Bucket<'_>, sql: &str) -> Result<Vec<File>, Problem> {
    let (sql, mut files) = (sql.to_lowercase(), Vec::new());
    for (name, _) in all_tables().filter(|it| it.0 == "events" || sql.contains(it.0)) {
        files.extend(bucket.files(&format!("{name}/day=")).await?);
    }
    Ok(files)
}

pub(crate) fn too_large() -> Problem {
    TOO_LARGE.because(format!(
        "The result has more than {ROWS_MAX} rows or {ANSWER_BYTES_MAX} bytes; read the files through S3 instead."
    ))
}

impl Running {
    pub(crate) async fn query(
        &self,
        bucket: &Bucket<'_>,
        query: &Query<'_>,
    ) -> Result<Table, Problem> {
        let (program, scratch) = (self.engine.program()?, self.scratch()?);
        let place = |key: &str| {
            let path = scratch.0.join("tables").join(key);
            fs::create_dir_all(path.parent().expect("it is in a folder")).map_err(failed)?;
            Ok::<_, Problem>(path)
        };
        // A table without files has its columns all the same.
        for (name, columns) in all_tables() {
            let empty = Table::new(columns, Vec::new()).to_parquet().map_err(failed)?;
            fs::write(place(&format!("{name}/day={}/empty.parquet", Day(0)))?, empty)
                .map_err(failed)?;
        }
        for file in query.files.iter().filter(|it| query.days.contains(&it.day)) {
            bucket.fetch(file, &place(&file.object.key)?).await?;
        }

        let seconds = self.engine.timeout_seconds;
        let running = self.engine.run(&program, &scratch.0, query);
        let late =
            |_| SQL_TIMEOUT.because(format!("The query has not ended within {seconds} seconds."));
        let output =
            timeout(Duration::from_secs(seconds.into()), running).await.map_err(late)??;
        offload(move || table(&output)).await
    }
}

impl Engine {
    pub(crate) fn check(&self) -> Result<(), &'static str> {
        let is_sound = self.memory_mib >= 64 && self.threads > 0 && self.timeout_seconds > 0;
        is_sound
            .then_some(())
            .ok_or("memory_mib needs at least 64, threads and timeout_seconds at least 1")
    }

    /// Looks for the program each time, so that installing it needs no restart.
    fn program(&self) -> Result<PathBuf, Problem> {
        let beside = std::env::current_exe().map(|it| it.with_file_name("duckdb"));
        let usual = beside.into_iter().chain(FOLDERS.map(|it| Path::new(it).join("duckdb")));
        let places = if self.duckdb.as_os_str().is_empty() {
            usual.collect()
        } else {
            vec![self.duckdb.clone()]
        };
        places.iter().find_map(|it| fs::canonicalize(it).ok()).ok_or_else(|| {
            MISSING.because(
                "This node has no DuckDB. Install its command line (`duckdb-cli` of conda-forge), and put `duckdb` beside roost or name it in [warehouse].",
            )
        })
    }

    fn script(&self, query: &Query<'_>) -> String {
        let Self { memory_mib, spill_mib, threads, .. } = self;
        let mut script = format!(
            "SET TimeZone = 'UTC'; SET threads = {threads}; SET memory_limit = '{memory_mib}MiB';
            SET temp_directory = 'spill'; SET max_temp_directory_size = '{spill_mib}MiB';
            SET autoinstall_known_extensions = false; SET autoload_known_extensions = false;
            SET allowed_directories = ['tables/']; SET enable_external_access = false; SET lock_configuration = true;\n"
        );
        for (name, _) in all_tables() {
            let files =
                format!("read_parquet('tables/{name}/*/*.parquet', hive_types = {{day: DATE}})");
            writeln!(script, "CREATE VIEW {name} AS FROM {files};")
                .expect("a string takes any text");
        }
        // Spark has the function; with `try` in it, DuckDB 1.5.1 crashes. The answer is a line with the columns, and one for each row.
        format!(
            "{script}CREATE VIEW activity AS\n{};
            CREATE VIEW report AS SELECT DATE '{}' AS day;
            CREATE MACRO get_json_object(text, path) AS CASE WHEN json_valid(text) THEN json_extract_string(text, path) END;
            CREATE TEMP TABLE answer AS FROM query(decode(unhex('{}'))) LIMIT {};
            SELECT to_json(list([column_name, column_type])) FROM (DESCRIBE answer);
            SELECT to_json([*COLUMNS(*)]) FROM (SELECT COLUMNS(*)::VARCHAR FROM answer);\n",
            include_str!("activity.sql"),
            query.days.end(),
            hex(query.sql.as_bytes()),
            ROWS_MAX + 1,
        )
    }

    /// Yields the output. Dropping the future kills the process; if the node dies, its limit of CPU time ends it.
    async fn run(
        &self,
        program: &Path,
        folder: &Path,
        query: &Query<'_>,
    ) -> Result<Vec<u8>, Problem> {
        let mut command = Command::new(program);
        command.args(["-no-init", "-batch", "-bail", "-list", "-noheader"]).env_clear();
        command.current_dir(folder).kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let (runtime, spill) = (Handle::current(), folder.join("spill"));
        fs::create_dir(&spill).map_err(failed)?;
        let own = [program.to_owned(), program.with_file_name("../lib"), folder.join("tables")];
        let readable = [own, SYSTEM.map(PathBuf::from)].concat();
        let start = || {
            let _entered = runtime.enter();
            command.spawn()
        };
        let mut child = start_confined(&readable, &spill, start).map_err(failed)?;
        let limits = Limits {
            address_bytes: (u64::from(self.memory_mib) << 21) + RESERVED_BYTES,
            cpu_seconds: Some(u64::from(self.timeout_seconds) * u64::from(self.threads) + 1),
        };
        limit_program(child.id().expect("it was not waited for"), limits).map_err(failed)?;

        let (mut stdin, stdout, stderr) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let script = self.script(query);
        let write = async move {
            // A program that stops reading has failed, and its status says so.
            stdin.as_mut().expect("it is piped").write_all(script.as_bytes()).await.ok();
            drop(stdin);
            Ok(())
        };
        let ((), output, errors) = try_join3(write, read(stdout), read(stderr)).await?;
        let status = child.wait().await.map_err(failed)?;
        if status.success() {
            return Ok(output);
        }
        // What follows the first paragraph quotes our statement, or advises settings that are locked.
        let errors = String::from_utf8_lossy(&errors);
        let why = errors.split("\n\n").next().map(str::trim).filter(|it| !it.is_empty());
        let why = why.map_or_else(|| status.to_string(), str::to_owned);
        Err(SQL_FAILED.because(format!("{:.1000}.", why.trim_end_matches('.'))))
    }
}

async fn read(pipe: Option<impl AsyncRead + Unpin>) -> Result<Vec<u8>, Problem> {
    let (mut pipe, mut bytes) =
        (pipe.expect("it is piped").take(ANSWER_BYTES_MAX as u64 + 1), Vec::new());
    pipe.read_to_end(&mut bytes).await.map_err(failed)?;
    if bytes.len() > ANSWER_BYTES_MAX { Err(too_large()) } else { Ok(bytes) }
}

/// Reads the output. Values that are no numbers stay texts.
fn table(output: &[u8]) -> Result<Table, Problem> {
    let mut lines = output.trim_ascii_end().split(|it| *it == b'\n');
    let head: Vec<(String, String)> =
        serde_json::from_slice(lines.next().unwrap_or_default()).map_err(failed)?;
    let columns: Vec<_> = head.into_iter().map(|(name, of)| (name, column_type(&of))).collect();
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
    let rows = lines.map(|line| {
        let texts: Vec<Option<String>> = serde_json::from_slice(line).map_err(failed)?;
        texts.into_iter().zip(&columns).map(cell).collect()
    });
    let rows: Vec<_> = rows.collect::<Result<_, _>>()?;
    if rows.len() > ROWS_MAX { Err(too_large()) } else { Ok(Table { columns, rows }) }
}

fn column_type(name: &str) -> ColumnType {
    let integers = ["TINYINT", "SMALLINT", "INTEGER", "BIGINT", "HUGEINT"];
    if integers.contains(&name.trim_start_matches('U')) {
        ColumnType::Integer
    } else if matches!(name, "FLOAT" | "DOUBLE")
        || name.starts_with("DECIMAL(") && name.ends_with(')')
    {
        ColumnType::Real
    } else {
        ColumnType::Text
    }
}
