//! Simulation workload: users who write, read, block, come and go in several conversations, with several devices at once.
//!
//! Every inbox has the messages of a conversation in its one order, without a gap while the user is a member. Counts are
//! what follows from messages and read positions, and are the last ones that the devices have received. Access
//! is checked by the `oracle`.

use std::collections::BTreeMap;

use base::accounts::api::{HandleName, Open, PasswordHash, UserId};
use base::page::PageLimit;
use entity::Command;
use entity::builtin::prelude::*;
use entity::setting::SettingValues;
use social::blocks::api::{Block, BlockerId, Mute, Unblock, Unmute};
use social::posts::api::Mention;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::chat::conversation::Conversation;
use crate::chat::inbox::ReadDeliveries;
use crate::chat::members::{Ban, Join, LiftBan, RemoveFromConversation};
use crate::chat::messages::{
    AddReaction, Append, DeleteMessage, PinMessage, RemoveChatReaction, RestoreMessage, Rewrite,
    SentMessage, TakeDownMessage,
};
use crate::chat::oracle::{ChatModelVariable, ChatOracle, ConversationReader};
use crate::chat::read::{
    ChatHistory, ConversationMembers, ConversationView, MessageView, MyConversations,
};
use crate::chat::settings::{CreateConversation, StartDirect};
use crate::chat::types::{
    ChatChange, ChatInboxId, ConversationId, ConversationKind, DeliverChange, Roster, Seq,
    UnreadCounts,
};
use crate::chat::unread::MarkConversationRead;

/// The first user of this workload, who is in every conversation to the end, and on no side of a block or a mute.
const USERS_FROM: u128 = 44_000_000;

/// Most calls: no inbox gets more changes than it keeps.
const CALLS_MAX: u32 = 300;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let channels = (0..chance.within(1..=2)).map(|it| ConversationId(user(100 + it).0));
    let conversations = channels.chain([ConversationId::direct(user(0), user(1))]).collect();
    let (clients, users) = (chance.index(6) + 1, chance.within(2..=7));
    let (calls, pending, last, sent, read, facts) = Default::default();
    Box::new(ChatWorkload {
        clients,
        users,
        conversations,
        calls,
        pending,
        last,
        sent,
        read,
        facts,
    })
}

#[derive(Debug)]
enum ChatCall {
    Send(String),
    Read(Seq),
    Other,
}

#[derive(Debug)]
struct ChatWorkload {
    clients: usize,
    users: u64,
    conversations: Vec<ConversationId>,
    calls: u32,
    pending: PendingOperations<(ConversationId, UserId, ChatCall, u32)>,
    /// The latest acknowledged message.
    last: BTreeMap<ConversationId, Seq>,
    /// Acknowledged messages, by their client ids.
    sent: BTreeMap<(ConversationId, UserId, String), Seq>,
    /// Acknowledged read positions.
    read: BTreeMap<(ConversationId, UserId), Seq>,
    facts: ChatOracle,
}

fn user(number: u64) -> UserId {
    UserId(Id(USERS_FROM + u128::from(number)))
}

fn handle(number: u64) -> HandleName {
    format!("chat_{number}").parse().expect("a handle")
}

fn call(by: UserId, to: ConversationId, command: &impl Command<Kind = Conversation>) -> Call {
    Call { caller: Caller::Account(by.0), ..Call::command(&to, command) }
}

