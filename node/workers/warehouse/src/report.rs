//! The job of a report: computes the result of each day that has none, or whose files have changed since. So a day that gets
//! late events is computed again, with all days that see it, and a job that is cut off goes on where it was.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::zone::Zone;
use entity::digest::{hex, sha256};
use entity::{Problem, Refusal};
use files::objects::api::{Condition, TextPair};
use job_runner::{Failure, Job};
use parquet_io::Table;
use warehouse::warehouse::api::{
    Day, NoteRun, ReadSqlReport, ReadWarehouse, ReportError, SetSqlReport, WarehouseError,
    WarehouseId,
};

use crate::bucket::{Bucket, File, note};
use crate::engine::{PROBLEMS, Query, sql_failed, tables};
use crate::part::Running;
use crate::spark;

/// The note of a result with the [`fingerprint`] of its report.
pub(crate) const REPORT: &str = "report";

/// The note of a result with the sum of the times at which its input files were written. It rises when one is added or
/// replaced, and falls when one expires, which is no reason to compute it again from less.
const INPUTS: &str = "inputs";

/// The note with the same sum for the files of links.
const LINKS: &str = "links";

/// The note with the number of accounts that had been erased before the result was computed.
const ERASED: &str = "erased";

/// For how many days results are computed again because of new links alone. A product makes links all the time.
const RELINKED_DAYS: u32 = 7;

pub(crate) fn fingerprint(report: &SetSqlReport, zone: &Zone) -> String {
    let zone = if *zone == Zone::default() { String::new() } else { format!("{zone} ") };
    hex(&sha256(format!("{zone}{} {}", report.days, report.sql).as_bytes())[..16])
}

pub(crate) async fn run(running: Arc<Running>, job: Job) -> Result<(), Failure> {
    let read = ReadSqlReport {
        name: job.payload.parse().map_err(|it| Failure::Permanent(format!("{it}")))?,
    };
    let result = match running.ask(&WarehouseId::ONLY, &read).await {
        Ok(found) => compute(&running, &found.report).await,
        Err(problem) => Err(problem),
    };
    let error = result.err();
    let gone = [ReportError::Unknown.problem(), WarehouseError::Off.problem()];
    if error.as_ref().is_some_and(|it| gone.contains(it)) {
        return Ok(());
    }
    let note = NoteRun { name: read.name, error: error.clone().map(|it| it.detail) };
    running.call(&WarehouseId::ONLY, &note).await.map_err(|it| Failure::retry(it.detail))?;
    // SQL that fails would fail again. The report shows why.
    error
        .filter(|it| !PROBLEMS.contains(&it.class))
        .map_or(Ok(()), |it| Err(Failure::retry(it.detail)))
}

async fn compute(running: &Running, report: &SetSqlReport) -> Result<(), Problem> {
    let view = running.ask(&WarehouseId::ONLY, &ReadWarehouse {}).await?;
    let settings = view.settings.ok_or_else(|| WarehouseError::Off.problem())?;
    let (zone, now) = (running.zone().await?, running.client().now());
    let (bucket, folder) = (running.bucket(&settings), format!("reports/{}/", report.name));
    let files = tables(&bucket, &report.sql).await?;
    let results: BTreeMap<_, _> =
        bucket.files(&folder).await?.into_iter().map(|it| (it.day, it.object.key)).collect();
    let notes = [
        (REPORT, fingerprint(report, &zone)),
        (ERASED, view.erasures.done.to_string()),
        (LINKS, written(files.iter().filter(|it| it.has_links())).to_string()),
    ];
    let today = Day::in_zone(now, &zone);
    let kept = Day::of(now).first_of(settings.kept_days)..=today;
    let days: BTreeSet<Day> =
        files.iter().flat_map(|it| it.days(&zone)).filter(|it| kept.contains(it)).collect();

    let (mut queries, mut invalid) = (Vec::new(), BTreeMap::new());
    for day in days.into_iter().rev() {
        let query = Query {
            sql: &report.sql,
            files: &files,
            days: day.first_of(report.days)..=day,
            zone: &zone,
        };
        if let Some(key) = results.get(&day) {
            let found = bucket.find(key).await?;
            let [is_own, is_clean, is_linked] = notes
                .each_ref()
                .map(|(name, text)| note(&found, name).unwrap_or("0") == text.as_str());
            let before = note(&found, INPUTS).and_then(|it| it.parse::<u128>().ok());
            let is_settled = is_linked || day < today.first_of(RELINKED_DAYS);
            if is_own && is_settled && before >= Some(inputs(&query)) {
                continue;
            }
            if !is_own || !is_clean || view.erasures.done < view.erasures.wanted {
                invalid.insert(day, key.clone());
            }
        }
        queries.push(query);
    }

    let mut at_once = if running.engine.spark.is_empty() { 1 } else { spark::DAYS_AT_ONCE };
    let mut left = &queries[..];
    while let Some(first) = left.first() {
        let (batch, rest) = left.split_at(at_once.min(left.len()));
        match store(running, &bucket, batch, &folder, &notes).await {
            Ok(()) => left = rest,
            Err(problem) if !PROBLEMS.contains(&problem.class) => return Err(problem),
            // The limits of time and size are those of one day.
            Err(_) if batch.len() > 1 => at_once = batch.len().div_ceil(4),
            Err(problem) => {
                // Earlier results stay, unless they are of other SQL or may have texts of deleted accounts.
                let day = *first.days.end();
                let keys = invalid.range(..=day).map(|it| it.1.clone()).collect();
                bucket.delete(keys).await?;
                return Err(problem.class.because(format!("{day}: {}", problem.detail)));
            }
        }
    }
    Ok(())
}

/// Runs queries, and stores each answer as the result of its last day.
async fn store(
    running: &Running,
    bucket: &Bucket<'_>,
    queries: &[Query<'_>],
    folder: &str,
    notes: &[(&str, String)],
) -> Result<(), Problem> {
    let answers = running.query(bucket, queries).await?;
    for (place, table) in answers.into_iter().enumerate() {
        let (query, mut table) = (&queries[place], without_own_day(table)?);
        let erased = running.erased().await?;
        table.rows.retain(|it| erased.allows(it));
        let notes = [notes, &[(INPUTS, inputs(query).to_string())]].concat();
        let notes = notes
            .into_iter()
            .map(|(name, text)| TextPair { name: name.to_owned(), text })
            .collect();
        let key = format!("{folder}report_day={}/result.parquet", query.days.end());
        bucket.write(&key, table, notes, Condition::Any).await?;
    }
    Ok(())
}

fn inputs(query: &Query<'_>) -> u128 {
    written(query.inputs().into_iter().filter(|it| !it.has_links()))
}

fn written<'a>(files: impl Iterator<Item = &'a File>) -> u128 {
    files.map(|it| u128::from(it.object.modified_at.0)).sum()
}

fn without_own_day(table: Table) -> Result<Table, Problem> {
    let is_taken = table.columns.iter().any(|it| it.0.eq_ignore_ascii_case("report_day"));
    if is_taken {
        Err(sql_failed("Each result gets a column report_day; rename yours"))
    } else {
        Ok(table)
    }
}
