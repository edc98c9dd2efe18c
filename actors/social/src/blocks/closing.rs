//! Blocker entity: removal of all blocks and mutes of a deleted account.

use base::closing::go_on;
use entity::{Context, Handle, Never};

use crate::blocks::api::{BlockerId, NoteUnblocked, Unblock, UnblockAll, Unmute};
use crate::blocks::{Blocked, BlockedBy, Blocker, Muted};

/// Most blocks of each kind removed by one command: each is told to several entities.
const PAGE: usize = 50;

impl Handle<UnblockAll> for Blocker {
    fn handle(&mut self, all: UnblockAll, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let closed = cx.key().0;
        let blocked = cx.scan_all::<Blocked>(PAGE);
        let muted = cx.scan_all::<Muted>(PAGE);
        let blocked_by = cx.scan_all::<BlockedBy>(PAGE);
        for (user, _) in &blocked {
            self.handle(Unblock { user: *user }, cx)?;
        }
        for (user, _) in &muted {
            self.handle(Unmute { user: *user }, cx)?;
        }
        for (by, ()) in &blocked_by {
            self.handle(NoteUnblocked { by: *by }, cx)?;
            cx.send(&BlockerId(*by), &Unblock { user: closed });
        }

        let had_some = !(blocked.is_empty() && muted.is_empty() && blocked_by.is_empty());
        go_on(had_some, all.is_last, |is_last| UnblockAll { is_last }, cx);
        Ok(())
    }
}
