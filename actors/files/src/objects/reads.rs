//! Read record entity: when the blobs of an account were read. It is kept for cold storage, and only if there is one.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};

use crate::objects::api::{BlobId, ReadRecords};

/// The record of an account; all of it is in a table.
#[data]
#[derive(Default)]
pub struct ReadRecord {}

impl Entity for ReadRecord {
    type Kind = ReadRecords;
    type Tables = (Rows<Reads>,);
}

/// About when blobs were read last.
pub enum Reads {}

impl Table for Reads {
    const NAME: &'static str = "reads";
    const TAG: u8 = 1;
    type Key = BlobId;
    type Row = Time;
}

/// Notes that blobs were read.
#[data]
pub struct NoteReads {
    /// Which ones, at most 1,000.
    pub blobs: Vec<BlobId>,
}

/// Forgets when blobs were read, because they are removed or cold.
#[data]
pub struct ForgetReads {
    /// Which ones, at most 1,000.
    pub blobs: Vec<BlobId>,
}

/// Asks when blobs were read.
#[data]
pub struct FindReads {
    /// Which ones, at most 1,000.
    pub blobs: Vec<BlobId>,
}

/// When blobs were read.
#[data]
pub struct FoundReads {
    /// In the order of the question; `None`: not since reads are noted.
    pub read_at: Vec<Option<Time>>,
}

impl Handle<NoteReads> for ReadRecord {
    fn handle(&mut self, note: NoteReads, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        for blob in note.blobs {
            cx.put::<Reads>(&blob, &cx.now());
        }
        Ok(())
    }
}

impl Handle<ForgetReads> for ReadRecord {
    fn handle(&mut self, forget: ForgetReads, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        for blob in forget.blobs {
            if cx.get::<Reads>(&blob).is_some() {
                cx.remove::<Reads>(&blob);
            }
        }
        Ok(())
    }
}

impl Answer<FindReads> for ReadRecord {
    fn answer(&self, find: FindReads, view: &Context<'_, Self>) -> Result<FoundReads, Never> {
        let read_at = find.blobs.iter().map(|it| view.get::<Reads>(it)).collect();
        Ok(FoundReads { read_at })
    }
}
