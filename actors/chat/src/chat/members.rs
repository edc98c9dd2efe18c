//! Membership of a conversation: roles, bans, invitations and message requests, and the operations that change it.

use std::collections::BTreeSet;

use base::accounts::api::{Profile, ProfileError, ReadStanding, UserId};
use base::custom::Custom;
use base::outcome::{PARTLY_DONE, partly_done};
use base::page::{PageLimit, page};
use entity::builtin::prelude::*;
use social::blocks::api::{BlockedError, BlockerId, FindHidden};
use social::follows::api::{FindRelation, FollowerId};

use crate::chat::access::{ConversationAccess, caller};
use crate::chat::conversation::{
    Admins, Bans, ClientIds, Conversation, CreateWithCustom, Cx, Departures, FormerMembers,
    Invitations, Inviters, Member, Members,
};
use crate::chat::directory::delist;
use crate::chat::events::UserInvited;
use crate::chat::inbox::{CheckRoom, NoteFollowedSender, NoteRole, NoteSender};
use crate::chat::limits::{
    CHANNEL_MEMBERS_MAX, GROUP_MEMBERS_MAX, INVITED_MAX, LargeAboveMembers, NAME_CHARS_MAX,
};
use crate::chat::messages::{AppendWithCustom, FindMessage};
use crate::chat::read::{ConversationView, ReadConversation, show_own};
use crate::chat::refusals::{ConversationError, InboxFullError, MessageError, NoMemberError};
use crate::chat::reminders::follow_role;
use crate::chat::suspension::{active_heir, count_if_suspended, is_suspended};
use crate::chat::types::{Append, RosterEntry, RosterPage, SentMessage, SetChatRole, StartDirect};
use crate::chat::values::{
    ChatChange, ChatInboxId, ChatMessage, ChatRole, ConversationId, ConversationKind, RoleChange,
    Roster, Seq,
};
use crate::chat::view::{MessageView, Users};

#[handlers(members)]
impl Conversation {
    /// Invites a user. A repeat changes nothing.
    #[command(4)]
    fn invite(&mut self, cx: &mut Context, user: UserId) -> Result<(), ConversationError> {
        self.require(ConversationAccess::Read, cx)?;
        match role_of(user, cx) {
            Some(ChatRole::Banned) => return Err(ConversationError::Banned),
            // An older invitation without an inviter gets one, so that no block of another member ends it.
            Some(ChatRole::Invited) if cx.get::<Inviters>(&user).is_none() => {}
            Some(_) => return Ok(()),
            None => self.check_room()?,
        }

        let actor = caller(cx)?;
        self.add_pending(user, actor, cx);
        let name = self.name.clone().expect("groups and channels have names");
        cx.publish(&UserInvited { conversation: cx.key(), name, actor, user });
        Ok(())
    }

    /// Accepts an invitation or a request, or joins a channel. A repeat changes nothing.
    #[command(5)]
    fn join(&mut self, cx: &mut Context) -> Result<(), ConversationError> {
        let user = caller(cx)?;
        if !self.exists() {
            return Err(ConversationError::Unknown);
        }
        match role_of(user, cx) {
            Some(ChatRole::Banned) => return Err(ConversationError::Banned),
            Some(ChatRole::Member | ChatRole::Admin | ChatRole::Owner) => return Ok(()),
            None if !self.is_open() => return Err(ConversationError::Unknown),
            Some(ChatRole::Invited) | None => self.check_room()?,
        }

        // An invitation may outlive all members.
        let role = if self.members == 0 { ChatRole::Owner } else { ChatRole::Member };
        self.set_role(user, Some(role), cx);
        self.replace_suspended_owner(cx);
        if !self.is_large && u64::from(self.members) > cx.setting::<LargeAboveMembers>() {
            self.notify_all(&ChatChange::Settings, None, cx);
            self.is_large = true;
        }
        Ok(())
    }

