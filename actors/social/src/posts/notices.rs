//! Notices of posts: authors hear of comments, one line per post, and accounts of posts that mention them. The notices
//! follow edits, deletions and take-downs.

use base::accounts::api::UserId;
use entity::Context;

use crate::notifications::api::{InboxId, MENTION, Notice, Notify, Subject, announce_post};
use crate::posts::author::{Author, Followers, Post};
use crate::posts::edit::notify_mentioned;
use crate::posts::types::{PostCommented, PostId, PostMentioned, PostRef};
use crate::reactions::api::RestoreNotice;

pub(super) fn commented(it: &PostCommented) -> Vec<(InboxId, Notify)> {
    if it.excerpt.is_empty() {
        return Vec::new();
    }
    let answered = PostRef { author: it.author, post: it.post };
    let notice = Notice::of_comment(PostRef { author: it.actor, post: it.comment }, answered);
    vec![(InboxId(it.author), Notify { notice: Notice { excerpt: it.excerpt.clone(), ..notice } })]
}

pub(super) fn mentioned(it: &PostMentioned) -> Vec<(InboxId, Notify)> {
    let notice = Notice { excerpt: it.excerpt.clone(), ..mention(it.author, it.post) };
    it.users.iter().map(|user| (InboxId(*user), Notify { notice: notice.clone() })).collect()
}

/// Withdraws the notices of a post that is deleted or taken down.
pub(super) fn withdraw_notices(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    let author = cx.key().0;
    cx.send_many(row.mentioned().into_iter().map(InboxId), &mention(author, post).withdrawn());
    if let Some(answered) = row.reply_to() {
        let notice = Notice::of_comment(PostRef { author, post }, answered);
        cx.send(&InboxId(answered.author), &notice.withdrawn());
    }
}

/// Changes the notices of an edited post. An account that it no longer mentions loses its notice.
pub(super) fn reword_notices(
    post: PostId,
    before: &Post,
    row: &Post,
    cx: &mut Context<'_, Author>,
) {
    let (author, mentioned) = (cx.key().0, row.mentioned());
    let (kept, removed): (Vec<UserId>, Vec<UserId>) =
        before.mentioned().into_iter().partition(|it| mentioned.contains(it));
    let reworded = |notice| Notice { excerpt: row.excerpt(), ..notice }.reworded();
    cx.send_many(removed.into_iter().map(InboxId), &mention(author, post).withdrawn());
    cx.send_many(kept.into_iter().map(InboxId), &reworded(mention(author, post)));

    let Some(answered) = row.reply_to() else { return };
    let (inbox, notice) =
        (InboxId(answered.author), Notice::of_comment(PostRef { author, post }, answered));
    if is_reader(answered.author, row, cx) {
        cx.send(&inbox, &reworded(notice));
    } else {
        cx.send(&inbox, &notice.withdrawn());
    }
}

/// Lists the notices of a restored post again. An inbox that still knows their keys does not send them again.
pub(super) fn restore_notices(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    let of = PostRef { author: cx.key().0, post };
    notify_mentioned(of, row.mentioned(), row, cx);
    for (topic, announce) in announce_post(&row.published(of)) {
        cx.send(&topic, &announce);
    }
    if row.reply_to().is_some_and(|it| is_reader(it.author, row, cx)) {
        cx.send(&post, &RestoreNotice { excerpt: row.excerpt() });
    }
}

fn is_reader(user: UserId, row: &Post, cx: &Context<'_, Author>) -> bool {
    row.visibility().admits(user, row.mentions(), cx.get::<Followers>(&user).is_some())
}

fn mention(author: UserId, post: PostId) -> Notice {
    let (actor, subject) = (Some(author), Some(Subject { author, post }));
    Notice { actor, subject, ..Notice::new(MENTION, post.to_string()) }
}
