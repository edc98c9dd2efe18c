//! Inbox entity: one user's conversations with their activity index, invitations and requests, and the changes that devices
//! follow.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::Query;
use entity::builtin::prelude::*;
use entity::limits::SCAN_ROWS_MAX;

use crate::chat::conversation::Conversation;
use crate::chat::members::{EndInvitationFrom, EndPending};
use crate::chat::types::{
    CHANGES_MAX, ChatInboxId, ChatRole, ConversationId, ConversationSummary, DeliverChange,
    InboxFullError, LARGE_CONVERSATIONS_MAX, NoteFollowedSender, NoteRole, NoteSender, NoteWritten,
    POLLED_MAX, UNINDEXED_MAX, WAITING_MAX,
};

/// A user as a member of conversations.
#[data(json)]
#[derive(Default)]
pub struct ChatInbox {
    /// Rows of [`ConversationRoles`]. Once it is above [`UNINDEXED_MAX`] it stays there, and the list keeps its index.
    pub(super) listed: u32,
}

/// A user's conversations.
#[data]
pub struct ConversationIds {
    /// In the order of their ids: at most 1,000 in a page, and `SEARCHED_MAX` plus [`POLLED_MAX`] for a search.
    pub conversations: Vec<ConversationId>,
}

type Cx<'a> = Context<'a, ChatInbox>;

tables! {
    /// Conversations that the user is in, or is invited to.
    1: pub ConversationRoles "listed": ConversationId => ChatRole;
    /// Conversations in which the user has ever had a role. They are notified when the account is deleted.
    2: pub KnownConversations "known": ConversationId => ();
    /// The user's messages, in the order in which they were written.
    3: pub WrittenMessages "written": Id => NoteWritten;
    /// One row while the account is suspended.
    7: pub Suspended "suspended": () => ();
    /// The conversations of an indexed list that have no position.
    8: pub Polled "polled": ConversationId => ();
    /// The other conversations of an indexed list.
    9: pub Positions "positions": ConversationId => ListPosition;
    /// [`Positions`] by [`sort_key`], behind 1 for a request and 0 for any other.
    10: pub ByActivity "by_activity": (u8, (Id, ConversationId)) => ();
    /// The sum of [`Positions`]. There is no row for zero.
    11: pub Totals "totals": () => UnreadTotals;
    /// Invitations and requests among the listed conversations. Older invitations have no row.
    5: pub Waiting "waiting": ConversationId => WaitingEntry;
    /// Blocks by and of the user, as blocker and blocked. They stop invitations that were under way when the block came.
    6: pub Blocks "blocks": (UserId, UserId) => ();
}

streams! {
    /// Changes of the user's conversations.
    4: pub Deliveries "deliveries": [DeliverChange; CHANGES_MAX];
}

#[actor(
    "chat.inbox", key = ChatInboxId, tables(ConversationRoles, KnownConversations, WrittenMessages, Waiting, Blocks, Suspended,
    Polled, Positions, ByActivity, Totals), streams(Deliveries), handlers(accounts, searchable)
)]
impl ChatInbox {
    #[command(1)]
    fn deliver_change(&mut self, delivery: DeliverChange, cx: &mut Context) {
        cx.append_enriched::<Deliveries>(&delivery.stored(), &delivery);
        self.reindex(delivery.conversation, cx);
    }

    #[command(2)]
    fn note_role(&mut self, note: NoteRole, cx: &mut Context) -> Result<(), InboxFullError> {
        let NoteRole { conversation, role } = note;
        let before = cx.get::<ConversationRoles>(&conversation);
        if let Some(role) = role.filter(|it| *it >= ChatRole::Invited) {
            if let Some(displaced) = self.room_for(conversation, cx)? {
                self.dismiss(displaced, cx);
            }
            self.list(conversation, role, cx);
        } else {
            self.unlist(conversation, cx);
        }
        if before == Some(ChatRole::Invited) {
            cx.remove::<Waiting>(&conversation);
        }
        cx.put::<KnownConversations>(&conversation, &());
        Ok(())
    }

