//! Notices of reactions: authors hear of likes and shares of their posts, one line per post.

use base::accounts::api::UserId;

use crate::notifications::api::{InboxId, Notice, Notify, Subject, Withdraw};
use crate::posts::api::PostId;
use crate::reactions::api::{PostLiked, PostShared, PostUnliked, PostUnshared};

pub(super) fn liked(it: &PostLiked) -> Vec<(InboxId, Notify)> {
    vec![(InboxId(it.author), Notify { notice: notice("like", it.author, it.post, it.actor) })]
}

pub(super) fn unliked(it: &PostUnliked) -> Vec<(InboxId, Withdraw)> {
    vec![(InboxId(it.author), notice("like", it.author, it.post, it.actor).withdrawn())]
}

pub(super) fn shared(it: &PostShared) -> Vec<(InboxId, Notify)> {
    vec![(InboxId(it.author), Notify { notice: notice("share", it.author, it.post, it.actor) })]
}

pub(super) fn unshared(it: &PostUnshared) -> Vec<(InboxId, Withdraw)> {
    vec![(InboxId(it.author), notice("share", it.author, it.post, it.actor).withdrawn())]
}

/// A fan who changes their mind again and again is told of once: that is what the key is for.
pub(super) fn notice(
    category: &'static str,
    author: UserId,
    post: PostId,
    actor: UserId,
) -> Notice {
    let subject = Some(Subject { author, post });
    let key = format!("{post} {actor}");
    Notice { group: post.to_string(), actor: Some(actor), subject, ..Notice::new(category, key) }
}
