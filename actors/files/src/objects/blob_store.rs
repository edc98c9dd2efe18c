//! Blob store entity: knows the blob store that all nodes use, and how its last check went. A node with another store
//! could not read the blobs of the others.

use base::accounts::api::UserId;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Id, Never, Table, Time, data};

use crate::objects::api::{BlobId, BlobStores};

/// Most damaged blobs that a report names.
pub const DAMAGED_MAX: usize = 100;

/// Notes a blob store, if none is noted yet.
#[data]
#[derive(Copy)]
pub struct RegisterStore {
    /// What the store itself says that it is.
    pub store: Id,
}

/// The blob store that nodes have to use.
#[data]
#[derive(Copy)]
pub struct RegisteredStore {
    /// The one that was noted first.
    pub store: Id,
}

/// Notes how a check of the store went.
#[data]
pub struct NoteCheck {
    /// What was found.
    pub report: CheckReport,
}

/// What a check of the blob store has found.
#[data]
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
#[data]
#[derive(Copy)]
pub struct DamagedBlob {
    /// Whose it is.
    pub owner: UserId,
    /// Which one.
    pub blob: BlobId,
}

/// Asks how the last check of the blob store went.
#[data]
#[derive(Copy)]
pub struct ReadStore {}

/// The blob store of the cluster.
#[data]
pub struct StoreView {
    /// What it calls itself, once a node has used it.
    pub store: Option<Id>,
    /// How the last check went, if there was one.
    pub last_check: Option<CheckReport>,
}

/// The blob store of the cluster.
#[data]
#[derive(Default)]
pub struct BlobStore {
    store: Option<Id>,
    last_check: Option<CheckReport>,
}

impl Entity for BlobStore {
    type Kind = BlobStores;
    type Tables = (Rows<Spaces>,);
}

impl Handle<RegisterStore> for BlobStore {
    fn handle(
        &mut self,
        register: RegisterStore,
        _: &mut Context<'_, Self>,
    ) -> Result<RegisteredStore, Never> {
        let store = *self.store.get_or_insert(register.store);
        Ok(RegisteredStore { store })
    }
}

impl Handle<NoteCheck> for BlobStore {
    fn handle(&mut self, note: NoteCheck, _: &mut Context<'_, Self>) -> Result<(), Never> {
        let mut report = note.report;
        report.damaged_blobs.truncate(DAMAGED_MAX);
        self.last_check = Some(report);
        Ok(())
    }
}

impl Answer<ReadStore> for BlobStore {
    fn answer(&self, _: ReadStore, _: &Context<'_, Self>) -> Result<StoreView, Never> {
        Ok(StoreView { store: self.store, last_check: self.last_check.clone() })
    }
}

// Blob store entity: how much space the last check has found, by what it is for.

/// The space, in one row.
pub enum Spaces {}

impl Table for Spaces {
    const NAME: &'static str = "spaces";
    const TAG: u8 = 1;
    type Key = u8;
    type Row = StoreSpace;
}

/// The key of the only row.
const ONLY: u8 = 0;

/// Bytes in the blob store, as they are stored.
#[data]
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

/// Notes how much space a check has found.
#[data]
#[derive(Copy)]
pub struct NoteSpace {
    /// How much.
    pub space: StoreSpace,
}

/// Asks how much space the last check of the blob store has found, by what it is for.
#[data]
#[derive(Copy)]
pub struct ReadSpace {}

impl Handle<NoteSpace> for BlobStore {
    fn handle(&mut self, note: NoteSpace, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<Spaces>(&ONLY, &note.space);
        Ok(())
    }
}

impl Answer<ReadSpace> for BlobStore {
    fn answer(&self, _: ReadSpace, view: &Context<'_, Self>) -> Result<StoreSpace, Never> {
        Ok(view.get::<Spaces>(&ONLY).unwrap_or_default())
    }
}
