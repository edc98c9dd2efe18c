//! Access oracle of the workload: computes from the calls what each user may see, and checks every route and channel
//! against that.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::builtin::prelude::*;
use social::blocks::api::{BlockerId, FindHidden};
use workload::{OperationFate, SettledWorld, holds};

use crate::chat::channel::{ActivityChannel, ActivityEvent, ConversationChannel, InboxChannel};
use crate::chat::inbox::ReadDeliveries;
use crate::chat::messages::PinnedMessages;
use crate::chat::read::{
    ChatHistory, ConversationMembers, MessageState, MessageView, ReadConversation, read_message,
};
use crate::chat::types::{
    ChatActivity, ChatChange, ChatInboxId, ConversationId, DeliverChange, ReactionChange, Roster,
    Seq,
};

/// A variable of the model, which calls write.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum ChatModelVariable {
    /// 1 while the user is a member.
    Member(UserId),
    /// 1 once the message is deleted.
    Deleted(Seq),
    /// 1 while the message is taken down.
    TakenDown(Seq),
    /// The text of the latest edit, which is a number.
    Edit(Seq),
    /// 1 while the user blocks the other one of a direct conversation, whether or not that exists.
    Blocks(UserId),
    /// 1 while the user mutes the other one.
    Mutes(UserId),
}

/// A call that sets a fact. Times count the calls that have begun.
#[derive(Debug)]
struct FactWrite {
    value: u32,
    begun_at: u32,
    acknowledged_at: Option<u32>,
}

/// The writes of each fact that were not refused. Every fact begins as 0.
#[derive(Debug, Default)]
pub(super) struct ChatOracle(BTreeMap<(ConversationId, ChatModelVariable), Vec<FactWrite>>);

impl ChatOracle {
    pub(super) fn begin(&mut self, key: (ConversationId, ChatModelVariable), value: u32, now: u32) {
        self.0.entry(key).or_default().push(FactWrite {
            value,
            begun_at: now,
            acknowledged_at: None,
        });
    }

    /// Notes the outcome of the write that began at a time. One with an unknown outcome may take effect at any time.
    pub(super) fn end(&mut self, begun_at: u32, fate: OperationFate, now: u32) {
        for writes in self.0.values_mut() {
            writes.retain(|it| it.begun_at != begun_at || fate != OperationFate::Refused);
            for write in writes.iter_mut().filter(|it| it.begun_at == begun_at) {
                write.acknowledged_at = (fate == OperationFate::Done).then_some(now);
            }
        }
    }

    /// The values that a fact can have in the end: those that no acknowledged later write has replaced.
    fn values(&self, conversation: ConversationId, fact: ChatModelVariable) -> Vec<u32> {
        let writes = self.0.get(&(conversation, fact)).into_iter().flatten();
        let acknowledged = writes.clone().filter(|it| it.acknowledged_at.is_some());
        let latest = acknowledged.map(|it| it.begun_at).max();
        let standing = writes.filter(|it| it.acknowledged_at.is_none_or(|at| Some(at) >= latest));
        standing.map(|it| it.value).chain(latest.is_none().then_some(0)).collect()
    }

    /// Checks the history that the owner reads against edits, deletions and take-downs.
    pub(super) fn check_messages(
        &self,
        conversation: ConversationId,
        messages: &[MessageView],
    ) -> Result<(), String> {
        messages.iter().try_for_each(|it| {
            let gone = [ChatModelVariable::Deleted(it.seq), ChatModelVariable::TakenDown(it.seq)]
                .map(|it| self.values(conversation, it));
            let is_right = if it.state == MessageState::Visible {
                let is_text = |edit: &u32| {
                    *edit == 0 && it.edited_at.is_none() || edit.to_string() == it.body
                };
                gone.iter().all(|it| it.contains(&0))
                    && self
                        .values(conversation, ChatModelVariable::Edit(it.seq))
                        .iter()
                        .any(is_text)
            } else {
                gone.iter().any(|it| it.contains(&1)) && it.body.is_empty()
            };
            holds(is_right, || format!("no order of the calls leads to {it:?}"))
        })
    }

