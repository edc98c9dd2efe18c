//! Messages of a conversation: send, edit, delete, react.

use base::accounts::api::UserId;
use base::custom::Custom;
use base::text::is_blank;
use base::version::{field, is_outdated};
use entity::route::present;
use entity::{Handle, data};
use social::posts::api::Mention;

use crate::chat::access::{ConversationAccess, caller};
use crate::chat::api::{
    AddReaction, Append, BODY_CHARS_MAX, CLIENT_ID_CHARS_MAX, ChatChange, ChatInboxId, ChatMessage,
    DeleteMessage, EmojiCount, MessageDeleted, MessageError, MessageWritten, NEW_REACTIONS_MAX,
    NoteWritten, REACTIONS_MAX, ReactionChange, RemoveChatReaction, Rewrite, SentMessage, Seq,
};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::file_uses;
use crate::chat::notices::follow_edit;
use crate::chat::old_layouts::ChangeMessageV1;
use crate::chat::reminders::withdraw_notifications;
use crate::chat::suspension::is_suspended;
use crate::chat::tables::{ClientIds, Emojis, Messages, Reactions, TakenDown, Threads, Uncounted};
use crate::chat::take_down::with_content;
use crate::chat::unread::{count_mentions, discount_mentions, read};

/// Appends a message with custom fields.
#[data]
pub struct AppendWithCustom {
    /// The message.
    pub append: Append,
    /// The application's own fields.
    pub custom: Custom,
}

/// Changes what it names of an own message. A repeat changes nothing.
#[data(version = 2, release = 5, previous = ChangeMessageV1)]
pub struct ChangeMessage {
    /// Which message.
    pub seq: Seq,
    /// The new text.
    pub body: Option<String>,
    /// Users whom the new text names.
    pub mentions: Vec<Mention>,
    /// Replaces all of the application's own fields; `null` removes them.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub custom: Option<Option<Custom>>,
    /// The `ETag` that it has to have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
}

impl Handle<Append> for Conversation {
    fn handle(&mut self, append: Append, cx: &mut Cx<'_>) -> Result<SentMessage, MessageError> {
        self.append(append, None, cx)
    }
}

impl Handle<AppendWithCustom> for Conversation {
    fn handle(
        &mut self,
        with: AppendWithCustom,
        cx: &mut Cx<'_>,
    ) -> Result<SentMessage, MessageError> {
        self.append(with.append, Some(with.custom), cx)
    }
}

impl Conversation {
    fn append(
        &mut self,
        append: Append,
        custom: Option<Custom>,
        cx: &mut Cx<'_>,
    ) -> Result<SentMessage, MessageError> {
        append.check()?;
        let Append { client_id, body, mentions, files, reply_to, thread } = append;
        let name = (caller(cx)?, client_id.clone());
        if let Some(seq) = cx.get::<ClientIds>(&name) {
            return Ok(SentMessage { seq, sent_at: stored(seq, cx)?.created_at });
        }
        let author = self.writer(cx)?;
        reply_to.map(|it| stored(it, cx)).transpose()?;
        let thread =
            thread.map(|it| stored(it, cx)).transpose()?.map(|it| it.thread.unwrap_or(it.seq));

        self.address_pair(author, cx);
        let (_, mut member) = self.calling_reader(cx)?;
        let (conversation, seq, sent_at) = (cx.key(), Seq(self.last.0 + 1), cx.now());
        // An answer in a thread says nothing of the messages outside of it.
        let stays_behind =
            thread.is_some() && cx.release().is_finalized() && self.counts(&member, cx).unread > 0;
        (self.last, self.last_at) = (seq, sent_at);
        let blank = ChatMessage {
            seq,
            author: Some(author),
            created_at: sent_at,
            ..ChatMessage::default()
        };
        let mut message =
            ChatMessage { client_id, body, mentions, files, reply_to, thread, custom, ..blank };
        if !stays_behind {
            read(author, &mut member, seq, cx);
        }
        count_mentions(&mut message, cx);
        // The request may have been under way when its author was suspended.
        if is_suspended(author, cx) {
            self.recount(&mut message, cx);
        }
        self.store(&mut message, cx);
        cx.put::<ClientIds>(&name, &seq);
        file_uses::sent(author, &message, cx);

        self.notify_all(&ChatChange::Sent(seq), Some(&message), cx);
        self.report_counts(message.mentioned().chain([author]), cx);
        self.remind_later(&message, cx);
        self.note_answered(author, &message, cx);
        cx.send(&ChatInboxId(author), &NoteWritten { conversation, seq });
        publish_written(author, message, cx);
        if let Some(first) = thread {
            self.add_to_thread(stored(first, cx)?, seq, cx);
        }
        Ok(SentMessage { seq, sent_at })
    }
}

