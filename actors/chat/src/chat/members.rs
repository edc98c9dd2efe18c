//! Membership of a conversation: roles, bans, invitations and message requests, and the operations that change it.

use std::collections::BTreeSet;

use base::accounts::api::{Profile, ProfileError, ReadStanding, UserId};
use base::custom::Custom;
use base::outcome::PARTLY_DONE;
use base::page::PageLimit;
use entity::builtin::prelude::*;
use social::blocks::api::{BlockedError, BlockerId, FindHidden};
use social::follows::api::{FindRelation, FollowerId};

use crate::chat::access::{ConversationAccess, caller};
use crate::chat::conversation::{
    Admins, Bans, ClientIds, Conversation, CreateWithCustom, Cx, Departures, FormerMembers,
    Invitations, Inviters, Member, Members, StartDirect,
};
use crate::chat::directory::delist;
use crate::chat::events::UserInvited;
use crate::chat::inbox::{CheckRoom, NoteFollowedSender, NoteRole, NoteSender};
use crate::chat::limits::{
    CHANNEL_MEMBERS_MAX, GROUP_MEMBERS_MAX, INVITED_MAX, LargeAboveMembers, NAME_CHARS_MAX,
};
use crate::chat::messages::AppendWithCustom;
use crate::chat::read::{ConversationView, read_conversation, show_own};
use crate::chat::refusals::{ConversationError, InboxFullError, MessageError, NoMemberError};
use crate::chat::reminders::follow_role;
use crate::chat::suspension::{active_heir, count_if_suspended, is_suspended};
use crate::chat::types::{Append, RosterEntry, SentMessage};
use crate::chat::values::{
    ChatChange, ChatInboxId, ChatMessage, ChatRole, ConversationId, ConversationKind, RoleChange,
    Roster, Seq,
};
use crate::chat::view::{MessageView, Users};

