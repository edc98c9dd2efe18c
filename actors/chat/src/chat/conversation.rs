//! Conversation entity: its state and tables, the access rule, and the fan-out of its changes.
//!
//! Every command and query calls [`Conversation::access`] or its parts. Operations and channels have no rule of their
//! own: they query the conversation as their caller. Blocks and mutes hide more; the blocks service has them, so
//! operations apply them.

use base::accounts::api::UserId;
use base::custom::Custom;
use entity::Data;
use entity::builtin::prelude::*;

use crate::chat::old_layouts::MemberV1;
use crate::chat::types::{
    CHANGES_MAX, ChatActivity, ChatChange, ChatInboxId, ChatMessage, ChatRole, ConversationError,
    ConversationId, ConversationKind, ConversationPicture, ConversationSummary, DEPARTURES_MAX,
    DeliverChange, MessageError, NoMemberError, Seq,
};

/// Most admins, members or suspended users among whom an heir or an owner is sought.
pub(super) const CANDIDATES_MAX: usize = 1_000;

/// A conversation. Until it is created it is a group that has no member, and so can get none.
#[data(json)]
#[derive(Default)]
pub struct Conversation {
    pub(super) kind: ConversationKind,
    /// A group or channel has one from its creation until its deletion. It has at most 100 characters.
    pub(super) name: Option<String>,
    /// The users of a direct conversation, whether or not it is in their lists: at most two.
    pub(super) pair: Vec<UserId>,
    pub(super) members: u32,
    /// It stays large when members leave: clients switch channels once at most.
    pub(super) is_large: bool,
    pub(super) is_read_only: bool,
    /// Rises with every change of a message or of a count.
    pub(super) version: u64,
    pub(super) last: Seq,
    pub(super) last_at: Time,
    /// No message after this one is deleted.
    pub(super) last_deleted: Seq,
    /// Whether a `Remind` is scheduled.
    pub(super) is_reminding: bool,
}

pub(super) type Cx<'a> = Context<'a, Conversation>;

/// A member of a conversation.
#[data(json, version = 2, release = 5, previous = MemberV1)]
pub struct ConversationMember {
    pub(super) role: ChatRole,
    pub(super) since: Time,
    pub(super) read: Seq,
    /// Unread messages that mention the member, in their order: at most 100.
    pub(super) mentions: Vec<Seq>,
    /// The latest message that the member was notified of.
    pub(super) notified: Seq,
    pub(super) typed_at: Time,
    pub(super) is_muted: bool,
    /// The member's own answers in threads behind `read`, in their order: at most 100. They are not unread.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) answers: Vec<Seq>,
}

impl ConversationMember {
    pub(super) fn new(role: ChatRole, read: Seq, since: Time) -> Self {
        let (mentions, notified, typed_at, is_muted, answers) = Default::default();
        Self { role, since, read, mentions, notified, typed_at, is_muted, answers }
    }
}

/// The reactions of one user to one message.
#[data]
#[derive(Default)]
pub struct ReactionEmojis(pub(super) Vec<String>);

/// Users who were notified of a message.
#[data]
#[derive(Default)]
pub struct NotifiedUsers(pub(super) Vec<UserId>);

