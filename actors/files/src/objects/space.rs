//! Blob store entity: how much space the last check has found, by what it is for.

use entity::{Answer, Context, Handle, Never, Table, data};

use crate::objects::BlobStore;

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
