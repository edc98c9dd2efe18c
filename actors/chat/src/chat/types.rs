//! Limits, ids, messages, events and refusals that the entities and operations of chat share.

use std::time::Duration;

use base::accounts::api::UserId;
use base::custom::Custom;
use entity::Key;
use entity::builtin::prelude::*;
use entity::digest::sha256;
use files::media::api::{FileId, Picture};
use social::posts::api::Mention;

use crate::chat::old_layouts::{ChatMessageV1, DeliverChangeV1, MessageWrittenV1};

/// Most conversations and invitations in a user's list before it gets an index. In release 4 it took no more.
pub const UNINDEXED_MAX: usize = 1_000;

/// Most large conversations and invitations with which a user joins or begins another one. Every page of the list
/// queries them.
pub const LARGE_CONVERSATIONS_MAX: usize = 5_000;

/// Most conversations that a page of the list queries. It leaves room for those that become large after the user has
/// joined.
pub const POLLED_MAX: usize = 2 * LARGE_CONVERSATIONS_MAX;

/// Most small conversations that one search covers: those with the latest activity. Each is a term of its query.
pub const SEARCHED_MAX: usize = 10_000;

/// Most invitations of strangers that wait for a user, and most invitations of followed users.
pub const WAITING_MAX: usize = 200;

/// Most members of a group.
pub const GROUP_MEMBERS_MAX: u32 = 1_000;

/// Most members of a channel.
pub const CHANNEL_MEMBERS_MAX: u32 = 100_000;

/// Most users who are invited when a conversation is created.
pub const INVITED_MAX: usize = 100;

/// Longest name of a conversation or its category, in characters.
pub const NAME_CHARS_MAX: usize = 100;

/// Longest topic of a conversation, in characters.
pub const TOPIC_CHARS_MAX: usize = 500;

/// Longest text of a message, in characters.
pub const BODY_CHARS_MAX: usize = 4_096;

/// Longest id that a client gives a message, in characters: holds a UUID.
pub const CLIENT_ID_CHARS_MAX: usize = 64;

/// Most files of one message.
pub const FILES_MAX: usize = 4;

/// Most different reactions to one message. Any number of members may give each.
pub const REACTIONS_MAX: usize = 20;

/// A member who has given a message this many reactions can only join those of others, and so does not use up all.
pub const NEW_REACTIONS_MAX: usize = 5;

/// Longest reaction, in characters: the longest joined emoji have 10.
pub const EMOJI_CHARS_MAX: usize = 16;

/// Most pinned messages of a conversation. They come in one answer.
pub const PINS_MAX: usize = 20;

/// Most unread mentions that are counted for a member: the latest ones.
pub const UNREAD_MENTIONS_MAX: usize = 100;

/// Most own answers in threads that are kept out of a member's unread count: the latest ones.
pub const OWN_ANSWERS_MAX: usize = 100;

/// Changes that a live channel keeps for clients that reconnect.
pub const CHANGES_MAX: u64 = 1_000;

/// Departures that a large conversation remembers. Each matters for the second or two in which its subscriptions end.
pub const DEPARTURES_MAX: usize = 100;

/// Shortest time between two typing notices of a member. More are dropped.
pub const TYPING_PAUSE: Duration = Duration::from_secs(2);

/// How long a message stays unread, at least, before a member is notified of it.
pub const NOTIFY_AFTER: Duration = Duration::from_secs(10);

/// Above this many members a conversation is large: changes are published once, not copied into each inbox.
#[derive(Debug)]
pub enum LargeAboveMembers {}

impl Setting for LargeAboveMembers {
    const NAME: &'static str = "chat.large_above_members";
    const DEFAULT: u64 = 100;
    const MIN: u64 = 2;
    /// A command writes up to 3 kB for each member, and at most 500 kB in all.
    const MAX: u64 = 128;
}

/// Names a conversation.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct ConversationId(pub Id);

/// Names a user as a member of conversations. Lives where the user's account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct ChatInboxId(pub UserId);

