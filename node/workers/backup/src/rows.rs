//! Row keys that matter to backups: references to blobs, and rows that are not restored. See [`cluster::storage`].

use blobs::BlobName;
use cluster::storage::{Class, class_of};
use entity::transaction::Part;
use entity::{Id, Key, Kind, Table};
use files::objects::api::{BlobStores, Storages};
use files::objects::tables::Blobs;

/// The blob that a row refers to. Every blob that is in use has one such row.
pub(crate) fn blob_of(key: &[u8]) -> Option<BlobName> {
    let (length, rest) = of_kind::<Storages>(key)?.split_first()?;
    let (owner, rest) = rest.split_at_checked(usize::from(*length))?;
    let blob = rest.strip_prefix(&[Part::Row as u8, Blobs::TAG])?;
    Some(BlobName { owner: Id::from_bytes(owner)?, blob: Id::from_bytes(blob)? })
}

/// Whether a row describes the blob store of its cluster. A restored cluster registers its own.
pub(crate) fn is_of_store(key: &[u8]) -> bool {
    of_kind::<BlobStores>(key).is_some()
}

/// Whether a row only serves to detect repeated commands of nodes. No restore takes those.
pub(crate) fn is_reply(key: &[u8]) -> bool {
    [Class::Acknowledged, Class::RepliesInside].map(|it| Some(it as u8)).contains(&class_of(key))
}

/// What follows the slot and the kind.
fn of_kind<K: Kind>(key: &[u8]) -> Option<&[u8]> {
    key.get(size_of::<u16>()..)?.strip_prefix(&K::TAG.to_be_bytes())
}
