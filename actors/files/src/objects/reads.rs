//! Read record entity: when the blobs of an account were read. It is kept for cold storage, and only if there is one.

use entity::builtin::prelude::*;

use crate::objects::types::{BlobId, StorageId};

/// The record of an account; all of it is in a table.
#[data]
#[derive(Default)]
pub struct ReadRecord {}

tables! {
    /// About when blobs were read last.
    1: pub Reads "reads": BlobId => Time;
}

/// The times at which blobs were last read.
#[data]
pub struct BlobReadTimes {
    /// One for each blob of the query, in its order: at most 1,000. `None` if no read of it is recorded.
    pub read_at: Vec<Option<Time>>,
}

#[actor("objects.read_record", key = StorageId, tables(Reads))]
impl ReadRecord {
    /// Notes that blobs were read.
    #[command(1)]
    fn note_reads(
        &mut self,
        cx: &mut Context,
        /// At most 1,000.
        blobs: Vec<BlobId>,
    ) {
        for blob in blobs {
            cx.put::<Reads>(&blob, &cx.now());
        }
    }

    /// Forgets when blobs were read, because they are removed or cold.
    #[command(2, frees_space)]
    fn forget_reads(
        &mut self,
        cx: &mut Context,
        /// At most 1,000.
        blobs: Vec<BlobId>,
    ) {
        for blob in blobs {
            if cx.get::<Reads>(&blob).is_some() {
                cx.remove::<Reads>(&blob);
            }
        }
    }

    /// Returns when blobs were read.
    #[query(1)]
    fn find_reads(
        &self,
        cx: &Context,
        /// At most 1,000.
        blobs: Vec<BlobId>,
    ) -> BlobReadTimes {
        let read_at = blobs.iter().map(|it| cx.get::<Reads>(it)).collect();
        BlobReadTimes { read_at }
    }
}
