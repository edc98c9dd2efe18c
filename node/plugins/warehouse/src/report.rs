//! The job of a report: computes the result of each day that has none, or whose files have changed since. So a day that gets
//! late events is computed again, with all days that see it, and a job that is cut off continues where it was.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::zone::Zone;
use entity::digest::{hex, sha256};
use entity::{Id, Problem, Refusal};
use files::objects::api::{ObjectPrecondition, TextPair};
use gateway::job_runner::{Failure, Job};
use warehouse::warehouse::api::{
    Day, NoteRun, ReadSqlReport, ReportError, SetSqlReport, WarehouseError, WarehouseId,
    WarehouseSettings,
};

use crate::bucket::{DayFile, WarehouseBucket, note};
use crate::engine::{PROBLEMS, SqlQuery, sql_failed, tables};
use crate::parquet_io::{ParquetCell, ParquetTable};
use crate::part::WarehouseNode;
use crate::{identity, results, spark, upkeep};

/// The note of a result with the [`fingerprint`] of its report.
pub(crate) const REPORT: &str = "report";

/// The note of a result with the sum of the times at which its input files were written. It rises when one is added or
/// replaced, and falls when one expires, which is no reason to compute it again from less.
const INPUTS: &str = "inputs";

/// The note with the [`LinkVersions::version`].
const LINKS: &str = "links";

/// The note with the time of the last erasure before the result was computed.
const ERASED: &str = "erased";

pub(crate) fn fingerprint(report: &SetSqlReport, zone: &Zone) -> String {
    let zone = if *zone == Zone::default() { String::new() } else { format!("{zone} ") };
    hex(&sha256(format!("{zone}{} {}", report.days, report.sql).as_bytes())[..16])
}

pub(crate) async fn run(warehouse: Arc<WarehouseNode>, job: Job) -> Result<(), Failure> {
    let read = ReadSqlReport {
        name: job.payload.parse().map_err(|it| Failure::Permanent(format!("{it}")))?,
    };
    let result = match warehouse.cx.ask(&WarehouseId::ONLY, &read).await {
        Ok(found) => update(&warehouse, &found.report).await,
        Err(problem) => Err(problem),
    };
    let error = result.err();
    let gone = [ReportError::Unknown.problem(), WarehouseError::Off.problem()];
    if error.as_ref().is_some_and(|it| gone.contains(it)) {
        return Ok(());
    }
    let note = NoteRun { name: read.name, error: error.clone().map(|it| it.detail) };
    warehouse.cx.call(&WarehouseId::ONLY, &note).await?;
    // SQL that fails would fail again. The report shows why.
    error
        .filter(|it| !PROBLEMS.contains(&it.class))
        .map_or(Ok(()), |it| Err(Failure::retry(it.detail)))
}

/// Computes results and publishes them, also those of a run that fails.
async fn update(warehouse: &WarehouseNode, report: &SetSqlReport) -> Result<(), Problem> {
    let settings = warehouse.settings().await?;
    let computed = Box::pin(compute(warehouse, &settings, report)).await;
    results::publish(&warehouse.bucket(&settings), &format!("{}/", report.name)).await?;
    computed
}