    /// Removes a member, an invitation or a request: one's own, or as an admin that of a user with a lower role. An owner who leaves is
    /// succeeded by an admin, or else by a member. A repeat changes nothing.
    #[command(6, frees_space, json)]
    fn remove_from_conversation(
        &mut self,
        cx: &mut Context,
        /// Whom.
        user: UserId,
    ) -> Result<(), ConversationError> {
        if user != caller(cx)? {
            self.require_above(user, cx)?;
            self.revoke_invitations(user, UserId::MIN, cx);
        }
        self.remove(user, cx);
        Ok(())
    }

    /// Removes a user whose list of conversations is full, which happens only in release 4.
    #[command(20, frees_space)]
    fn evict(&mut self, cx: &mut Context, user: UserId) {
        self.remove(user, cx);
    }

    /// Removes a user with a lower role for good. A repeat changes nothing.
    #[command(7)]
    fn ban(&mut self, cx: &mut Context, user: UserId) -> Result<(), ConversationError> {
        self.require_above(user, cx)?;
        self.revoke_invitations(user, UserId::MIN, cx);
        self.set_role(user, Some(ChatRole::Banned), cx);
        Ok(())
    }

    /// Lifts a ban. For admins. A repeat changes nothing.
    #[command(8, frees_space, json)]
    fn lift_ban(
        &mut self,
        cx: &mut Context,
        /// Whose.
        user: UserId,
    ) -> Result<(), ConversationError> {
        self.require(ConversationAccess::Moderate, cx)?;
        if role_of(user, cx) == Some(ChatRole::Banned) {
            self.set_role(user, None, cx);
        }
        Ok(())
    }

    #[command(9)]
    fn set_chat_role(
        &mut self,
        set: SetChatRole,
        cx: &mut Context,
    ) -> Result<(), ConversationError> {
        let (SetChatRole { user, role }, owner) = (set, caller(cx)?);
        self.require(ConversationAccess::Own, cx)?;
        if user == owner || role < ChatRole::Member || role_of(user, cx) < Some(ChatRole::Member) {
            return Err(ConversationError::Role);
        }
        if role == ChatRole::Owner && is_suspended(user, cx) {
            return Err(ConversationError::Role);
        }

        self.set_role(user, Some(role), cx);
        if role == ChatRole::Owner {
            self.set_role(owner, Some(ChatRole::Admin), cx);
        }
        Ok(())
    }

    /// Asks for users of a conversation, in the order of their ids.
    #[query(4)]
    fn page_roster(
        &self,
        cx: &Context,
        /// Which users.
        roster: Roster,
        /// Begins behind this user.
        cursor: Option<UserId>,
        /// Most users wanted.
        limit: PageLimit,
    ) -> Result<RosterPage, ConversationError> {
        if !probe::mutant!(ChatRosterUnchecked) {
            self.calling_reader(cx)?;
        }
        let from = UserId(cursor.map_or(Id::MIN, |it| Id(it.0.0.saturating_add(1))));
        let wanted = limit.items() + 1;
        let outside = |rows: Vec<(UserId, Time)>, role| {
            rows.into_iter().map(|(user, _)| (user, (role, None))).collect()
        };
        let rows = match roster {
            Roster::Members => {
                let rows = cx.scan::<Members>(&from, wanted).into_iter();
                let entry = |it: Member| {
                    (it.role.max(ChatRole::Member), self.shares_activity(&it).then_some(it.read))
                };
                rows.map(|(user, it)| (user, entry(it))).collect()
            }
            Roster::Invited => outside(cx.scan::<Invitations>(&from, wanted), ChatRole::Invited),
            Roster::Banned => {
                self.require(ConversationAccess::Moderate, cx)?;
                outside(cx.scan::<Bans>(&from, wanted), ChatRole::Banned)
            }
        };
        let (rows, next) = page(rows, limit.items());
        let users = rows.into_iter().map(|(user, (role, read))| RosterEntry { user, role, read });
        Ok(RosterPage { users: users.collect(), next })
    }

