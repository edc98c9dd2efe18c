//! History of a conversation: pages of messages in both directions.

use base::accounts::api::UserId;
use base::page::{PageLimit, page};
use entity::limits::ANSWER_BYTES_MAX;
use entity::{Answer, Data, Table, data};

use crate::chat::access::{ConversationAccess, caller};
use crate::chat::api::{ChatMessage, MessageError, NoMemberError, Seq};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::messages::{reactions_of, stored};
use crate::chat::tables::{Messages, Threads};

/// Most bytes of the messages of a page. One of long messages ends early.
const PAGE_BYTES_MAX: usize = ANSWER_BYTES_MAX / 2;

/// Asks for messages, backwards or forwards.
#[data]
pub struct PageMessages {
    /// Begins next to this message; at an end of the conversation when not given.
    pub cursor: Option<Seq>,
    /// Whether it goes from older messages to newer ones.
    pub is_forward: bool,
    /// Only the messages in the thread of this one.
    pub thread: Option<Seq>,
    /// Most messages wanted.
    pub limit: PageLimit,
}

/// Some messages.
#[data(version = 2)]
pub struct StoredMessages {
    /// At most as many as wanted.
    pub messages: Vec<FoundMessage>,
    /// Where to go on, when there are more.
    pub next: Option<Seq>,
}

/// A message as one member finds it.
#[data]
pub struct FoundMessage {
    /// The message.
    pub message: ChatMessage,
    /// The member's reactions to it, at most [`REACTIONS_MAX`](crate::chat::api::REACTIONS_MAX).
    pub own_reactions: Vec<String>,
}

/// Asks for a message, deleted or not. An account gets it as a member, or as its author. No route leads here: callers
/// without an account are the nodes, which show the channel of a large conversation.
#[data]
pub struct FindMessage {
    /// Which one.
    pub seq: Seq,
}

impl Answer<PageMessages> for Conversation {
    fn answer(&self, asked: PageMessages, cx: &Cx<'_>) -> Result<StoredMessages, NoMemberError> {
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
        let (rows, next) = page(rows, fitting);
        let messages = rows.into_iter().map(|(_, message)| found(message, user, cx));
        Ok(StoredMessages { messages: messages.collect(), next })
    }
}

impl Answer<FindMessage> for Conversation {
    fn answer(&self, find: FindMessage, cx: &Cx<'_>) -> Result<ChatMessage, MessageError> {
        if !self.exists() {
            return Err(MessageError::NoMember);
        }
        let found = stored(find.seq, cx);
        let Ok(user) = caller(cx) else { return found };
        if probe::mutant!(ChatChannelUnchecked) || probe::mutant!(ChatPreviewUnchecked) {
            return found;
        }
        if self.access(user, cx) >= ConversationAccess::Read {
            return found;
        }
        // Former members export what they wrote, which only they could have edited, without what others add to it.
        let own = found.ok().filter(|it| it.author == Some(user)).ok_or(MessageError::NoMember)?;
        Ok(ChatMessage { replies: 0, reactions: Vec::new(), ..own })
    }
}

/// A message with the reactions of its reader.
pub(super) fn found(message: ChatMessage, reader: UserId, cx: &Cx<'_>) -> FoundMessage {
    let has_none = message.reactions.is_empty();
    let own_reactions = if has_none { Vec::new() } else { reactions_of(reader, message.seq, cx) };
    FoundMessage { message, own_reactions }
}

impl PageMessages {
    /// Asks for one message. Beyond the end of the conversation it gets the latest.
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