    /// The users who are hidden from a reader. Where the calls allow both, the blocks service says which it is.
    pub(super) fn hidden_from(
        &self,
        reader: UserId,
        users: &[UserId],
        view: &mut SettledWorld<'_>,
    ) -> Result<BTreeSet<UserId>, String> {
        let found = view.ask(&BlockerId(reader), &FindHidden { users: users.to_vec() })?.users;
        let hidden: BTreeSet<UserId> = found.iter().map(|it| it.user).collect();
        for user in users {
            let bars = [
                ChatModelVariable::Blocks(reader),
                ChatModelVariable::Blocks(*user),
                ChatModelVariable::Mutes(reader),
            ]
            .map(|it| self.values(ConversationId::direct(reader, *user), it));
            let is_hidden = hidden.contains(user);
            let is_possible = if is_hidden {
                bars.iter().any(|it| it.contains(&1))
            } else {
                bars.iter().all(|it| it.contains(&0))
            };
            holds(is_possible, || {
                format!(
                    "no order of the calls leads to {user} being hidden from {reader}: {is_hidden}"
                )
            })?;
        }
        Ok(hidden)
    }

    /// Checks that every route and channel gives a member the current messages, and other users nothing.
    pub(super) fn check_reader(
        &self,
        reader: &ConversationReader<'_>,
        view: &mut SettledWorld<'_>,
    ) -> Result<(), String> {
        let ConversationReader { conversation, user, is_member, .. } = *reader;
        let is_possible = self
            .values(conversation, ChatModelVariable::Member(user))
            .contains(&u32::from(is_member));
        holds(is_possible, || {
            format!("no order of the calls leads to {user} being a member: {is_member}")
        })?;
        reader.check_routes(view)?;
        reader.check_channels(view)?;
        if is_member { reader.check_shared_channels(view) } else { Ok(()) }
    }
}

/// A user who tries to read a conversation.
pub(super) struct ConversationReader<'a> {
    pub(super) conversation: ConversationId,
    pub(super) user: UserId,
    pub(super) is_member: bool,
    /// All users of the workload.
    pub(super) users: &'a [UserId],
    /// The users whom a block or a mute hides from this one.
    pub(super) hidden: BTreeSet<UserId>,
    /// All its messages.
    pub(super) messages: &'a [MessageView],
}

