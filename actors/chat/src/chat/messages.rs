//! Messages of a conversation: send, edit, delete, react, page, pin and take down.

use base::accounts::api::UserId;
use base::custom::Custom;
use base::page::PageLimit;
use base::text::is_blank;
use base::version::{field, is_outdated};
use entity::Data;
use entity::builtin::prelude::*;
use entity::limits::ANSWER_BYTES_MAX;
use files::media::api::{FileId, FileUse, attach_files, detach_files};
use social::posts::api::Mention;

use crate::chat::conversation::{
    ClientIds, Conversation, ConversationAccess, ConversationMember, Cx, Messages, Pins,
    ReactionEmojis, Reactions, TakenDown, Threads, Uncounted, caller, is_suspended, stored,
};
use crate::chat::old_layouts::ChangeMessageV1;
use crate::chat::reminders::{follow_edit, withdraw_notifications};
use crate::chat::types::{
    BODY_CHARS_MAX, CLIENT_ID_CHARS_MAX, ChatChange, ChatFile, ChatInboxId, ChatMessage,
    ConversationId, ConversationKind, EmojiCount, MessageDeleted, MessageError, MessageWritten,
    NEW_REACTIONS_MAX, NoMemberError, NoteWritten, PINS_MAX, PinMessageError, REACTIONS_MAX,
    ReactionChange, Seq,
};
use crate::chat::unread::{count_mentions, discount_mentions, read};

/// Appends a message. Outside of threads it marks the conversation as read for its author. A repeat gets the first reply.
#[data]
#[derive(Default)]
pub struct Append {
    /// Names it among the messages of its author, at most [`CLIENT_ID_CHARS_MAX`] characters.
    pub client_id: String,
    /// The text, at most [`BODY_CHARS_MAX`] characters.
    pub body: String,
    /// Users whom the text names: at most 50, and all members for `@everyone`. Only members count.
    pub mentions: Vec<Mention>,
    /// At most `FILES_MAX`.
    pub files: Vec<ChatFile>,
    /// The message that it quotes.
    pub reply_to: Option<Seq>,
    /// A message of the thread that it belongs to.
    pub thread: Option<Seq>,
}

#[data]
#[derive(Copy)]
pub struct SentMessage {
    pub seq: Seq,
    pub sent_at: Time,
}

/// Reacts to a message. A repeat changes nothing.
#[data]
pub struct AddReaction {
    pub seq: Seq,
    /// One emoji, at most `EMOJI_CHARS_MAX` characters.
    pub emoji: String,
}

/// Changes the given fields of the caller's own message. A repeat changes nothing.
#[data(version = 2, release = 5, previous = ChangeMessageV1)]
pub struct ChangeMessage {
    pub seq: Seq,
    /// At most [`BODY_CHARS_MAX`] characters.
    pub body: Option<String>,
    /// Users whom the new text names: at most 50, and all members for `@everyone`.
    pub mentions: Vec<Mention>,
    /// Replaces all of the application's own fields; `null` removes them.
    #[serde(default, deserialize_with = "entity::route::present")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub custom: Option<Option<Custom>>,
    /// The request's `If-Match` header. Only the size of a command limits it: at most 64,000 bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
}

#[handlers(messages)]
impl Conversation {
    #[command(11)]
    pub(super) fn append(
        &mut self,
        append: Append,
        cx: &mut Context,
    ) -> Result<SentMessage, MessageError> {
        self.append_message(append, None, cx)
    }

    /// Appends a message with custom fields.
    #[command(33)]
    pub(super) fn append_with_custom(
        &mut self,
        cx: &mut Context,
        append: Append,
        custom: Custom,
    ) -> Result<SentMessage, MessageError> {
        self.append_message(append, Some(custom), cx)
    }

    /// Replaces the text of an own message.
    #[command(12)]
    fn rewrite(
        &mut self,
        cx: &mut Context,
        seq: Seq,
        /// The text, at most [`BODY_CHARS_MAX`] characters.
        body: String,
        /// Users whom the text names: at most 50, and all members for `@everyone`.
        mentions: Vec<Mention>,
    ) -> Result<(), MessageError> {
        let change =
            ChangeMessage { seq, body: Some(body), mentions, custom: None, if_match: None };
        self.change_message(change, cx)
    }

