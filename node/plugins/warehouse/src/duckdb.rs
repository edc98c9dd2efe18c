//! `DuckDB`'s command line, as one confined process for each query.
//!
//! It sees a folder with links to the files that the query may read, and writes only what it spills. The SQL reaches it as the
//! hexadecimal argument of `query`, which takes one `SELECT`: so it is never read as a command of the shell.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use confine::{ProcessLimits, start_confined};
use entity::Problem;
use entity::digest::hex;
use tokio::process::Child;
use tokio::runtime::Handle;
use warehouse::warehouse::api::Day;

use crate::bucket::WarehouseBucket;
use crate::engine::{DUCKDB_MISSING, Engine, ROWS_MAX, SqlQuery, all_tables, sql_failed, table};
use crate::parquet_io::Table;
use crate::part::failed;

/// Address space of the process besides twice its memory: libraries, stacks, and what the allocator reserves.
const RESERVED_BYTES: u64 = 2 << 30;

/// Its paths from the folder of roost. The Debian package uses the second, and leaves `/usr/bin/duckdb` to others.
const BESIDE: [&str; 2] = ["duckdb", "../lib/roost/duckdb"];

/// Where the program is looked for when no setting names it, after the folder of roost.
const FOLDERS: [&str; 2] = ["/usr/local/bin", "/usr/bin"];

/// Where it reads the limits of its machine and its control group. It does not start without them.
const SYSTEM: [&str; 3] = ["/proc", "/sys/devices/system/cpu", "/sys/fs/cgroup"];

pub(crate) async fn run(
    engine: &Engine,
    bucket: &WarehouseBucket<'_>,
    folder: &Path,
    query: &SqlQuery<'_>,
) -> Result<Table, Problem> {
    let program = program(engine)?;
    let place = |key: &str| {
        let path = folder.join("tables").join(key);
        fs::create_dir_all(path.parent().expect("it is in a folder")).map_err(failed)?;
        Ok::<_, Problem>(path)
    };
    // A table without files has its columns all the same.
    for (name, columns) in all_tables() {
        let empty = Table::new(columns, Vec::new()).to_parquet().map_err(failed)?;
        fs::write(place(&format!("{name}/day={}/empty.parquet", Day(0)))?, empty)
            .map_err(failed)?;
    }
    for file in query.inputs() {
        bucket.fetch(file, &place(&file.object.key)?).await?;
    }

    let (child, script) = (start(engine, bucket, &program, folder).await?, script(engine, query));
    let Output { status, stdout, stderr } = engine.output(child, &script).await?;
    if !status.success() {
        // What follows the first paragraph quotes our statement, or advises settings that are locked.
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
fn program(engine: &Engine) -> Result<PathBuf, Problem> {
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

fn script(engine: &Engine, query: &SqlQuery<'_>) -> String {
    let Engine { memory_mib, spill_mib, threads, .. } = engine;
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
    engine: &Engine,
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
