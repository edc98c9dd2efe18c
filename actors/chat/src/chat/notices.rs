//! Notifications follow their messages and their readers: edits change them, and they go when a user leaves.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::{Handle, Never, data};
use social::notifications::api::{Category, InboxId, Notice, NotificationId, WithdrawGroups};

use crate::chat::api::{ChatMessage, ChatRole, Seq};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::reminders::{INVITATION, MENTION, MESSAGE, notice};
use crate::chat::tables::{Invitations, Notified, NotifiedUsers};

/// Most invitations that one command rewords.
const PAGE: usize = 500;

/// Puts the conversation's new name into the notifications of its open invitations, page by page.
#[data]
pub struct RewordInvitations {
    /// The first invited user.
    pub from: UserId,
}

impl Handle<RewordInvitations> for Conversation {
    fn handle(&mut self, reword: RewordInvitations, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.reword_invitations(reword.from, cx);
        Ok(())
    }
}

impl Conversation {
    pub(super) fn reword_invitations(&self, from: UserId, cx: &mut Cx<'_>) {
        // The conversation may have been erased since the page before.
        let Some(excerpt) = self.name.clone() else { return };
        let rows = cx.scan::<Invitations>(&from, PAGE);
        if let Some((last, _)) = rows.get(PAGE - 1) {
            cx.wake_at(cx.now(), &RewordInvitations { from: last.next() });
        }
        let invitation = Notice { excerpt, ..notice(INVITATION, cx.key(), Seq(0), from) };
        cx.send_many(rows.into_iter().map(|(user, _)| InboxId(user)), &invitation.reworded());
    }
}

/// Changes the notifications of an edited message. A user whom it no longer mentions loses that of the mention.
pub(super) fn follow_edit(conversation: &Conversation, message: &ChatMessage, cx: &mut Cx<'_>) {
    let (Some(NotifiedUsers(users)), Some(author)) =
        (cx.get::<Notified>(&message.seq), message.author)
    else {
        return;
    };
    // Older rows still name members who have left.
    let users: BTreeSet<UserId> =
        users.into_iter().filter(|it| conversation.reader(*it, cx).is_some()).collect();
    let (mentioned, others): (Vec<UserId>, Vec<UserId>) =
        users.iter().partition(|user| message.mentioned().any(|it| it == **user));
    let [of_message, of_mention] = [MESSAGE, MENTION].map(|category| Notice {
        excerpt: message.excerpt(),
        ..notice(category, cx.key(), message.seq, author)
    });

    cx.send_many(users.into_iter().map(InboxId), &of_message.reworded());
    cx.send_many(mentioned.into_iter().map(InboxId), &of_mention.clone().reworded());
    cx.send_many(others.into_iter().map(InboxId), &of_mention.withdrawn());
}

/// Removes the notifications of a conversation from a user who is neither in it nor invited any more, and that of the
/// invitation from a user who joins.
pub(super) fn follow_role(
    user: UserId,
    was_invited: bool,
    role: Option<ChatRole>,
    cx: &mut Cx<'_>,
) {
    let (conversation, has_left) = (cx.key(), role < Some(ChatRole::Invited));
    if has_left {
        let group =
            |category| NotificationId::of(&Category::new(category), &conversation.to_string());
        cx.send(&InboxId(user), &WithdrawGroups { groups: [MESSAGE, MENTION].map(group).into() });
    }
    if has_left || was_invited {
        // By its key, so that a later invitation is listed again.
        let invitation = Notice { actor: None, ..notice(INVITATION, conversation, Seq(0), user) };
        cx.send(&InboxId(user), &invitation.withdrawn());
    }
}
