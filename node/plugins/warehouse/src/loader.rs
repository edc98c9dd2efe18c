//! Loader: merges batches into the files of their days, leaves out the events that those have, and then deletes the batches.
//!
//! The leader of the first shard does it. A second loader, or one that dies at any step, does no harm: see [`next_file`].

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;

use cluster::slots::ShardId;
use entity::Problem;
use files::objects::api::{ObjectList, ObjectPrecondition, TextPair};
use futures::{StreamExt, TryStreamExt, stream};
use warehouse::warehouse::api::{
    Day, LastFile, NoteLoad, RequestUpkeep, WarehouseId, WarehouseSettings, WarehouseView,
    next_file,
};

use crate::bucket::{DayFile, FULL_BYTES, WarehouseBucket, bytes_of, note, stem};
use crate::event::{COLUMNS, actor_of, day_of, id_of};
use crate::parquet_io::{ParquetRow, ParquetTable};
use crate::part::{TaskSchedule, WarehouseNode, failed};
use crate::{identity, refresh, upkeep};

/// Batches that are read at once.
const READ_AT_ONCE: usize = 4;

/// The note of a file that takes no more events, also after rows were erased from it.
const FULL: &str = "full";

/// The object that says that older events were searched for links. Engines skip such a name.
const LINKED: &str = "identities/_SUCCESS";

/// New rows of a folder, by their ids, each with its place in the order of arrival.
type NewRows = BTreeMap<String, (usize, ParquetRow)>;

pub(crate) async fn load(
    warehouse: Arc<WarehouseNode>,
    view: WarehouseView,
) -> Result<TaskSchedule, Problem> {
    let is_loader = runtime::led::shards(warehouse.client()).contains(&ShardId(0));
    let Some(settings) = view.settings.as_ref().filter(|_| is_loader) else {
        return Ok(TaskSchedule::Later);
    };
    let began = warehouse.client().now();
    let (loaded, kept_up) = match warehouse.bucket(settings).refuse_versions().await {
        // Upkeep also after a failed load: a full storage needs the room that expired files leave.
        Ok(()) => (
            load_batches(&warehouse, settings).await,
            upkeep::run_if_due(&warehouse, settings).await,
        ),
        Err(problem) => (Err(problem), Ok(())),
    };
    let until = (loaded == Ok(TaskSchedule::Later)).then_some(began);
    let result = kept_up.and(loaded);
    let error = result.as_ref().err().map(|it| it.detail.clone());
    warehouse.cx.call(&WarehouseId::ONLY, &NoteLoad { until, error }).await?;
    result
}

/// Loads the oldest batches, up to as many rows as fill a file.
async fn load_batches(
    warehouse: &WarehouseNode,
    settings: &WarehouseSettings,
) -> Result<TaskSchedule, Problem> {
    let batches = &warehouse.batches(settings);
    let ObjectList { objects, next, .. } = batches.page("", None).await?;
    let keys: Vec<String> = objects.into_iter().map(|it| it.key).collect();
    let read = |key: String| async move { batches.table(&key).await };
    let mut tables = pin!(stream::iter(keys.clone()).map(read).buffered(READ_AT_ONCE));
    let (mut rows, mut bytes, mut taken) = (Vec::<ParquetRow>::new(), 0, 0);
    while bytes < FULL_BYTES
        && let Some(table) = tables.try_next().await?
    {
        (bytes, taken) = (bytes + bytes_of(&table.rows), taken + 1);
        rows.extend(table.rows);
    }

    let erased = warehouse.erased().await?;
    let first_day = Day::of(warehouse.client().now()).first_of(settings.kept_days);
    let sort = move || {
        // Also the links of deleted accounts: they lead the upkeep to the earlier events of their devices.
        let links: Vec<ParquetRow> = rows.iter().flat_map(|it| identity::links(it)).collect();
        let mut days = BTreeMap::<Day, Vec<ParquetRow>>::new();
        for mut row in rows {
            if day_of(&row) >= first_day
                && actor_of(&row).is_none_or(|it| erased.find(it).is_none())
            {
                erased.blank(&mut row);
                days.entry(day_of(&row)).or_default().push(row);
            }
        }
        let kinds = refresh::kinds(days.values().flatten());
        Ok((days, links, kinds))
    };
    let (days, links, kinds) = batches.compute(sort).await?;
    let bucket = warehouse.bucket(settings);
    for (day, rows) in days {
        append(warehouse, &bucket, &format!("events/day={day}/"), ParquetTable::new(COLUMNS, rows))
            .await?;
    }
    link_stored_events(warehouse, &bucket).await?;
    let has_erasure = links.iter().any(|it| identity::is_erasure(it));
    append(warehouse, &bucket, identity::FOLDER, ParquetTable::new(identity::COLUMNS, links))
        .await?;
    if has_erasure {
        warehouse.cx.call(&WarehouseId::ONLY, &RequestUpkeep {}).await?;
    }
    warehouse.refresh.with(|it| it.note(kinds));
    batches.delete(keys[..taken].to_vec()).await?;
    Ok(if taken < keys.len() || next.is_some() { TaskSchedule::Now } else { TaskSchedule::Later })
}

