//! Upkeep, once a day and on request: removes the files that have expired, and the rows of erased persons from all others.

use std::sync::Arc;

use entity::Problem;
use files::objects::api::ObjectPrecondition;
use warehouse::warehouse::api::{
    Day, ListSqlReports, NoteUpkeep, ReadWarehouse, RunSqlReport, WarehouseId, WarehouseSettings,
};

use crate::bucket::{DayFile, WarehouseBucket};
use crate::event::actor_of;
use crate::identity::{self, ErasedAccountCache, ErasedIds};
use crate::parquet_io::{ParquetCell, ParquetTable};
use crate::part::WarehouseNode;
use crate::snapshot::SNAPSHOTS;
use crate::{handles, results};

/// An object that is written after each erasure. Engines skip such a name.
const ERASURE_MARK: &str = "identities/_ERASED";

pub(crate) async fn run_if_due(
    warehouse: &WarehouseNode,
    settings: &WarehouseSettings,
) -> Result<(), Problem> {
    let view = warehouse.cx.ask(&WarehouseId::ONLY, &ReadWarehouse {}).await?;
    let today = Day::of(warehouse.client().now());
    if view.upkeeps.done == view.upkeeps.wanted
        && view.upkeep.is_some_and(|it| Day::of(it.at) >= today)
    {
        return Ok(());
    }
    let (bucket, erased) = (warehouse.bucket(settings), warehouse.erased().await?);
    // Files are listed before reports, so that the results of a new report are not taken for those of a deleted one.
    let files = bucket.files("").await?;
    let reports = warehouse.cx.ask(&WarehouseId::ONLY, &ListSqlReports {}).await?.reports;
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

    let with_handles = reports.iter().filter(|it| it.report.sql.to_lowercase().contains("handle"));
    let with_handles: Vec<_> =
        with_handles.map(|it| format!("reports/{}/", it.report.name)).collect();
    if !with_handles.is_empty() {
        handles::remember(warehouse, &bucket, &expired).await?;
    }
    bucket.delete(expired).await?;
    let ids = Arc::new(identity::erased_ids(&bucket, &erased).await?);
    if view.erasures.done < erased.count || !ids.persons.is_empty() || !ids.devices.is_empty() {
        kept.extend(bucket.files(handles::FOLDER).await?);
        erase_handles(&bucket, &kept, &erased, &with_handles).await?;
        erase_from(&bucket, &kept, &erased, &ids).await?;
        let empty = ParquetTable::new(identity::COLUMNS, Vec::new());
        bucket.write(ERASURE_MARK, empty, Vec::new(), ObjectPrecondition::Any).await?;
        // The links go last, so that an upkeep that is cut off finds the same ids again.
        let links = bucket.files(identity::FOLDER).await?;
        erase_from(&bucket, &links, &erased, &ids).await?;
        // Results may have what was computed from those rows, such as a count.
        for it in reports {
            warehouse.cx.call(&WarehouseId::ONLY, &RunSqlReport { name: it.report.name }).await?;
        }
    }
    results::publish(&bucket, "").await?;
    let (requests, shards) =
        (view.upkeeps.wanted, warehouse.client().router().metadata().cluster.shards);
    warehouse
        .cx
        .call(&WarehouseId::ONLY, &NoteUpkeep { requests, erased: erased.count, shards })
        .await
}

/// When the last erasure ended, in microseconds; 0 if there was none.
pub(crate) async fn last_erasure(bucket: &WarehouseBucket<'_>) -> Result<u64, Problem> {
    Ok(bucket.page(ERASURE_MARK, None).await?.objects.first().map_or(0, |it| it.modified_at.0))
}

/// Results outlive their snapshots, and are then not computed again. So handles leave their `folders` first, while the
/// other files still identify them.
async fn erase_handles(
    bucket: &WarehouseBucket<'_>,
    files: &[DayFile],
    erased: &ErasedAccountCache,
    folders: &[String],
) -> Result<(), Problem> {
    let gone = Arc::new(handles::of_erased(bucket, files, erased).await?);
    for file in files.iter().filter(|file| folders.iter().any(|it| file.object.key.starts_with(it)))
    {
        let gone = Arc::clone(&gone);
        edit(bucket, file, move |it| remove(it, |row| handles::has_word(row, &gone))).await?;
    }
    Ok(())
}

async fn erase_from(
    bucket: &WarehouseBucket<'_>,
    files: &[DayFile],
    erased: &Arc<ErasedAccountCache>,
    ids: &Arc<ErasedIds>,
) -> Result<(), Problem> {
    for file in files {
        let (key, erased, ids) = (file.object.key.clone(), Arc::clone(erased), Arc::clone(ids));
        edit(bucket, file, move |it| erase(&key, it, &erased, &ids)).await?;
    }
    Ok(())
}

/// Removes the rows of deleted accounts and of `ids`, and blanks the accounts in the rows of others. Returns whether there were any.
fn erase(
    key: &str,
    table: &mut ParquetTable,
    erased: &ErasedAccountCache,
    ids: &ErasedIds,
) -> bool {
    let is_erased = |id: &str| ids.persons.contains(id) || erased.find(id).is_some();
    let user = table.columns.iter().position(|it| it.0 == "user_id");
    // The id of a product can be any text, which means something else in another column.
    let with_ids: Vec<_> =
        (0..table.columns.len()).filter(|it| table.columns[*it].0.ends_with("id")).collect();
    let names_erased = |row: &[ParquetCell]| {
        !erased.allows(row) || with_ids.iter().filter_map(|it| row[*it].text()).any(is_erased)
    };
    let is_anonymous = |row: &[ParquetCell]| user.and_then(|it| row[it].text()).is_none();
    let is_device = |id: &str| ids.devices.contains(id);
    let mut is_changed = match key.split('/').next() {
        Some("events") => remove(table, |row| {
            actor_of(row).is_some_and(|it| is_erased(it) || is_anonymous(row) && is_device(it))
        }),
        Some("reports") => remove(table, |row| {
            names_erased(row)
                || is_anonymous(row)
                    && with_ids.iter().filter_map(|it| row[*it].text()).any(is_device)
        }),
        Some(identity::TABLE | handles::TABLE) => remove(table, names_erased),
        _ => remove(table, |row| user.and_then(|it| row[it].text()).is_some_and(is_erased)),
    };
    for row in &mut table.rows {
        is_changed |= erased.blank(row);
    }
    is_changed
}

/// Removes rows, and returns whether there were any.
fn remove(table: &mut ParquetTable, is_removed: impl Fn(&[ParquetCell]) -> bool) -> bool {
    let count = table.rows.len();
    table.rows.retain(|it| !is_removed(it));
    table.rows.len() < count
}

/// Rewrites a file if `change` says that it has changed its table.
async fn edit(
    bucket: &WarehouseBucket<'_>,
    file: &DayFile,
    change: impl FnOnce(&mut ParquetTable) -> bool + Send + 'static,
) -> Result<(), Problem> {
    let key = &file.object.key;
    let found = bucket.find(key).await?;
    let mut table = bucket.read(key, &found).await?;
    let changed = bucket.compute(move || Ok(change(&mut table).then_some(table))).await?;
    let Some(table) = changed else { return Ok(()) };
    bucket
        .rewrite(key, table, found.object.metadata, ObjectPrecondition::Matches(found.object.etag))
        .await
}
