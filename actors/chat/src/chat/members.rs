//! Membership of a conversation: roles, bans, invitations and message requests.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::chat::conversation::{
    Admins, Bans, CANDIDATES_MAX, ClientIds, Conversation, ConversationAccess, ConversationMember,
    Cx, Departures, FormerMembers, Invitations, Inviters, Members, SuspendedCount, caller,
    is_suspended, role_of,
};
use crate::chat::directory::delist;
use crate::chat::reminders::follow_role;
use crate::chat::types::{
    CHANNEL_MEMBERS_MAX, ChatChange, ChatInboxId, ChatRole, ConversationError, ConversationKind,
    GROUP_MEMBERS_MAX, LargeAboveMembers, NoMemberError, NoteFollowedSender, NoteRole, NoteSender,
    RoleChange, Roster, Seq, UserInvited,
};

/// A user of a conversation.
#[data]
#[derive(Copy)]
pub struct ParticipantEntry {
    pub user: UserId,
    pub role: ChatRole,
    /// The read position of a member of a small conversation.
    pub read: Option<Seq>,
}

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

    /// Bans a user with a lower role. A repeat changes nothing.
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

    /// Reads users of a conversation, in the order of their ids.
    #[query(4)]
    fn page_roster(
        &self,
        cx: &Context,
        roster: Roster,
        /// The last user of the previous page.
        cursor: Option<UserId>,
        limit: PageLimit,
    ) -> Result<Page<ParticipantEntry, UserId>, ConversationError> {
        if !probe::mutant!(ChatRosterUnchecked) {
            self.calling_reader(cx)?;
        }
        let (after, limit) = (cursor.as_ref(), limit.items());
        let outside = |page: Page<(UserId, Time), UserId>, role| {
            page.map(|(user, _)| ParticipantEntry { user, role, read: None })
        };
        Ok(match roster {
            Roster::Members => cx.page::<Members>(after, limit).map(|(user, it)| {
                let read = self.shares_activity(&it).then_some(it.read);
                ParticipantEntry { user, role: it.role.max(ChatRole::Member), read }
            }),
            Roster::Invited => outside(cx.page::<Invitations>(after, limit), ChatRole::Invited),
            Roster::Banned => {
                self.require(ConversationAccess::Moderate, cx)?;
                outside(cx.page::<Bans>(after, limit), ChatRole::Banned)
            }
        })
    }

    /// Marks pending users as followers of the caller: a request then needs no acceptance, and strangers cannot evict
    /// an invitation.
    #[command(24)]
    pub(super) fn admit_followers(
        &mut self,
        cx: &mut Context,
        /// At most 100.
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
        /// The first invited user to examine.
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

    /// Lists the users who may have invited the caller. Refused if the caller has no invitation.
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
            (Some(member), Some(role)) => {
                cx.put::<Members>(&user, &ConversationMember { role, ..member });
            }
            (None, Some(role)) => {
                self.members += 1;
                cx.put::<Members>(&user, &ConversationMember::new(role, self.last, cx.now()));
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

// Pending members of a conversation: invited users, and the receiver of a message request.
//
// The receiver of a request is a row of `Members` with the role `Invited`: they read like a member, but the sender learns
// nothing of that. Their inbox limits how many invitations and requests wait.

/// Most invitations that one command examines.
const SCANNED_MAX: usize = 500;

/// Most invitations that one command revokes: all members are sent each change.
const REVOKED_MAX: usize = 4;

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

/// The next few users whom a member has invited, and the cursor for the rest.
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

// Invitations across a block: the users who may have made an invitation.
//
// Older data lacks inviters and blocks. Such invitations count as made by each member of that time.

/// Users who may have made an invitation.
#[data]
pub struct PossibleInviters {
    /// At most [`GROUP_MEMBERS_MAX`].
    pub users: Vec<UserId>,
}

/// None if the user is not invited. In a channel, which needs no invitation, it examines at most as many members as a
/// group can have.
fn possible_inviters(user: UserId, cx: &Cx<'_>) -> Option<Vec<UserId>> {
    let invited_at = cx.get::<Invitations>(&user)?;
    if let Some(inviter) = cx.get::<Inviters>(&user) {
        return Some(vec![inviter]);
    }
    let members = cx.scan_all::<Members>(GROUP_MEMBERS_MAX as usize).into_iter();
    Some(members.filter(|(_, it)| it.since <= invited_at).map(|it| it.0).collect())
}

/// The first admin who is not suspended, or else the first such member.
pub(super) fn active_heir(cx: &Cx<'_>) -> Option<UserId> {
    let is_active = |user: &UserId| !is_suspended(*user, cx);
    let mut admins = cx.scan_all::<Admins>(CANDIDATES_MAX).into_iter().map(|it| it.0);
    let members = || cx.scan_all::<Members>(CANDIDATES_MAX).into_iter().map(|it| it.0);
    admins.find(is_active).or_else(|| members().find(is_active))
}

/// Changes [`SuspendedCount`] if a user is a suspended member. Call it after either begins, and before either ends.
pub(super) fn count_if_suspended(user: UserId, change: i32, cx: &mut Cx<'_>) {
    if !is_suspended(user, cx) || cx.get::<Members>(&user).is_none() {
        return;
    }
    let count = cx.get::<SuspendedCount>(&()).unwrap_or(0).saturating_add_signed(change);
    if count == 0 {
        cx.remove::<SuspendedCount>(&());
    } else {
        cx.put::<SuspendedCount>(&(), &count);
    }
}
