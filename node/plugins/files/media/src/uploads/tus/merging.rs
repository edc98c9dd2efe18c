//! Merging of small chunks. Each request leaves a part, and an upload has only so many: the last ones become one.

use blobs::{ObjectClient, reader};
use entity::Problem;
use files::media::api::FILE_BYTES_MAX;
use files::objects::api::{
    JOINED_MAX, ListParts, MergeParts, PARTS_MAX, PartView, StorageId, UploadView,
};
use futures::{StreamExt, stream};

use super::stream::part;

/// Parts that a merge saves, at least.
const SAVED: u16 = 32;

/// How many parts an upload may have: some at once, and one more for every so many bytes.
#[derive(Clone, Copy)]
pub(super) struct PartBudget {
    parts: u64,
    bytes_per_part: u64,
}

impl PartBudget {
    /// Of a file. Chunks of 128 KiB and more are never merged.
    pub(super) const FILE: Self = Self { parts: 1_000, bytes_per_part: 128 << 10 };

    /// Of an upload that will be joined to others.
    pub(super) const PARTIAL: Self = Self { parts: 64, bytes_per_part: 2 << 20 };

    const fn at(self, bytes: u64) -> u64 {
        self.parts + bytes / self.bytes_per_part
    }
}

const _: () = assert!(PartBudget::FILE.at(FILE_BYTES_MAX) < PARTS_MAX as u64);
const _: () = assert!(PartBudget::PARTIAL.at(FILE_BYTES_MAX) < JOINED_MAX as u64);

/// Merges the last parts of an upload that has more than its budget.
pub(super) async fn merge(
    objects: &ObjectClient,
    owner: StorageId,
    view: &UploadView,
    budget: PartBudget,
) -> Result<(), Problem> {
    let allowed = u16::try_from(budget.at(view.offset)).unwrap_or(PARTS_MAX);
    // Every part was a change.
    if view.changes <= allowed.into() {
        return Ok(());
    }
    let first = allowed - SAVED;
    let list = ListParts { upload: view.upload, after: first - 1, limit: (4 * SAVED).into() };
    let tail = objects.ask(owner, &list).await?;
    // With more, it was begun by a release that did not merge.
    if tail.parts.len() <= usize::from(SAVED) + 1 || tail.has_more {
        return Ok(());
    }
    let store = objects.store().clone();
    let read = move |it: PartView| reader::read(store.clone(), owner.0.0, it.blob, 0..it.blob.size);
    let reads: Vec<_> = tail.parts.into_iter().map(read).collect();
    let mut bytes = stream::iter(reads).flatten().boxed();
    let stored = objects.receive_blob(owner, &mut bytes, &mut |_| {}).await?;
    let merge =
        MergeParts { upload: view.upload, changes: view.changes, first, part: part(stored) };
    objects.commit(owner, &merge, Some(stored)).await
}
