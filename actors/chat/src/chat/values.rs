//! Values of the contract of chat: ids, roles, messages, counts and changes.

use base::accounts::api::UserId;
use base::custom::Custom;
use entity::Key;
use entity::builtin::prelude::*;
use entity::digest::sha256;
use files::media::api::{FileId, Picture};
use social::posts::api::Mention;

use crate::chat::old_layouts::ChatMessageV1;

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

/// Names the directory of public channels, of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct ChannelDirectoryId(pub u8);

entity::key! { ChannelDirectoryId(u8) ConversationId(Id) ChatInboxId(UserId) Seq(u64) }

impl ChannelDirectoryId {
    /// The only one.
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
    /// What the author's client calls it.
    pub client_id: String,
    /// The text.
    pub body: String,
    /// Members whom the text names.
    pub mentions: Vec<Mention>,
    /// Files of the author.
    pub files: Vec<ChatFile>,
    /// The message that it quotes.
    pub reply_to: Option<Seq>,
    /// The first message of its thread.
    pub thread: Option<Seq>,
    /// Messages in the thread that it begins.
    pub replies: u64,
    /// In the order in which they were first given.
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
    /// Which one.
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

/// What a member does at the moment.
#[data]
#[derive(Copy)]
pub enum ChatActivity {
    /// This member is typing. Show it for five seconds, or until their message comes.
    Typing(UserId),
    /// A read receipt.
    Read(ReadReceipt),
}

/// A reaction that was given or taken back.
#[data(json)]
pub struct ReactionChange {
    /// To which message.
    pub seq: Seq,
    /// By whom.
    pub user: UserId,
    /// Which one.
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
