//! Members of a conversation: invitations, roles and bans.

use base::accounts::api::UserId;
use base::page::page;
use entity::{Answer, Handle, Id, Never, Time};

use crate::chat::access::{ConversationAccess, caller};
use crate::chat::api::{
    Ban, CHANNEL_MEMBERS_MAX, ChatChange, ChatInboxId, ChatRole, ConversationError,
    ConversationKind, Evict, GROUP_MEMBERS_MAX, Invite, Join, LargeAboveMembers, LiftBan, NoteRole,
    PageRoster, RemoveFromConversation, RoleChange, Roster, RosterEntry, RosterPage, Seq,
    SetChatRole, UserInvited,
};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::directory::delist;
use crate::chat::notices::follow_role;
use crate::chat::suspension::{active_heir, count_if_suspended, is_suspended};
use crate::chat::tables::{
    Admins, Bans, Departures, FormerMembers, Invitations, Inviters, Member, Members,
};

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