    /// Says that pending users follow the caller: a request needs no acceptance, and strangers do not displace an invitation.
    #[command(24)]
    fn admit_followers(
        &mut self,
        cx: &mut Context,
        /// Who, at most 100.
        users: Vec<UserId>,
    ) -> Result<(), NoMemberError> {
        let (sender, _) = self.calling_reader(cx)?;
        for user in users {
            if self.kind == ConversationKind::Direct {
                self.accept(user, cx);
            } else if cx.get::<Inviters>(&user) == Some(sender) {
                cx.send(&ChatInboxId(user), &NoteFollowedSender { conversation: cx.key() });
            }
        }
        Ok(())
    }

    /// An invitation or a message, and [`AdmitFollowers`], in one transaction. Yields the message, if it is one.
    #[command(51)]
    #[data(release = 5)]
    fn reach_followers(
        &mut self,
        cx: &mut Context,
        /// The invitation or message.
        outreach: Outreach,
        /// The followers of the caller among those whom it reaches.
        admit: AdmitFollowers,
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

    #[command(25, frees_space)]
    fn handle_end_pending(&mut self, EndPending { user }: EndPending, cx: &mut Context) {
        self.end_pending(user, cx);
    }

    #[command(26, frees_space)]
    fn handle_revoke_invitations(&mut self, revoke: RevokeInvitations, cx: &mut Context) {
        self.revoke_invitations(revoke.inviter, revoke.from, cx);
    }

    /// Asks who may have invited the caller. Refused if the caller has no invitation.
    #[query(9)]
    fn find_inviters(&self, cx: &Context) -> Result<PossibleInviters, NoMemberError> {
        let users = possible_inviters(caller(cx)?, cx).ok_or(NoMemberError::Unknown)?;
        Ok(PossibleInviters { users })
    }

    /// Ends the invitation of a user if another one may have made it.
    #[command(32, frees_space)]
    fn end_invitation_from(
        &mut self,
        cx: &mut Context,
        /// Who is invited.
        user: UserId,
        /// The other side of a block.
        inviter: UserId,
    ) {
        if possible_inviters(user, cx).is_some_and(|it| it.contains(&inviter)) {
            self.end_pending(user, cx);
        }
    }
}

impl Conversation {
    fn check_room(&self) -> Result<(), ConversationError> {
        let is_channel = self.kind == ConversationKind::Channel;
        let members = if is_channel { CHANNEL_MEMBERS_MAX } else { GROUP_MEMBERS_MAX };
        if self.members < members { Ok(()) } else { Err(ConversationError::Full { members }) }
    }

    /// Removes a member or an invitation. A ban stays.
    pub(super) fn remove(&mut self, user: UserId, cx: &mut Cx<'_>) {
        let role = role_of(user, cx);
        if role != Some(ChatRole::Banned) {
            self.set_role(user, None, cx);
        }
        if role == Some(ChatRole::Owner) {
            let any = || cx.scan_all::<Members>(1).pop().map(|it| it.0);
            if let Some(heir) = active_heir(cx).or_else(any) {
                self.set_role(heir, role, cx);
            }
        }
    }

    /// The one place where a role changes. New members have read what came before them.
    pub(super) fn set_role(&mut self, user: UserId, role: Option<ChatRole>, cx: &mut Cx<'_>) {
        let (before, member) = (role_of(user, cx), cx.get::<Members>(&user));
        if before == role {
            return;
        }

        self.version += 1;
        let is_direct = self.kind == ConversationKind::Direct;
        if !is_direct {
            index_role(user, before, role, cx);
        }
        let inside = role.filter(|it| *it >= ChatRole::Member || is_direct);
        match (member, inside) {
            (Some(member), Some(role)) => cx.put::<Members>(&user, &Member { role, ..member }),
            (None, Some(role)) => {
                self.members += 1;
                cx.put::<Members>(&user, &Member::new(role, self.last, cx.now()));
                count_if_suspended(user, 1, cx);
            }
            (Some(_), None) => self.depart(user, cx),
            (None, None) => {}
        }

        cx.send_or(&ChatInboxId(user), &NoteRole { conversation: cx.key(), role }, &Evict { user });
        follow_role(user, before == Some(ChatRole::Invited) && !is_direct, role, cx);
        // Clients see the receiver of a request as a member.
        let role = inside.map(|it| it.max(ChatRole::Member)).or(role);
        let change = ChatChange::Role(RoleChange { user, role });
        let is_announced = !self.is_large && !is_direct && self.exists();
        if is_announced {
            self.notify_all(&change, None, cx);
        }
        if !is_announced || inside.is_none() {
            self.notify(user, change, cx);
        }
    }