#[handlers(members)]
impl Conversation {
    /// Invites a user. A repeat changes nothing.
    #[command(4)]
    pub(super) fn invite(
        &mut self,
        cx: &mut Context,
        user: UserId,
    ) -> Result<(), ConversationError> {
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
            self.revoke_invitations(cx, user, UserId::MIN);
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
        self.revoke_invitations(cx, user, UserId::MIN);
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

    /// Gives a member a role. For the owner, who becomes an admin by making another member the owner.
    #[command(9, json)]
    fn set_chat_role(
        &mut self,
        cx: &mut Context,
        /// Whom.
        user: UserId,
        /// `member`, `admin` or `owner`.
        role: ChatRole,
    ) -> Result<(), ConversationError> {
        let owner = caller(cx)?;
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
        roster: Roster,
        /// Begins behind this user.
        cursor: Option<UserId>,
        limit: PageLimit,
    ) -> Result<Page<RosterEntry, UserId>, ConversationError> {
        if !probe::mutant!(ChatRosterUnchecked) {
            self.calling_reader(cx)?;
        }
        let (after, limit) = (cursor.as_ref(), limit.items());
        let outside = |page: Page<(UserId, Time), UserId>, role| {
            page.map(|(user, _)| RosterEntry { user, role, read: None })
        };
        Ok(match roster {
            Roster::Members => cx.page::<Members>(after, limit).map(|(user, it)| {
                let read = self.shares_activity(&it).then_some(it.read);
                RosterEntry { user, role: it.role.max(ChatRole::Member), read }
            }),
            Roster::Invited => outside(cx.page::<Invitations>(after, limit), ChatRole::Invited),
            Roster::Banned => {
                self.require(ConversationAccess::Moderate, cx)?;
                outside(cx.page::<Bans>(after, limit), ChatRole::Banned)
            }
        })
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

    /// An invitation or a message, and [`AdmitFollowers`], in one transaction. Returns the message, if it is one.
    #[command(51)]
    #[data(release = 5)]
    fn reach_followers(
        &mut self,
        cx: &mut Context,
        outreach: Outreach,
        /// The followers of the caller among those whom it reaches.
        admit: AdmitFollowers,
    ) -> Result<Option<ChatMessage>, OutreachError> {
        let invited = |it: Result<(), _>| it.map(|()| None).map_err(OutreachError::Conversation);
        let written = |it: Result<_, _>| it.map(Some).map_err(OutreachError::Message);
        let sent = match outreach {
            Outreach::Create(it) => invited(self.create_conversation(it, cx)),
            Outreach::CreateWithCustom(it) => {
                invited(self.create_with_custom(cx, it.create, it.custom))
            }
            Outreach::Invite(it) => invited(self.invite(cx, it.user)),
            Outreach::Append(it) => written(self.append(it, cx)),
            Outreach::AppendWithCustom(it) => {
                written(self.append_with_custom(cx, it.append, it.custom))
            }
        }?;
        // A caller who is no member stays a stranger.
        let (Ok(()) | Err(NoMemberError::Unknown)) = self.admit_followers(cx, admit.users);
        let find = |it: SentMessage| self.find_message(cx, it.seq);
        sent.map(find).transpose().map_err(OutreachError::Message)
    }

    /// Ends the invitation or the request of a user. Changes nothing if the user has accepted it meanwhile.
    #[command(25, frees_space)]
    pub(super) fn end_pending(&mut self, cx: &mut Context, user: UserId) {
        if role_of(user, cx) == Some(ChatRole::Invited) {
            self.set_role(user, None, cx);
        }
    }

    /// Revokes the invitations that a removed member has made, page by page.
    #[command(26, frees_space)]
    pub(super) fn revoke_invitations(
        &mut self,
        cx: &mut Context,
        /// The removed member.
        inviter: UserId,
        /// The first invited user to look at.
        from: UserId,
    ) {
        let (users, next) = made_by::<Inviters>(inviter, from, cx);
        for user in users {
            self.remove(user, cx);
        }
        if let Some(from) = next {
            cx.wake_at(cx.now(), &RevokeInvitations { inviter, from });
        }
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
        user: UserId,
        /// The other side of a block.
        inviter: UserId,
    ) {
        if possible_inviters(user, cx).is_some_and(|it| it.contains(&inviter)) {
            self.end_pending(cx, user);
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
    Create(CreateConversation),
    CreateWithCustom(CreateWithCustom),
    Invite(Invite),
    Append(Append),
    AppendWithCustom(AppendWithCustom),
}

/// The refusal of an [`Outreach`].
#[data]
pub enum OutreachError {
    Conversation(ConversationError),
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

    /// Accepts the request that waits for a user, if there is one.
    pub(super) fn accept(&mut self, user: UserId, cx: &mut Cx<'_>) {
        if self.kind == ConversationKind::Direct && role_of(user, cx) == Some(ChatRole::Invited) {
            self.set_role(user, Some(ChatRole::Member), cx);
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
    /// Sends it to a conversation, and admits those of the users whom it reaches that follow the caller. Returns the message,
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
        let both = async {
            cx.require::<ReachFollowers>()?;
            let author = Users::find(&authors, cx).await?;
            let reach = ReachFollowers { outreach: self.clone(), admit: admit.clone() };
            Ok(cx.call(&conversation, &reach).await?.map(|it| author.show(it, |_| false)))
        };
        if (has_followers || is_message)
            && let Some(sent) = cx.if_supported(both).await?
        {
            return Ok(sent);
        }
        let sent = match &self {
            Self::Create(it) => cx.call(&conversation, it).await.map(|()| None)?,
            Self::CreateWithCustom(it) => cx.call(&conversation, it).await.map(|()| None)?,
            Self::Invite(it) => cx.call(&conversation, it).await.map(|()| None)?,
            Self::Append(it) => Some(cx.call(&conversation, it).await?),
            Self::AppendWithCustom(it) => Some(cx.call(&conversation, it).await?),
        };
        if has_followers {
            // A caller who has left meanwhile stays a stranger; the invitation or message stands.
            let (Ok(()) | Err(NoMemberError::Unknown)) = cx.try_call(&conversation, &admit).await?;
        }
        let Some(sent) = sent else { return Ok(None) };
        show_own(conversation, sent.seq, cx).await.map(Some).map_err(partly_done)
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

/// Creates a group or a channel. The caller is its owner.
#[operation(errors(InviteToConversation::problems(), InboxFullError, PARTLY_DONE))]
async fn new_conversation(
    cx: &RequestContext,
    /// `group` or `channel`; a group when not given.
    #[serde(default)]
    kind: ConversationKind,
    /// What it is called, at most 100 characters.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    name: String,
    /// Whether only admins write.
    #[serde(default)]
    is_read_only: bool,
    /// Users to invite, at most 100.
    #[serde(default)]
    #[schemars(length(max = INVITED_MAX))]
    invited: Vec<UserId>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    custom: Option<Custom>,
) -> Result<ConversationView, Problem> {
    let create = CreateConversation { kind, name, is_read_only, invited: invited.clone() };
    create.check()?;
    let conversation = ConversationId(cx.request().await?);
    check_reachable(&invited, cx).await?;
    check_room(conversation, cx).await?;
    let outreach = match custom {
        Some(custom) => Outreach::CreateWithCustom(CreateWithCustom { create, custom }),
        None => Outreach::Create(create),
    };
    outreach.send(conversation, &invited, cx).await?;
    read_conversation(cx, conversation).await.map_err(partly_done)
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
    read_conversation(cx, conversation).await.map_err(partly_done)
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

/// Accepts an invitation or a message request, or joins a channel. Earlier messages of a group or channel can be read, and
/// count as read. A repeat changes nothing.
#[operation(errors(ConversationError, InboxFullError))]
async fn join_conversation(
    cx: &RequestContext,
    /// Which one.
    conversation: ConversationId,
) -> Result<(), Problem> {
    check_room(conversation, cx).await?;
    for conversation in invited_across_block(&[conversation], cx).await? {
        let user = UserId(cx.account()?);
        cx.call(&conversation, &EndPending { user }).await?;
    }
    cx.call(&conversation, &Join {}).await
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
