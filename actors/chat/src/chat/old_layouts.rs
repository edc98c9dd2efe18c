//! Stored layouts of chat of earlier releases, with their conversions.

use base::accounts::api::UserId;
use base::custom::Custom;
use base::released::LegacyPatchField;
use entity::Time;
use files::media::api::FileId;
use social::posts::api::Mention;

use crate::chat::conversation::ConversationMember;
use crate::chat::messages::ChangeMessage;
use crate::chat::settings::UpdateConversation;
use crate::chat::types::{
    ChatChange, ChatFile, ChatMessage, ChatRole, ConversationId, DeliverChange, EmojiCount,
    MessageWritten, Seq, UnreadCounts,
};

base::old_layouts! {
    written
    pub struct MemberV1 for ConversationMember {
        role: ChatRole, since: Time, read: Seq, mentions: Vec<Seq>, notified: Seq, typed_at: Time, is_muted: bool;
        answers = Vec::new()
    }
    pub struct ChangeMessageV1 for ChangeMessage {
        seq: Seq, body: Option<String>, mentions: Vec<Mention>, custom: LegacyPatchField<Custom>;
        if_match = None
    }
    pub struct UpdateConversationV1 for UpdateConversation {
        conversation: ConversationId, name: Option<String>, is_read_only: Option<bool>, topic: LegacyPatchField<String>,
        category: LegacyPatchField<String>, picture: LegacyPatchField<FileId>, custom: LegacyPatchField<Custom>;
        if_match = None
    }
}

base::old_layouts! {
    pub struct ChatMessageV1 for ChatMessage {
        seq: Seq, version: u64, author: Option<UserId>, client_id: String, body: String, mentions: Vec<Mention>,
        files: Vec<ChatFile>, reply_to: Option<Seq>, thread: Option<Seq>, replies: u64, reactions: Vec<EmojiCount>,
        created_at: Time, edited_at: Option<Time>;
        custom = None
    }
    pub struct DeliverChangeV1 for DeliverChange {
        conversation: ConversationId, change: ChatChange, reader: Option<UserId>, counts: Option<UnreadCounts>,
        message: Option<ChatMessageV1> => option
    }
    pub struct MessageWrittenV1 for MessageWritten {
        conversation: ConversationId, seq: Seq, author: UserId, body: String;
        custom = None
    }
}