/// Sequence number of a message in its conversation: from 1, without gaps. 0 is before the first.
#[data(json)]
#[derive(Copy, Default, Ord, PartialOrd)]
#[schemars(inline)]
pub struct Seq(pub u64);

/// Key of the singleton directory of public channels.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ChannelDirectoryId(pub u8);

entity::key! { ChannelDirectoryId(u8) ConversationId(Id) ChatInboxId(UserId) Seq(u64) }

impl ChannelDirectoryId {
    pub const ONLY: Self = Self(0);
}

/// Set in the ids of direct conversations. Other ids begin with a time, which does not reach it.
const DIRECT_BIT: u128 = 1 << 127;

impl ConversationId {
    /// Direct conversations sort behind all others, from this id on.
    pub(super) const FIRST_DIRECT: Self = Self(Id(DIRECT_BIT));

    /// The lowest id above this one.
    pub(super) fn next(self) -> Self {
        Self(Id(self.0.0.saturating_add(1)))
    }

    /// The one conversation of two users, whichever of them opens it.
    pub fn direct(one: UserId, other: UserId) -> Self {
        let digest = sha256(&(one.min(other), one.max(other)).to_bytes());
        let bits = u128::from_be_bytes(*digest.first_chunk().expect("a digest is longer"));
        Self(Id(bits | DIRECT_BIT))
    }

    /// Whether it names a conversation of two users.
    pub fn is_direct(self) -> bool {
        self.0.0 & DIRECT_BIT != 0
    }
}

/// Who can be in a conversation.
#[data(json)]
#[derive(Copy, Default)]
pub enum ConversationKind {
    /// Two users.
    Direct,
    /// Invited users.
    #[default]
    Group,
    /// Every user who has its id.
    Channel,
}

/// What a user is in a conversation. Each role may do what the one before may.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub enum ChatRole {
    /// Cannot join, and cannot be invited.
    Banned,
    /// Sees the name, and may join.
    Invited,
    /// Reads, writes and invites.
    Member,
    /// Renames, deletes messages of others, removes and bans members.
    Admin,
    /// Gives roles. There is one.
    Owner,
}

/// Which users of a conversation.
#[data(json)]
#[derive(Copy, Default)]
pub enum Roster {
    /// Members, admins and the owner.
    #[default]
    Members,
    /// Invited users.
    Invited,
    /// Banned users. For admins.
    Banned,
}