/// The details of a conversation. They are a row with a query of its own, because every message rewrites the state, and every
/// list reads all summaries.
#[data]
#[derive(Default)]
pub struct ConversationDetails {
    pub created_at: Time,
    /// At most `TOPIC_CHARS_MAX` characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The heading under which lists group it with others, at most `NAME_CHARS_MAX` characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<ConversationPicture>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// The state that is restored at the end of a user's suspension.
#[data]
#[derive(Default)]
pub struct SuspendedMemberState {
    /// The member who owns it in the user's place.
    pub(super) heir: Option<UserId>,
    pub(super) was_heir_admin: bool,
    pub(super) was_listed: bool,
    /// The read position of the receiver of the user's request.
    pub(super) request: Option<Seq>,
}

tables! {
    /// Members, admins and the owner, and the receiver of a request.
    1: pub Members "members": UserId => ConversationMember;
    /// Invited users, and since when.
    2: pub Invitations "invitations": UserId => Time;
    /// Banned users, and since when.
    3: pub Bans "bans": UserId => Time;
    /// All messages, deleted ones included.
    4: pub Messages "messages": Seq => ChatMessage;
    /// Messages by author and the id that the author's client gave them.
    5: pub ClientIds "client_ids": (UserId, String) => Seq;
    /// Messages by the first one of their thread.
    6: pub Threads "threads": (Seq, Seq) => ();
    /// Reactions by user and message.
    7: pub Reactions "reactions": (UserId, Seq) => ReactionEmojis;
    /// Nodes of a Fenwick tree that counts deleted messages; see `unread`.
    8: pub Deletions "deletions": u64 => u64;
    /// The users who were notified of each message, so that its deletion can withdraw that.
    9: pub Notified "notified": Seq => NotifiedUsers;
    /// Members who are admins: the first one succeeds an owner who leaves.
    10: pub Admins "admins": UserId => ();
    /// The content of messages that are taken down.
    13: pub TakenDown "taken_down": Seq => ChatMessage;
    /// The inviter of each invited user. Older invitations have no row.
    14: pub Inviters "inviters": UserId => UserId;
    15: pub Pins "pins": Seq => ();
    /// One row if the conversation is in the directory of public channels.
    16: pub DirectoryListing "listing": () => ();
    /// One row if the conversation has been given details, or is a direct one. Older direct ones lack it.
    18: pub Details "details": () => ConversationDetails;
    /// Suspended users who have or had a role.
    19: pub Suspensions "suspensions": UserId => SuspendedMemberState;
    /// Messages that [`Deletions`] counts because their authors are suspended.
    20: pub Uncounted "uncounted": Seq => ();
    /// Invited users and their inviters, while those are suspended.
    21: pub HeldInvitations "held_invitations": UserId => UserId;
    /// The number of users in both [`Members`] and [`Suspensions`]. There is no row for zero.
    22: pub SuspendedCount "suspended_count": () => u32;
    /// Users who have left a group or channel or were removed from it, with the last message that they could read.
    30: pub FormerMembers "former_members": UserId => Seq;
}

streams! {
    /// Changes of a large conversation.
    11: pub Changes "changes": [DeliverChange; CHANGES_MAX];
    /// Typing notices and read receipts of a small conversation. Few are kept: they are outdated within seconds.
    12: pub Activities "activities": [ChatActivity; 16];
    /// The users who last left a large conversation, or were removed from it.
    17: pub Departures "departures": [UserId; DEPARTURES_MAX as u64];
}

/// A user's level of access to a conversation. Each level includes the ones before it.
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

// The longest pinned messages together are a little beyond the usual limit.
#[actor(
    "chat.conversation", key = ConversationId, tables(Members, Invitations, Bans, Messages,
    ClientIds, Threads, Reactions, Deletions, Notified, Admins, TakenDown, Inviters, Pins, DirectoryListing,
    Details, Suspensions, Uncounted, HeldInvitations, SuspendedCount, FormerMembers),
    streams(Departures, Changes, Activities), long_answers, handlers(accounts, directory, inbox,
    members, messages, reminders, settings, unread, write)
)]
impl Conversation {
    /// Turns the caller's notifications of a conversation off or on. Mentions notify all the same.
    #[command(10, json)]
    fn mute_conversation(
        &mut self,
        cx: &mut Context,
        /// Whether they are off.
        is_muted: bool,
    ) -> Result<(), NoMemberError> {
        let (user, member) = self.calling_reader(cx)?;
        cx.put::<Members>(&user, &ConversationMember { is_muted, ..member });
        self.notify(user, ChatChange::Settings, cx);
        Ok(())
    }

