//! Notices of posts: authors hear of comments, one line per post, and accounts of posts that mention them.

use crate::notifications::api::{InboxId, Notice, Notify, Subject};
use crate::posts::api::{PostCommented, PostMentioned};

pub(super) fn commented(it: &PostCommented) -> Vec<(InboxId, Notify)> {
    if it.excerpt.is_empty() {
        return Vec::new();
    }
    let notice = Notice {
        group: it.post.to_string(),
        actor: Some(it.actor),
        subject: Some(Subject { author: it.author, post: it.post }),
        excerpt: it.excerpt.clone(),
        ..Notice::new("comment", it.comment.to_string())
    };
    vec![(InboxId(it.author), Notify { notice })]
}

pub(super) fn mentioned(it: &PostMentioned) -> Vec<(InboxId, Notify)> {
    let notice = Notice {
        actor: Some(it.author),
        subject: Some(Subject { author: it.author, post: it.post }),
        excerpt: it.excerpt.clone(),
        ..Notice::new("mention", it.post.to_string())
    };
    it.users.iter().map(|user| (InboxId(*user), Notify { notice: notice.clone() })).collect()
}
