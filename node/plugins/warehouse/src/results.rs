//! Immutable copies of results. `results/` follows `reports/`, whose files are replaced under their names.
//!
//! A copy is named by the time at which its result was written, so a slow writer cannot displace a newer one.

use std::collections::BTreeMap;

use entity::Problem;
use files::objects::api::{ListedObject, ObjectPrecondition};

use crate::bucket::WarehouseBucket;

/// Digits in the name of a copy. The first one is a zero.
const NAME_DIGITS: usize = 20;

/// Most passes of one call. A run and the upkeep may publish at once, so a pass that has written or failed is followed by another.
const PASSES_MAX: usize = 4;

/// Brings the copies up to date: those of one report if `within` is `NAME/`, and all if it is empty.
pub(crate) async fn publish(bucket: &WarehouseBucket<'_>, within: &str) -> Result<(), Problem> {
    for _ in 0..PASSES_MAX {
        if !Box::pin(pass(bucket, within)).await? {
            break;
        }
    }
    Ok(())
}

/// Returns whether it has written a copy.
async fn pass(bucket: &WarehouseBucket<'_>, within: &str) -> Result<bool, Problem> {
    let (mut copies, mut surplus) = (BTreeMap::<String, ListedObject>::new(), Vec::new());
    for file in bucket.files(&format!("results/{within}")).await? {
        if let Some(folder) = folder_of_copy(&file.object.key) {
            surplus.extend(copies.insert(folder, file.object).map(|it| it.key));
        }
    }
    let mut outdated = Vec::new();
    for file in bucket.files(&format!("reports/{within}")).await? {
        let Some(folder) = file.object.key.strip_suffix("/result.parquet") else { continue };
        let folder = folder.replacen("reports", "results", 1);
        let old = copies.remove(&folder);
        if folder.contains("/report_day=")
            && old.as_ref().is_none_or(|it| it.etag != file.object.etag)
        {
            outdated.push((file.object.key, folder, old));
        }
    }
    surplus.extend(copies.into_values().map(|it| it.key));
    bucket.delete(surplus).await?;

    // Erased rows go before new copies can fill the quota.
    outdated.sort_by_key(|it| it.2.is_none());
    let has_written = !outdated.is_empty();
    for (source, folder, old) in outdated {
        let found = bucket.find(&source).await?;
        let key = format!("{folder}/{:0NAME_DIGITS$}.parquet", found.object.modified_at.0);
        let (old, etag) = old.map(|it| (it.key, it.etag)).unzip();
        let condition = etag.map_or(ObjectPrecondition::Absent, ObjectPrecondition::Matches);
        let bytes = bucket.download(&found).await?;
        let put = bucket.upload_bytes(&key, bytes, found.object.etag, condition).await?;
        bucket.supersede(put, old, Some(format!("{folder}/0"))).await?;
    }
    Ok(has_written)
}

/// The folder of a key that names a copy. The owner may have other files in `results/`.
fn folder_of_copy(key: &str) -> Option<String> {
    let (folder, name) = key.strip_suffix(".parquet")?.rsplit_once('/')?;
    let is_numbered = name.len() == NAME_DIGITS && name.parse::<u64>().is_ok();
    (is_numbered && folder.contains("/report_day=")).then(|| folder.to_owned())
}
