//! Handles of accounts, which results have without their ids. Those of expired snapshots are kept for later erasures.

use std::collections::BTreeSet;

use entity::Problem;

use crate::bucket::{DayFile, WarehouseBucket};
use crate::identity::ErasedAccountCache;
use crate::loader::append;
use crate::parquet_io::ColumnType::Text;
use crate::parquet_io::{ColumnType, ParquetCell, ParquetTable};
use crate::part::WarehouseNode;

/// The name of the table. No query sees it.
pub(crate) const TABLE: &str = "handles";

/// The table's only partition.
pub(crate) const FOLDER: &str = "handles/day=1970-01-01/";

/// The id is that of the account, followed by the handle. The handle is in the same place as in a snapshot.
const COLUMNS: &[(&str, ColumnType)] = &[("id", Text), ("handle", Text)];

const SNAPSHOTS: &str = "accounts/";

/// Adds the handles in the snapshots among some files.
pub(crate) async fn remember(
    warehouse: &WarehouseNode,
    bucket: &WarehouseBucket<'_>,
    keys: &[String],
) -> Result<(), Problem> {
    for key in keys.iter().filter(|it| it.starts_with(SNAPSHOTS)) {
        let pair = |row: &Vec<ParquetCell>| {
            let (user, handle) = (row.first()?.text()?, row.get(1)?.text()?);
            Some(vec![ParquetCell::Text(format!("{user} {handle}")), handle.into()])
        };
        let rows = bucket.table(key).await?.rows.iter().filter_map(pair).collect();
        append(warehouse, bucket, FOLDER, ParquetTable::new(COLUMNS, rows)).await?;
    }
    Ok(())
}

/// The handles that deleted accounts have in some files.
pub(crate) async fn of_erased(
    bucket: &WarehouseBucket<'_>,
    files: &[DayFile],
    erased: &ErasedAccountCache,
) -> Result<BTreeSet<String>, Problem> {
    let (mut handles, keys) = (BTreeSet::new(), files.iter().map(|it| &it.object.key));
    for key in keys.filter(|it| it.starts_with(SNAPSHOTS) || it.starts_with(FOLDER)) {
        let rows = bucket.table(key).await?.rows;
        let gone = rows.iter().filter(|it| !erased.allows(it));
        handles.extend(gone.filter_map(|it| Some(it.get(1)?.text()?.to_owned())));
    }
    Ok(handles)
}

/// Whether a text of a row has one of the words. A date or a time is one word, because `2026` can be a handle.
pub(crate) fn has_word(row: &[ParquetCell], words: &BTreeSet<String>) -> bool {
    let is_gap = |it: char| !it.is_alphanumeric() && !"_-:".contains(it);
    let mut found = row.iter().filter_map(ParquetCell::text).flat_map(|it| it.split(is_gap));
    found.any(|it| words.contains(&it.trim_matches(['-', ':']).to_ascii_lowercase()))
}
