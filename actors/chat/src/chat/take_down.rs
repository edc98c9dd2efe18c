//! Take-down of messages by the moderators of the site, and its undoing.
//!
//! A taken-down message leaves the same empty place as a deleted one, so nothing that reads messages can show it. Its
//! content waits in a table of its own. These commands check no membership: no route of chat leads here.

use base::accounts::api::UserId;
use entity::{Answer, Handle, data};

use crate::chat::api::{ChatChange, ChatMessage, MessageError, Seq};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::messages::{publish_written, stored, undeleted};
use crate::chat::tables::TakenDown;
use crate::chat::unread::count_mentions;

/// Makes a message look deleted to all members. A repeat changes nothing; a deleted message is unknown.
#[data]
pub struct TakeDownMessage {
    /// Which message.
    pub seq: Seq,
}

/// Undoes a take-down. A repeat changes nothing; a message that was deleted meanwhile is unknown.
#[data]
pub struct RestoreMessage {
    /// Which message.
    pub seq: Seq,
}

/// Asks for a message as a moderator sees it, taken down or not. A deleted message is unknown.
#[data]
pub struct InspectMessage {
    /// Which message.
    pub seq: Seq,
}

/// A message as a moderator sees it.
#[data(version = 2)]
pub struct InspectedMessage {
    /// Who wrote it.
    pub author: UserId,
    /// The message with its content.
    pub message: ChatMessage,
    /// Whether members see it as deleted.
    pub is_taken_down: bool,
}

impl Handle<TakeDownMessage> for Conversation {
    fn handle(&mut self, take: TakeDownMessage, cx: &mut Cx<'_>) -> Result<(), MessageError> {
        let found = self.answer(InspectMessage { seq: take.seq }, cx)?;
        if found.is_taken_down {
            return Ok(());
        }

        cx.put::<TakenDown>(&take.seq, &found.message);
        self.vacate(&found.message, cx);
        Ok(())
    }
}

impl Handle<RestoreMessage> for Conversation {
    fn handle(&mut self, restore: RestoreMessage, cx: &mut Cx<'_>) -> Result<(), MessageError> {
        let seq = restore.seq;
        let InspectedMessage { author, mut message, is_taken_down } =
            self.answer(InspectMessage { seq }, cx)?;
        if !is_taken_down {
            return Ok(());
        }

        cx.remove::<TakenDown>(&seq);
        message.replies = stored(seq, cx)?.replies;
        count_mentions(&mut message, cx);
        Self::count_restored(seq, cx);
        self.recount(&mut message, cx);
        self.store(&mut message, cx);

        self.notify_all(&ChatChange::Changed(seq), None, cx);
        self.report_counts(message.mentioned(), cx);
        publish_written(author, message, cx);
        Ok(())
    }
}

impl Answer<InspectMessage> for Conversation {
    fn answer(&self, asked: InspectMessage, cx: &Cx<'_>) -> Result<InspectedMessage, MessageError> {
        if !self.exists() {
            return Err(MessageError::Unknown { seq: asked.seq.0 });
        }
        let held = cx.get::<TakenDown>(&asked.seq);
        let is_taken_down = held.is_some();
        let message = held.map_or_else(|| undeleted(asked.seq, cx), Ok)?;
        let author = message.author.expect("only deleted messages have no author");
        Ok(InspectedMessage { author, message, is_taken_down })
    }
}

/// A message with its content even if it is taken down, or the place of a deleted one.
pub(super) fn with_content(seq: Seq, cx: &Cx<'_>) -> Result<ChatMessage, MessageError> {
    cx.get::<TakenDown>(&seq).map_or_else(|| stored(seq, cx), Ok)
}
