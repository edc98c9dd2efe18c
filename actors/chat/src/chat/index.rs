//! Activity index of an inbox: pages a long list of conversations without asking each of them.
//!
//! A short list has no index, so its messages cost no further write, and each page polls all its conversations. In a long
//! list a conversation is either *polled* or has a *position*. Every change that reaches the inbox makes it polled, and
//! asks it for a new position. Its changes and its answer arrive in order, so no position is outdated for longer than a
//! message takes. Large conversations send an inbox no messages, and stay polled, as do invitations.

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::limits::SCAN_ROWS_MAX;
use entity::{Answer, Handle, Id, Never, Table, Time, data};

use crate::chat::api::{ChatInboxId, ChatRole, ConversationId, POLLED_MAX, Summary, UNINDEXED_MAX};
use crate::chat::conversation::{self, Conversation};
use crate::chat::inbox::{ChatInbox, Cx, Listed};

/// Asks a conversation to send its position to the inbox of a user.
#[data(release = 5)]
pub struct ReportPosition {
    /// Whose inbox.
    pub user: UserId,
}

/// Tells an inbox the position of a small conversation that its user reads.
#[data(release = 5)]
pub struct NotePosition {
    /// Of which conversation.
    pub conversation: ConversationId,
    /// Its position.
    pub position: ListPosition,
}

/// Where a conversation is in a user's list, and what it adds to the totals.
#[data]
#[derive(Copy)]
pub struct ListPosition {
    /// [`Summary::active_at`]
    pub active_at: Time,
    /// Whether it is a message request.
    pub is_request: bool,
    /// What it adds.
    pub totals: UnreadTotals,
}

/// Unread messages of several conversations.
#[data]
#[derive(Copy, Default)]
pub struct UnreadTotals {
    /// Messages in conversations that are neither muted nor requests.
    pub unread: u64,
    /// Mentions in conversations that are not requests.
    pub mentions: u64,
}

/// Asks which conversations may be on a page of the user's list.
#[data]
pub struct PageInbox {
    /// Only message requests, or only the others.
    pub is_request: Option<bool>,
    /// The sort key behind which the page begins.
    pub cursor: Option<Id>,
    /// Most conversations wanted.
    pub limit: PageLimit,
}

/// The conversations that may be on a page.
#[data]
#[derive(Default)]
pub struct InboxPage {
    /// Those that have to be asked for their positions, at most [`POLLED_MAX`].
    pub polled: Vec<ConversationId>,
    /// The next of the others with their sort keys, the highest first: one more than wanted.
    pub indexed: Vec<(Id, ConversationId)>,
    /// Of all that are not polled.
    pub totals: UnreadTotals,
}

/// The conversations of an indexed list that have no position.
pub(super) enum Polled {}

impl Table for Polled {
    const NAME: &'static str = "polled";
    const TAG: u8 = 8;
    type Key = ConversationId;
    type Row = ();
}

/// The other conversations of an indexed list.
pub(super) enum Positions {}

impl Table for Positions {
    const NAME: &'static str = "positions";
    const TAG: u8 = 9;
    type Key = ConversationId;
    type Row = ListPosition;
}

/// [`Positions`] by [`sort_key`], behind 1 for a request and 0 for any other.
pub(super) enum ByActivity {}

impl Table for ByActivity {
    const NAME: &'static str = "by_activity";
    const TAG: u8 = 10;
    type Key = (u8, (Id, ConversationId));
    type Row = ();
}

/// The sum of [`Positions`]. There is no row for zero.
pub(super) enum Totals {}

impl Table for Totals {
    const NAME: &'static str = "totals";
    const TAG: u8 = 11;
    type Key = ();
    type Row = UnreadTotals;
}

impl Handle<ReportPosition> for Conversation {
    fn handle(
        &mut self,
        ReportPosition { user }: ReportPosition,
        cx: &mut conversation::Cx<'_>,
    ) -> Result<(), Never> {
        if !self.is_large && self.reader(user, cx).is_some() {
            let position = self.summary(user, cx).position();
            cx.send(&ChatInboxId(user), &NotePosition { conversation: cx.key(), position });
        }
        Ok(())
    }
}

impl Handle<NotePosition> for ChatInbox {
    fn handle(&mut self, note: NotePosition, cx: &mut Cx<'_>) -> Result<(), Never> {
        let NotePosition { conversation, position } = note;
        // Otherwise it has left the list, or an earlier answer with the same position has arrived.
        if cx.get::<Polled>(&conversation).is_some() {
            cx.remove::<Polled>(&conversation);
            cx.put::<Positions>(&conversation, &position);
            cx.put::<ByActivity>(&position.key(conversation), &());
            change_totals(position.totals, u64::saturating_add, cx);
        }
        Ok(())
    }
}

impl Answer<PageInbox> for ChatInbox {
    fn answer(&self, asked: PageInbox, cx: &Cx<'_>) -> Result<InboxPage, Never> {
        let polled = self.polled(cx);
        if !self.is_indexed() {
            return Ok(InboxPage { polled, ..InboxPage::default() });
        }
        let (before, wanted) = (asked.cursor.unwrap_or(Id::MAX), asked.limit.items() + 1);
        let parts = [false, true].into_iter().filter(|it| asked.is_request != Some(!it));
        let mut indexed: Vec<_> =
            parts.flat_map(|is_request| latest(is_request, before, wanted, cx)).collect();
        indexed.sort_unstable_by(|one, other| other.cmp(one));
        indexed.truncate(wanted);
        Ok(InboxPage { polled, indexed, totals: cx.get::<Totals>(&()).unwrap_or_default() })
    }
}

impl ChatInbox {
    pub(super) fn is_indexed(&self) -> bool {
        self.listed as usize > UNINDEXED_MAX
    }

    /// The conversations that have no position.
    pub(super) fn polled(&self, cx: &Cx<'_>) -> Vec<ConversationId> {
        if self.is_indexed() { first_keys::<Polled>(cx) } else { first_keys::<Listed>(cx) }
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
        if !self.is_indexed() && cx.get::<Listed>(&conversation).is_none() {
            self.listed += 1;
            if self.is_indexed() {
                poll(first_keys::<Listed>(cx), cx);
            }
        }
        cx.put::<Listed>(&conversation, &role);
        if self.is_indexed() {
            remove_position(conversation, cx);
            poll(vec![conversation], cx);
        }
    }

    pub(super) fn unlist(&mut self, conversation: ConversationId, cx: &mut Cx<'_>) {
        if cx.get::<Listed>(&conversation).is_none() {
            return;
        }
        cx.remove::<Listed>(&conversation);
        if !self.is_indexed() {
            self.listed -= 1;
        } else if !remove_position(conversation, cx) {
            cx.remove::<Polled>(&conversation);
        }
    }

    /// Follows a change of a conversation.
    pub(super) fn reindex(&self, conversation: ConversationId, cx: &mut Cx<'_>) {
        if self.is_indexed() && remove_position(conversation, cx) {
            poll(vec![conversation], cx);
        }
    }
}

impl Summary {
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

/// Yields whether the conversation had one.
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
