//! Invitations across a block: who may have made an invitation, and the check when it is listed, read or accepted.
//!
//! Older data lacks inviters and blocks. Such invitations count as made by each member of that time.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::{Answer, Handle, Never, Operating, Stop, data};
use social::blocks::api::{BlockerId, FindHidden};

use crate::chat::access::caller;
use crate::chat::api::{ConversationId, GROUP_MEMBERS_MAX, NoMemberError};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::tables::{Invitations, Inviters, Members};

/// Asks who may have invited the caller. Refused if the caller has no invitation.
#[data]
pub struct FindInviters {}

/// Users who may have made an invitation.
#[data]
pub struct PossibleInviters {
    /// At most [`GROUP_MEMBERS_MAX`].
    pub users: Vec<UserId>,
}

/// Ends the invitation of a user if another one may have made it.
#[data]
pub struct EndInvitationFrom {
    /// Who is invited.
    pub user: UserId,
    /// The other side of a block.
    pub inviter: UserId,
}

impl Answer<FindInviters> for Conversation {
    fn answer(&self, _: FindInviters, cx: &Cx<'_>) -> Result<PossibleInviters, NoMemberError> {
        let users = possible_inviters(caller(cx)?, cx).ok_or(NoMemberError::Unknown)?;
        Ok(PossibleInviters { users })
    }
}

impl Handle<EndInvitationFrom> for Conversation {
    fn handle(&mut self, end: EndInvitationFrom, cx: &mut Cx<'_>) -> Result<(), Never> {
        if possible_inviters(end.user, cx).is_some_and(|it| it.contains(&end.inviter)) {
            self.end_pending(end.user, cx);
        }
        Ok(())
    }
}

/// Those of some conversations in which the caller's invitation is from the other side of a block.
pub(super) fn invited_across_block(
    conversations: &[ConversationId],
    cx: &mut Operating<'_>,
) -> Result<BTreeSet<ConversationId>, Stop> {
    if conversations.is_empty() {
        return Ok(BTreeSet::new());
    }
    let caller = BlockerId(UserId(cx.account()?));
    let answers = cx.ask_reachable(conversations.iter().map(|it| (*it, FindInviters {})))?;
    let answered = conversations.iter().zip(answers);
    let (invitations, questions): (Vec<_>, Vec<_>) = answered
        .filter_map(|(id, it)| Some((*id, (caller, FindHidden { users: it?.ok()?.users }))))
        .unzip();
    let answered = invitations.into_iter().zip(cx.ask_many(questions)?);
    let across = answered.filter_map(|(id, Ok(hidden))| {
        hidden.users.iter().any(|it| it.is_blocked || it.is_blocking).then_some(id)
    });
    Ok(across.collect())
}

/// None if the user is not invited. Of a channel, which needs no invitation, it looks at as many members as a group has.
fn possible_inviters(user: UserId, cx: &Cx<'_>) -> Option<Vec<UserId>> {
    let invited_at = cx.get::<Invitations>(&user)?;
    if let Some(inviter) = cx.get::<Inviters>(&user) {
        return Some(vec![inviter]);
    }
    let members = cx.scan_all::<Members>(GROUP_MEMBERS_MAX as usize).into_iter();
    Some(members.filter(|(_, it)| it.since <= invited_at).map(|it| it.0).collect())
}
