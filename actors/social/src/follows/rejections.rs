//! Follower entity: the users who have removed this follower, or rejected a request. No route shows them.

use base::accounts::api::{AllUsers, UserId};
use entity::{Answer, Context, Never, Table};

use crate::follows::api::FindRejecters;
use crate::follows::follower::Follower;

/// The users who have turned the user away, and have accepted no request since.
pub enum Rejecters {}

impl Table for Rejecters {
    const NAME: &'static str = "rejecters";
    const TAG: u8 = 6;
    type Key = UserId;
    type Row = ();
}

impl Answer<FindRejecters> for Follower {
    fn answer(&self, find: FindRejecters, view: &Context<'_, Self>) -> Result<AllUsers, Never> {
        let users = find.users.into_iter().filter(|it| view.get::<Rejecters>(it).is_some());
        Ok(AllUsers { users: users.collect() })
    }
}

/// Records that `user` has turned the follower away.
pub(super) fn note_rejection(user: UserId, cx: &mut Context<'_, Follower>) {
    cx.put::<Rejecters>(&user, &());
}
