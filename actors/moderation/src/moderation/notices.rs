//! Notifications of moderators about open cases. They name neither subject nor reporter, because they leave as mail and push.

use base::accounts::api::UserId;
use entity::Id;
use social::notifications::api::{InboxId, Notice, Notify};

use crate::moderation::desk::{Cx, Moderators};

/// Most moderators that are notified. One command sends all their messages.
const NOTIFIED_MAX: usize = 500;

/// Notifies the moderators, except the owner of the subject. An inbox takes one notice of each case.
pub(super) fn announce_case(case: Id, owner: UserId, cx: &mut Cx<'_>) {
    let others = inboxes(cx).into_iter().filter(|it| it.0 != owner);
    cx.send_many(others, &Notify { notice: notice(case) });
}

/// Withdraws the notifications of a case that is closed.
pub(super) fn withdraw_case(case: Id, cx: &mut Cx<'_>) {
    let all = inboxes(cx);
    cx.send_many(all, &notice(case).withdrawn());
}

fn inboxes(cx: &Cx<'_>) -> Vec<InboxId> {
    cx.scan_all::<Moderators>(NOTIFIED_MAX).into_iter().map(|it| InboxId(it.0)).collect()
}

/// All open cases are one line in an inbox.
fn notice(case: Id) -> Notice {
    let (group, link) = ("queue".to_owned(), Some("/moderation".to_owned()));
    Notice { group, link, ..Notice::new("report", case.to_string()) }
}