    #[command(3)]
    fn note_written(&mut self, written: NoteWritten, cx: &mut Context) {
        let id = cx.id();
        cx.put::<WrittenMessages>(&id, &written);
    }

    /// Returns which conversations a user is in, or is invited to: the first [`UNINDEXED_MAX`], which in release 4 are all.
    #[query(1)]
    fn listed_conversations(&self, cx: &Context) -> ConversationIds {
        self.page_listed(cx, None)
    }

    /// Returns which conversations a user is in, or is invited to: the next 1,000 by their ids.
    #[query(8)]
    fn page_listed(
        &self,
        cx: &Context,
        /// The last conversation of the previous page.
        after: Option<ConversationId>,
    ) -> ConversationIds {
        let from = after.map_or(ConversationId(Id::MIN), ConversationId::next);
        let rows = cx.scan::<ConversationRoles>(&from, SCAN_ROWS_MAX);
        ConversationIds { conversations: rows.into_iter().map(|it| it.0).collect() }
    }

    /// Checks whether a conversation is in the user's list, or has room there.
    #[query(2)]
    fn check_room(&self, cx: &Context, conversation: ConversationId) -> Result<(), InboxFullError> {
        let is_new = || cx.get::<ConversationRoles>(&conversation).is_none();
        if self.is_indexed() && is_new() && self.polled(cx).len() >= LARGE_CONVERSATIONS_MAX {
            return Err(InboxFullError::Full);
        }
        self.room_for(conversation, cx).map(drop)
    }

    /// Checks whether the inbox knows its user as a member.
    #[query(3)]
    fn is_member(&self, cx: &Context, conversation: ConversationId) -> bool {
        cx.get::<ConversationRoles>(&conversation) >= Some(ChatRole::Member)
    }

    /// Returns which messages a user has written, the latest first.
    #[query(4)]
    fn page_written(
        &self,
        cx: &Context,
        cursor: Option<Id>,
        limit: PageLimit,
    ) -> Page<NoteWritten, Id> {
        let items_max = limit.items();
        let rows = cx.scan_back::<WrittenMessages>(&cursor.unwrap_or(Id::MAX), items_max + 1);
        Page::of_rows(rows, items_max).map(|it| it.1)
    }

    /// Reads the changes that were delivered to a user's devices.
    #[query(5)]
    fn read_deliveries(
        &self,
        cx: &Context,
        /// The first item wanted.
        from: Offset,
    ) -> DeliveredChanges {
        let items = cx.read::<Deliveries>(from, SCAN_ROWS_MAX);
        DeliveredChanges { changes: items.into_iter().map(|it| it.1).collect() }
    }

    /// Tells an inbox the position of a small conversation that its user reads.
    #[command(9)]
    #[data(json, release = 5)]
    fn note_position(
        &mut self,
        cx: &mut Context,
        /// Of which conversation.
        conversation: ConversationId,
        /// Its position.
        position: ListPosition,
    ) {
        // A conversation that is not polled has left the list, or an earlier answer has delivered the same position.
        if cx.get::<Polled>(&conversation).is_some() {
            cx.remove::<Polled>(&conversation);
            cx.put::<Positions>(&conversation, &position);
            cx.put::<ByActivity>(&position.key(conversation), &());
            change_totals(position.totals, u64::saturating_add, cx);
        }
    }