async fn compute(
    warehouse: &WarehouseNode,
    settings: &WarehouseSettings,
    report: &SetSqlReport,
) -> Result<(), Problem> {
    let (zone, now) = (warehouse.zone().await?, warehouse.client().now());
    let (bucket, folder) = (warehouse.bucket(settings), format!("reports/{}/", report.name));
    let erased_at = upkeep::last_erasure(&bucket).await?;
    let notes = [(REPORT, fingerprint(report, &zone)), (ERASED, erased_at.to_string())];
    let files = tables(&bucket, &report.sql).await?;
    let kept = Day::of(now).first_of(settings.kept_days)..=Day::in_zone(now, &zone);
    let days: BTreeSet<Day> =
        files.iter().flat_map(|it| it.days(&zone)).filter(|it| kept.contains(it)).collect();
    let mut all = Vec::new();
    for day in days.into_iter().rev() {
        let days = day.first_of(report.days)..=day;
        all.push(SqlQuery { sql: &report.sql, files: &files, days, zone: &zone });
    }
    let links = LinkVersions::read(warehouse, &bucket, &all).await?;

    let mut results: BTreeMap<_, _> =
        bucket.files(&folder).await?.into_iter().map(|it| (it.day, it)).collect();
    let (mut queries, mut foreign, mut unerased) = (Vec::new(), Vec::new(), Vec::new());
    for query in all {
        if let Some(file) = results.remove(query.days.end()) {
            let found = bucket.find(&file.object.key).await?;
            let has = |name: &str, text: &str| note(&found, name).unwrap_or("0") == text;
            let before = note(&found, INPUTS).and_then(|it| it.parse::<u128>().ok());
            match before.cmp(&Some(inputs(&query))) {
                _ if !has(REPORT, &notes[0].1) => foreign.push(file),
                Ordering::Greater => continue,
                Ordering::Equal if has(LINKS, &links.version(&query)) => continue,
                Ordering::Less if !has(ERASED, &notes[1].1) => unerased.push(file),
                Ordering::Equal | Ordering::Less => {}
            }
        }
        queries.push(query);
    }

    let mut at_once = if warehouse.engine.spark.is_empty() { 1 } else { spark::DAYS_AT_ONCE };
    let mut left = &queries[..];
    while let Some(first) = left.first() {
        let (batch, rest) = left.split_at(at_once.min(left.len()));
        match store(warehouse, &bucket, batch, &folder, &notes, &links).await {
            Ok(()) => left = rest,
            Err(problem) if !PROBLEMS.contains(&problem.class) => return Err(problem),
            // The limits of time and size are those of one day.
            Err(_) if batch.len() > 1 => at_once = batch.len().div_ceil(4),
            Err(problem) => {
                // Earlier results stay, unless they are of other SQL.
                let day = *first.days.end();
                foreign.retain(|it| it.day <= day);
                let keys = foreign.into_iter().map(|it| it.object.key).collect();
                bucket.delete(keys).await?;
                unerased.retain(|it| it.day <= day);
                for file in &unerased {
                    redact(&bucket, file, &report.sql).await?;
                }
                return Err(problem.class.because(format!("{day}: {}", problem.detail)));
            }
        }
    }
    Ok(())
}

/// Blanks the texts that an erased person may have written: all but days, ids and words of the SQL.
async fn redact(bucket: &WarehouseBucket<'_>, file: &DayFile, sql: &str) -> Result<(), Problem> {
    let key = &file.object.key;
    let found = bucket.find(key).await?;
    let mut table = bucket.read(key, &found).await?;
    let is_safe = |text: &str| {
        text.parse::<Day>().is_ok()
            || text.parse::<Id>().is_ok()
            || text.split(' ').all(|it| has_word(sql, it))
    };
    let mut is_changed = false;
    for cell in table.rows.iter_mut().flatten() {
        if !cell.text().is_none_or(is_safe) {
            *cell = ParquetCell::Null;
            is_changed = true;
        }
    }
    if !is_changed {
        return Ok(());
    }
    bucket
        .write(key, table, found.object.metadata, ObjectPrecondition::Matches(found.object.etag))
        .await
}

/// Whether SQL has a word, and not just a longer one that contains it.
fn has_word(sql: &str, word: &str) -> bool {
    sql.match_indices(word).any(|(at, _)| {
        !sql[..at].ends_with(char::is_alphanumeric)
            && !sql[at + word.len()..].starts_with(char::is_alphanumeric)
    })
}