    #[command(34)]
    fn change_message(
        &mut self,
        change: ChangeMessage,
        cx: &mut Context,
    ) -> Result<(), MessageError> {
        let ChangeMessage { seq, body, mentions, custom, if_match } = change;
        let (author, _) = self.writer(cx)?;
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

    /// Deletes an own message, or as an admin any. It keeps its place, without author and content. A repeat changes nothing.
    #[command(13, frees_space, json)]
    fn delete_message(
        &mut self,
        cx: &mut Context,
        /// Which message.
        seq: Seq,
    ) -> Result<(), MessageError> {
        let (user, _) = self.calling_reader(cx)?;
        let message = with_content(seq, cx)?;
        if message.author.is_some_and(|it| it != user)
            && self.access(user, cx) < ConversationAccess::Moderate
        {
            return Err(MessageError::NotOwn);
        }
        self.delete(&message, cx);
        Ok(())
    }

    #[command(14)]
    fn add_reaction(&mut self, add: AddReaction, cx: &mut Context) -> Result<(), MessageError> {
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
        cx.put::<Reactions>(&(user, seq), &ReactionEmojis(own));
        self.store(&mut message, cx);

        let change = ReactionChange { seq, user, emoji, is_given: true };
        self.notify_all(&ChatChange::Reacted(change), None, cx);
        Ok(())
    }

    /// Takes a reaction back. A repeat changes nothing.
    #[command(15, frees_space, json)]
    fn remove_chat_reaction(
        &mut self,
        cx: &mut Context,
        /// Which message.
        seq: Seq,
        /// Which reaction, at most 16 characters.
        emoji: String,
    ) -> Result<(), MessageError> {
        let (user, _) = self.calling_reader(cx)?;
        self.remove_reaction(user, undeleted(seq, cx)?, emoji, cx);
        Ok(())
    }

    #[query(2)]
    fn page_messages(
        &self,
        asked: PageMessages,
        cx: &Context,
    ) -> Result<StoredMessages, NoMemberError> {
        let user = caller(cx)?;
        if self.access(user, cx) < ConversationAccess::Read && !probe::mutant!(ChatHistoryUnchecked)
        {
            return Err(NoMemberError::Unknown);
        }
        let rows = match asked.thread {
            None => asked.scan::<Messages>(|seq| seq, cx),
            Some(first) => {
                let keys = asked.scan::<Threads>(|seq| (first, seq), cx).into_iter().map(|it| it.0);
                let row = |(_, seq)| (seq, stored(seq, cx).expect("messages keep their place"));
                keys.take_while(|it| it.0 == first).map(row).collect()
            }
        };
        let mut bytes = 0;
        let fitting = rows.iter().take(asked.limit.items()).take_while(|(_, it)| {
            bytes += it.encoded(cx.release()).len();
            bytes <= PAGE_BYTES_MAX
        });
        let fitting = fitting.count();
        let page = Page::of_rows(rows, fitting).map(|(_, message)| found(message, user, cx));
        Ok(StoredMessages { messages: page.items, next: page.next })
    }

    /// Reads a message, deleted or not. An account gets it as a member, or as its author. No route leads here: callers
    /// without an account are the nodes, which show the channel of a large conversation.
    #[query(3)]
    pub(super) fn find_message(&self, cx: &Context, seq: Seq) -> Result<ChatMessage, MessageError> {
        if !self.exists() {
            return Err(MessageError::NoMember);
        }
        let found = stored(seq, cx);
        let Ok(user) = caller(cx) else { return found };
        if probe::mutant!(ChatChannelUnchecked) || probe::mutant!(ChatPreviewUnchecked) {
            return found;
        }
        if self.access(user, cx) >= ConversationAccess::Read {
            return found;
        }
        // Former members export their own messages, which only they could have edited, without the additions of others.
        let own = found.ok().filter(|it| it.author == Some(user)).ok_or(MessageError::NoMember)?;
        Ok(ChatMessage { replies: 0, reactions: Vec::new(), ..own })
    }

    #[command(27)]
    fn pin_message(&mut self, pin: PinMessage, cx: &mut Context) -> Result<(), PinMessageError> {
        let user = self.pinner(cx)?;
        undeleted(pin.seq, cx).or(Err(PinMessageError::Unknown { seq: pin.seq.0 }))?;
        if cx.get::<Pins>(&pin.seq).is_some() {
            return Ok(());
        }
        if cx.scan_all::<Pins>(PINS_MAX).len() == PINS_MAX {
            return Err(PinMessageError::Full);
        }

        self.accept(user, cx);
        cx.put::<Pins>(&pin.seq, &());
        self.notify_all(&ChatChange::Settings, None, cx);
        Ok(())
    }

    /// Takes the pin from a message. For those who may pin. A repeat changes nothing.
    #[command(28, frees_space, json)]
    fn unpin_message(
        &mut self,
        cx: &mut Context,
        /// Which message.
        seq: Seq,
    ) -> Result<(), PinMessageError> {
        self.pinner(cx)?;
        self.unpin(seq, cx);
        Ok(())
    }

    #[query(7)]
    fn pinned_messages(
        &self,
        _: PinnedMessages,
        cx: &Context,
    ) -> Result<StoredMessages, NoMemberError> {
        let (user, _) = self.calling_reader(cx)?;
        // A message that is taken down keeps its pin, for the case that it is restored.
        let pins = cx.scan_all::<Pins>(PINS_MAX).into_iter().rev();
        let pinned = pins.filter_map(|(seq, ())| undeleted(seq, cx).ok());
        Ok(StoredMessages { messages: pinned.map(|it| found(it, user, cx)).collect(), next: None })
    }

    /// Makes a message look deleted to all members. A repeat changes nothing; a deleted message is unknown.
    #[command(22, frees_space)]
    fn take_down_message(&mut self, cx: &mut Context, seq: Seq) -> Result<(), MessageError> {
        let found = self.inspect_message(cx, seq)?;
        if found.is_taken_down {
            return Ok(());
        }

        cx.put::<TakenDown>(&seq, &found.message);
        self.vacate(&found.message, cx);
        Ok(())
    }

    /// Undoes a take-down. A repeat changes nothing; a message that was deleted meanwhile is unknown.
    #[command(23)]
    fn restore_message(&mut self, cx: &mut Context, seq: Seq) -> Result<(), MessageError> {
        let InspectedMessage { author, mut message, is_taken_down } =
            self.inspect_message(cx, seq)?;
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

    /// Reads a message as a moderator sees it, taken down or not. A deleted message is unknown.
    #[query(5)]
    fn inspect_message(&self, cx: &Context, seq: Seq) -> Result<InspectedMessage, MessageError> {
        if !self.exists() {
            return Err(MessageError::Unknown { seq: seq.0 });
        }
        let held = cx.get::<TakenDown>(&seq);
        let is_taken_down = held.is_some();
        let message = held.map_or_else(|| undeleted(seq, cx), Ok)?;
        let author = message.author.expect("only deleted messages have no author");
        Ok(InspectedMessage { author, message, is_taken_down })
    }

    /// Returns which files the messages show, oldest first. Messages that are taken down count: they may be restored.
    /// It is for the migration of older messages, and checks no membership: no route leads here.
    #[query(20)]
    fn page_message_files(&self, cx: &Context, after: Option<Seq>) -> MessageFilesPage {
        let from = Seq(after.map_or(0, |it| it.0.saturating_add(1)));
        let Page { items: mut rows, next } = cx.page::<Messages>(after.as_ref(), FILES_PAGE_ROWS);
        let taken_down = cx.scan::<TakenDown>(&from, FILES_PAGE_ROWS).into_iter();
        rows.extend(taken_down.filter(|(seq, _)| next.is_none_or(|last| *seq <= last)));

        let messages = rows.into_iter().filter_map(|(seq, message)| {
            let author = message.author.filter(|_| !message.files.is_empty())?;
            let files = message.files.iter().map(|it| it.file).collect();
            Some(MessageFiles { seq, author, files })
        });
        MessageFilesPage { messages: messages.collect(), next }
    }
}

impl Conversation {
    fn append_message(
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
        let (author, mut member) = self.writer(cx)?;
        reply_to.map(|it| stored(it, cx)).transpose()?;
        let thread =
            thread.map(|it| stored(it, cx)).transpose()?.map(|it| it.thread.unwrap_or(it.seq));

        if !self.pair.is_empty() {
            self.address_pair(author, cx);
            // Accepting a request has changed the author's row.
            (_, member) = self.calling_reader(cx)?;
        }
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
        attach_message_files(author, &message, cx);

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

    fn writer(&self, cx: &Cx<'_>) -> Result<(UserId, ConversationMember), MessageError> {
        let (user, member) = self.calling_reader(cx)?;
        if self.member_access(&member) < ConversationAccess::Write {
            return Err(MessageError::ReadOnly);
        }
        Ok((user, member))
    }

    fn add_to_thread(&mut self, mut first: ChatMessage, seq: Seq, cx: &mut Cx<'_>) {
        first.replies += 1;
        self.store(&mut first, cx);
        cx.put::<Threads>(&(first.seq, seq), &());
        self.notify_all(&ChatChange::Changed(first.seq), None, cx);
    }

    /// Permanently deletes a message, also one that is taken down.
    pub(super) fn delete(&mut self, message: &ChatMessage, cx: &mut Cx<'_>) {
        self.unpin(message.seq, cx);
        detach_message_files(message, cx);
        if cx.get::<TakenDown>(&message.seq).is_some() {
            cx.remove::<TakenDown>(&message.seq);
        } else {
            self.vacate(message, cx);
        }
    }

    /// Replaces a message with a tombstone, which keeps its sequence number.
    fn vacate(&mut self, message: &ChatMessage, cx: &mut Cx<'_>) {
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
            cx.put::<Reactions>(&(user, seq), &ReactionEmojis(own));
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

fn publish_written(author: UserId, message: ChatMessage, cx: &mut Cx<'_>) {
    let ChatMessage { seq, body, custom, .. } = message;
    cx.publish(&MessageWritten { conversation: cx.key(), seq, author, body, custom });
}

pub(super) fn check_size(body: &str) -> Result<(), MessageError> {
    match body.chars().count() {
        0..=BODY_CHARS_MAX => Ok(()),
        chars => Err(MessageError::BodySize { chars: chars as u64 }),
    }
}

fn undeleted(seq: Seq, cx: &Cx<'_>) -> Result<ChatMessage, MessageError> {
    let found = cx.get::<Messages>(&seq).filter(|it| it.author.is_some());
    found.ok_or(MessageError::Unknown { seq: seq.0 })
}

fn reactions_of(user: UserId, seq: Seq, cx: &Cx<'_>) -> Vec<String> {
    cx.get::<Reactions>(&(user, seq)).map_or_else(Vec::new, |it| it.0)
}

/// Most bytes of the messages of a page. One of long messages ends early.
const PAGE_BYTES_MAX: usize = ANSWER_BYTES_MAX / 2;

/// Reads messages, backwards or forwards.
#[data]
pub struct PageMessages {
    /// Begins next to this message; at an end of the conversation when not given.
    pub cursor: Option<Seq>,
    /// Whether it goes from older messages to newer ones.
    pub is_forward: bool,
    /// Only the messages in the thread of this one.
    pub thread: Option<Seq>,
    pub limit: PageLimit,
}

/// Some messages.
#[data(json, version = 2)]
pub struct StoredMessages {
    /// At most as many as wanted.
    pub messages: Vec<FoundMessage>,
    /// Where to go on, when there are more.
    pub next: Option<Seq>,
}

/// A message as one member finds it.
#[data(json)]
pub struct FoundMessage {
    /// The message.
    pub message: ChatMessage,
    /// The member's reactions to it, at most [`REACTIONS_MAX`](crate::chat::api::REACTIONS_MAX).
    pub own_reactions: Vec<String>,
}

/// A message with the reactions of its reader.
fn found(message: ChatMessage, reader: UserId, cx: &Cx<'_>) -> FoundMessage {
    let has_none = message.reactions.is_empty();
    let own_reactions = if has_none { Vec::new() } else { reactions_of(reader, message.seq, cx) };
    FoundMessage { message, own_reactions }
}

impl PageMessages {
    /// Reads one message. Beyond the end of the conversation it gets the latest.
    pub(super) fn one(seq: Seq) -> Self {
        let limit = 1.try_into().expect("a page may have one item");
        Self { cursor: Some(Seq(seq.0.saturating_add(1))), is_forward: false, thread: None, limit }
    }

    /// Reads the rows next to the cursor: one more than wanted.
    fn scan<T: Table>(&self, key: impl Fn(Seq) -> T::Key, cx: &Cx<'_>) -> Vec<(T::Key, T::Row)> {
        let wanted = self.limit.items() + 1;
        if self.is_forward {
            cx.scan::<T>(&key(Seq(self.cursor.map_or(0, |it| it.0.saturating_add(1)))), wanted)
        } else {
            cx.scan_back::<T>(&key(self.cursor.unwrap_or(Seq(u64::MAX))), wanted)
        }
    }
}

/// Pins a message, at most 20 in a conversation. For admins, and both users of a direct one. A repeat changes nothing.
#[data(json)]
pub struct PinMessage {
    /// Where.
    pub conversation: ConversationId,
    /// Which message.
    pub seq: Seq,
}

/// Asks for the pinned messages of a conversation.
#[data(json)]
pub struct PinnedMessages {
    /// Of which.
    pub conversation: ConversationId,
}

impl Conversation {
    pub(super) fn unpin(&self, seq: Seq, cx: &mut Cx<'_>) {
        if cx.get::<Pins>(&seq).is_some() {
            cx.remove::<Pins>(&seq);
            self.notify_all(&ChatChange::Settings, None, cx);
        }
    }

    fn pinner(&self, cx: &Cx<'_>) -> Result<UserId, PinMessageError> {
        let (user, _) = self.calling_reader(cx).or(Err(PinMessageError::NoMember))?;
        let is_direct = self.kind == ConversationKind::Direct;
        let needed =
            if is_direct { ConversationAccess::Write } else { ConversationAccess::Moderate };
        if self.access(user, cx) < needed { Err(PinMessageError::Forbidden) } else { Ok(user) }
    }
}

// Take-down of messages by the moderators of the site, and its undoing.
//
// A taken-down message leaves the same empty place as a deleted one, so nothing that reads messages can show it. Its
// content waits in a table of its own. These commands check no membership: no route of chat leads here.

/// A message as a moderator sees it.
#[data(version = 2)]
pub struct InspectedMessage {
    pub author: UserId,
    /// The message with its content.
    pub message: ChatMessage,
    /// Whether members see it as deleted.
    pub is_taken_down: bool,
}

/// A message with its content even if it is taken down, or the place of a deleted one.
pub(super) fn with_content(seq: Seq, cx: &Cx<'_>) -> Result<ChatMessage, MessageError> {
    cx.get::<TakenDown>(&seq).map_or_else(|| stored(seq, cx), Ok)
}

/// Most messages examined for one page.
const FILES_PAGE_ROWS: usize = 100;

#[data]
pub struct MessageFilesPage {
    /// At most 100. There may be none although more follow.
    pub messages: Vec<MessageFiles>,
    pub next: Option<Seq>,
}

#[data]
pub struct MessageFiles {
    pub seq: Seq,
    /// The author, who owns the files.
    pub author: UserId,
    /// At most 4.
    pub files: Vec<FileId>,
}

/// Registers the files of a new message with the author's library, so that they are served to its readers only.
fn attach_message_files(author: UserId, message: &ChatMessage, cx: &mut Cx<'_>) {
    attach_files(author, file_ids(message), file_use(message, cx), cx);
}

/// Reports the files of a deleted message. One that is taken down keeps its uses: it may be restored.
pub(super) fn detach_message_files(message: &ChatMessage, cx: &mut Cx<'_>) {
    if let Some(author) = message.author {
        detach_files(author, file_ids(message), file_use(message, cx), cx);
    }
}

fn file_ids(message: &ChatMessage) -> Vec<FileId> {
    message.files.iter().map(|it| it.file).collect()
}

fn file_use(message: &ChatMessage, cx: &Cx<'_>) -> FileUse {
    FileUse::Message { conversation: cx.key().0, seq: message.seq.0 }
}
