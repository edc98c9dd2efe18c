//! Membership of a conversation: roles, bans, invitations and message requests, and the operations that change it.

use std::collections::BTreeSet;

use base::accounts::api::{Profile, ProfileError, ReadStanding, UserId};
use base::custom::Custom;
use base::outcome::{PARTLY_DONE, partly_done};
use base::page::page;
use entity::{
    Answer, Handle, Id, Never, Operating, Operation, Problem, ProblemClass, Refusal, Stop, Table,
    Time, data,
};
use social::blocks::api::{BlockedError, BlockerId, FindHidden};
use social::follows::api::{FindRelation, FollowerId};

use crate::chat::access::{ConversationAccess, caller};
use crate::chat::api::{
    Append, AppendWithCustom, Ban, CHANNEL_MEMBERS_MAX, ChatChange, ChatInboxId, ChatMessage,
    ChatRole, CheckRoom, ConversationError, ConversationId, ConversationKind, CreateWithCustom,
    Evict, FindMessage, GROUP_MEMBERS_MAX, INVITED_MAX, InboxFullError, Invite, Join,
    LargeAboveMembers, LiftBan, MessageError, NAME_CHARS_MAX, NoMemberError, NoteFollowedSender,
    NoteRole, NoteSender, PageRoster, RemoveFromConversation, RoleChange, Roster, RosterEntry,
    RosterPage, SentMessage, Seq, SetChatRole, StartDirect, UserInvited,
};
use crate::chat::conversation::{
    Admins, Bans, ClientIds, Conversation, Cx, Departures, FormerMembers, Invitations, Inviters,
    Member, Members,
};
use crate::chat::directory::delist;
use crate::chat::read::{ConversationView, ReadConversation, show_own};
use crate::chat::reminders::follow_role;
use crate::chat::suspension::{active_heir, count_if_suspended, is_suspended};
use crate::chat::view::{MessageView, Users};

