//! Live channels of chat.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use entity::channel::{Audience, View};
use entity::{Channel, Id, Operating, Stop, data};
use social::blocks::api::{BlockerId, FindHidden};

use crate::chat::api::{
    ChatActivity, ChatChange, ChatInboxId, ChatInboxes, ConversationId, Conversations,
    DeliverChange, IsMember, ListDepartures, Summarize, Summary, UnreadCounts, find_messages,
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
    /// The message that it concerns, as it was then or later. None for a user who may no longer read it.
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
    const VIEW: View = View::PerReader;
    type Kind = ChatInboxes;
    type Stream = Deliveries;
    type Shown = ChatEvent;

    fn show(items: &[DeliverChange], cx: &mut Operating<'_>) -> Result<Vec<ChatEvent>, Stop> {
        show_changes(items, cx)
    }

    /// A message that travels with its change was sent to a member. Any other is read as the user.
    fn differing(
        items: &[DeliverChange],
        readers: &[Id],
        _: &mut Operating<'_>,
    ) -> Result<Vec<Id>, Stop> {
        let is_read = items.iter().any(|it| it.message.is_none() && it.change.seq().is_some());
        Ok(if is_read { readers.to_vec() } else { Vec::new() })
    }
}

impl Channel for ConversationChannel {
    const NAME: &'static str = "conversation";
    const KEY: &'static str = "conversation";
    const ABOUT: &'static str = "Messages and settings of a large conversation, for its members.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::PerReader;
    type Kind = Conversations;
    type Stream = Changes;
    type Shown = ChatEvent;

    fn show(items: &[DeliverChange], cx: &mut Operating<'_>) -> Result<Vec<ChatEvent>, Stop> {
        show_changes(items, cx)
    }

    /// Former members get no message while their subscriptions are still ending.
    fn differing(
        items: &[DeliverChange],
        readers: &[Id],
        cx: &mut Operating<'_>,
    ) -> Result<Vec<Id>, Stop> {
        // During an upgrade, a node of release 2 does not answer.
        let asked = items.first().map(|it| (it.conversation, ListDepartures {}));
        let answers = cx.ask_reachable(asked)?.into_iter().flatten();
        let departed: BTreeSet<UserId> = answers.flat_map(|Ok(it)| it.users).collect();
        Ok(readers.iter().copied().filter(|it| departed.contains(&UserId(*it))).collect())
    }

    /// Asks the inbox first: its answer stays cached however busy the conversation is.
    fn authorizes(conversation: &ConversationId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
        let inbox = ChatInboxId(UserId(cx.account()?));
        if cx.ask_many_recent([(inbox, IsMember { conversation: *conversation })])? == [Ok(true)] {
            return Ok(true);
        }
        // The user may have joined a moment ago. Only those who may read have counts.
        let summary = cx.ask(conversation, &Summarize {})?;
        Ok(summary.is_ok_and(|it| it.counts.is_some() || probe::mutant!(ChatSubscriberUnchecked)))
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
        if conversation.is_direct()
            && let Ok(Summary { peer: Some(peer), .. }) =
                cx.ask_many_recent([(*conversation, Summarize {})])?.remove(0)
        {
            let asked = (BlockerId(UserId(cx.account()?)), FindHidden { users: vec![peer] });
            let Ok(hidden) = cx.ask_many_recent([asked])?.remove(0);
            if hidden.users.iter().any(|it| it.is_blocked || it.is_blocking) {
                return Ok(false);
            }
        }
        ConversationChannel::authorizes(conversation, cx)
    }
}

/// Shows changes with their messages. For an account, the conversation decides on each message. Without one, it is the
/// shared rendering of live items, which reads no message for an inbox.
fn show_changes(items: &[DeliverChange], cx: &mut Operating<'_>) -> Result<Vec<ChatEvent>, Stop> {
    let account = cx.account().ok().map(UserId);
    let key = |it: &DeliverChange| Some((it.conversation, it.change.seq()?));
    let is_read =
        |it: &DeliverChange| account.is_some() || it.message.is_none() && it.reader.is_none();
    let found = find_messages(items.iter().filter(|it| is_read(it)).filter_map(key).collect(), cx)?;
    let messages = items.iter().map(|it| {
        let message =
            if is_read(it) { key(it).and_then(|it| found.get(&it)) } else { it.message.as_ref() };
        (it, it.reader.or(account), message)
    });
    let users = Users::find(&messages.clone().filter_map(|(.., it)| it?.author).collect(), cx)?;
    let pairs = messages.clone().filter_map(|(_, reader, message)| reader.zip(message?.author));
    let hidden = hidden_pairs(pairs.collect(), cx)?;
    let shown = messages.map(|(it, reader, message)| {
        let is_hidden = |author| reader.is_some_and(|it| hidden.contains(&(it, author)));
        let message = message.map(|it| users.show(it.clone(), is_hidden));
        let DeliverChange { conversation, counts, .. } = *it;
        ChatEvent { conversation, change: it.change.clone(), message, counts }
    });
    Ok(shown.collect())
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