impl Handle<Rewrite> for Conversation {
    fn handle(&mut self, rewrite: Rewrite, cx: &mut Cx<'_>) -> Result<(), MessageError> {
        let Rewrite { seq, body, mentions } = rewrite;
        self.handle(
            ChangeMessage { seq, body: Some(body), mentions, custom: None, if_match: None },
            cx,
        )
    }
}

impl Handle<ChangeMessage> for Conversation {
    fn handle(&mut self, change: ChangeMessage, cx: &mut Cx<'_>) -> Result<(), MessageError> {
        let ChangeMessage { seq, body, mentions, custom, if_match } = change;
        let author = self.writer(cx)?;
        let before = undeleted(seq, cx)?;
        if before.author != Some(author) {
            return Err(MessageError::NotOwn);
        }
        if is_outdated(if_match.as_deref(), || {
            vec![field("body", &before.body), field("custom", &before.custom)]
        }) {
            return Err(MessageError::Outdated);
        }
        let body = body.unwrap_or_else(|| before.body.clone());
        let custom = custom.unwrap_or_else(|| before.custom.clone());
        check_size(&body)?;
        if is_blank(&body) && before.files.is_empty() {
            return Err(MessageError::Blank);
        }
        if body == before.body && custom == before.custom {
            return Ok(());
        }

        let mut message = ChatMessage { body, custom, ..before.clone() };
        if message.body != before.body {
            (message.mentions, message.edited_at) = (mentions, Some(cx.now()));
            discount_mentions(&before, cx);
            count_mentions(&mut message, cx);
        }
        self.store(&mut message, cx);

        self.notify_all(&ChatChange::Changed(seq), None, cx);
        self.report_counts(before.mentioned().chain(message.mentioned()), cx);
        follow_edit(self, &message, cx);
        publish_written(author, message, cx);
        Ok(())
    }
}

impl Handle<DeleteMessage> for Conversation {
    fn handle(&mut self, delete: DeleteMessage, cx: &mut Cx<'_>) -> Result<(), MessageError> {
        let (user, _) = self.calling_reader(cx)?;
        let message = with_content(delete.seq, cx)?;
        if message.author.is_some_and(|it| it != user)
            && self.access(user, cx) < ConversationAccess::Moderate
        {
            return Err(MessageError::NotOwn);
        }
        self.delete(&message, cx);
        Ok(())
    }
}

impl Handle<AddReaction> for Conversation {
    fn handle(&mut self, add: AddReaction, cx: &mut Cx<'_>) -> Result<(), MessageError> {
        add.check()?;
        let (AddReaction { seq, emoji }, (user, _)) = (add, self.calling_reader(cx)?);
        let (mut message, mut own) = (undeleted(seq, cx)?, reactions_of(user, seq, cx));
        if own.contains(&emoji) {
            return Ok(());
        }

        match message.reactions.iter().position(|it| it.emoji == emoji) {
            Some(at) => message.reactions[at].count += 1,
            None if message.reactions.len() >= REACTIONS_MAX || own.len() >= NEW_REACTIONS_MAX => {
                return Err(MessageError::Reactions);
            }
            None => message.reactions.push(EmojiCount { emoji: emoji.clone(), count: 1 }),
        }
        self.accept(user, cx);
        own.push(emoji.clone());
        cx.put::<Reactions>(&(user, seq), &Emojis(own));
        self.store(&mut message, cx);

        let change = ReactionChange { seq, user, emoji, is_given: true };
        self.notify_all(&ChatChange::Reacted(change), None, cx);
        Ok(())
    }
}

impl Handle<RemoveChatReaction> for Conversation {
    fn handle(&mut self, remove: RemoveChatReaction, cx: &mut Cx<'_>) -> Result<(), MessageError> {
        let (user, _) = self.calling_reader(cx)?;
        self.remove_reaction(user, undeleted(remove.seq, cx)?, remove.emoji, cx);
        Ok(())
    }
}

impl Conversation {
    fn writer(&self, cx: &Cx<'_>) -> Result<UserId, MessageError> {
        let (user, _) = self.calling_reader(cx)?;
        if self.access(user, cx) < ConversationAccess::Write {
            return Err(MessageError::ReadOnly);
        }
        Ok(user)
    }

    fn add_to_thread(&mut self, mut first: ChatMessage, seq: Seq, cx: &mut Cx<'_>) {
        first.replies += 1;
        self.store(&mut first, cx);
        cx.put::<Threads>(&(first.seq, seq), &());
        self.notify_all(&ChatChange::Changed(first.seq), None, cx);
    }

