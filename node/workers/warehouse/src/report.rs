//! The job of a report: computes the result of each day that has none, or whose files have changed since. So a day that gets
//! late events is computed again, with all days that see it, and a job that is cut off goes on where it was.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use entity::digest::{hex, sha256};
use entity::{Problem, Refusal};
use files::objects::api::{Condition, TextPair};
use job_runner::{Failure, Job};
use parquet_io::Table;
use warehouse::warehouse::api::{
    Day, NoteRun, ReadSqlReport, ReportError, SetSqlReport, WarehouseError, WarehouseId,
};

use crate::bucket::note;
use crate::engine::{PROBLEMS, Query, sql_failed, tables};
use crate::part::Running;

/// The note of a result with the [`fingerprint`] of its report.
pub(crate) const REPORT: &str = "report";

/// The note of a result with the sum of the times at which its input files were written. It rises when one is added or
/// replaced, and falls when one expires, which is no reason to compute it again from less.
const INPUTS: &str = "inputs";

pub(crate) fn fingerprint(report: &SetSqlReport) -> String {
    hex(&sha256(format!("{} {}", report.days, report.sql).as_bytes())[..16])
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
    let (settings, own) = (running.settings().await?, fingerprint(report));
    let (bucket, folder) = (running.bucket(&settings), format!("reports/{}/", report.name));
    let files = tables(&bucket, &report.sql).await?;
    let results: BTreeMap<_, _> =
        bucket.files(&folder).await?.into_iter().map(|it| (it.day, it.object.key)).collect();
    let mut outcome = Ok(());
    for day in files.iter().map(|it| it.day).collect::<BTreeSet<Day>>().into_iter().rev() {
        let days = day.first_of(report.days)..=day;
        let seen = files.iter().filter(|it| days.contains(&it.day));
        let inputs: u128 = seen.map(|it| u128::from(it.object.modified_at.0)).sum();
        if let Some(key) = results.get(&day) {
            let found = bucket.find(key).await?;
            let before = note(&found, INPUTS).and_then(|it| it.parse().ok());
            if note(&found, REPORT) == Some(&own) && before >= Some(inputs) {
                continue;
            }
        }
        // After a failure, further outdated results only go: SQL that fails or hangs on one day mostly does on all.
        let query = Query { sql: &report.sql, files: &files, days };
        let answer = match &outcome {
            Ok(()) => running.query(&bucket, &query).await.and_then(without_own_day),
            Err(problem) => Err(Problem::clone(problem)),
        };
        let mut table = match answer {
            Err(problem) if PROBLEMS.contains(&problem.class) => {
                // An outdated result may have texts of deleted accounts.
                bucket.delete(Vec::from_iter(results.get(&day).cloned())).await?;
                outcome =
                    outcome.and(Err(problem.class.because(format!("{day}: {}", problem.detail))));
                continue;
            }
            answer => answer?,
        };
        let erased = running.erased().await?;
        table.rows.retain(|it| erased.allows(it));
        let notes = [(REPORT, own.clone()), (INPUTS, inputs.to_string())];
        let notes = notes.map(|(name, text)| TextPair { name: name.to_owned(), text }).into();
        bucket
            .write(
                &format!("{folder}report_day={day}/result.parquet"),
                table,
                notes,
                Condition::Any,
            )
            .await?;
    }
    outcome
}

fn without_own_day(table: Table) -> Result<Table, Problem> {
    let is_taken = table.columns.iter().any(|it| it.0.eq_ignore_ascii_case("report_day"));
    if is_taken {
        Err(sql_failed("Each result gets a column report_day; rename yours"))
    } else {
        Ok(table)
    }
}
