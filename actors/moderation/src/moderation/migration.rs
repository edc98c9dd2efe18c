//! Migration entity: how far one step of the crate `migrations` has scanned each shard.

use entity::builtin::prelude::*;

/// The number of a step.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct MigrationId(pub u8);

entity::key! { MigrationId(u8) }

impl MigrationId {
    /// The step that records the uses of older files. Until it is complete, the access rule leaves them open.
    pub const ATTACHMENTS: Self = Self(0);
}

/// How far a shard was scanned. Greater is further.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub enum ScanProgress {
    /// All slots before this one are migrated.
    NextSlot(u16),
    /// All slots of the shard are migrated.
    Done,
}

/// The progress of all shards.
#[data]
#[derive(Default)]
pub struct AccountListMigration {
    done_count: u32,
    is_complete: bool,
}

tables! {
    /// The progress of each shard whose scan has begun.
    1: pub Scans "scans": u32 => ScanProgress;
}

#[actor("moderation.attachment_backfill", key = MigrationId, tables(Scans))]
impl AccountListMigration {
    /// Notes how far a shard was scanned. A repeat changes nothing, nor does a late note of a former leader.
    #[command(1)]
    fn note_scan_progress(
        &mut self,
        cx: &mut Context,
        shard: u32,
        /// How many shards the step has to scan.
        shard_count: u32,
        progress: ScanProgress,
    ) {
        if progress <= self.read_scan_progress(cx, shard) {
            return;
        }

        cx.put::<Scans>(&shard, &progress);
        if progress == ScanProgress::Done {
            self.done_count += 1;
            // A split adds a shard, and nothing that was not recorded.
            self.is_complete |= self.done_count >= shard_count;
        }
    }

    /// Returns how far a shard was scanned.
    #[query(1)]
    fn read_scan_progress(&self, cx: &Context, shard: u32) -> ScanProgress {
        cx.get::<Scans>(&shard).unwrap_or(ScanProgress::NextSlot(0))
    }

    /// Checks whether all shards were scanned.
    #[query(2)]
    fn is_migrated(&self) -> bool {
        self.is_complete
    }
}
