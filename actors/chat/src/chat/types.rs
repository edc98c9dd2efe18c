//! Shared types of chat: ids, limits, replies and refusals.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;
use social::posts::api::Mention;

use crate::chat::old_layouts::DeliverChangeV1;
use crate::chat::values::{
    ChatChange, ChatFile, ChatMessage, ChatRole, ConversationId, ConversationKind, Seq,
    UnreadCounts,
};

/// Appends a message. Outside of threads it marks the conversation as read for its author. A repeat gets the first reply.
#[data]
#[derive(Default)]
pub struct Append {
    /// Names it among the messages of its author, at most `CLIENT_ID_CHARS_MAX` characters.
    pub client_id: String,
    /// The text, at most `BODY_CHARS_MAX` characters.
    pub body: String,
    /// Users whom the text names: at most 100, and all members for `@everyone`. Only members count.
    pub mentions: Vec<Mention>,
    /// At most `FILES_MAX`.
    pub files: Vec<ChatFile>,
    /// The message that it quotes.
    pub reply_to: Option<Seq>,
    /// A message of the thread that it belongs to.
    pub thread: Option<Seq>,
}

/// A message that was sent.
#[data]
#[derive(Copy)]
pub struct SentMessage {
    /// Its place in the conversation.
    pub seq: Seq,
    /// When the conversation took it.
    pub sent_at: Time,
}

/// Reacts to a message. A repeat changes nothing.
#[data]
pub struct AddReaction {
    pub seq: Seq,
    /// One emoji, at most `EMOJI_CHARS_MAX` characters.
    pub emoji: String,
}

/// A conversation as it stands for one user.
#[data]
pub struct Summary {
    pub kind: ConversationKind,
    /// At most `NAME_CHARS_MAX` characters.
    pub name: Option<String>,
    /// The other user of a direct conversation.
    pub peer: Option<UserId>,
    pub members: u32,
    /// Whether its changes are published once instead of copied into inboxes.
    pub is_large: bool,
    /// Whether only admins write.
    pub is_read_only: bool,
    /// What the user is in it. `Invited` in a direct conversation: it is a request to the user.
    pub role: Option<ChatRole>,
    /// Whether the user has muted it.
    pub is_muted: bool,
    /// How far the user has read, if a member.
    pub counts: Option<UnreadCounts>,
    /// Time of its latest message, or when the user came if that is later.
    pub active_at: Time,
}

/// A user of a conversation.
#[data]
#[derive(Copy)]
pub struct RosterEntry {
    pub user: UserId,
    pub role: ChatRole,
    /// How far a member of a small conversation has read.
    pub read: Option<Seq>,
}

/// Hands a change to the devices of a user. It is also the item of the streams that clients follow.
#[data(version = 2, previous = DeliverChangeV1)]
pub struct DeliverChange {
    pub conversation: ConversationId,
    pub change: ChatChange,
    /// For whom; none for all members of a large conversation.
    pub reader: Option<UserId>,
    /// The counts of the reader after it.
    pub counts: Option<UnreadCounts>,
    /// A new short message, which saves nodes a question. Streams do not store it: a deleted text leaves no copy.
    pub message: Option<ChatMessage>,
}

/// Tells an inbox that its user has written a message, for exports.
#[data]
#[derive(Copy)]
pub struct NoteWritten {
    pub conversation: ConversationId,
    pub seq: Seq,
}

/// Changes in an inbox.
#[data(version = 2)]
pub struct DeliveredChanges {
    /// The oldest first, at most `CHANGES_MAX`.
    pub changes: Vec<DeliverChange>,
}
