//! Precondition checks of engine calls. They panic, for a violation is a defect of the caller.

use bytes::Bytes;

use crate::limits::{DETAIL_BYTES_MAX, KEY_BYTES_MAX, VALUE_BYTES_MAX};
use crate::port::{AppliedMark, ApplyBatch, EngineGroupId, EngineRow};

/// Panics if a group occurs twice.
pub fn groups(batch: &[(EngineGroupId, ApplyBatch)]) {
    let mut groups: Vec<EngineGroupId> = batch.iter().map(|(group, _)| *group).collect();
    groups.sort_unstable();
    assert!(groups.is_sorted_by(|one, next| one < next), "a group comes twice in a batch");
}

/// Panics if a mark decreases or a limit is exceeded.
pub fn applied(group: EngineGroupId, applied: &ApplyBatch, mark: Option<&AppliedMark>) {
    let before = mark.map_or(0, |mark| mark.applied);
    assert!(applied.applied >= before, "group {group} falls from {before} to {}", applied.applied);
    detail(&applied.detail);
    for change in &applied.changes {
        row(&change.key, change.value.as_deref().unwrap_or_default());
    }
}

/// Panics if a limit is exceeded.
pub fn rows(rows: &[EngineRow]) {
    for (key, value) in rows {
        row(key, value);
    }
}

/// Panics if it is longer than [`DETAIL_BYTES_MAX`].
pub fn detail(detail: &Bytes) {
    assert!(detail.len() <= DETAIL_BYTES_MAX, "a detail of {} bytes", detail.len());
}

fn row(key: &[u8], value: &[u8]) {
    assert!(!key.is_empty(), "a row without a key");
    assert!(key.len() <= KEY_BYTES_MAX, "a key of {} bytes", key.len());
    assert!(value.len() <= VALUE_BYTES_MAX, "a row of {} bytes", value.len());
}