    fn depart(&mut self, user: UserId, cx: &mut Cx<'_>) {
        self.members -= 1;
        count_if_suspended(user, -1, cx);
        cx.remove::<Members>(&user);
        if self.kind != ConversationKind::Direct && self.exists() && cx.release().is_finalized() {
            cx.put::<FormerMembers>(&user, &self.last);
        }
        if self.is_large {
            cx.append::<Departures>(&user);
        }
        if self.members == 0 {
            delist(cx);
        }
    }
}

/// Moves a user of a group or channel between the tables of bans, invitations and admins.
fn index_role(user: UserId, before: Option<ChatRole>, role: Option<ChatRole>, cx: &mut Cx<'_>) {
    match before {
        Some(ChatRole::Banned) => cx.remove::<Bans>(&user),
        Some(ChatRole::Invited) => {
            cx.remove::<Invitations>(&user);
            cx.remove::<Inviters>(&user);
        }
        Some(ChatRole::Admin) => cx.remove::<Admins>(&user),
        Some(ChatRole::Member | ChatRole::Owner) | None => {}
    }
    match role {
        Some(ChatRole::Banned) => cx.put::<Bans>(&user, &cx.now()),
        Some(ChatRole::Invited) => cx.put::<Invitations>(&user, &cx.now()),
        Some(ChatRole::Admin) => cx.put::<Admins>(&user, &()),
        Some(ChatRole::Member | ChatRole::Owner) | None => {}
    }
}

impl Member {
    pub(super) fn new(role: ChatRole, read: Seq, since: Time) -> Self {
        let (mentions, notified, typed_at, is_muted, answers) = Default::default();
        Self { role, since, read, mentions, notified, typed_at, is_muted, answers }
    }
}

/// A user's role in the conversation.
pub(super) fn role_of(user: UserId, cx: &Cx<'_>) -> Option<ChatRole> {
    let member = cx.get::<Members>(&user).map(|it| it.role);
    member
        .or_else(|| cx.get::<Invitations>(&user).map(|_| ChatRole::Invited))
        .or_else(|| cx.get::<Bans>(&user).map(|_| ChatRole::Banned))
}

// Pending members of a conversation: invited users, and the receiver of a message request.
//
// The receiver of a request is a row of `Members` with the role `Invited`: they read like a member, but the sender learns
// nothing of that. Their inbox limits how many invitations and requests wait; see `waiting`.

/// Most invitations that one command looks at.
const SCANNED_MAX: usize = 500;

/// Most invitations that one command revokes: all members are sent each change.
const REVOKED_MAX: usize = 4;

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
async fn followers_among(users: &[UserId], cx: &RequestContext) -> Result<Vec<UserId>, Problem> {
    let user = UserId(cx.account()?);
    let relations =
        cx.ask_many(users.iter().map(|it| (FollowerId(*it), FindRelation { user }))).await?;
    let related = users.iter().zip(relations);
    Ok(related.filter_map(|(user, Ok(it))| it.is_following.then_some(*user)).collect())
}

impl Outreach {
    /// Sends it to a conversation, and admits those of the users whom it reaches that follow the caller. Yields the message,
    /// if it is one.
    pub(super) async fn send(
        self,
        conversation: ConversationId,
        reached: &[UserId],
        cx: &RequestContext,
    ) -> Result<Option<MessageView>, Problem> {
        let admit = AdmitFollowers { users: followers_among(reached, cx).await? };
        let has_followers = !admit.users.is_empty();
        let is_message = matches!(self, Self::Append(_) | Self::AppendWithCustom(_));
        let authors = is_message.then_some(UserId(cx.account()?)).into_iter().collect();
        let both = async || {
            cx.require::<ReachFollowers>()?;
            let author = Users::find(&authors, cx).await?;
            let reach = ReachFollowers { outreach: self.clone(), admit: admit.clone() };
            Ok(cx.call(&conversation, &reach).await?.map(|it| author.show(it, |_| false)))
        };
        if (has_followers || is_message)
            && let Some(sent) = cx.if_supported(both()).await?
        {
            return Ok(sent);
        }
        let sent = match &self {
            Self::Create(it) => cx.try_call(&conversation, it).await?.map(|()| None)?,
            Self::CreateWithCustom(it) => cx.try_call(&conversation, it).await?.map(|()| None)?,
            Self::Invite(it) => cx.try_call(&conversation, it).await?.map(|()| None)?,
            Self::Append(it) => Some(cx.call(&conversation, it).await?),
            Self::AppendWithCustom(it) => Some(cx.call(&conversation, it).await?),
        };
        if has_followers {
            // A caller who has left meanwhile stays a stranger; the invitation or message stands.
            let (Ok(()) | Err(NoMemberError::Unknown)) = cx.try_call(&conversation, &admit).await?;
        }
        sent.map(|it| show_own(conversation, it.seq, cx).await.map_err(partly_done)).transpose()
    }
}

// Invitations across a block: who may have made an invitation, and the check when it is listed, read or accepted.
//
// Older data lacks inviters and blocks. Such invitations count as made by each member of that time.

/// Users who may have made an invitation.
#[data]
pub struct PossibleInviters {
    /// At most [`GROUP_MEMBERS_MAX`].
    pub users: Vec<UserId>,
}

/// Those of some conversations in which the caller's invitation is from the other side of a block.
pub(super) async fn invited_across_block(
    conversations: &[ConversationId],
    cx: &RequestContext,
) -> Result<BTreeSet<ConversationId>, Problem> {
    if conversations.is_empty() {
        return Ok(BTreeSet::new());
    }
    let caller = BlockerId(UserId(cx.account()?));
    let answers = cx.ask_reachable(conversations.iter().map(|it| (*it, FindInviters {}))).await?;
    let answered = conversations.iter().zip(answers);
    let (invitations, questions): (Vec<_>, Vec<_>) = answered
        .filter_map(|(id, it)| Some((*id, (caller, FindHidden { users: it?.ok()?.users }))))
        .unzip();
    let answered = invitations.into_iter().zip(cx.ask_many(questions).await?);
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

// Operations that start conversations, and bring users in or keep them out.

/// Creates a group or a channel. The caller is its owner.
#[json]
pub struct NewConversation {
    /// `group` or `channel`; a group when not given.
    #[serde(default)]
    pub kind: ConversationKind,
    /// What it is called, at most 100 characters.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    pub name: String,
    /// Whether only admins write.
    #[serde(default)]
    pub is_read_only: bool,
    /// Users to invite, at most 100.
    #[serde(default)]
    #[schemars(length(max = INVITED_MAX))]
    pub invited: Vec<UserId>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// Creates a group or a channel without custom fields.
#[data]
pub struct CreateConversation {
    /// `group` or `channel`; a group when not given.
    #[serde(default)]
    pub kind: ConversationKind,
    /// What it is called, at most 100 characters.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    pub name: String,
    /// Whether only admins write.
    #[serde(default)]
    pub is_read_only: bool,
    /// Users to invite, at most 100.
    #[serde(default)]
    #[schemars(length(max = INVITED_MAX))]
    pub invited: Vec<UserId>,
}

/// Accepts an invitation or a message request, or joins a channel. Earlier messages of a group or channel can be read, and
/// count as read. A repeat changes nothing.
#[json]
pub struct JoinConversation {
    /// Which one.
    pub conversation: ConversationId,
}

#[operation(errors(InviteToConversation::problems(), InboxFullError, PARTLY_DONE))]
async fn new_conversation(
    request: &NewConversation,
    cx: &RequestContext,
) -> Result<ConversationView, Problem> {
    let NewConversation { kind, name, is_read_only, invited, custom } = request.clone();
    let create = CreateConversation { kind, name, is_read_only, invited };
    create.check()?;
    let conversation = ConversationId(cx.request().await?);
    check_reachable(&request.invited, cx).await?;
    check_room(conversation, cx).await?;
    let outreach = match custom {
        Some(custom) => Outreach::CreateWithCustom(CreateWithCustom { create, custom }),
        None => Outreach::Create(create),
    };
    outreach.send(conversation, &request.invited, cx).await?;
    ReadConversation { conversation }.run(cx).await.map_err(partly_done)
}

/// Opens the one conversation of the caller and another user, who sees it with the first message: as a request,
/// unless they follow the caller. A repeat changes nothing.
#[operation(errors(NewConversation::problems()))]
async fn open_direct_conversation(
    cx: &RequestContext,
    /// The other user.
    user: UserId,
) -> Result<ConversationView, Problem> {
    let conversation = ConversationId::direct(UserId(cx.account()?), user);
    check_reachable(&[user], cx).await?;
    check_room(conversation, cx).await?;
    cx.call(&conversation, &StartDirect { user }).await?;
    ReadConversation { conversation }.run(cx).await.map_err(partly_done)
}

/// Invites a user to a group or a channel. A repeat changes nothing.
#[operation(errors(ConversationError, ProfileError, BlockedError))]
async fn invite_to_conversation(
    cx: &RequestContext,
    /// To which.
    conversation: ConversationId,
    /// Whom.
    user: UserId,
) -> Result<(), Problem> {
    check_reachable(&[user], cx).await?;
    Outreach::Invite(Invite { user }).send(conversation, &[user], cx).await.map(drop)
}

#[operation(errors(ConversationError, InboxFullError))]
async fn join_conversation(request: &JoinConversation, cx: &RequestContext) -> Result<(), Problem> {
    check_room(request.conversation, cx).await?;
    for conversation in invited_across_block(&[request.conversation], cx).await? {
        let user = UserId(cx.account()?);
        cx.call(&conversation, &EndPending { user }).await?;
    }
    cx.call(&request.conversation, &Join {}).await
}

/// Removes a user with a lower role, who cannot come back until the ban is lifted. For admins. A repeat changes nothing.
#[operation(errors(ConversationError, ProfileError))]
async fn ban_from_conversation(
    cx: &RequestContext,
    /// From which.
    conversation: ConversationId,
    /// Whom.
    user: UserId,
) -> Result<(), Problem> {
    // A suspended account has no profile, and can be banned before it returns.
    cx.ask(&user, &ReadStanding {}).await?;
    cx.call(&conversation, &Ban { user }).await
}

/// Checks that users exist, and that no block stands between them and the caller.
async fn check_reachable(users: &[UserId], cx: &RequestContext) -> Result<(), Problem> {
    for profile in cx.ask_many(users.iter().map(|it| (*it, Profile {}))).await? {
        profile?;
    }
    let caller = BlockerId(UserId(cx.account()?));
    let hidden = cx.ask(&caller, &FindHidden { users: users.to_vec() }).await?.users;
    if hidden.iter().any(|it| it.is_blocked || it.is_blocking) {
        return Err(BlockedError::Blocked.into());
    }
    Ok(())
}

async fn check_room(conversation: ConversationId, cx: &RequestContext) -> Result<(), Problem> {
    cx.ask(&ChatInboxId(UserId(cx.account()?)), &CheckRoom { conversation }).await
}
