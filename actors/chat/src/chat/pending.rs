//! Pending members of a conversation: invited users, and the receiver of a message request.
//!
//! The receiver of a request is a row of `Members` with the role `Invited`: they read like a member, but the sender learns
//! nothing of that. Their inbox limits how many invitations and requests wait; see `waiting`.

use base::accounts::api::UserId;
use base::outcome::partly_done;
use entity::{Answer, Handle, Never, Operating, Problem, ProblemClass, Refusal, Stop, Table, data};
use social::follows::api::{FindRelation, FollowerId};

use crate::chat::api::{
    Append, AppendWithCustom, ChatInboxId, ChatMessage, ChatRole, ConversationError,
    ConversationId, ConversationKind, CreateConversation, CreateWithCustom, FindMessage, Invite,
    MessageError, NoMemberError, NoteFollowedSender, NoteSender, SentMessage,
};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::members::role_of;
use crate::chat::read::show_own;
use crate::chat::tables::{ClientIds, Inviters};
use crate::chat::view::{MessageView, Users};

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

/// An invitation or a message, and [`AdmitFollowers`], in one transaction. Yields the message, if it is one.
#[data(release = 5)]
pub struct ReachFollowers {
    /// The invitation or message.
    pub outreach: Outreach,
    /// The followers of the caller among those whom it reaches.
    pub admit: AdmitFollowers,
}

/// A command that may make users pending.
#[data]
pub enum Outreach {
    /// A new conversation.
    Create(CreateConversation),
    /// A new conversation with custom fields.
    CreateWithCustom(CreateWithCustom),
    /// An invitation.
    Invite(Invite),
    /// A message.
    Append(Append),
    /// A message with custom fields.
    AppendWithCustom(AppendWithCustom),
}

/// The refusal of an [`Outreach`].
#[data]
pub enum OutreachError {
    /// Of a new conversation or an invitation.
    Conversation(ConversationError),
    /// Of a message.
    Message(MessageError),
}

impl Refusal for OutreachError {
    const PROBLEMS: &'static [ProblemClass] = &{
        const FIRST: &[ProblemClass] = ConversationError::PROBLEMS;
        let mut all = [FIRST[0]; FIRST.len() + MessageError::PROBLEMS.len()];
        let (first, second) = all.split_at_mut(FIRST.len());
        first.copy_from_slice(FIRST);
        second.copy_from_slice(MessageError::PROBLEMS);
        all
    };

    fn problem(&self) -> Problem {
        match self {
            Self::Conversation(it) => it.problem(),
            Self::Message(it) => it.problem(),
        }
    }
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

impl Handle<ReachFollowers> for Conversation {
    fn handle(
        &mut self,
        ReachFollowers { outreach, admit }: ReachFollowers,
        cx: &mut Cx<'_>,
    ) -> Result<Option<ChatMessage>, OutreachError> {
        let invited = |it: Result<(), _>| it.map(|()| None).map_err(OutreachError::Conversation);
        let written = |it: Result<_, _>| it.map(Some).map_err(OutreachError::Message);
        let sent = match outreach {
            Outreach::Create(it) => invited(self.handle(it, cx)),
            Outreach::CreateWithCustom(it) => invited(self.handle(it, cx)),
            Outreach::Invite(it) => invited(self.handle(it, cx)),
            Outreach::Append(it) => written(self.handle(it, cx)),
            Outreach::AppendWithCustom(it) => written(self.handle(it, cx)),
        }?;
        // A caller who is no member stays a stranger.
        let (Ok(()) | Err(NoMemberError::Unknown)) = self.handle(admit, cx);
        let find = |it: SentMessage| self.answer(FindMessage { seq: it.seq }, cx);
        sent.map(find).transpose().map_err(OutreachError::Message)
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

/// Those of some users who follow the caller.
fn followers_among(users: &[UserId], cx: &mut Operating<'_>) -> Result<Vec<UserId>, Stop> {
    let user = UserId(cx.account()?);
    let relations = cx.ask_many(users.iter().map(|it| (FollowerId(*it), FindRelation { user })))?;
    let related = users.iter().zip(relations);
    Ok(related.filter_map(|(user, Ok(it))| it.is_following.then_some(*user)).collect())
}

impl Outreach {
    /// Sends it to a conversation, and admits those of the users whom it reaches that follow the caller. Yields the message,
    /// if it is one.
    pub(super) fn send(
        self,
        conversation: ConversationId,
        reached: &[UserId],
        cx: &mut Operating<'_>,
    ) -> Result<Option<MessageView>, Stop> {
        let admit = AdmitFollowers { users: followers_among(reached, cx)? };
        let has_followers = !admit.users.is_empty();
        let is_message = matches!(self, Self::Append(_) | Self::AppendWithCustom(_));
        let authors = is_message.then_some(UserId(cx.account()?)).into_iter().collect();
        let both = |cx: &mut Operating<'_>| {
            cx.require::<ReachFollowers>()?;
            let author = Users::find(&authors, cx)?;
            let reach = ReachFollowers { outreach: self.clone(), admit: admit.clone() };
            Ok(cx.call(&conversation, &reach)??.map(|it| author.show(it, |_| false)))
        };
        if (has_followers || is_message)
            && let Some(sent) = cx.if_supported(both)?
        {
            return Ok(sent);
        }
        let sent = match &self {
            Self::Create(it) => cx.call(&conversation, it)?.map(|()| None)?,
            Self::CreateWithCustom(it) => cx.call(&conversation, it)?.map(|()| None)?,
            Self::Invite(it) => cx.call(&conversation, it)?.map(|()| None)?,
            Self::Append(it) => Some(cx.call(&conversation, it)??),
            Self::AppendWithCustom(it) => Some(cx.call(&conversation, it)??),
        };
        if has_followers {
            // A caller who has left meanwhile stays a stranger; the invitation or message stands.
            let (Ok(()) | Err(NoMemberError::Unknown)) = cx.call(&conversation, &admit)?;
        }
        sent.map(|it| show_own(conversation, it.seq, cx).map_err(partly_done)).transpose()
    }
}