    /// Returns which conversations may be on a page of the user's list.
    #[query(7)]
    fn page_inbox(
        &self,
        cx: &Context,
        /// Only message requests, or only the others.
        is_request: Option<bool>,
        /// The sort key behind which the page begins.
        cursor: Option<Id>,
        limit: PageLimit,
    ) -> InboxPage {
        let polled = self.polled(cx);
        if !self.is_indexed() {
            return InboxPage { polled, ..InboxPage::default() };
        }
        let (before, wanted) = (cursor.unwrap_or(Id::MAX), limit.items() + 1);
        let parts = [false, true].into_iter().filter(|it| is_request != Some(!it));
        let mut indexed: Vec<_> =
            parts.flat_map(|is_request| latest(is_request, before, wanted, cx)).collect();
        indexed.sort_unstable_by(|one, other| other.cmp(one));
        indexed.truncate(wanted);
        InboxPage { polled, indexed, totals: cx.get::<Totals>(&()).unwrap_or_default() }
    }

    #[command(5)]
    fn note_sender(&mut self, note: NoteSender, cx: &mut Context) {
        let (NoteSender { conversation, sender }, user) = (note, cx.key().0);
        if cx.get::<ConversationRoles>(&conversation) != Some(ChatRole::Invited) {
            return;
        }
        if [(user, sender), (sender, user)].iter().any(|it| cx.get::<Blocks>(it).is_some()) {
            self.dismiss(conversation, cx);
        } else {
            let entry = WaitingEntry { sender, is_followed: false, since: cx.now() };
            self.store_waiting(conversation, entry, cx);
        }
    }

    #[command(6)]
    fn note_followed_sender(&mut self, note: NoteFollowedSender, cx: &mut Context) {
        if let Some(entry) = cx.get::<Waiting>(&note.conversation) {
            self.store_waiting(note.conversation, WaitingEntry { is_followed: true, ..entry }, cx);
        }
    }

    /// Records that a block begins or ends, in the inboxes of both users. It ends pending invitations and requests from
    /// the other user.
    #[command(7)]
    #[derive(Copy)]
    #[expect(clippy::similar_names, reason = "they are the fields of the command")]
    fn note_chat_block(
        &mut self,
        cx: &mut Context,
        blocker: UserId,
        blocked: UserId,
        /// Whether the block begins.
        is_active: bool,
    ) {
        let (user, pair) = (cx.key().0, (blocker, blocked));
        let other = if blocker == user { blocked } else { blocker };
        // Runs when a block ends too: older blocks have no row.
        cx.send_many(self.without_sender(cx), &EndInvitationFrom { user, inviter: other });
        if !is_active {
            cx.remove::<Blocks>(&pair);
            return;
        }

        cx.put::<Blocks>(&pair, &());
        for (conversation, _) in entries(|it| it.sender == other, cx) {
            self.dismiss(conversation, cx);
        }
        let request = ConversationId::direct(user, other);
        if cx.get::<Waiting>(&request).is_some() {
            self.dismiss(request, cx);
        }
    }
}

impl ChatInbox {
    /// Checks that a conversation fits into a list of release 4, and returns the invitation or request that has to be
    /// dropped for it.
    fn room_for(
        &self,
        conversation: ConversationId,
        cx: &Cx<'_>,
    ) -> Result<Option<ConversationId>, InboxFullError> {
        let has_room = cx.release().is_finalized() || (self.listed as usize) < UNINDEXED_MAX;
        if has_room || cx.get::<ConversationRoles>(&conversation).is_some() {
            return Ok(None);
        }
        displaceable(cx).map(Some).ok_or(InboxFullError::Full)
    }
}

/// The next conversations that a user is in or is invited to, by their ids: more than a page, unless they are the last.
pub async fn listed_conversations(
    user: UserId,
    after: Option<ConversationId>,
    cx: &RequestContext,
) -> Result<Vec<ConversationId>, Problem> {
    let all = |conversations| ConversationIds { conversations };
    let mut found = ask_inbox(user, &PageListed { after }, all, cx).await?.conversations;
    found.retain(|it| Some(*it) > after);
    Ok(found)
}