    /// Reads the summary of a conversation for the caller: a member, an invited user, or any user if it is a channel.
    #[query(1)]
    fn summarize(&self, cx: &Context) -> Result<ConversationSummary, NoMemberError> {
        let user = caller(cx)?;
        if self.access(user, cx) < ConversationAccess::Preview {
            return Err(NoMemberError::Unknown);
        }
        Ok(self.summary(user, cx))
    }

    /// Lists the users who have recently lost access to a large conversation, and may still be subscribed to its
    /// channel.
    #[query(6)]
    fn list_departures(&self, cx: &Context) -> DepartedUsers {
        let latest = cx.read_back::<Departures>(Offset(u64::MAX), DEPARTURES_MAX);
        DepartedUsers { users: latest.into_iter().map(|it| it.1).collect() }
    }

    /// Reads the last message that the caller can read, or could read as a member of a group or channel. That is how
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

impl Conversation {
    /// The summary for a user who may see the conversation.
    pub(super) fn summary(&self, user: UserId, cx: &Cx<'_>) -> ConversationSummary {
        let member = self.reader(user, cx);
        let role = member.as_ref().map(|it| it.role).or_else(|| role_of(user, cx));
        let unchecked = || ConversationMember::new(ChatRole::Member, self.last, self.last_at);
        let member = member.or_else(|| probe::mutant!(ChatPreviewUnchecked).then(unchecked));
        let active_at = match &member {
            Some(member) => member.since.max(self.last_at),
            None => cx.get::<Invitations>(&user).unwrap_or(self.last_at),
        };
        ConversationSummary {
            kind: self.kind,
            name: self.name.clone(),
            peer: self.peer_of(user),
            members: self.shown_member_count(cx),
            is_large: self.is_large,
            is_read_only: self.is_read_only,
            role,
            is_muted: member.as_ref().is_some_and(|it| it.is_muted),
            counts: member.map(|it| self.counts(&it, cx)),
            active_at,
        }
    }

    /// The number of members without the suspended ones. A direct conversation counts all, since `check_peer` infers
    /// from the count whether the other user has left.
    pub(super) fn shown_member_count(&self, cx: &Cx<'_>) -> u32 {
        if self.kind == ConversationKind::Direct {
            return self.members;
        }
        self.members - cx.get::<SuspendedCount>(&()).unwrap_or(0)
    }

    /// The other user of a direct conversation.
    pub(super) fn peer_of(&self, user: UserId) -> Option<UserId> {
        self.pair.iter().copied().find(|it| *it != user)
    }

    /// A user's level of access now.
    pub(super) fn access(&self, user: UserId, cx: &Cx<'_>) -> ConversationAccess {
        if !self.exists() {
            return ConversationAccess::None;
        }
        match cx.get::<Members>(&user) {
            Some(member) => self.member_access(&member),
            None if self.is_open() || cx.get::<Invitations>(&user).is_some() => {
                ConversationAccess::Preview
            }
            None => ConversationAccess::None,
        }
    }

    /// The access of a [`Self::reader`].
    pub(super) fn member_access(&self, member: &ConversationMember) -> ConversationAccess {
        match member.role {
            ChatRole::Owner => ConversationAccess::Own,
            ChatRole::Admin => ConversationAccess::Moderate,
            _ if self.is_read_only => ConversationAccess::Read,
            ChatRole::Banned | ChatRole::Invited | ChatRole::Member => ConversationAccess::Write,
        }
    }

    /// The membership of a user who may read: each member may, while the conversation exists.
    pub(super) fn reader(&self, user: UserId, cx: &Cx<'_>) -> Option<ConversationMember> {
        self.exists().then(|| cx.get::<Members>(&user))?
    }

    /// The caller, who may read. Other users do not learn whether the conversation exists.
    pub(super) fn calling_reader(
        &self,
        cx: &Cx<'_>,
    ) -> Result<(UserId, ConversationMember), NoMemberError> {
        let user = caller(cx)?;
        Ok((user, self.reader(user, cx).ok_or(NoMemberError::Unknown)?))
    }

