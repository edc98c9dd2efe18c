//! Live channels of chat.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::channel::{Audience, View};
use entity::{Channel, Operating, Stop, data};
use social::blocks::api::{BlockerId, FindHidden};

use crate::chat::api::{
    ChatActivity, ChatChange, ChatInboxId, ChatInboxes, ChatRole, ConversationId, Conversations,
    DeliverChange, IsMember, Summarize, UnreadCounts, find_messages,
};
use crate::chat::view::{MessageView, Users};
use crate::chat::{Activities, Changes, Deliveries};

/// The channel `chat:USER`.
#[derive(Debug)]
pub enum InboxChannel {}

/// The channel `conversation:CONVERSATION`.
#[derive(Debug)]
pub enum ConversationChannel {}

/// The channel `activity:CONVERSATION`.
#[derive(Debug)]
pub enum ActivityChannel {}

/// A change of a conversation.
#[data]
pub struct ChatEvent {
    /// Where.
    pub conversation: ConversationId,
    /// What.
    pub change: ChatChange,
    /// The message that it concerns, as it was then or later.
    pub message: Option<MessageView>,
    /// The member's counts after it, on `chat:USER`.
    pub counts: Option<UnreadCounts>,
}

impl Channel for InboxChannel {
    const NAME: &'static str = "chat";
    const KEY: &'static str = "user";
    const ABOUT: &'static str = "Everything that happens in the user's small conversations, and the user's own \
        roles and counts in large ones.";
    const AUDIENCE: Audience = Audience::Owner;
    const VIEW: View = View::Shared;
    type Kind = ChatInboxes;
    type Stream = Deliveries;
    type Shown = ChatEvent;

    fn show(items: &[DeliverChange], cx: &mut Operating<'_>) -> Result<Vec<ChatEvent>, Stop> {
        let key = |it: &DeliverChange| Some((it.conversation, it.change.seq()?));
        let missing = items.iter().filter(|it| it.message.is_none()).filter_map(key);
        let found = find_messages(missing.collect(), cx)?;
        let messages =
            items.iter().map(|it| (it, it.message.as_ref().or_else(|| found.get(&key(it)?))));
        let users = Users::find(&messages.clone().filter_map(|(_, it)| it?.author).collect(), cx)?;
        let pairs = messages.clone().filter_map(|(it, message)| it.reader.zip(message?.author));
        let hidden = hidden_pairs(pairs.collect(), cx)?;
        let shown = messages.map(|(it, message)| {
            let is_hidden = |author| it.reader.is_some_and(|it| hidden.contains(&(it, author)));
            let message = message.map(|it| users.show(it.clone(), is_hidden));
            let DeliverChange { conversation, counts, .. } = *it;
            ChatEvent { conversation, change: it.change.clone(), message, counts }
        });
        Ok(shown.collect())
    }
}

impl Channel for ConversationChannel {
    const NAME: &'static str = "conversation";
    const KEY: &'static str = "conversation";
    const ABOUT: &'static str = "Messages and settings of a large conversation, for its members.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::Shared;
    type Kind = Conversations;
    type Stream = Changes;
    type Shown = ChatEvent;

    fn show(items: &[DeliverChange], cx: &mut Operating<'_>) -> Result<Vec<ChatEvent>, Stop> {
        InboxChannel::show(items, cx)
    }

    /// Asks the inbox first: its answer stays cached however busy the conversation is.
    fn authorizes(conversation: &ConversationId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
        let inbox = ChatInboxId(UserId(cx.account()?));
        if cx.ask_many_recent([(inbox, IsMember { conversation: *conversation })])? == [Ok(true)] {
            return Ok(true);
        }
        // The user may have joined a moment ago.
        Ok(cx.ask(conversation, &Summarize {})?.is_ok_and(|it| it.role >= Some(ChatRole::Member)))
    }
}

impl Channel for ActivityChannel {
    const NAME: &'static str = "activity";
    const KEY: &'static str = "conversation";
    const ABOUT: &'static str =
        "Typing notices and read receipts of a small conversation, for its members.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::Shared;
    type Kind = Conversations;
    type Stream = Activities;
    type Shown = ChatActivity;

    fn show(items: &[ChatActivity], _: &mut Operating<'_>) -> Result<Vec<ChatActivity>, Stop> {
        Ok(items.to_vec())
    }

    fn authorizes(conversation: &ConversationId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
        ConversationChannel::authorizes(conversation, cx)
    }
}

/// Those pairs of reader and author in which the reader is not to see the author.
fn hidden_pairs(
    pairs: BTreeSet<(UserId, UserId)>,
    cx: &mut Operating<'_>,
) -> Result<BTreeSet<(UserId, UserId)>, Stop> {
    let question = |&(reader, author): &_| (BlockerId(reader), FindHidden { users: vec![author] });
    let answers = cx.ask_many_recent(pairs.iter().map(question))?;
    let answered = pairs.into_iter().zip(answers);
    Ok(answered.filter_map(|(pair, Ok(it))| (!it.users.is_empty()).then_some(pair)).collect())
}