impl Workload for ChatWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn ground(&mut self, _: &mut Rng) -> Vec<Call> {
        let open = |it| Open { handle: handle(it), password_hash: PasswordHash("hash".into()) };
        let accounts = (0..self.users).map(|it| Call::command(&user(it), &open(it)));
        let (kind, name) = (ConversationKind::Channel, "Tea".to_owned());
        let create = CreateConversation { kind, name, is_read_only: false, invited: Vec::new() };
        let conversations = self.conversations.iter().map(|it| {
            self.facts.begin((*it, ChatModelVariable::Member(user(0))), 1, 0);
            if it.is_direct() {
                call(user(0), *it, &StartDirect { user: user(1) })
            } else {
                call(user(0), *it, &create)
            }
        });
        let calls = accounts.chain(conversations).collect();
        self.facts.end(0, OperationFate::Done, 0);
        calls
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        self.calls = Some(self.calls + 1).filter(|it| *it <= CALLS_MAX)?;
        let to = *chance.pick(&self.conversations);
        if self.users > 2 && chance.below(20) == 0 {
            self.pending.begin(client, (to, user(0), ChatCall::Other, self.calls));
            return Some(self.block_or_mute(chance));
        }
        let users = if to.is_direct() { 2 } else { self.users };
        let (by, other) = (user(chance.below(users)), chance.within(1..=users - 1));
        let last = self.last.get(&to).map_or(0, |it| it.0);
        let seq = Seq(last.saturating_sub(chance.below(4)));
        let mention = chance.flips().then(|| Mention { user: user(other), handle: handle(other) });
        let (mentions, other) = (Vec::from_iter(mention), user(other));
        let (body, emoji) = (self.calls.to_string(), (*chance.pick(&["👍", "🎉"])).to_owned());
        let mut action = ChatCall::Other;
        let (now, moderator) = (self.calls, user(99));
        let mut setting = |fact, value, call| {
            self.facts.begin((to, fact), value, now);
            call
        };
        let call = match chance.below(29) {
            0..=3 => setting(ChatModelVariable::Member(by), 1, call(by, to, &Join {})),
            4 => setting(
                ChatModelVariable::Member(other),
                0,
                call(other, to, &RemoveFromConversation { user: other }),
            ),
            5 => setting(ChatModelVariable::Member(other), 0, call(by, to, &Ban { user: other })),
            6 => call(user(0), to, &LiftBan { user: other }),
            7..=9 => {
                setting(ChatModelVariable::Deleted(seq), 1, call(by, to, &DeleteMessage { seq }))
            }
            10 | 24 => setting(
                ChatModelVariable::Edit(seq),
                now,
                call(by, to, &Rewrite { seq, body, mentions }),
            ),
            11 => call(by, to, &AddReaction { seq, emoji }),
            12 => call(by, to, &RemoveChatReaction { seq, emoji }),
            13..=15 => {
                action = ChatCall::Read(seq);
                call(by, to, &MarkConversationRead { seq })
            }
            25 | 26 => setting(
                ChatModelVariable::TakenDown(seq),
                1,
                call(moderator, to, &TakeDownMessage { seq }),
            ),
            27 => setting(
                ChatModelVariable::TakenDown(seq),
                0,
                call(moderator, to, &RestoreMessage { seq }),
            ),
            28 => call(user(0), to, &PinMessage { conversation: to, seq }),
            drawn => {
                // Calls in a row share an id, as devices do that send again.
                let (client_id, thread) =
                    ((self.calls / 4).to_string(), (drawn == 16).then_some(seq));
                action = ChatCall::Send(client_id.clone());
                if to.is_direct() {
                    // A message brings the other user back, unless it is a repeat, so the outcome of this write stays unknown.
                    self.facts.begin((to, ChatModelVariable::Member(user(1))), 1, u32::MAX);
                }
                call(by, to, &Append { client_id, body, mentions, thread, ..Append::default() })
            }
        };
        self.pending.begin(client, (to, by, action, now));
        Some(call)
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (to, by, action, begun_at) = self.pending.end(client);
        self.facts.end(begun_at, OperationFate::of(done), self.calls);
        let seq = match action {
            ChatCall::Send(id) => {
                let Some(SentMessage { seq, .. }) = done.reply() else { return Ok(()) };
                let first = *self.sent.entry((to, by, id)).or_insert(seq);
                holds(first == seq, || format!("a message of {to} is both {first} and {seq}"))?;
                seq
            }
            ChatCall::Read(seq) if OperationFate::of(done) == OperationFate::Done => {
                let read = self.read.entry((to, by)).or_default();
                *read = seq.max(*read);
                seq
            }
            ChatCall::Read(_) | ChatCall::Other => return Ok(()),
        };
        let last = self.last.entry(to).or_default();
        *last = seq.max(*last);
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for conversation in &self.conversations {
            self.check_conversation(*conversation, view).under(conversation)?;
        }
        Ok(())
    }
}

impl ChatWorkload {
    /// Begins or ends a block or a mute.
    fn block_or_mute(&mut self, chance: &mut Rng) -> Call {
        let mut users: Vec<UserId> = (1..self.users).map(user).collect();
        chance.shuffle(&mut users);
        let (by, user) = (users[0], users[1]);
        let (fact, value, call) = match chance.below(4) {
            0 => (ChatModelVariable::Blocks(by), 1, Call::command(&BlockerId(by), &Block { user })),
            1 => {
                (ChatModelVariable::Blocks(by), 0, Call::command(&BlockerId(by), &Unblock { user }))
            }
            2 => (ChatModelVariable::Mutes(by), 1, Call::command(&BlockerId(by), &Mute { user })),
            _ => (ChatModelVariable::Mutes(by), 0, Call::command(&BlockerId(by), &Unmute { user })),
        };
        self.facts.begin((ConversationId::direct(by, user), fact), value, self.calls);
        call
    }

