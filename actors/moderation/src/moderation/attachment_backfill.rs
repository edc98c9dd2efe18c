//! Attachment backfill entity: how far each shard was scanned for the attachments of earlier releases.
//!
//! The uses of such a file are complete only when all shards are scanned. Until then the access rule leaves it open.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::moderation::api::{
    AreAttachmentsBackfilled, AttachmentBackfills, NoteScanProgress, ReadScanProgress, ScanProgress,
};

/// The progress of all shards.
#[data]
#[derive(Default)]
pub(super) struct AttachmentBackfill {
    done_count: u32,
    is_complete: bool,
}

type Cx<'a> = Context<'a, AttachmentBackfill>;

impl Entity for AttachmentBackfill {
    type Kind = AttachmentBackfills;
    type Tables = (Rows<Scans>,);
}

/// The progress of each shard whose scan has begun.
pub(super) enum Scans {}

impl Table for Scans {
    const NAME: &'static str = "scans";
    const TAG: u8 = 1;
    type Key = u32;
    type Row = ScanProgress;
}

impl Handle<NoteScanProgress> for AttachmentBackfill {
    fn handle(&mut self, note: NoteScanProgress, cx: &mut Cx<'_>) -> Result<(), Never> {
        let NoteScanProgress { shard, shard_count, progress } = note;
        if progress <= self.answer(ReadScanProgress { shard }, cx)? {
            return Ok(());
        }

        cx.put::<Scans>(&shard, &progress);
        if progress == ScanProgress::Done {
            self.done_count += 1;
            // A split adds a shard, and nothing that was not recorded.
            self.is_complete |= self.done_count >= shard_count;
        }
        Ok(())
    }
}

impl Answer<ReadScanProgress> for AttachmentBackfill {
    fn answer(&self, asked: ReadScanProgress, cx: &Cx<'_>) -> Result<ScanProgress, Never> {
        Ok(cx.get::<Scans>(&asked.shard).unwrap_or(ScanProgress::NextSlot(0)))
    }
}

impl Answer<AreAttachmentsBackfilled> for AttachmentBackfill {
    fn answer(&self, _: AreAttachmentsBackfilled, _: &Cx<'_>) -> Result<bool, Never> {
        Ok(self.is_complete)
    }
}
