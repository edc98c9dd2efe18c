//! Live channels of chat.

use std::borrow::Cow;
use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::builtin::prelude::*;
use entity::sparse::unusual_ids;
use social::blocks::api::{BarredPage, BlockerId, FindHidden, ListMuted};

use crate::chat::conversation::{Activities, Changes, Conversation, ListDepartures, Summarize};
use crate::chat::inbox::{ChatInbox, Deliveries, IsMember};
use crate::chat::read::{ChatProfiles, MessageView, find_messages};
use crate::chat::types::{
    ChatActivity, ChatChange, ChatInboxId, ChatMessage, ConversationId, ConversationSummary,
    DeliverChange, ReadReceipt, UnreadCounts,
};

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
#[json]
pub struct ChatEvent {
    /// Where.
    pub conversation: ConversationId,
    /// What. The reaction of a user who is hidden from the reader comes as `changed`.
    pub change: ChatChange,
    /// The message that it concerns, as it was then or later. None for a user who may no longer read it.
    pub message: Option<MessageView>,
    /// The member's counts after it, on `chat:USER`.
    pub counts: Option<UnreadCounts>,
}

/// What a member does at the moment.
#[json]
#[derive(Copy)]
pub enum ActivityEvent {
    /// This member is typing. Show it for five seconds, or until their message comes.
    Typing(UserId),
    /// A read receipt.
    Read(ReadReceipt),
    /// Nothing to show: there is a block or a mute, or the member's account is suspended or deleted.
    Hidden {},
}

impl Channel for InboxChannel {
    const NAME: &'static str = "chat";
    const KEY: &'static str = "user";
    const ABOUT: &'static str = "Everything that happens in the user's small conversations, and the user's own \
        roles and counts in large ones.";
    const AUDIENCE: Audience = Audience::Owner;
    const VIEW: View = View::PerReader;
    type Kind = ChatInbox;
    type Stream = Deliveries;
    type Shown = ChatEvent;

    async fn show(items: &[DeliverChange], cx: &RequestContext) -> Result<Vec<ChatEvent>, Problem> {
        show_changes(items, cx).await
    }

    /// A message that travels with its change was sent to a member. Any other is read as the user.
    async fn differing(
        items: &[DeliverChange],
        readers: &[Id],
        _: &RequestContext,
    ) -> Result<Vec<Id>, Problem> {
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
    type Kind = Conversation;
    type Stream = Changes;
    type Shown = ChatEvent;

    async fn show(items: &[DeliverChange], cx: &RequestContext) -> Result<Vec<ChatEvent>, Problem> {
        show_changes(items, cx).await
    }

    /// The readers from whom an author or a reaction is hidden, and former members whose subscriptions are still
    /// ending.
    async fn differing(
        items: &[DeliverChange],
        readers: &[Id],
        cx: &RequestContext,
    ) -> Result<Vec<Id>, Problem> {
        let asked = items.first().map(|it| (it.conversation, ListDepartures {}));
        let answers = cx.ask_reachable(asked).await?.into_iter().flatten();
        let mut differing: BTreeSet<UserId> = answers.flat_map(|Ok(it)| it.users).collect();
        if !probe::mutant!(ChatBlockUnchecked) {
            let messages = messages_of(items, cx).await?;
            let actors = items
                .iter()
                .zip(&messages)
                .flat_map(|(it, message)| actors(it, message.as_deref()));
            differing.extend(hiding_readers(&actors.collect(), readers, cx).await?);
        }
        Ok(readers.iter().copied().filter(|it| differing.contains(&UserId(*it))).collect())
    }

    /// Queries the inbox first: its answer stays cached however busy the conversation is.
    async fn authorizes(
        conversation: &ConversationId,
        cx: &RequestContext,
    ) -> Result<bool, Problem> {
        let inbox = ChatInboxId(UserId(cx.account()?));
        if cx.ask_many_recent([(inbox, IsMember { conversation: *conversation })]).await?
            == [Ok(true)]
        {
            return Ok(true);
        }
        // The user may have joined a moment ago. Only those who may read have counts.
        let summary = cx.try_ask(conversation, &Summarize {}).await?;
        Ok(summary.is_ok_and(|it| it.counts.is_some() || probe::mutant!(ChatSubscriberUnchecked)))
    }
}

impl Channel for ActivityChannel {
    const NAME: &'static str = "activity";
    const KEY: &'static str = "conversation";
    const ABOUT: &'static str =
        "Typing notices and read receipts of a small conversation, for its members.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::PerReader;
    type Kind = Conversation;
    type Stream = Activities;
    type Shown = ActivityEvent;

