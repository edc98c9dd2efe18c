//! Follower entity: blocks, which end follows and requests, and keep new ones away.

use base::accounts::api::UserId;
use entity::{Context, Handle, Never, Table};

use crate::follows::api::{NoteBlock, NoteUnblock, RejectRequest, Unfollow};
use crate::follows::follower::Follower;

/// Blocks by the user and of the user: who blocks, and whom.
///
/// The follower knows them itself, so that a follow that comes at the same moment as a block does not outlive it.
pub enum FollowBlocks {}

impl Table for FollowBlocks {
    const NAME: &'static str = "blocks";
    const TAG: u8 = 5;
    type Key = (UserId, UserId);
    type Row = ();
}

impl Handle<NoteBlock> for Follower {
    fn handle(&mut self, note: NoteBlock, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let NoteBlock { blocker, blocked } = note;
        cx.put::<FollowBlocks>(&(blocker, blocked), &());
        let user = if blocker == cx.key().0 { blocked } else { blocker };
        self.handle(RejectRequest { user }, cx)?;
        self.handle(Unfollow { user }, cx)
    }
}

impl Handle<NoteUnblock> for Follower {
    fn handle(&mut self, note: NoteUnblock, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.remove::<FollowBlocks>(&(note.blocker, note.blocked));
        Ok(())
    }
}

/// Whether there is a block between the user and another one.
pub(super) fn is_blocked(user: UserId, cx: &Context<'_, Follower>) -> bool {
    let follower = cx.key().0;
    let pairs = [(follower, user), (user, follower)];
    pairs.iter().any(|it| cx.get::<FollowBlocks>(it).is_some())
}