/// Adds the links of all stored events, once.
async fn link_stored_events(
    warehouse: &WarehouseNode,
    bucket: &WarehouseBucket<'_>,
) -> Result<(), Problem> {
    if !bucket.page(LINKED, None).await?.objects.is_empty() {
        return Ok(());
    }
    for file in bucket.files("events/day=").await? {
        let rows = bucket.table(&file.object.key).await?.rows;
        let find = move || Ok(rows.iter().flat_map(|it| identity::links(it)).collect::<Vec<_>>());
        let links = ParquetTable::new(identity::COLUMNS, bucket.compute(find).await?);
        append(warehouse, bucket, identity::FOLDER, links).await?;
    }
    bucket
        .write(
            LINKED,
            ParquetTable::new(identity::COLUMNS, Vec::new()),
            Vec::new(),
            ObjectPrecondition::Any,
        )
        .await
}

/// Adds the rows whose ids a folder does not have yet to its last file.
pub(crate) async fn append(
    warehouse: &WarehouseNode,
    bucket: &WarehouseBucket<'_>,
    folder: &str,
    added: ParquetTable,
) -> Result<(), Problem> {
    if added.rows.is_empty() {
        return Ok(());
    }
    let number = |it: &DayFile| stem(&it.object.key[folder.len()..]).parse::<u32>().ok();
    let mut files = bucket.files(folder).await?;
    files.retain(|it| number(it).is_some());

    let (mut last, mut old, mut rows) = (None, None, Vec::new());
    if let Some(file) = files.last().cloned() {
        let found = bucket.find(&file.object.key).await?;
        let (is_full, etag) = (note(&found, FULL).is_some(), found.object.etag.clone());
        files.pop();
        if is_full {
            // The file may have become full since it was listed.
            let mut file = file.clone();
            file.object.etag.clone_from(&etag);
            files.push(file);
        } else {
            rows = bucket.read(&file.object.key, &found).await?.rows;
            old = Some(file.object.key.clone());
        }
        last = number(&file).map(|number| LastFile { number, etag, is_full });
    }
    let (scratch, mut full) = (warehouse.scratch()?, Vec::new());
    for file in &files {
        let path = scratch.0.join(&file.object.key[folder.len()..]);
        bucket.fetch(file, &path).await?;
        full.push(path);
    }

    let merge = move || {
        let mut new = NewRows::new();
        for (place, row) in added.rows.into_iter().enumerate() {
            new.entry(id_of(&row).to_owned()).or_insert((place, row));
        }
        for path in full {
            let ids = ParquetTable::from_parquet(std::fs::read(path).map_err(failed)?.into(), 1);
            leave_out(&ids.map_err(failed)?.rows, &mut new);
        }
        leave_out(&rows, &mut new);
        let mut new: Vec<_> = new.into_values().collect();
        new.sort_unstable_by_key(|it| it.0);
        let has_new = !new.is_empty();
        rows.extend(new.into_iter().map(|it| it.1));
        Ok(has_new.then(|| (bytes_of(&rows), ParquetTable { columns: added.columns, rows })))
    };
    let Some((bytes, table)) = bucket.compute(merge).await? else { return Ok(()) };
    let full = (bytes >= FULL_BYTES).then(|| TextPair { name: FULL.into(), text: "true".into() });
    let (number, condition) = next_file(last);
    // Each load takes a number, and all of them begin with a zero. The folders of links and handles are used for years.
    let digits: usize = if folder.starts_with("events/") { 6 } else { 11 };
    let (key, notes) = (|it: u32| format!("{folder}{it:0digits$}.parquet"), Vec::from_iter(full));
    let put =
        bucket.upload(&key(number + u32::from(old.is_some())), table, notes, condition).await?;
    bucket.supersede(put, old, Some(format!("{folder}0"))).await
}

fn leave_out(stored: &[ParquetRow], new: &mut NewRows) {
    for row in stored {
        new.remove(id_of(row));
    }
}
