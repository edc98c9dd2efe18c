//! Notices of requests to follow, and the copy of the follows by which notifications tell strangers apart.

use base::accounts::api::UserId;
use base::page::page;
use entity::{Context, Handle, Never, Time};

use crate::follows::api::CopyFollows;
use crate::follows::follower::{Follower, Follows};
use crate::notifications::api::{DispatcherId, NoteFollows, Notice};

/// Most follows in one message.
const FOLLOWS_PER_MESSAGE: usize = 500;

impl Handle<CopyFollows> for Follower {
    fn handle(&mut self, copy: CopyFollows, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let from = copy.after.map_or(UserId::MIN, UserId::next);
        let (rows, after) =
            page(cx.scan::<Follows>(&from, FOLLOWS_PER_MESSAGE + 1), FOLLOWS_PER_MESSAGE);
        if !rows.is_empty() {
            let users = rows.into_iter().map(|(user, _)| user).collect();
            cx.send(&DispatcherId(cx.key().0), &NoteFollows { users, is_followed: true });
        }
        if after.is_some() {
            cx.wake_at(cx.now(), &CopyFollows { after });
        }
        Ok(())
    }
}

/// Somebody asks to follow the user. All who do are one line, and one who asks again and again is told of once.
pub(super) fn requested(follower: UserId) -> Notice {
    let (group, actor) = ("follow_requests".to_owned(), Some(follower));
    let link = Some("/people/requests".to_owned());
    Notice { group, actor, link, ..Notice::new("follow_request", follower.to_string()) }
}

/// Another user has let this one follow, `since` a time.
pub(super) fn accepted(user: UserId, since: Time) -> Notice {
    let (group, key) = ("follows_accepted".to_owned(), format!("{user} {since}"));
    Notice { group, actor: Some(user), ..Notice::new("follow_accepted", key) }
}