    async fn show(
        items: &[ChatActivity],
        cx: &RequestContext,
    ) -> Result<Vec<ActivityEvent>, Problem> {
        let reader = calling_user(cx);
        let users = ChatProfiles::find(&items.iter().map(member).collect(), cx).await?;
        let pairs = items.iter().filter_map(|it| Some((reader?, member(it))));
        let hidden = hidden_pairs(pairs.collect(), cx).await?;
        let is_hidden =
            |user| !users.has(user) || reader.is_some_and(|it| hidden.contains(&(it, user)));
        let shown = items.iter().map(|it| match *it {
            _ if is_hidden(member(it)) => ActivityEvent::Hidden {},
            ChatActivity::Typing(user) => ActivityEvent::Typing(user),
            ChatActivity::Read(receipt) => ActivityEvent::Read(receipt),
        });
        Ok(shown.collect())
    }

    async fn differing(
        items: &[ChatActivity],
        readers: &[Id],
        cx: &RequestContext,
    ) -> Result<Vec<Id>, Problem> {
        let hiding = hiding_readers(&items.iter().map(member).collect(), readers, cx).await?;
        Ok(hiding.into_iter().map(|it| it.0).collect())
    }

    async fn authorizes(
        conversation: &ConversationId,
        cx: &RequestContext,
    ) -> Result<bool, Problem> {
        if conversation.is_direct()
            && let Ok(ConversationSummary { peer: Some(peer), .. }) =
                cx.ask_recent_as_caller(*conversation, Summarize {}).await?
        {
            let asked = (BlockerId(UserId(cx.account()?)), FindHidden { users: vec![peer] });
            let Ok(hidden) = cx.ask_many_recent([asked]).await?.remove(0);
            if hidden.users.iter().any(|it| it.is_blocked || it.is_blocking) {
                return Ok(false);
            }
        }
        ConversationChannel::authorizes(conversation, cx).await
    }
}

/// Shows changes with their messages, for the calling account or else for the reader that each names.
async fn show_changes(
    items: &[DeliverChange],
    cx: &RequestContext,
) -> Result<Vec<ChatEvent>, Problem> {
    let account = calling_user(cx);
    let messages = messages_of(items, cx).await?;
    let named = items.iter().zip(&messages).flat_map(|(it, message)| {
        actors(it, message.as_deref()).map(move |user| (it.reader.or(account), user))
    });
    let named: Vec<_> = named.collect();
    let users = ChatProfiles::find(&named.iter().map(|it| it.1).collect(), cx).await?;
    let pairs = named.into_iter().filter_map(|(reader, user)| Some((reader?, user)));
    let hidden = hidden_pairs(pairs.collect(), cx).await?;
    let shown = items.iter().zip(messages).map(|(it, message)| {
        let is_hidden = |user| it.reader.or(account).is_some_and(|it| hidden.contains(&(it, user)));
        let message = message.map(|it| users.show(it.into_owned(), is_hidden));
        let change = if let ChatChange::Reacted(it) = &it.change
            && (message.is_none() || !users.has(it.user) || is_hidden(it.user))
        {
            ChatChange::Changed(it.seq)
        } else {
            it.change.clone()
        };
        ChatEvent { conversation: it.conversation, change, message, counts: it.counts }
    });
    Ok(shown.collect())
}

/// The message of each change. For an account, the conversation decides on each. Without one, it is the shared
/// rendering of live items, which reads no message for an inbox.
async fn messages_of<'a>(
    items: &'a [DeliverChange],
    cx: &RequestContext,
) -> Result<Vec<Option<Cow<'a, ChatMessage>>>, Problem> {
    let has_account = calling_user(cx).is_some();
    let key = |it: &DeliverChange| Some((it.conversation, it.change.seq()?));
    let is_read = |it: &DeliverChange| has_account || it.message.is_none() && it.reader.is_none();
    let found =
        find_messages(items.iter().filter(|it| is_read(it)).filter_map(key).collect(), cx).await?;
    let messages = items.iter().map(|it| {
        if is_read(it) {
            found.get(&key(it)?).cloned().map(Cow::Owned)
        } else {
            it.message.as_ref().map(Cow::Borrowed)
        }
    });
    Ok(messages.collect())
}