/// Reads a part of a user's list. A leader of release 4 returns only the whole list, which `convert` turns into the reply.
pub(super) async fn ask_inbox<Q: Query<Kind = ChatInbox, Error = Never>>(
    user: UserId,
    query: &Q,
    convert: fn(Vec<ConversationId>) -> Q::Reply,
    cx: &RequestContext,
) -> Result<Q::Reply, Problem> {
    let inbox = ChatInboxId(user);
    match cx.if_supported(cx.ask(&inbox, query)).await? {
        Some(reply) => Ok(reply),
        None => Ok(convert(cx.ask(&inbox, &ListedConversations {}).await?.conversations)),
    }
}

// Activity index of an inbox: pages a long list of conversations without asking each of them.
//
// A short list has no index, so its messages cost no further write, and each page polls all its conversations. In a
// long list a conversation is either *polled* or has a *position*. Every change that reaches the inbox makes it polled,
// and requests a new position. Its changes and its answer arrive in order, so no position is outdated for longer than a
// message takes. Large conversations send an inbox no messages, and stay polled, as do invitations.

/// Where a conversation is in a user's list, and what it adds to the totals.
#[data(json)]
#[derive(Copy)]
pub struct ListPosition {
    /// [`ConversationSummary::active_at`]
    pub active_at: Time,
    /// Whether it is a message request.
    pub is_request: bool,
    /// The conversation's contribution to the unread totals.
    pub totals: UnreadTotals,
}

/// Unread messages of several conversations.
#[data(json)]
#[derive(Copy, Default)]
pub struct UnreadTotals {
    /// Messages in conversations that are neither muted nor requests.
    pub unread: u64,
    /// Mentions in conversations that are not requests.
    pub mentions: u64,
}

/// The conversations that may be on a page.
#[data]
#[derive(Default)]
pub struct InboxPage {
    /// The conversations whose positions have to be queried, at most [`POLLED_MAX`].
    pub polled: Vec<ConversationId>,
    /// The next indexed conversations with their sort keys, the highest first: one more than wanted, so at most 101.
    pub indexed: Vec<(Id, ConversationId)>,
    /// The totals of the indexed conversations.
    pub totals: UnreadTotals,
}

#[handlers(inbox)]
impl Conversation {
    /// Requests that a conversation send its position to a user's inbox.
    #[command(60)]
    #[data(release = 5)]
    fn report_position(&mut self, cx: &mut Context, user: UserId) {
        if !self.is_large && self.reader(user, cx).is_some() {
            let position = self.summary(user, cx).position();
            cx.send(&ChatInboxId(user), &NotePosition { conversation: cx.key(), position });
        }
    }
}

impl ChatInbox {
    pub(super) fn is_indexed(&self) -> bool {
        self.listed as usize > UNINDEXED_MAX
    }

    /// The conversations that have no position.
    pub(super) fn polled(&self, cx: &Cx<'_>) -> Vec<ConversationId> {
        if self.is_indexed() {
            first_keys::<Polled>(cx)
        } else {
            first_keys::<ConversationRoles>(cx)
        }
    }

    /// The conversations with the latest activity, requests last, besides those that are polled.
    pub(super) fn most_active(&self, count_max: usize, cx: &Cx<'_>) -> Vec<ConversationId> {
        let mut found = Vec::new();
        if self.is_indexed() {
            found = latest(false, Id::MAX, count_max, cx);
            found.extend(latest(true, Id::MAX, count_max - found.len(), cx));
        }
        found.into_iter().map(|it| it.1).collect()
    }

    /// Puts a conversation into the list, or changes the user's role there.
    pub(super) fn list(&mut self, conversation: ConversationId, role: ChatRole, cx: &mut Cx<'_>) {
        if !self.is_indexed() && cx.get::<ConversationRoles>(&conversation).is_none() {
            self.listed += 1;
            if self.is_indexed() {
                poll(first_keys::<ConversationRoles>(cx), cx);
            }
        }
        cx.put::<ConversationRoles>(&conversation, &role);
        if self.is_indexed() {
            remove_position(conversation, cx);
            poll(vec![conversation], cx);
        }
    }

