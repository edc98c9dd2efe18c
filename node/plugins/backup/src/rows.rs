//! Row keys that matter to backups: references to blobs, and rows that are not restored. See [`cluster::storage`].

use blob_store::BlobName;
use cluster::storage::{RowClass, class_of};
use entity::kind::tag_of;
use entity::transaction::EntityRowType;
use entity::{Id, Key};

/// The kinds and the table with the rows about blobs. They are a part of the format of backups, so that a program without
/// their service also verifies a target, and never collects its blobs as garbage.
const STORAGES: u16 = tag_of("objects.storage");
const BLOB_STORES: u16 = tag_of("objects.blob_store");
const BLOBS: u8 = 5;

/// The blob that a row refers to. Every blob that is in use has one such row.
pub(crate) fn blob_of(key: &[u8]) -> Option<BlobName> {
    let (length, rest) = of_kind(STORAGES, key)?.split_first()?;
    let (owner, rest) = rest.split_at_checked(usize::from(*length))?;
    let blob = rest.strip_prefix(&[EntityRowType::Row as u8, BLOBS])?;
    Some(BlobName { owner: Id::from_bytes(owner)?, blob: Id::from_bytes(blob)? })
}

/// Whether a row describes the blob store of its cluster. A restored cluster registers its own.
pub(crate) fn is_of_store(key: &[u8]) -> bool {
    of_kind(BLOB_STORES, key).is_some()
}

/// Whether a row only serves to detect repeated commands of nodes. No restore takes those.
pub(crate) fn is_reply(key: &[u8]) -> bool {
    [RowClass::Acknowledged, RowClass::RepliesInside]
        .map(|it| Some(it as u8))
        .contains(&class_of(key))
}

/// The rest of a key after its slot and kind.
fn of_kind(kind: u16, key: &[u8]) -> Option<&[u8]> {
    key.get(size_of::<u16>()..)?.strip_prefix(&kind.to_be_bytes())
}

#[cfg(test)]
mod tests {
    use entity::{Kind, Table};
    use files::objects::api::{AccountStorage, BlobStoreRegistration, Blobs};

    use super::*;

    #[test]
    fn tags_are_those_of_the_service() {
        assert_eq!(
            (STORAGES, BLOB_STORES, BLOBS),
            (AccountStorage::TAG, BlobStoreRegistration::TAG, Blobs::TAG)
        );
    }
}
