//! Tables and streams of a conversation.

use base::accounts::api::UserId;
use entity::{Stream, Table, Time, data};

use crate::chat::api::{
    CHANGES_MAX, ChatActivity, ChatMessage, ChatRole, ConversationDetails, DEPARTURES_MAX,
    DeliverChange, Seq,
};
use crate::chat::old_layouts::MemberV1;
use crate::chat::suspension::Suspension;

/// A member of a conversation.
#[data(version = 2, release = 5, previous = MemberV1)]
pub(super) struct Member {
    pub(super) role: ChatRole,
    pub(super) since: Time,
    pub(super) read: Seq,
    /// Unread messages that mention the member, in their order.
    pub(super) mentions: Vec<Seq>,
    /// The latest message that the member was notified of.
    pub(super) notified: Seq,
    pub(super) typed_at: Time,
    pub(super) is_muted: bool,
    /// The member's own answers in threads behind `read`, in their order. They are not unread.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) answers: Vec<Seq>,
}

/// The reactions of one user to one message.
#[data]
#[derive(Default)]
pub(super) struct Emojis(pub(super) Vec<String>);

/// Users who were notified of a message.
#[data]
#[derive(Default)]
pub(super) struct NotifiedUsers(pub(super) Vec<UserId>);

/// Members, admins and the owner, and the receiver of a request.
pub(super) enum Members {}

impl Table for Members {
    const NAME: &'static str = "members";
    const TAG: u8 = 1;
    type Key = UserId;
    type Row = Member;
}

/// Invited users, and since when.
pub(super) enum Invitations {}

impl Table for Invitations {
    const NAME: &'static str = "invitations";
    const TAG: u8 = 2;
    type Key = UserId;
    type Row = Time;
}

/// Banned users, and since when.
pub(super) enum Bans {}

impl Table for Bans {
    const NAME: &'static str = "bans";
    const TAG: u8 = 3;
    type Key = UserId;
    type Row = Time;
}

/// All messages, deleted ones included.
pub(super) enum Messages {}

impl Table for Messages {
    const NAME: &'static str = "messages";
    const TAG: u8 = 4;
    type Key = Seq;
    type Row = ChatMessage;
}

/// Messages by author and the id that the author's client gave them.
pub(super) enum ClientIds {}

impl Table for ClientIds {
    const NAME: &'static str = "client_ids";
    const TAG: u8 = 5;
    type Key = (UserId, String);
    type Row = Seq;
}

/// Messages by the first one of their thread.
pub(super) enum Threads {}

impl Table for Threads {
    const NAME: &'static str = "threads";
    const TAG: u8 = 6;
    type Key = (Seq, Seq);
    type Row = ();
}

/// Reactions by user and message.
pub(super) enum Reactions {}

impl Table for Reactions {
    const NAME: &'static str = "reactions";
    const TAG: u8 = 7;
    type Key = (UserId, Seq);
    type Row = Emojis;
}

/// Nodes of a Fenwick tree that counts deleted messages; see `unread`.
pub(super) enum Deletions {}

impl Table for Deletions {
    const NAME: &'static str = "deletions";
    const TAG: u8 = 8;
    type Key = u64;
    type Row = u64;
}

/// Whose notifications to withdraw when a message is deleted.
pub(super) enum Notified {}

impl Table for Notified {
    const NAME: &'static str = "notified";
    const TAG: u8 = 9;
    type Key = Seq;
    type Row = NotifiedUsers;
}

/// Members who are admins: the first one succeeds an owner who leaves.
pub(super) enum Admins {}

impl Table for Admins {
    const NAME: &'static str = "admins";
    const TAG: u8 = 10;
    type Key = UserId;
    type Row = ();
}

/// Changes of a large conversation.
pub enum Changes {}

impl Stream for Changes {
    const NAME: &'static str = "changes";
    const TAG: u8 = 11;
    const ITEMS_MAX: u64 = CHANGES_MAX;
    type Item = DeliverChange;
}

/// Typing notices and read receipts of a small conversation.
pub enum Activities {}

impl Stream for Activities {
    const NAME: &'static str = "activities";
    const TAG: u8 = 12;
    /// Few: they are outdated within seconds.
    const ITEMS_MAX: u64 = 16;
    type Item = ChatActivity;
}

/// The content of messages that are taken down.
pub(super) enum TakenDown {}

impl Table for TakenDown {
    const NAME: &'static str = "taken_down";
    const TAG: u8 = 13;
    type Key = Seq;
    type Row = ChatMessage;
}

/// The inviter of each invited user. Older invitations have no row.
pub(super) enum Inviters {}

impl Table for Inviters {
    const NAME: &'static str = "inviters";
    const TAG: u8 = 14;
    type Key = UserId;
    type Row = UserId;
}

/// Pinned messages.
pub(super) enum Pins {}

impl Table for Pins {
    const NAME: &'static str = "pins";
    const TAG: u8 = 15;
    type Key = Seq;
    type Row = ();
}

/// One row if the conversation is in the directory of public channels.
pub(super) enum Listing {}

impl Table for Listing {
    const NAME: &'static str = "listing";
    const TAG: u8 = 16;
    type Key = ();
    type Row = ();
}

/// The users who last left a large conversation, or were removed from it.
pub(super) enum Departures {}

impl Stream for Departures {
    const NAME: &'static str = "departures";
    const TAG: u8 = 17;
    const ITEMS_MAX: u64 = DEPARTURES_MAX as u64;
    type Item = UserId;
}

/// One row if the conversation has been given details, or is a direct one. Older direct ones lack it.
pub(super) enum Details {}

impl Table for Details {
    const NAME: &'static str = "details";
    const TAG: u8 = 18;
    type Key = ();
    type Row = ConversationDetails;
}

/// Suspended users who have or had a role.
pub(super) enum Suspensions {}

impl Table for Suspensions {
    const NAME: &'static str = "suspensions";
    const TAG: u8 = 19;
    type Key = UserId;
    type Row = Suspension;
}

/// Messages that [`Deletions`] counts because their authors are suspended.
pub(super) enum Uncounted {}

impl Table for Uncounted {
    const NAME: &'static str = "uncounted";
    const TAG: u8 = 20;
    type Key = Seq;
    type Row = ();
}

/// Invited users and their inviters, while those are suspended.
pub(super) enum HeldInvitations {}

impl Table for HeldInvitations {
    const NAME: &'static str = "held_invitations";
    const TAG: u8 = 21;
    type Key = UserId;
    type Row = UserId;
}

/// How many users are in both [`Members`] and [`Suspensions`]. There is no row for zero.
pub(super) enum SuspendedCount {}

impl Table for SuspendedCount {
    const NAME: &'static str = "suspended_count";
    const TAG: u8 = 22;
    type Key = ();
    type Row = u32;
}

/// Users who have left a group or channel or were removed from it, with the last message that they could read.
pub(super) enum FormerMembers {}

impl Table for FormerMembers {
    const NAME: &'static str = "former_members";
    const TAG: u8 = 30;
    type Key = UserId;
    type Row = Seq;
}
