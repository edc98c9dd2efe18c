//! Migration entity: how far one step of the crate `migrations` has scanned each shard.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, contract, data};

contract! {
    /// The family of the steps. Its stored name is that of the first one.
    pub Migrations(MigrationId) "moderation.attachment_backfill" {
        commands {
            1: NoteScanProgress -> (),
        }
        queries {
            1: ReadScanProgress -> ScanProgress,
            2: IsMigrated -> bool,
        }
    }
}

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
    /// All its slots are.
    Done,
}

/// Notes how far a shard was scanned. A repeat changes nothing, nor does a late note of a former leader.
#[data]
pub struct NoteScanProgress {
    /// Number of the shard.
    pub shard: u32,
    /// How many shards the step has to scan.
    pub shard_count: u32,
    /// How far it was scanned.
    pub progress: ScanProgress,
}

/// Asks how far a shard was scanned.
#[data]
pub struct ReadScanProgress {
    /// Number of the shard.
    pub shard: u32,
}

/// Asks whether all shards were scanned.
#[data]
pub struct IsMigrated {}

/// The progress of all shards.
#[data]
#[derive(Default)]
pub(super) struct Migration {
    done_count: u32,
    is_complete: bool,
}

type Cx<'a> = Context<'a, Migration>;

impl Entity for Migration {
    type Kind = Migrations;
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

impl Handle<NoteScanProgress> for Migration {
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

impl Answer<ReadScanProgress> for Migration {
    fn answer(&self, asked: ReadScanProgress, cx: &Cx<'_>) -> Result<ScanProgress, Never> {
        Ok(cx.get::<Scans>(&asked.shard).unwrap_or(ScanProgress::NextSlot(0)))
    }
}

impl Answer<IsMigrated> for Migration {
    fn answer(&self, _: IsMigrated, _: &Cx<'_>) -> Result<bool, Never> {
        Ok(self.is_complete)
    }
}
