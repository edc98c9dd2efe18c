//! Pending members of a conversation: invited users, and the receiver of a message request.
//!
//! The receiver of a request is a row of `Members` with the role `Invited`: they read like a member, but the sender learns
//! nothing of that. Their inbox limits how many invitations and requests wait; see `waiting`.

use base::accounts::api::UserId;
use entity::{Handle, Never, Operating, Stop, Table, data};
use social::follows::api::{FindRelation, FollowerId};

use crate::chat::api::{
    ChatInboxId, ChatRole, ConversationId, ConversationKind, ListDepartures, NoMemberError,
    NoteFollowedSender, NoteSender,
};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::members::role_of;
use crate::chat::tables::{ClientIds, Inviters};

/// Most invitations that one command looks at.
const SCANNED_MAX: usize = 500;

/// Most invitations that one command revokes: all members are sent each change.
const REVOKED_MAX: usize = 4;

/// Says that pending users follow the caller: a request needs no acceptance, and strangers do not displace an invitation.
#[data]
pub struct AdmitFollowers {
    /// Who, at most 100.
    pub users: Vec<UserId>,
}

/// Ends the invitation or the request of a user. Changes nothing if the user has accepted it meanwhile.
#[data]
pub struct EndPending {
    /// Whose.
    pub user: UserId,
}

/// Revokes the invitations that a removed member has made, page by page.
#[data]
pub struct RevokeInvitations {
    /// The removed member.
    pub inviter: UserId,
    /// The first invited user to look at.
    pub from: UserId,
}

impl Handle<AdmitFollowers> for Conversation {
    fn handle(&mut self, admit: AdmitFollowers, cx: &mut Cx<'_>) -> Result<(), NoMemberError> {
        let (sender, _) = self.calling_reader(cx)?;
        for user in admit.users {
            if self.kind == ConversationKind::Direct {
                self.accept(user, cx);
            } else if cx.get::<Inviters>(&user) == Some(sender) {
                cx.send(&ChatInboxId(user), &NoteFollowedSender { conversation: cx.key() });
            }
        }
        Ok(())
    }
}

impl Handle<EndPending> for Conversation {
    fn handle(&mut self, EndPending { user }: EndPending, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.end_pending(user, cx);
        Ok(())
    }
}

impl Handle<RevokeInvitations> for Conversation {
    fn handle(&mut self, revoke: RevokeInvitations, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.revoke_invitations(revoke.inviter, revoke.from, cx);
        Ok(())
    }
}

impl Conversation {
    /// Makes a user pending: invited to a group or channel, or the receiver of a request.
    pub(super) fn add_pending(&mut self, user: UserId, sender: UserId, cx: &mut Cx<'_>) {
        self.set_role(user, Some(ChatRole::Invited), cx);
        if self.kind != ConversationKind::Direct {
            cx.put::<Inviters>(&user, &sender);
        }
        cx.send(&ChatInboxId(user), &NoteSender { conversation: cx.key(), sender });
    }

    /// Brings both users of a direct conversation in for a message. It is a request to a user who has never written here.
    pub(super) fn address_pair(&mut self, author: UserId, cx: &mut Cx<'_>) {
        for user in self.pair.clone() {
            if user == author {
                self.accept(user, cx);
            } else if role_of(user, cx).is_none() {
                let written = cx.scan::<ClientIds>(&(user, String::new()), 1).pop();
                if written.is_some_and(|(key, _)| key.0 == user) {
                    self.set_role(user, Some(ChatRole::Member), cx);
                } else {
                    self.add_pending(user, author, cx);
                }
            }
        }
    }

    pub(super) fn end_pending(&mut self, user: UserId, cx: &mut Cx<'_>) {
        if role_of(user, cx) == Some(ChatRole::Invited) {
            self.set_role(user, None, cx);
        }
    }

    /// Accepts the request that waits for a user, if there is one.
    pub(super) fn accept(&mut self, user: UserId, cx: &mut Cx<'_>) {
        if self.kind == ConversationKind::Direct && role_of(user, cx) == Some(ChatRole::Invited) {
            self.set_role(user, Some(ChatRole::Member), cx);
        }
    }

    pub(super) fn revoke_invitations(&mut self, inviter: UserId, from: UserId, cx: &mut Cx<'_>) {
        let (users, next) = made_by::<Inviters>(inviter, from, cx);
        for user in users {
            self.remove(user, cx);
        }
        if let Some(from) = next {
            cx.wake_at(cx.now(), &RevokeInvitations { inviter, from });
        }
    }
}

/// The next few users whom a member has invited, and where to go on.
pub(super) fn made_by<T: Table<Key = UserId, Row = UserId>>(
    inviter: UserId,
    from: UserId,
    cx: &Cx<'_>,
) -> (Vec<UserId>, Option<UserId>) {
    let rows = cx.scan::<T>(&from, SCANNED_MAX);
    let mut made = rows.iter().filter(|it| it.1 == inviter).map(|it| it.0);
    let users = made.by_ref().take(REVOKED_MAX).collect();
    (users, made.next().or(rows.get(SCANNED_MAX - 1).map(|it| it.0.next())))
}

/// Tells a conversation which of the users whom the caller has just invited or written to follow the caller.
pub(super) fn admit_followers(
    conversation: ConversationId,
    users: &[UserId],
    cx: &mut Operating<'_>,
) -> Result<(), Stop> {
    let user = UserId(cx.account()?);
    let relations = cx.ask_many(users.iter().map(|it| (FollowerId(*it), FindRelation { user })))?;
    let related = users.iter().zip(relations);
    let users: Vec<UserId> =
        related.filter_map(|(user, Ok(it))| it.is_following.then_some(*user)).collect();
    // During an upgrade, a node of release 2 answers neither this query nor the command. It makes no requests either.
    if !users.is_empty() && cx.ask_reachable([(conversation, ListDepartures {})])?[0].is_some() {
        // A caller who has left meanwhile stays a stranger; the invitation or message stands.
        let (Ok(()) | Err(NoMemberError::Unknown)) =
            cx.call(&conversation, &AdmitFollowers { users })?;
    }
    Ok(())
}