    /// Checks the caller's access to a group or channel, and returns the caller's role.
    pub(super) fn require(
        &self,
        access: ConversationAccess,
        cx: &Cx<'_>,
    ) -> Result<ChatRole, ConversationError> {
        let (_, member) = self.calling_reader(cx)?;
        if self.kind == ConversationKind::Direct {
            return Err(ConversationError::Direct);
        }
        if self.member_access(&member) < access {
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
    pub(super) fn shares_activity(&self, member: &ConversationMember) -> bool {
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

pub(super) fn caller(cx: &Cx<'_>) -> Result<UserId, NoMemberError> {
    let Caller::Account(account) = *cx.caller() else { return Err(NoMemberError::Unknown) };
    Ok(UserId(account))
}

pub(super) fn role_of(user: UserId, cx: &Cx<'_>) -> Option<ChatRole> {
    let member = cx.get::<Members>(&user).map(|it| it.role);
    member
        .or_else(|| cx.get::<Invitations>(&user).map(|_| ChatRole::Invited))
        .or_else(|| cx.get::<Bans>(&user).map(|_| ChatRole::Banned))
}

pub(super) fn is_suspended(user: UserId, cx: &Cx<'_>) -> bool {
    cx.get::<Suspensions>(&user).is_some()
}

/// A message, deleted or not.
pub(super) fn stored(seq: Seq, cx: &Cx<'_>) -> Result<ChatMessage, MessageError> {
    cx.get::<Messages>(&seq).ok_or(MessageError::Unknown { seq: seq.0 })
}

// Fan-out of the changes of a conversation: into the inbox of each member, or once into its own stream if it is large.

/// Longest message that travels with its change, in bytes: one for each member fits into a record.
const CARRIED_BYTES_MAX: usize = 1_024;

impl Conversation {
    /// Notifies all members of a change.
    pub(super) fn notify_all(
        &self,
        change: &ChatChange,
        new: Option<&ChatMessage>,
        cx: &mut Cx<'_>,
    ) {
        let message = new.filter(|it| it.encoded(cx.release()).len() <= CARRIED_BYTES_MAX).cloned();
        let (conversation, change) = (cx.key(), change.clone());
        let mut delivery =
            DeliverChange { conversation, change, reader: None, counts: None, message };
        if self.is_large {
            cx.append_enriched::<Changes>(&delivery.stored(), &delivery);
        }
        for (user, member) in self.members_if_small(cx) {
            (delivery.reader, delivery.counts) = (Some(user), Some(self.counts(&member, cx)));
            cx.send(&ChatInboxId(user), &delivery);
        }
    }

    /// Notifies the devices of one user of a change.
    pub(super) fn notify(&self, user: UserId, change: ChatChange, cx: &mut Cx<'_>) {
        let counts = cx.get::<Members>(&user).map(|it| self.counts(&it, cx));
        let (conversation, reader) = (cx.key(), Some(user));
        let delivery = DeliverChange { conversation, change, reader, counts, message: None };
        cx.send(&ChatInboxId(user), &delivery);
    }

    /// Sends some members of a large conversation their counts. In a small one they come with each change.
    pub(super) fn report_counts(&self, users: impl IntoIterator<Item = UserId>, cx: &mut Cx<'_>) {
        for user in users {
            if self.is_large && cx.get::<Members>(&user).is_some() {
                self.notify(user, ChatChange::Counts, cx);
            }
        }
    }

    /// All members of a small conversation, none of a large one.
    pub(super) fn members_if_small(&self, cx: &Cx<'_>) -> Vec<(UserId, ConversationMember)> {
        if self.is_large || self.members == 0 {
            return Vec::new();
        }
        cx.scan_all::<Members>(self.members as usize)
    }
}
