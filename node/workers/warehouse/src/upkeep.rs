//! Upkeep, once a day and on request: removes the files that have expired, and the rows of deleted accounts from all others.

use std::sync::Arc;

use entity::Problem;
use files::objects::api::Condition;
use warehouse::warehouse::api::{
    Day, ListSqlReports, NoteUpkeep, ReadWarehouse, RunSqlReport, WarehouseId, WarehouseSettings,
};

use crate::bucket::{Bucket, File};
use crate::erased::Erased;
use crate::part::{Running, offload};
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
        for file in &kept {
            erase(&bucket, file, Arc::clone(&erased)).await?;
        }
        // Results may have what was computed from those rows, such as a handle.
        for it in reports {
            running.call(&WarehouseId::ONLY, &RunSqlReport { name: it.report.name }).await?;
        }
    }
    let (requests, shards) =
        (view.upkeeps.wanted, running.client().router().roster().cluster.shards);
    running.call(&WarehouseId::ONLY, &NoteUpkeep { requests, erased: erased.count, shards }).await
}

async fn erase(bucket: &Bucket<'_>, file: &File, erased: Arc<Erased>) -> Result<(), Problem> {
    let key = &file.object.key;
    let found = bucket.find(key).await?;
    let mut table = bucket.read(key, &found).await?;
    let filter = move || {
        let count = table.rows.len();
        table.rows.retain(|it| erased.allows(it));
        Ok((table.rows.len() < count).then_some(table))
    };
    let Some(table) = offload(filter).await? else { return Ok(()) };
    bucket.write(key, table, found.object.metadata, Condition::Matches(found.object.etag)).await
}