/// The author of the message of a change, and the user who has reacted.
fn actors(
    it: &DeliverChange,
    message: Option<&ChatMessage>,
) -> impl Iterator<Item = UserId> + use<> {
    let reactor = if let ChatChange::Reacted(it) = &it.change { Some(it.user) } else { None };
    message.and_then(|it| it.author).into_iter().chain(reactor)
}

/// None for the shared rendering. [`RequestContext::account`] would make a problem for each item.
fn calling_user(cx: &RequestContext) -> Option<UserId> {
    if let Caller::Account(account) = *cx.caller() { Some(UserId(account)) } else { None }
}

fn member(activity: &ChatActivity) -> UserId {
    let (ChatActivity::Typing(user) | ChatActivity::Read(ReadReceipt { user, .. })) = *activity;
    user
}

// Blocks and mutes on live channels. Routes send the same query to the blocks service without the read cache.

/// Those pairs of reader and user in which the reader is not to see the user.
async fn hidden_pairs(
    mut pairs: BTreeSet<(UserId, UserId)>,
    cx: &RequestContext,
) -> Result<BTreeSet<(UserId, UserId)>, Problem> {
    // Users cannot block or mute themselves.
    pairs.retain(|(reader, user)| reader != user);
    let question = |&(reader, user): &_| (BlockerId(reader), FindHidden { users: vec![user] });
    let answers = cx.ask_many_recent(pairs.iter().map(question)).await?;
    let answered = pairs.into_iter().zip(answers);
    Ok(answered.filter_map(|(pair, Ok(it))| (!it.users.is_empty()).then_some(pair)).collect())
}

/// The readers from whom one of some users may be hidden.
///
/// Both sides know a block, so each user is asked once about all readers. Only the reader knows a mute, so the node
/// remembers which readers mute nobody, and the read cache has the mutes of the others.
async fn hiding_readers(
    users: &BTreeSet<UserId>,
    readers: &[Id],
    cx: &RequestContext,
) -> Result<BTreeSet<UserId>, Problem> {
    if users.is_empty() || readers.is_empty() {
        return Ok(BTreeSet::new());
    }
    let blocks = FindHidden { users: readers.iter().copied().map(UserId).collect() };
    let blocks = cx.ask_many(users.iter().map(|it| (BlockerId(*it), blocks.clone()))).await?;
    let mutes = ListMuted { cursor: None, limit: PageLimit::MAX };
    let nobody = BarredPage { users: Vec::new(), next: None };
    let readers = unusual_ids(readers, &mutes, &nobody, cx).await?;
    let readers = readers.iter().copied().map(UserId);
    let mutes =
        cx.ask_many_recent(readers.clone().map(|it| (BlockerId(it), mutes.clone()))).await?;

    let blocked = blocks.into_iter().flat_map(|Ok(it)| it.users);
    let blocked = blocked.filter(|it| it.is_blocked || it.is_blocking).map(|it| it.user);
    let muting =
        readers.zip(mutes).filter_map(|(it, Ok(page))| may_have(&page, users).then_some(it));
    Ok(blocked.chain(muting).collect())
}

/// Whether one of some users is on the first page of a list, or would be on a later one.
fn may_have(first: &BarredPage, users: &BTreeSet<UserId>) -> bool {
    first.users.iter().any(|it| users.contains(&it.user))
        || first.next.is_some_and(|end| users.last() > Some(&end))
}