    fn unlist(&mut self, conversation: ConversationId, cx: &mut Cx<'_>) {
        if cx.get::<ConversationRoles>(&conversation).is_none() {
            return;
        }
        cx.remove::<ConversationRoles>(&conversation);
        if !self.is_indexed() {
            self.listed -= 1;
        } else if !remove_position(conversation, cx) {
            cx.remove::<Polled>(&conversation);
        }
    }

    /// Invalidates the position of a conversation that has changed.
    fn reindex(&self, conversation: ConversationId, cx: &mut Cx<'_>) {
        if self.is_indexed() && remove_position(conversation, cx) {
            poll(vec![conversation], cx);
        }
    }
}

impl ConversationSummary {
    pub(super) fn position(&self) -> ListPosition {
        let is_request = self.is_request();
        let counts = self.counts.filter(|_| !is_request);
        let totals = UnreadTotals {
            unread: counts.filter(|_| !self.is_muted).map_or(0, |it| it.unread),
            mentions: counts.map_or(0, |it| it.mentions),
        };
        ListPosition { active_at: self.active_at, is_request, totals }
    }
}

impl ListPosition {
    fn key(&self, conversation: ConversationId) -> <ByActivity as Table>::Key {
        (u8::from(self.is_request), (sort_key(conversation, self.active_at), conversation))
    }
}

/// Orders conversations by time, and those of the same time by the end of their ids.
pub(super) fn sort_key(conversation: ConversationId, active_at: Time) -> Id {
    Id(u128::from(active_at.micros()) << 64 | conversation.0.0 & u128::from(u64::MAX))
}

fn poll(conversations: Vec<ConversationId>, cx: &mut Cx<'_>) {
    for conversation in &conversations {
        cx.put::<Polled>(conversation, &());
    }
    cx.send_many(conversations, &ReportPosition { user: cx.key().0 });
}

/// Returns whether the conversation had one.
fn remove_position(conversation: ConversationId, cx: &mut Cx<'_>) -> bool {
    let Some(position) = cx.get::<Positions>(&conversation) else { return false };
    cx.remove::<Positions>(&conversation);
    cx.remove::<ByActivity>(&position.key(conversation));
    change_totals(position.totals, u64::saturating_sub, cx);
    true
}

fn change_totals(by: UnreadTotals, change: fn(u64, u64) -> u64, cx: &mut Cx<'_>) {
    if by == UnreadTotals::default() {
        return;
    }
    let UnreadTotals { unread, mentions } = cx.get::<Totals>(&()).unwrap_or_default();
    let totals =
        UnreadTotals { unread: change(unread, by.unread), mentions: change(mentions, by.mentions) };
    if totals == UnreadTotals::default() {
        cx.remove::<Totals>(&());
    } else {
        cx.put::<Totals>(&(), &totals);
    }
}

/// Requests, or the other conversations, with sort keys below `before`. The highest is first.
fn latest(
    is_request: bool,
    before: Id,
    count_max: usize,
    cx: &Cx<'_>,
) -> Vec<(Id, ConversationId)> {
    let (part, mut found) = (u8::from(is_request), Vec::new());
    while found.len() < count_max {
        let before = found.last().copied().unwrap_or((before, ConversationId(Id::MIN)));
        let (wanted, had) = (SCAN_ROWS_MAX.min(count_max - found.len()), found.len());
        let keys = cx.scan_back::<ByActivity>(&(part, before), wanted).into_iter().map(|it| it.0);
        found.extend(keys.filter(|it| it.0 == part).map(|it| it.1));
        if found.len() < had + wanted {
            break;
        }
    }
    found
}

/// At most [`POLLED_MAX`].
fn first_keys<T: Table<Key = ConversationId>>(cx: &Cx<'_>) -> Vec<ConversationId> {
    let mut found: Vec<ConversationId> = Vec::new();
    while found.len() < POLLED_MAX {
        let from = found.last().map_or(ConversationId(Id::MIN), |it| it.next());
        let rows = cx.scan::<T>(&from, SCAN_ROWS_MAX);
        found.extend(rows.iter().map(|it| it.0));
        if rows.len() < SCAN_ROWS_MAX {
            break;
        }
    }
    found
}

