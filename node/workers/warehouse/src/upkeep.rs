//! Upkeep, once a day and on request: removes the files that have expired, and the rows of deleted accounts from all others.

use std::collections::BTreeSet;
use std::sync::Arc;

use entity::Problem;
use files::objects::api::Condition;
use parquet_io::Cell;
use warehouse::warehouse::api::{
    Day, ListSqlReports, NoteUpkeep, ReadWarehouse, RunSqlReport, WarehouseId, WarehouseSettings,
};

use crate::bucket::{Bucket, File};
use crate::erased::Erased;
use crate::part::Running;
use crate::snapshot::SNAPSHOTS;

pub(crate) async fn run_if_due(
    running: &Running,
    settings: &WarehouseSettings,
) -> Result<(), Problem> {
    let view = running.ask(&WarehouseId::ONLY, &ReadWarehouse {}).await?;
    let today = Day::of(running.client().now());
    if view.upkeeps.done == view.upkeeps.wanted
        && view.upkeep.is_some_and(|it| Day::of(it.at) >= today)
    {
        return Ok(());
    }
    let (bucket, erased) = (running.bucket(settings), running.erased().await?);
    // Before the reports are listed, so that the results of a new one are not taken for those of a deleted one.
    let files = bucket.files("").await?;
    let reports = running.ask(&WarehouseId::ONLY, &ListSqlReports {}).await?.reports;
    let (mut kept, mut expired) = (Vec::new(), Vec::new());
    for file in files {
        let mut path = file.object.key.split('/');
        let days = match (path.next().unwrap_or_default(), path.next().unwrap_or_default()) {
            ("reports", name) if !reports.iter().any(|it| it.report.name.to_string() == name) => {
                None
            }
            ("events" | "reports", _) => Some(settings.kept_days),
            (table, _) if SNAPSHOTS.iter().any(|it| it.name == table) => {
                Some(settings.snapshot_days)
            }
            _ => continue,
        };
        if days.is_some_and(|it| file.day >= today.first_of(it)) {
            kept.push(file);
        } else {
            expired.push(file.object.key);
        }
    }

    bucket.delete(expired).await?;
    if view.erasures.done < erased.count {
        // Results outlive their snapshots, and are then not computed again. So handles leave them first, while these tell which.
        let handles = Arc::new(erased_handles(&bucket, &kept, &erased).await?);
        for it in reports.iter().filter(|it| it.report.sql.to_lowercase().contains("handle")) {
            let folder = format!("reports/{}/", it.report.name);
            for file in kept.iter().filter(|it| it.object.key.starts_with(&folder)) {
                let handles = Arc::clone(&handles);
                retain(&bucket, file, move |row| !has_word(row, &handles)).await?;
            }
        }
        for file in &kept {
            let erased = Arc::clone(&erased);
            retain(&bucket, file, move |row| erased.allows(row)).await?;
        }
        // Results may have what was computed from those rows, such as a count.
        for it in reports {
            running.call(&WarehouseId::ONLY, &RunSqlReport { name: it.report.name }).await?;
        }
    }
    let (requests, shards) =
        (view.upkeeps.wanted, running.client().router().roster().cluster.shards);
    running.call(&WarehouseId::ONLY, &NoteUpkeep { requests, erased: erased.count, shards }).await
}

/// The handles that deleted accounts have in the snapshots.
async fn erased_handles(
    bucket: &Bucket<'_>,
    files: &[File],
    erased: &Erased,
) -> Result<BTreeSet<String>, Problem> {
    let mut handles = BTreeSet::new();
    for key in files.iter().map(|it| &it.object.key).filter(|it| it.starts_with("accounts/")) {
        let rows = bucket.read(key, &bucket.find(key).await?).await?.rows;
        let gone = rows.iter().filter(|it| !erased.allows(it));
        handles.extend(gone.filter_map(|it| Some(it.get(1)?.text()?.to_owned())));
    }
    Ok(handles)
}

/// Whether a text of a row has one of the words. A date or a time is one word, because `2026` can be a handle.
fn has_word(row: &[Cell], words: &BTreeSet<String>) -> bool {
    let is_gap = |it: char| !it.is_alphanumeric() && !"_-:".contains(it);
    let mut found = row.iter().filter_map(Cell::text).flat_map(|it| it.split(is_gap));
    found.any(|it| words.contains(&it.trim_matches(['-', ':']).to_ascii_lowercase()))
}

/// Rewrites a file without the rows that are not to be kept, if it has any.
async fn retain(
    bucket: &Bucket<'_>,
    file: &File,
    is_kept: impl Fn(&[Cell]) -> bool + Send + 'static,
) -> Result<(), Problem> {
    let key = &file.object.key;
    let found = bucket.find(key).await?;
    let mut table = bucket.read(key, &found).await?;
    let filter = move || {
        let count = table.rows.len();
        table.rows.retain(|it| is_kept(it));
        Ok((table.rows.len() < count).then_some(table))
    };
    let Some(table) = bucket.compute(filter).await? else { return Ok(()) };
    bucket.write(key, table, found.object.metadata, Condition::Matches(found.object.etag)).await
}
