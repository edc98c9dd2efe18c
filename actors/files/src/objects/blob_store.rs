//! Blob store entity: knows the blob store that all nodes use, and how its last check went. A node with another store
//! could not read the blobs of the others.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::objects::types::{BlobId, BlobStoreId};

/// Most damaged blobs that a report names.
pub const DAMAGED_MAX: usize = 100;

/// The blob store that nodes have to use.
#[data]
#[derive(Copy)]
pub struct RegisteredStore {
    /// The id of the first store that was registered.
    pub store: Id,
}

/// What a check of the blob store has found.
#[data(json)]
#[derive(Default)]
pub struct CheckReport {
    /// When it ended.
    pub ended_at: Time,
    /// Blobs in the store.
    pub blobs: u64,
    /// Their bytes, as they are stored.
    pub bytes: u64,
    /// Blobs that nothing knew, and that were removed: those of commands that never came.
    pub removed: u64,
    /// Blobs that were read and compared with their hashes. Each is read about once a month.
    pub compared: u64,
    /// How many of them are damaged or cannot be read.
    pub damaged: u64,
    /// The first damaged ones, at most [`DAMAGED_MAX`].
    pub damaged_blobs: Vec<DamagedBlob>,
}

/// A blob whose bytes are not those that were stored.
#[data(json)]
#[derive(Copy)]
pub struct DamagedBlob {
    /// Whose it is.
    pub owner: UserId,
    /// Which one.
    pub blob: BlobId,
}

/// The blob store of the cluster.
#[data(json)]
pub struct BlobStoreView {
    /// What it calls itself, once a node has used it.
    pub store: Option<Id>,
    /// How the last check went, if there was one.
    pub last_check: Option<CheckReport>,
}

/// The blob store of the cluster.
#[data(json)]
#[derive(Default)]
pub struct BlobStoreRegistration {
    store: Option<Id>,
    last_check: Option<CheckReport>,
}

/// Bytes in the blob store, as they are stored.
#[data(json)]
#[derive(Copy, Default)]
pub struct StoreSpace {
    /// Uploaded pictures, in all sizes.
    pub picture_bytes: u64,
    /// Uploaded videos and other files.
    pub file_bytes: u64,
    /// Objects of S3.
    pub object_bytes: u64,
    /// What is in cold storage, of any kind.
    pub cold_bytes: u64,
}

tables! {
    /// The space, in one row.
    1: pub Spaces "spaces": u8 => StoreSpace;
}

/// The key of the only row.
const ONLY: u8 = 0;

#[actor("objects.blob_store", key = BlobStoreId, tables(Spaces))]
impl BlobStoreRegistration {
    /// Notes a blob store, if none is noted yet.
    #[command(1)]
    #[derive(Copy)]
    fn register_store(
        &mut self,
        _: &mut Context,
        /// The id that the store itself has.
        store: Id,
    ) -> RegisteredStore {
        let store = *self.store.get_or_insert(store);
        RegisteredStore { store }
    }

    /// Records the result of a check of the store.
    #[command(2)]
    fn note_check(&mut self, _: &mut Context, mut report: CheckReport) {
        report.damaged_blobs.truncate(DAMAGED_MAX);
        self.last_check = Some(report);
    }

    /// Asks how the last check of the blob store went.
    #[query(1, json)]
    #[derive(Copy)]
    fn read_store(&self) -> BlobStoreView {
        BlobStoreView { store: self.store, last_check: self.last_check.clone() }
    }

    /// Notes how much space a check has found.
    #[command(3)]
    #[derive(Copy)]
    fn note_space(&mut self, cx: &mut Context, space: StoreSpace) {
        cx.put::<Spaces>(&ONLY, &space);
    }

    /// Asks how much space the last check of the blob store has found, by what it is for.
    #[query(2, json)]
    #[derive(Copy)]
    fn read_space(&self, cx: &Context) -> StoreSpace {
        cx.get::<Spaces>(&ONLY).unwrap_or_default()
    }
}