/// Runs queries, and stores each answer as the result of its last day.
async fn store(
    warehouse: &WarehouseNode,
    bucket: &WarehouseBucket<'_>,
    queries: &[SqlQuery<'_>],
    folder: &str,
    notes: &[(&str, String)],
    links: &LinkVersions,
) -> Result<(), Problem> {
    let answers = warehouse.query(bucket, queries).await?;
    for (place, table) in answers.into_iter().enumerate() {
        let (query, mut table) = (&queries[place], without_own_day(table)?);
        let erased = warehouse.erased().await?;
        table.rows.retain(|it| erased.allows(it));
        let notes =
            [notes, &[(INPUTS, inputs(query).to_string()), (LINKS, links.version(query))]].concat();
        let notes = notes
            .into_iter()
            .map(|(name, text)| TextPair { name: name.to_owned(), text })
            .collect();
        let key = format!("{folder}report_day={}/result.parquet", query.days.end());
        bucket.write(&key, table, notes, ObjectPrecondition::Any).await?;
    }
    Ok(())
}

fn inputs(query: &SqlQuery<'_>) -> u128 {
    written(query.inputs().into_iter().filter(|it| !it.has_links()))
}

/// The sum of the times at which files were written.
pub(crate) fn written<'a>(files: impl Iterator<Item = &'a DayFile>) -> u128 {
    files.map(|it| u128::from(it.object.modified_at.0)).sum()
}

fn without_own_day(table: ParquetTable) -> Result<ParquetTable, Problem> {
    let is_taken = table.columns.iter().any(|it| it.0.eq_ignore_ascii_case("report_day"));
    if is_taken {
        Err(sql_failed("Each result gets a column report_day; rename yours"))
    } else {
        Ok(table)
    }
}

// Versions of the links that results depend on. A product makes links all the time, but each one concerns few days.

/// Days whose links one query counts. It reads less than one day of `active-users` does.
const COUNTED_DAYS: usize = 30;

/// The links as one run of a report sees them.
pub(crate) enum LinkVersions {
    /// Any change of their files outdates all results.
    Files,
    /// The answer of `hops.sql`, for SQL that sees links through `activity` alone.
    Hops(BTreeMap<Day, i64>),
}

impl LinkVersions {
    /// Reads the link versions for the queries of one report, which begin with the newest day.
    pub(crate) async fn read(
        warehouse: &WarehouseNode,
        bucket: &WarehouseBucket<'_>,
        queries: &[SqlQuery<'_>],
    ) -> Result<Self, Problem> {
        let Some(&SqlQuery { sql, files, zone, .. }) = queries.first() else {
            return Ok(Self::Files);
        };
        let sql = sql.to_lowercase();
        if !sql.contains("activity") || sql.contains(identity::TABLE) || sql.contains("person_id") {
            return Ok(Self::Files);
        }
        if !files.iter().any(DayFile::has_links) {
            return Ok(Self::Hops(BTreeMap::new()));
        }
        let mut counts = Vec::new();
        for some in queries.chunks(COUNTED_DAYS) {
            let days = *some[some.len() - 1].days.end()..=*some[0].days.end();
            counts.push(SqlQuery { sql: include_str!("hops.sql"), files, days, zone });
        }
        match warehouse.query(bucket, &counts).await {
            Ok(tables) => Ok(Self::Hops(
                tables.iter().flat_map(|it| &it.rows).filter_map(|it| hops(it)).collect(),
            )),
            // A report of fewer days may still be within the limits.
            Err(problem) if PROBLEMS.contains(&problem.class) => Ok(Self::Files),
            Err(problem) => Err(problem),
        }
    }

    /// A text that changes with the persons of a query. It is `0` for SQL without persons, as for older stored results.
    pub(crate) fn version(&self, query: &SqlQuery<'_>) -> String {
        match self {
            Self::Files => written(query.files.iter().filter(|it| it.has_links())).to_string(),
            Self::Hops(days) => {
                format!("{}-hops", days.range(query.days.clone()).map(|it| it.1).sum::<i64>())
            }
        }
    }
}

fn hops(row: &[ParquetCell]) -> Option<(Day, i64)> {
    Some((row.first()?.text()?.parse().ok()?, row.get(1)?.integer()?))
}