    /// Deletes a message for good, also one that is taken down.
    pub(super) fn delete(&mut self, message: &ChatMessage, cx: &mut Cx<'_>) {
        self.unpin(message.seq, cx);
        file_uses::deleted(message, cx);
        if cx.get::<TakenDown>(&message.seq).is_some() {
            cx.remove::<TakenDown>(&message.seq);
        } else {
            self.vacate(message, cx);
        }
    }

    /// Leaves only the place of a message.
    pub(super) fn vacate(&mut self, message: &ChatMessage, cx: &mut Cx<'_>) {
        let ChatMessage { author: Some(author), seq, thread, replies, created_at, .. } = *message
        else {
            return;
        };
        self.store(
            &mut ChatMessage { seq, thread, replies, created_at, ..ChatMessage::default() },
            cx,
        );
        if cx.get::<Uncounted>(&seq).is_some() {
            cx.remove::<Uncounted>(&seq);
        } else {
            self.count_deleted(seq, cx);
        }
        discount_mentions(message, cx);

        self.notify_all(&ChatChange::Changed(seq), None, cx);
        self.report_counts(message.mentioned(), cx);
        withdraw_notifications(seq, author, cx);
        cx.publish(&MessageDeleted { conversation: cx.key(), seq });
    }

    pub(super) fn remove_reaction(
        &mut self,
        user: UserId,
        mut message: ChatMessage,
        emoji: String,
        cx: &mut Cx<'_>,
    ) {
        let seq = message.seq;
        let mut own = reactions_of(user, seq, cx);
        let Some(at) = own.iter().position(|it| *it == emoji) else { return };

        own.remove(at);
        if own.is_empty() {
            cx.remove::<Reactions>(&(user, seq));
        } else {
            cx.put::<Reactions>(&(user, seq), &Emojis(own));
        }
        message.reactions.retain_mut(|it| {
            it.count -= u32::from(it.emoji == emoji);
            it.count > 0
        });
        if cx.get::<TakenDown>(&seq).is_some() {
            cx.put::<TakenDown>(&seq, &message);
            return;
        }
        self.store(&mut message, cx);

        let change = ReactionChange { seq, user, emoji, is_given: false };
        self.notify_all(&ChatChange::Reacted(change), None, cx);
    }

    pub(super) fn store(&mut self, message: &mut ChatMessage, cx: &mut Cx<'_>) {
        self.version += 1;
        message.version = self.version;
        cx.put::<Messages>(&message.seq, message);
    }
}

impl ChatMessage {
    pub(super) fn mentioned(&self) -> impl Iterator<Item = UserId> {
        self.mentions.iter().map(|it| it.user)
    }
}

impl Append {
    pub(super) fn check(&self) -> Result<(), MessageError> {
        if !(1..=CLIENT_ID_CHARS_MAX).contains(&self.client_id.chars().count()) {
            return Err(MessageError::ClientId);
        }
        check_size(&self.body)?;
        if is_blank(&self.body) && self.files.is_empty() {
            Err(MessageError::Blank)
        } else {
            Ok(())
        }
    }
}

impl AddReaction {
    pub(super) fn check(&self) -> Result<(), MessageError> {
        if emojis::get(&self.emoji).is_none() {
            return Err(MessageError::Emoji);
        }
        Ok(())
    }
}

pub(super) fn publish_written(author: UserId, message: ChatMessage, cx: &mut Cx<'_>) {
    let ChatMessage { seq, body, custom, .. } = message;
    cx.publish(&MessageWritten { conversation: cx.key(), seq, author, body, custom });
}

pub(super) fn check_size(body: &str) -> Result<(), MessageError> {
    match body.chars().count() {
        0..=BODY_CHARS_MAX => Ok(()),
        chars => Err(MessageError::BodySize { chars: chars as u64 }),
    }
}

/// A message, deleted or not.
pub(super) fn stored(seq: Seq, cx: &Cx<'_>) -> Result<ChatMessage, MessageError> {
    cx.get::<Messages>(&seq).ok_or(MessageError::Unknown { seq: seq.0 })
}

pub(super) fn undeleted(seq: Seq, cx: &Cx<'_>) -> Result<ChatMessage, MessageError> {
    let found = cx.get::<Messages>(&seq).filter(|it| it.author.is_some());
    found.ok_or(MessageError::Unknown { seq: seq.0 })
}

pub(super) fn reactions_of(user: UserId, seq: Seq, cx: &Cx<'_>) -> Vec<String> {
    cx.get::<Reactions>(&(user, seq)).map_or_else(Vec::new, |it| it.0)
}