impl Handle<Invite> for Conversation {
    fn handle(
        &mut self,
        Invite { user }: Invite,
        cx: &mut Cx<'_>,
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
}

impl Handle<Join> for Conversation {
    fn handle(&mut self, _: Join, cx: &mut Cx<'_>) -> Result<(), ConversationError> {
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
}

impl Handle<RemoveFromConversation> for Conversation {
    fn handle(
        &mut self,
        remove: RemoveFromConversation,
        cx: &mut Cx<'_>,
    ) -> Result<(), ConversationError> {
        if remove.user != caller(cx)? {
            self.require_above(remove.user, cx)?;
            self.revoke_invitations(remove.user, UserId::MIN, cx);
        }
        self.remove(remove.user, cx);
        Ok(())
    }
}

impl Handle<Evict> for Conversation {
    fn handle(&mut self, Evict { user }: Evict, cx: &mut Cx<'_>) -> Result<(), Never> {
        self.remove(user, cx);
        Ok(())
    }
}

impl Handle<Ban> for Conversation {
    fn handle(&mut self, Ban { user }: Ban, cx: &mut Cx<'_>) -> Result<(), ConversationError> {
        self.require_above(user, cx)?;
        self.revoke_invitations(user, UserId::MIN, cx);
        self.set_role(user, Some(ChatRole::Banned), cx);
        Ok(())
    }
}

impl Handle<LiftBan> for Conversation {
    fn handle(
        &mut self,
        LiftBan { user }: LiftBan,
        cx: &mut Cx<'_>,
    ) -> Result<(), ConversationError> {
        self.require(ConversationAccess::Moderate, cx)?;
        if role_of(user, cx) == Some(ChatRole::Banned) {
            self.set_role(user, None, cx);
        }
        Ok(())
    }
}

impl Handle<SetChatRole> for Conversation {
    fn handle(&mut self, set: SetChatRole, cx: &mut Cx<'_>) -> Result<(), ConversationError> {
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
}

impl Answer<PageRoster> for Conversation {
    fn answer(&self, asked: PageRoster, cx: &Cx<'_>) -> Result<RosterPage, ConversationError> {
        if !probe::mutant!(ChatRosterUnchecked) {
            self.calling_reader(cx)?;
        }
        let from = UserId(asked.cursor.map_or(Id::MIN, |it| Id(it.0.0.saturating_add(1))));
        let wanted = asked.limit.items() + 1;
        let outside = |rows: Vec<(UserId, Time)>, role| {
            rows.into_iter().map(|(user, _)| (user, (role, None))).collect()
        };
        let rows = match asked.roster {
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
        let (rows, next) = page(rows, asked.limit.items());
        let users = rows.into_iter().map(|(user, (role, read))| RosterEntry { user, role, read });
        Ok(RosterPage { users: users.collect(), next })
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

// Invitations across a block: who may have made an invitation, and the check when it is listed, read or accepted.
//
// Older data lacks inviters and blocks. Such invitations count as made by each member of that time.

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

// Operations that start conversations, and bring users in or keep them out.

/// Creates a group or a channel. The caller is its owner.
#[data]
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

/// Opens the one conversation of the caller and another user, who sees it with the first message: as a request,
/// unless they follow the caller. A repeat changes nothing.
#[data]
pub struct OpenDirectConversation {
    /// The other user.
    pub user: UserId,
}

/// Invites a user to a group or a channel. A repeat changes nothing.
#[data]
pub struct InviteToConversation {
    /// To which.
    pub conversation: ConversationId,
    /// Whom.
    pub user: UserId,
}

/// Accepts an invitation or a message request, or joins a channel. Earlier messages of a group or channel can be read, and
/// count as read. A repeat changes nothing.
#[data]
pub struct JoinConversation {
    /// Which one.
    pub conversation: ConversationId,
}

/// Removes a user with a lower role, who cannot come back until the ban is lifted. For admins. A repeat changes nothing.
#[data]
pub struct BanFromConversation {
    /// From which.
    pub conversation: ConversationId,
    /// Whom.
    pub user: UserId,
}

impl Operation for NewConversation {
    type Reply = ConversationView;

    fn problems() -> Vec<ProblemClass> {
        [&InviteToConversation::problems(), InboxFullError::PROBLEMS, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ConversationView, Stop> {
        let Self { kind, name, is_read_only, invited, custom } = self.clone();
        let create = CreateConversation { kind, name, is_read_only, invited };
        create.check()?;
        let conversation = ConversationId(cx.request()?);
        check_reachable(&self.invited, cx)?;
        check_room(conversation, cx)?;
        let outreach = match custom {
            Some(custom) => Outreach::CreateWithCustom(CreateWithCustom { create, custom }),
            None => Outreach::Create(create),
        };
        outreach.send(conversation, &self.invited, cx)?;
        ReadConversation { conversation }.run(cx).map_err(partly_done)
    }
}

impl Operation for OpenDirectConversation {
    type Reply = ConversationView;

    fn problems() -> Vec<ProblemClass> {
        NewConversation::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ConversationView, Stop> {
        let conversation = ConversationId::direct(UserId(cx.account()?), self.user);
        check_reachable(&[self.user], cx)?;
        check_room(conversation, cx)?;
        cx.call(&conversation, &StartDirect { user: self.user })??;
        ReadConversation { conversation }.run(cx).map_err(partly_done)
    }
}

impl Operation for InviteToConversation {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ConversationError::PROBLEMS, ProfileError::PROBLEMS, BlockedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        check_reachable(&[self.user], cx)?;
        Outreach::Invite(Invite { user: self.user })
            .send(self.conversation, &[self.user], cx)
            .map(drop)
    }
}

impl Operation for JoinConversation {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ConversationError::PROBLEMS, InboxFullError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        check_room(self.conversation, cx)?;
        for conversation in invited_across_block(&[self.conversation], cx)? {
            let user = UserId(cx.account()?);
            cx.call(&conversation, &EndPending { user })??;
        }
        Ok(cx.call(&self.conversation, &Join {})??)
    }
}

impl Operation for BanFromConversation {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [ConversationError::PROBLEMS, ProfileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        // A suspended account has no profile, and can be banned before it returns.
        cx.ask(&self.user, &ReadStanding {})??;
        Ok(cx.call(&self.conversation, &Ban { user: self.user })??)
    }
}

/// Checks that users exist, and that no block stands between them and the caller.
fn check_reachable(users: &[UserId], cx: &mut Operating<'_>) -> Result<(), Stop> {
    for profile in cx.ask_many(users.iter().map(|it| (*it, Profile {})))? {
        profile?;
    }
    let caller = BlockerId(UserId(cx.account()?));
    let hidden = cx.ask(&caller, &FindHidden { users: users.to_vec() })??.users;
    if hidden.iter().any(|it| it.is_blocked || it.is_blocking) {
        return Err(BlockedError::Blocked.into());
    }
    Ok(())
}

fn check_room(conversation: ConversationId, cx: &mut Operating<'_>) -> Result<(), Stop> {
    Ok(cx.ask(&ChatInboxId(UserId(cx.account()?)), &CheckRoom { conversation })??)
}
