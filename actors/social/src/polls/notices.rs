//! Notices of polls: the owner and the voters hear of the end.

use crate::notifications::api::{InboxId, Notice, Notify, Subject};
use crate::polls::api::PollEnded;

/// The owner is the actor for the voters, so that blocks and mutes apply. The key tells the owner once, however many
/// events a poll has. The notice has no text: a voter may have lost access to the question.
pub(super) fn ended(it: &PollEnded) -> Vec<(InboxId, Notify)> {
    let subject = it.post.map(|it| Subject { author: it.author, post: it.post });
    let own = Notice { subject, ..Notice::new("poll_ended", it.poll.to_string()) };
    let notice = Notice { actor: Some(it.owner), ..own.clone() };
    let voters = it.voters.iter().map(|voter| (InboxId(*voter), Notify { notice: notice.clone() }));
    voters.chain([(InboxId(it.owner), Notify { notice: own })]).collect()
}
