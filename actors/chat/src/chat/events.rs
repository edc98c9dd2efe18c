//! Events of chat.

use base::accounts::api::UserId;
use base::custom::Custom;
use entity::{data, event};

use crate::chat::conversation::ConversationPicture;
use crate::chat::old_layouts::MessageWrittenV1;
use crate::chat::values::{ConversationId, ConversationKind, Seq};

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
    /// Its text.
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
    /// The beginning of its text.
    pub excerpt: String,
    /// Who has not read it.
    pub users: Vec<UserId>,
    /// Whether it mentions them.
    pub is_mention: bool,
}

/// A user was invited to a conversation.
#[data(json)]
pub struct UserInvited {
    /// To which.
    pub conversation: ConversationId,
    /// Its name.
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
    /// Its name; a direct conversation has none.
    pub name: Option<String>,
    /// Whether only admins write.
    pub is_read_only: bool,
    /// What it is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The heading under which lists group it with others.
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
