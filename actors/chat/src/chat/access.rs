//! The access rule of chat: what a user may see and change in a conversation now.
//!
//! Every command and query asks [`Conversation::access`]. Operations and channels have no rule of their own: they ask the
//! conversation as their caller. Blocks and mutes hide more; the blocks service has them, so operations apply them.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::chat::conversation::{
    Conversation, Cx, Departures, FormerMembers, Invitations, Member, Members,
};
use crate::chat::limits::DEPARTURES_MAX;
use crate::chat::members::role_of;
use crate::chat::refusals::{ConversationError, NoMemberError};
use crate::chat::values::{ChatRole, ConversationKind, Seq};

/// What a user may do in a conversation. Each level includes the ones before it.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum ConversationAccess {
    /// The user does not learn whether it exists.
    None,
    /// Sees its name and size.
    Preview,
    /// Reads messages, members, counts, typing notices and read positions, and reacts. These users are the rows of
    /// [`Members`], to which changes and reminders are sent.
    Read,
    /// Sends and edits messages. The receiver of a request accepts it by that.
    Write,
    /// Changes settings, deletes messages of others, removes and bans members.
    Moderate,
    /// Gives roles.
    Own,
}

/// Users who have left a conversation. Some may be back.
#[data]
pub struct DepartedUsers {
    /// At most [`DEPARTURES_MAX`].
    pub users: Vec<UserId>,
}

impl Conversation {
    /// What a user may do now.
    pub(super) fn access(&self, user: UserId, cx: &Cx<'_>) -> ConversationAccess {
        if !self.exists() {
            return ConversationAccess::None;
        }
        match cx.get::<Members>(&user).map(|it| it.role) {
            Some(ChatRole::Owner) => ConversationAccess::Own,
            Some(ChatRole::Admin) => ConversationAccess::Moderate,
            Some(_) if self.is_read_only => ConversationAccess::Read,
            Some(_) => ConversationAccess::Write,
            None if self.is_open() || cx.get::<Invitations>(&user).is_some() => {
                ConversationAccess::Preview
            }
            None => ConversationAccess::None,
        }
    }

    /// The membership of a user who may read.
    pub(super) fn reader(&self, user: UserId, cx: &Cx<'_>) -> Option<Member> {
        (self.access(user, cx) >= ConversationAccess::Read).then(|| cx.get::<Members>(&user))?
    }

    /// The caller, who may read. Other users do not learn whether the conversation exists.
    pub(super) fn calling_reader(&self, cx: &Cx<'_>) -> Result<(UserId, Member), NoMemberError> {
        let user = caller(cx)?;
        Ok((user, self.reader(user, cx).ok_or(NoMemberError::Unknown)?))
    }

    /// Checks the caller's access to a group or channel, and returns the caller's role.
    pub(super) fn require(
        &self,
        access: ConversationAccess,
        cx: &Cx<'_>,
    ) -> Result<ChatRole, ConversationError> {
        let (user, member) = self.calling_reader(cx)?;
        if self.kind == ConversationKind::Direct {
            return Err(ConversationError::Direct);
        }
        if self.access(user, cx) < access {
            return Err(ConversationError::Forbidden);
        }
        Ok(member.role)
    }

    /// Checks that the caller moderates, and has a higher role than a user.
    pub(super) fn require_above(&self, user: UserId, cx: &Cx<'_>) -> Result<(), ConversationError> {
        let own = self.require(ConversationAccess::Moderate, cx)?;
        if role_of(user, cx) < Some(own) { Ok(()) } else { Err(ConversationError::Forbidden) }
    }

    /// Whether the others see that a member types and reads: not in a large conversation, nor before a request is accepted.
    pub(super) fn shares_activity(&self, member: &Member) -> bool {
        !self.is_large && member.role >= ChatRole::Member
    }

    /// Whether it was created, and is not deleted.
    pub(super) fn exists(&self) -> bool {
        self.kind == ConversationKind::Direct || self.name.is_some()
    }

    /// Whether users join without an invitation.
    pub(super) fn is_open(&self) -> bool {
        self.kind == ConversationKind::Channel && self.members > 0
    }
}

#[handlers(access)]
impl Conversation {
    /// Asks who has recently lost access to a large conversation, and may still be subscribed to its channel.
    #[query(6)]
    fn list_departures(&self, cx: &Context) -> DepartedUsers {
        let latest = cx.read_back::<Departures>(Offset(u64::MAX), DEPARTURES_MAX);
        DepartedUsers { users: latest.into_iter().map(|it| it.1).collect() }
    }

    /// Asks for the last message that the caller can read, or could read as a member of a group or channel. That is how
    /// far the caller can report messages.
    // Not marked as new: it stores nothing, so every leader that knows it may answer.
    #[query(30)]
    fn find_last_readable(&self, cx: &Context) -> Result<Seq, NoMemberError> {
        let user = caller(cx)?;
        if self.access(user, cx) >= ConversationAccess::Read {
            return Ok(self.last);
        }
        cx.get::<FormerMembers>(&user).filter(|_| self.exists()).ok_or(NoMemberError::Unknown)
    }
}

/// The user who calls.
pub(super) fn caller(cx: &Cx<'_>) -> Result<UserId, NoMemberError> {
    let Caller::Account(account) = *cx.caller() else { return Err(NoMemberError::Unknown) };
    Ok(UserId(account))
}