/// A message as it is stored.
#[data(json, version = 2, previous = ChatMessageV1)]
#[derive(Default)]
pub struct ChatMessage {
    /// Its place.
    pub seq: Seq,
    /// Version of the conversation when it was last changed.
    pub version: u64,
    /// Who wrote it; none once it is deleted.
    pub author: Option<UserId>,
    /// What the author's client calls it, at most 64 characters.
    pub client_id: String,
    /// The text, at most 4,096 characters.
    pub body: String,
    /// Members whom the text names: at most 50, and all of a small conversation for `@everyone`.
    pub mentions: Vec<Mention>,
    /// Files of the author, at most 4.
    pub files: Vec<ChatFile>,
    /// The message that it quotes.
    pub reply_to: Option<Seq>,
    /// The first message of its thread.
    pub thread: Option<Seq>,
    /// Messages in the thread that it begins.
    pub replies: u64,
    /// In the order in which they were first given, at most 20.
    pub reactions: Vec<EmojiCount>,
    /// When the conversation took it.
    pub created_at: Time,
    /// When its text was last changed.
    pub edited_at: Option<Time>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// A file of a message. Its address is `/media/AUTHOR/FILE/SIZE`; `/v2/videos/FILE` has that of a video.
#[data(json)]
pub struct ChatFile {
    /// Which file of the author.
    pub file: FileId,
    /// Its name, at most 255 characters.
    pub name: String,
    /// Its size.
    pub bytes: u64,
    /// Size and blurred preview, if it is a picture.
    pub picture: Option<Picture>,
    /// Whether it is a video.
    pub is_video: bool,
    /// The text for those who cannot see it, at most 1,500 characters.
    pub description: Option<String>,
}

/// A reaction to a message.
#[data(json)]
pub struct EmojiCount {
    /// Which one, at most 16 characters.
    pub emoji: String,
    /// How many users have given it.
    pub count: u32,
}

/// How far a member has read.
#[data(json)]
#[derive(Copy)]
pub struct UnreadCounts {
    /// Of two counts of a conversation, the one with the higher version holds.
    pub version: u64,
    /// The latest message.
    pub last: Seq,
    /// The member has read up to this message.
    pub read: Seq,
    /// Messages of others behind `read` that are neither deleted nor from a suspended account.
    pub unread: u64,
    /// Those of them that mention the member, at most 100.
    pub mentions: u64,
}

/// What has happened in a conversation.
#[data(json)]
pub enum ChatChange {
    /// This message is new.
    Sent(Seq),
    /// This message was edited or deleted, or its thread has grown.
    Changed(Seq),
    /// A reaction was given or taken back.
    Reacted(ReactionChange),
    /// A user has another role.
    Role(RoleChange),
    /// Only the counts have changed.
    Counts,
    /// Its name, details, pins or counts, the name of its other user, or whether it is large, read-only or muted, have changed: read the conversation again.
    Settings,
}

impl ChatChange {
    /// The message that it concerns.
    pub fn seq(&self) -> Option<Seq> {
        match self {
            Self::Sent(seq) | Self::Changed(seq) | Self::Reacted(ReactionChange { seq, .. }) => {
                Some(*seq)
            }
            Self::Role(_) | Self::Counts | Self::Settings => None,
        }
    }
}

/// A typing notice or a read receipt.
#[data]
#[derive(Copy)]
pub enum ChatActivity {
    /// This member is typing. Show it for five seconds, or until their message comes.
    Typing(UserId),
    Read(ReadReceipt),
}

/// A reaction that was given or taken back.
#[data(json)]
pub struct ReactionChange {
    /// To which message.
    pub seq: Seq,
    /// By whom.
    pub user: UserId,
    /// Which one, at most 16 characters.
    pub emoji: String,
    /// Whether it was given.
    pub is_given: bool,
}

/// The new role of a user.
#[data(json)]
#[derive(Copy)]
pub struct RoleChange {
    /// Who.
    pub user: UserId,
    /// None: the user has left, or was removed.
    pub role: Option<ChatRole>,
}

/// How far another member has read.
#[data(json)]
#[derive(Copy)]
pub struct ReadReceipt {
    /// Who has read.
    pub user: UserId,
    /// Up to which message.
    pub seq: Seq,
}

/// The picture of a group or a channel. Users who see its name get it at `/media/OWNER/FILE/avatar`.
#[data(json)]
#[derive(Copy)]
pub struct ConversationPicture {
    /// Who has uploaded it.
    pub owner: UserId,
    /// Which file of that user.
    pub file: FileId,
}

impl ConversationPicture {
    /// The number under which libraries record this use of a file. No message has it.
    pub const SEQ: u64 = 0;
}

/// A conversation from the view of one user.
#[data]
pub struct ConversationSummary {
    pub kind: ConversationKind,
    /// At most [`NAME_CHARS_MAX`] characters.
    pub name: Option<String>,
    /// The other user of a direct conversation.
    pub peer: Option<UserId>,
    pub members: u32,
    /// Whether its changes are published once instead of copied into inboxes.
    pub is_large: bool,
    /// Whether only admins write.
    pub is_read_only: bool,
    /// The user's role. `Invited` in a direct conversation: it is a request to the user.
    pub role: Option<ChatRole>,
    /// Whether the user has muted it.
    pub is_muted: bool,
    /// The counts of a member.
    pub counts: Option<UnreadCounts>,
    /// Time of its latest message, or when the user joined if that is later.
    pub active_at: Time,
}

impl ConversationSummary {
    pub(super) fn is_request(&self) -> bool {
        self.kind == ConversationKind::Direct && self.role == Some(ChatRole::Invited)
    }
}

/// Delivers a change to the devices of a user. It is also the item of the streams that clients follow.
#[data(version = 2, previous = DeliverChangeV1)]
pub struct DeliverChange {
    pub conversation: ConversationId,
    pub change: ChatChange,
    /// The receiving user; `None` for all members of a large conversation.
    pub reader: Option<UserId>,
    /// The counts of the reader after it.
    pub counts: Option<UnreadCounts>,
    /// A new short message, which saves nodes a query. Streams do not store it, so a deleted text leaves no copy.
    pub message: Option<ChatMessage>,
}

impl DeliverChange {
    /// The form in which a stream stores it.
    pub(super) fn stored(&self) -> Self {
        Self { message: None, change: self.change.clone(), ..*self }
    }
}

/// Records in an inbox that its user has written a message, for exports.
#[data]
#[derive(Copy)]
pub struct NoteWritten {
    pub conversation: ConversationId,
    pub seq: Seq,
}

/// Records the sender of an invitation or a request in an inbox.
#[data]
pub struct NoteSender {
    pub conversation: ConversationId,
    pub sender: UserId,
}

/// Records the user's role in a conversation in their inbox.
#[data]
pub struct NoteRole {
    pub conversation: ConversationId,
    /// None: the user has left.
    pub role: Option<ChatRole>,
}

/// Records in an inbox that its user follows the sender of an invitation.
#[data]
pub struct NoteFollowedSender {
    pub conversation: ConversationId,
}

event! {
    MessageWritten "chat.written"
    MessageDeleted "chat.deleted"
    MessageMissed "chat.missed"
    UserInvited "chat.invited"
    ConversationWritten "chat.conversation_written"
    ConversationDeleted "chat.conversation_deleted"
}

/// A message was sent or edited: a search index replaces what it has of it.
#[data(json, version = 2, previous = MessageWrittenV1)]
pub struct MessageWritten {
    /// Where.
    pub conversation: ConversationId,
    /// Which message.
    pub seq: Seq,
    /// Who wrote it.
    pub author: UserId,
    /// Its text, at most 4,096 characters.
    pub body: String,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// A message was deleted.
#[data(json)]
pub struct MessageDeleted {
    /// Where.
    pub conversation: ConversationId,
    /// Which message.
    pub seq: Seq,
}

/// Members have not read a message in time.
#[data(json)]
pub struct MessageMissed {
    /// Where.
    pub conversation: ConversationId,
    /// Which message.
    pub seq: Seq,
    /// Who wrote it.
    pub author: UserId,
    /// The beginning of its text, at most 200 characters.
    pub excerpt: String,
    /// Who has not read it: at most the members of a small conversation, or the 50 whom it mentions.
    pub users: Vec<UserId>,
    /// Whether it mentions them.
    pub is_mention: bool,
}

/// A user was invited to a conversation.
#[data(json)]
pub struct UserInvited {
    /// To which.
    pub conversation: ConversationId,
    /// Its name, at most 100 characters.
    pub name: String,
    /// Who has invited.
    pub actor: UserId,
    /// Whom.
    pub user: UserId,
}

/// A conversation was created or edited.
#[data(json)]
pub struct ConversationWritten {
    /// Which one.
    pub conversation: ConversationId,
    /// Who has created or edited it.
    pub actor: UserId,
    /// Its kind.
    pub kind: ConversationKind,
    /// Its name, at most 100 characters; a direct conversation has none.
    pub name: Option<String>,
    /// Whether only admins write.
    pub is_read_only: bool,
    /// What it is about, at most 500 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The heading under which lists group it with others, at most 100 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    /// Its picture.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<ConversationPicture>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// A group or a channel was deleted.
#[data(json)]
pub struct ConversationDeleted {
    /// Which one.
    pub conversation: ConversationId,
}

refusals! {
    /// Why a user learns nothing of a conversation.
    pub NoMemberError {
        Unknown => 404 "conversation_unknown" "You are in no such conversation; `GET /v2/me/conversations` has yours.",
    }

    /// Why a conversation or its members stay as they are.
    pub ConversationError {
        Unknown => 404 "conversation_unknown" "You are in no such conversation; `GET /v2/me/conversations` has yours.",
        Name => 422 "conversation_name" "Use a name of 1 to {NAME_CHARS_MAX} characters, one of them visible.",
        InvitedCount => 422 "conversation_invited_count" "Invite at most {INVITED_MAX} users at once.",
        Direct => 409 "conversation_direct" "A direct conversation has two different users, and no name or roles; use a group.",
        Forbidden => 403 "conversation_forbidden" "Your role does not allow this; ask an admin or the owner.",
        Banned => 403 "conversation_banned" "The user is banned from this conversation; an admin can lift the ban.",
        Full { members: u32 } => 409 "conversation_full" "The conversation has {members} members, which is the limit.",
        Role => 409 "conversation_role" "Only another member can be given a role: `member`, `admin` or `owner`.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "This works once the upgrade of the cluster is finalized; operators do that with `roost finalize`.",
        Topic => 422 "conversation_topic" "Use a topic of 1 to {TOPIC_CHARS_MAX} characters, or `null` for none.",
        Category => 422 "conversation_category" "Use a category of 1 to {NAME_CHARS_MAX} characters, or `null` for none.",
        Picture => 422 "conversation_picture" "Use a picture of your own that is `ready`; `GET /v2/me/files` has them.",
        Outdated => 412 "version_outdated" "It has changed since you read it; read it again.",
    }

    /// Why a message is not written, changed or marked as read.
    pub MessageError {
        NoMember => 404 "conversation_unknown" "You are in no such conversation; `GET /v2/me/conversations` has yours.",
        Unknown { seq: u64 } => 404 "message_unknown" "There is no message {seq} in this conversation, or it was deleted.",
        ReadOnly => 403 "conversation_read_only" "Only admins write in this conversation.",
        NotOwn => 403 "message_not_own" "Only its author edits a message; admins may delete it.",
        BodySize { chars: u64 } => 422 "message_size" "The text has {chars} characters; use at most {BODY_CHARS_MAX}.",
        Blank => 422 "message_blank" "The message has no visible character and no file; write something.",
        ClientId => 422 "message_client_id" "Use a `client_id` of 1 to {CLIENT_ID_CHARS_MAX} characters, such as a UUID.",
        FileCount => 422 "message_file_count" "Attach at most {FILES_MAX} files.",
        FileNotReady => 409 "message_file_not_ready" "A file is not `ready`; `GET /v2/me/files` has its state.",
        Emoji => 422 "reaction_emoji" "Use one emoji as a reaction, such as 👍.",
        Reactions => 409 "message_reactions_full" "A message takes {REACTIONS_MAX} different reactions, {NEW_REACTIONS_MAX} from one member; give one that it has.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "This works once the upgrade of the cluster is finalized; operators do that with `roost finalize`.",
        Outdated => 412 "version_outdated" "It has changed since you read it; read it again.",
    }

    /// Why the pins of a conversation stay as they are.
    pub PinMessageError {
        NoMember => 404 "conversation_unknown" "You are in no such conversation; `GET /v2/me/conversations` has yours.",
        Unknown { seq: u64 } => 404 "message_unknown" "There is no message {seq} in this conversation, or it was deleted.",
        Forbidden => 403 "conversation_forbidden" "Your role does not allow this; ask an admin or the owner.",
        Full => 409 "conversation_pins_full" "The conversation has {PINS_MAX} pinned messages; unpin one first.",
    }

    /// Why a conversation is not put into the public list, or taken out.
    pub ListingError {
        NoMember => 404 "conversation_unknown" "You are in no such conversation; `GET /v2/me/conversations` has yours.",
        NoChannel => 409 "conversation_no_channel" "Only channels are in the public list.",
        Forbidden => 403 "conversation_forbidden" "Your role does not allow this; ask an admin or the owner.",
    }

    /// Why a conversation does not come into a user's list.
    pub InboxFullError {
        Full => 409 "conversations_full" "Your list of conversations is full; leave a large group or channel first.",
    }
}

impl From<NoMemberError> for ConversationError {
    fn from(NoMemberError::Unknown: NoMemberError) -> Self {
        Self::Unknown
    }
}

impl From<NoMemberError> for MessageError {
    fn from(NoMemberError::Unknown: NoMemberError) -> Self {
        Self::NoMember
    }
}