impl ConversationReader<'_> {
    fn check_routes(&self, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let (conversation, limit) = (self.conversation, PageLimit::MAX);
        let history =
            ChatHistory { conversation, cursor: None, forward: false, thread: None, limit };
        let history = self.attempt(view, async |cx| history.run(&cx).await)?.map(|it| it.items);
        let pins = self
            .attempt(view, async |cx| PinnedMessages { conversation }.run(&cx).await)?
            .map(|it| it.items);
        for (way, messages) in [("history", history), ("pins", pins)] {
            self.check_admitted(way, messages.is_some())?;
            for it in messages.into_iter().flatten() {
                self.check_text(way, it.seq, Some(&it.body))?;
            }
        }

        let roster =
            ConversationMembers { conversation, roster: Roster::Members, cursor: None, limit };
        let roster = self.attempt(view, async |cx| roster.run(&cx).await)?;
        self.check_admitted("members", roster.is_some())?;
        for it in roster.into_iter().flat_map(|it| it.items) {
            holds(it.read.is_none() || !self.hidden.contains(&it.profile.user), || {
                format!("{} gets the read position of the hidden {it:?}", self.user)
            })?;
        }
        let summary =
            self.attempt(view, async |cx| ReadConversation { conversation }.run(&cx).await)?;
        self.check_admitted("counts", summary.as_ref().is_some_and(|it| it.counts.is_some()))?;
        let Some(last) = self.messages.last() else { return Ok(()) };
        let preview = summary.and_then(|it| it.latest).map(|it| it.body);
        self.check_admitted("preview", preview.is_some())?;
        if preview.is_some() {
            self.check_text("preview", last.seq, preview.as_deref())?;
        }
        let single =
            self.attempt(view, async |cx| read_message(conversation, last.seq, &cx).await)?;
        if last.author.is_none() {
            return holds(single.is_none(), || {
                format!("{} reads the deleted {single:?}", self.user)
            });
        }
        // Clients never get this result: operations read it to find the author, and refuse across a block.
        let unhidden = Self { hidden: BTreeSet::new(), ..*self };
        unhidden.check_text("single message", last.seq, single.map(|it| it.body).as_deref())
    }

    fn check_channels(&self, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let (conversation, caller) = (self.conversation, Caller::Account(self.user.0));
        self.check_admitted(
            "conversation channel",
            view.run(&caller, async |cx| {
                ConversationChannel::authorizes(&conversation, &cx).await
            })?,
        )?;
        self.check_admitted(
            "activity channel",
            view.run(&caller, async |cx| ActivityChannel::authorizes(&conversation, &cx).await)?,
        )?;

        let mut items =
            view.ask(&ChatInboxId(self.user), &ReadDeliveries { from: Offset(1) })?.changes;
        items.retain(|it| it.conversation == conversation);
        for event in view.run(&caller, async |cx| InboxChannel::show(&items, &cx).await)? {
            if let Some(seq) = event.change.seq() {
                self.check_text("inbox channel", seq, event.message.map(|it| it.body).as_deref())?;
            }
            if let ChatChange::Reacted(it) = event.change {
                holds(!self.hidden.contains(&it.user), || {
                    format!("{} gets the hidden {it:?}", self.user)
                })?;
            }
        }
        Ok(())
    }

    /// Checks what a member would get on the channels that all members follow, if each user wrote, reacted and typed now.
    fn check_shared_channels(&self, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let item = |change| DeliverChange {
            conversation: self.conversation,
            change,
            reader: None,
            counts: None,
            message: None,
        };
        for user in self.users.iter().copied() {
            let is_hidden = self.hidden.contains(&user);
            let is_of_user =
                |it: &&MessageView| it.author.as_ref().is_some_and(|it| it.user == user);
            if let Some(seq) = self.messages.iter().rfind(is_of_user).map(|it| it.seq) {
                let event =
                    self.live::<ConversationChannel>(&[item(ChatChange::Sent(seq))], view)?;
                self.check_text(
                    "conversation channel",
                    seq,
                    event.message.map(|it| it.body).as_deref(),
                )?;
            }
            if let Some(seq) = self.messages.last().map(|it| it.seq) {
                let reacted = ChatChange::Reacted(ReactionChange {
                    seq,
                    user,
                    emoji: "👍".to_owned(),
                    is_given: true,
                });
                let expected = if is_hidden { ChatChange::Changed(seq) } else { reacted.clone() };
                let shown = self.live::<ConversationChannel>(&[item(reacted)], view)?.change;
                holds(shown == expected, || {
                    format!("{} gets {shown:?}, not {expected:?}", self.user)
                })?;
            }
            let expected =
                if is_hidden { ActivityEvent::Hidden {} } else { ActivityEvent::Typing(user) };
            let shown = self.live::<ActivityChannel>(&[ChatActivity::Typing(user)], view)?;
            holds(shown == expected, || format!("{} gets {shown:?}, not {expected:?}", self.user))?;
        }
        Ok(())
    }

    /// The live message that the user gets for an item. History and recovery, which are always shown for the account,
    /// must match it.
    fn live<C: Channel<Shown: PartialEq + Debug>>(
        &self,
        item: &[<C::Stream as Stream>::Item; 1],
        view: &mut SettledWorld<'_>,
    ) -> Result<C::Shown, String> {
        let own =
            view.run(&Caller::Account(self.user.0), async |cx| C::show(item, &cx).await)?.remove(0);
        if view
            .run(&Caller::Anyone, async |cx| C::differing(item, &[self.user.0], &cx).await)?
            .is_empty()
        {
            let shared = view.run(&Caller::Anyone, async |cx| C::show(item, &cx).await)?.remove(0);
            holds(shared == own, || {
                format!("{} gets {shared:?} live, and {own:?} later", self.user)
            })?;
        }
        Ok(own)
    }

    /// Runs an operation as the user; none if it is refused.
    fn attempt<T, F: Future<Output = Result<T, Problem>> + Send>(
        &self,
        view: &mut SettledWorld<'_>,
        operation: impl FnOnce(RequestContext) -> F,
    ) -> Result<Option<T>, String> {
        Ok(view.run_or_refusal(&Caller::Account(self.user.0), operation)?.0.ok())
    }

    fn check_admitted(&self, way: &str, is_admitted: bool) -> Result<(), String> {
        let Self { user, is_member, .. } = *self;
        holds(is_admitted == is_member, || {
            format!("{way}: {user} gets it: {is_admitted}, is a member: {is_member}")
        })
    }

    /// A message is for members and for its author. That of a hidden user has no text.
    fn check_text(&self, way: &str, seq: Seq, shown: Option<&str>) -> Result<(), String> {
        let is_own = |it: &MessageView| it.author.as_ref().is_some_and(|it| it.user == self.user);
        let message = self.messages.iter().find(|it| it.seq == seq);
        let expected = message.filter(|it| self.is_member || is_own(it)).map(|it| {
            let is_hidden = it.author.as_ref().is_some_and(|it| self.hidden.contains(&it.user));
            if is_hidden { "" } else { it.body.as_str() }
        });
        holds(shown == expected, || {
            format!("{way}: {} gets {shown:?} for {seq}, not {expected:?}", self.user)
        })
    }
}
