//! Owner entity: a block takes each of the two users off the lists of the other.

use base::accounts::api::UserId;
use entity::{Context, Handle, Never, data};
use social::blocks::api::UserBlocked;

use crate::lists::api::{LISTS_MAX, ListOwnerId, RemoveMember};
use crate::lists::owner::{ListOwner, Lists};

/// Takes a user off all lists. A repeat changes nothing.
#[data]
pub struct RemoveFromLists {
    /// Whom.
    pub user: UserId,
}

impl Handle<RemoveFromLists> for ListOwner {
    fn handle(&mut self, remove: RemoveFromLists, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        for (list, _) in cx.scan_all::<Lists>(LISTS_MAX) {
            self.handle(RemoveMember { list, user: remove.user }, cx)?;
        }
        Ok(())
    }
}

pub(super) fn blocked(it: &UserBlocked) -> Vec<(ListOwnerId, RemoveFromLists)> {
    it.sides().map(|(owner, user)| (ListOwnerId(owner), RemoveFromLists { user })).into()
}