    fn check_conversation(
        &self,
        conversation: ConversationId,
        view: &mut SettledWorld<'_>,
    ) -> Result<(), String> {
        let messages = history(conversation, view)?;
        self.facts.check_messages(conversation, &messages)?;
        for ((_, by, id), seq) in self.sent.iter().filter(|(key, _)| key.0 == conversation) {
            let found = messages.iter().find(|it| it.seq == *seq);
            let is_it = |it: &MessageView| {
                it.author.as_ref().is_none_or(|author| author.user == *by && it.client_id == *id)
            };
            holds(found.is_some_and(is_it), || format!("message {seq} of {by} is {found:?}"))?;
        }
        let (roster, limit) = (Roster::Members, PageLimit::MAX);
        let members = ConversationMembers { conversation, roster, cursor: None, limit };
        let members = view.perform(&Caller::Account(user(0).0), &members)?.items;
        let users: Vec<UserId> = (0..self.users).map(user).collect();
        for user in users.iter().copied() {
            let list = view.perform(
                &Caller::Account(user.0),
                &MyConversations { is_request: None, cursor: None, limit },
            )?;
            let listed = list.items.into_iter().find(|it| it.conversation == conversation);
            let is_member = members.iter().any(|it| it.profile.user == user);
            holds(listed.is_some() == is_member, || format!("{user} lists {listed:?}"))?;
            let hidden = self.facts.hidden_from(user, &users, view)?;
            self.facts.check_reader(
                &ConversationReader {
                    conversation,
                    user,
                    is_member,
                    users: &users,
                    hidden,
                    messages: &messages,
                },
                view,
            )?;
            let has_receipt = members.iter().any(|it| it.profile.user == user && it.read.is_some());
            let is_request = listed.as_ref().is_some_and(|it| it.is_request);
            holds(!(is_request && has_receipt), || {
                format!("the sender of a request sees how far {user} has read")
            })?;
            let mut told =
                view.ask(&ChatInboxId(user), &ReadDeliveries { from: Offset(1) })?.changes;
            told.retain(|it| it.conversation == conversation);
            let last_told = check_order(&told)?;
            if let Some(listed) = listed {
                self.check_counts(user, &listed, &messages, last_told)?;
            }
        }
        Ok(())
    }

    fn check_counts(
        &self,
        user: UserId,
        listed: &ConversationView,
        messages: &[MessageView],
        told: Option<UnreadCounts>,
    ) -> Result<(), String> {
        let (counts, told) = listed.counts.zip(told).ok_or(format!("{user} has no counts"))?;
        let unread = messages.iter().filter(|it| it.seq > counts.read);
        let unread = unread.filter(|it| it.author.as_ref().is_some_and(|it| it.user != user));
        let mentions = unread.clone().filter(|it| it.mentions.iter().any(|it| it.user == user));
        let key = (listed.conversation, user);
        let sent = self.sent.iter().filter(|(it, _)| (it.0, it.1) == key).map(|it| it.1);
        let is_outside =
            |seq: &&Seq| messages.iter().any(|it| it.seq == **seq && it.thread.is_none());
        // An answer in a thread may leave the read position where it is.
        let acknowledged = sent.filter(is_outside).chain(self.read.get(&key)).max();
        let expected = UnreadCounts {
            version: counts.version,
            last: Seq(messages.len() as u64),
            read: acknowledged.map_or(counts.read, |it| counts.read.max(*it)),
            unread: unread.count() as u64,
            mentions: mentions.count() as u64,
        };
        holds(counts == expected, || format!("{user} has {counts:?}, not {expected:?}"))?;
        let is_told = (told.read, told.mentions) == (counts.read, counts.mentions)
            && (listed.is_large || (told.last, told.unread) == (counts.last, counts.unread));
        holds(is_told, || format!("{user} has {counts:?}, and was told {told:?}"))
    }
}

/// Checks that each message came right behind the one before, and to a member. Returns the latest counts.
fn check_order(told: &[DeliverChange]) -> Result<Option<UnreadCounts>, String> {
    let mut before: Option<UnreadCounts> = None;
    for it in told {
        let is_next = |seq: Seq| before.is_some_and(|it| it.last.0 + 1 == seq.0);
        let is_misplaced = matches!(it.change, ChatChange::Sent(seq) if !is_next(seq));
        let is_older =
            before.zip(it.counts).is_some_and(|(before, it)| it.version < before.version);
        holds(!is_misplaced && !is_older, || format!("{it:?} comes behind {before:?}"))?;
        before = it.counts;
    }
    Ok(before)
}

/// All messages, which have no gap.
fn history(
    conversation: ConversationId,
    view: &mut SettledWorld<'_>,
) -> Result<Vec<MessageView>, String> {
    let limit = PageLimit::default();
    let mut asked = ChatHistory { conversation, cursor: None, forward: true, thread: None, limit };
    let mut messages = Vec::new();
    loop {
        let page = view.perform(&Caller::Account(user(0).0), &asked)?;
        messages.extend(page.items);
        asked.cursor = page.next;
        if asked.cursor.is_none() {
            let is_whole = messages.iter().zip(1..).all(|(it, seq)| it.seq == Seq(seq));
            return holds(is_whole, || "the history has a gap".to_owned()).map(|()| messages);
        }
    }
}