// Invitations and message requests that wait in an inbox.
//
// Invitations of strangers and those of followed users have a limit each, and above it the sender who has the most loses
// the oldest. Requests have none, because their messages were accepted: each sender has at most one.

/// An invitation or a request.
#[data]
#[derive(Copy)]
pub struct WaitingEntry {
    sender: UserId,
    is_followed: bool,
    since: Time,
}

impl ChatInbox {
    /// Ends an invitation or a request, and frees its place at once.
    fn dismiss(&mut self, conversation: ConversationId, cx: &mut Cx<'_>) {
        self.unlist(conversation, cx);
        cx.remove::<Waiting>(&conversation);
        cx.send(&conversation, &EndPending { user: cx.key().0 });
    }

    fn store_waiting(
        &mut self,
        conversation: ConversationId,
        entry: WaitingEntry,
        cx: &mut Cx<'_>,
    ) {
        cx.put::<Waiting>(&conversation, &entry);
        if conversation.is_direct() {
            return;
        }
        let mut alike = entries(|it| it.is_followed == entry.is_followed, cx);
        alike.retain(|it| !it.0.is_direct());
        if alike.len() > WAITING_MAX
            && let Some(displaced) = eviction_candidate(&alike)
        {
            self.dismiss(displaced, cx);
        }
    }

    /// The older invitations, whose sender is not stored.
    fn without_sender(&self, cx: &Cx<'_>) -> Vec<ConversationId> {
        let invited: Vec<_> = if self.is_indexed() {
            let is_invited = |it: &_| cx.get::<ConversationRoles>(it) == Some(ChatRole::Invited);
            self.polled(cx).into_iter().filter(is_invited).collect()
        } else {
            invited(cx).collect()
        };
        invited.into_iter().filter(|it| cx.get::<Waiting>(it).is_none()).collect()
    }
}

impl NoteChatBlock {
    /// The command for both sides.
    pub(super) fn for_both(self) -> Vec<(ChatInboxId, Self)> {
        vec![(ChatInboxId(self.blocker), self), (ChatInboxId(self.blocked), self)]
    }
}

/// The invitation or request that is evicted from a full list of release 4: that of a stranger, or else any.
fn displaceable(cx: &Cx<'_>) -> Option<ConversationId> {
    eviction_candidate(&entries(|it| !it.is_followed, cx)).or_else(|| invited(cx).next())
}

/// The invitations and requests of a list that has no index.
fn invited(cx: &Cx<'_>) -> impl Iterator<Item = ConversationId> + use<> {
    let listed = cx.scan_all::<ConversationRoles>(UNINDEXED_MAX).into_iter();
    listed.filter(|it| it.1 == ChatRole::Invited).map(|it| it.0)
}

/// All invitations, which sort first, and as many requests as a list of release 4 has.
fn entries(
    is_wanted: impl Fn(&WaitingEntry) -> bool,
    cx: &Cx<'_>,
) -> Vec<(ConversationId, WaitingEntry)> {
    let mut all = cx.scan_all::<Waiting>(UNINDEXED_MAX);
    all.retain(|it| is_wanted(&it.1));
    all
}

/// The oldest entry of the senders who have the most.
fn eviction_candidate(entries: &[(ConversationId, WaitingEntry)]) -> Option<ConversationId> {
    let mut counts = BTreeMap::<UserId, usize>::new();
    for (_, it) in entries {
        *counts.entry(it.sender).or_default() += 1;
    }
    entries.iter().max_by_key(|(_, it)| (counts[&it.sender], Reverse(it.since))).map(|it| it.0)
}

#[data(version = 2)]
pub struct DeliveredChanges {
    /// The oldest first, at most [`CHANGES_MAX`].
    pub changes: Vec<DeliverChange>,
}
