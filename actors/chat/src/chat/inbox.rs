//! Chat inbox: one user's conversations, and the changes that the user's devices follow.

use base::accounts::api::UserId;
use base::closing::go_on;
use base::page::page;
use entity::limits::SCAN_ROWS_MAX;
use entity::registry::{Items, Rows};
use entity::{
    Answer, Context, Entity, Handle, Id, Never, Operating, Query, Stop, Stream, Table, data,
};

use crate::chat::api::{
    CHANGES_MAX, ChatInboxId, ChatInboxes, ChatRole, ConversationId, DeliverChange,
    DeliveredChanges, EraseInbox, EraseUser, InboxFullError, LARGE_CONVERSATIONS_MAX, NoteRole,
    NoteWritten, PageWritten, ReadDeliveries, UNINDEXED_MAX, WithdrawOffers, WrittenPage,
};
use crate::chat::index::{ByActivity, Polled, Positions, Totals};
use crate::chat::waiting::{Blocks, Waiting, displaceable};

/// Most rows of each table that are removed at once for a deleted account.
const ERASED_MAX: usize = 200;

/// A user as a member of conversations.
#[data]
#[derive(Default)]
pub(super) struct ChatInbox {
    /// Rows of [`Listed`]. Once it is above [`UNINDEXED_MAX`] it stays there, and the list keeps its index.
    pub(super) listed: u32,
}

/// Asks which conversations a user is in, or is invited to: the next 1,000 by their ids.
#[data]
pub struct PageListed {
    /// Begins behind this one.
    pub after: Option<ConversationId>,
}

/// Asks which conversations a user is in, or is invited to: the first [`UNINDEXED_MAX`], which in release 4 are all.
#[data]
pub struct ListedConversations {}

/// A user's conversations.
#[data]
pub struct ConversationIds {
    /// In the order of their ids.
    pub conversations: Vec<ConversationId>,
}

/// Asks whether a conversation is in the user's list, or has room there.
#[data]
pub struct CheckRoom {
    /// Which one.
    pub conversation: ConversationId,
}

/// Asks whether the inbox knows its user as a member.
#[data]
pub struct IsMember {
    /// Of which conversation.
    pub conversation: ConversationId,
}

pub(super) type Cx<'a> = Context<'a, ChatInbox>;

impl Entity for ChatInbox {
    type Kind = ChatInboxes;
    type Tables = (
        Rows<Listed>,
        Rows<Known>,
        Rows<Written>,
        Rows<Waiting>,
        Rows<Blocks>,
        Rows<Suspended>,
        Rows<Polled>,
        Rows<Positions>,
        Rows<ByActivity>,
        Rows<Totals>,
        Items<Deliveries>,
    );
}

/// Conversations that the user is in, or is invited to.
pub(super) enum Listed {}

impl Table for Listed {
    const NAME: &'static str = "listed";
    const TAG: u8 = 1;
    type Key = ConversationId;
    type Row = ChatRole;
}

/// Conversations in which the user has ever had a role: they are told when the account is deleted.
pub(super) enum Known {}

impl Table for Known {
    const NAME: &'static str = "known";
    const TAG: u8 = 2;
    type Key = ConversationId;
    type Row = ();
}

/// The user's messages, in the order in which they were written.
pub(super) enum Written {}

impl Table for Written {
    const NAME: &'static str = "written";
    const TAG: u8 = 3;
    type Key = Id;
    type Row = NoteWritten;
}

/// One row while the account is suspended.
pub(super) enum Suspended {}

impl Table for Suspended {
    const NAME: &'static str = "suspended";
    const TAG: u8 = 7;
    type Key = ();
    type Row = ();
}

/// Changes of the user's conversations.
pub enum Deliveries {}

impl Stream for Deliveries {
    const NAME: &'static str = "deliveries";
    const TAG: u8 = 4;
    const ITEMS_MAX: u64 = CHANGES_MAX;
    type Item = DeliverChange;
}

impl Handle<DeliverChange> for ChatInbox {
    fn handle(&mut self, told: DeliverChange, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.append_enriched::<Deliveries>(&told.stored(), &told);
        self.reindex(told.conversation, cx);
        Ok(())
    }
}

impl Handle<NoteRole> for ChatInbox {
    fn handle(&mut self, note: NoteRole, cx: &mut Cx<'_>) -> Result<(), InboxFullError> {
        let NoteRole { conversation, role } = note;
        let before = cx.get::<Listed>(&conversation);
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
        cx.put::<Known>(&conversation, &());
        Ok(())
    }
}

impl Handle<NoteWritten> for ChatInbox {
    fn handle(&mut self, written: NoteWritten, cx: &mut Cx<'_>) -> Result<(), Never> {
        let id = cx.id();
        cx.put::<Written>(&id, &written);
        Ok(())
    }
}

impl Handle<EraseInbox> for ChatInbox {
    fn handle(&mut self, erase: EraseInbox, cx: &mut Cx<'_>) -> Result<(), Never> {
        let (known, written) =
            (cx.scan_all::<Known>(ERASED_MAX), cx.scan_all::<Written>(ERASED_MAX));
        for (conversation, ()) in &known {
            cx.remove::<Known>(conversation);
            cx.send(conversation, &WithdrawOffers { user: cx.key().0 });
            cx.send(conversation, &EraseUser { user: cx.key().0 });
        }
        for (id, _) in &written {
            cx.remove::<Written>(id);
        }
        if cx.get::<Suspended>(&()).is_some() {
            cx.remove::<Suspended>(&());
        }
        let removed = known.len() + written.len() + cx.forget::<Deliveries>(ERASED_MAX);
        go_on(removed > 0, erase.is_last, |is_last| EraseInbox { is_last }, cx);
        Ok(())
    }
}

impl Answer<ListedConversations> for ChatInbox {
    fn answer(&self, _: ListedConversations, cx: &Cx<'_>) -> Result<ConversationIds, Never> {
        self.answer(PageListed { after: None }, cx)
    }
}

impl Answer<PageListed> for ChatInbox {
    fn answer(&self, asked: PageListed, cx: &Cx<'_>) -> Result<ConversationIds, Never> {
        let from = asked.after.map_or(ConversationId(Id::MIN), ConversationId::next);
        let rows = cx.scan::<Listed>(&from, SCAN_ROWS_MAX);
        Ok(ConversationIds { conversations: rows.into_iter().map(|it| it.0).collect() })
    }
}

impl Answer<CheckRoom> for ChatInbox {
    fn answer(&self, asked: CheckRoom, cx: &Cx<'_>) -> Result<(), InboxFullError> {
        let is_new = || cx.get::<Listed>(&asked.conversation).is_none();
        if self.is_indexed() && is_new() && self.polled(cx).len() >= LARGE_CONVERSATIONS_MAX {
            return Err(InboxFullError::Full);
        }
        self.room_for(asked.conversation, cx).map(drop)
    }
}

impl Answer<IsMember> for ChatInbox {
    fn answer(&self, asked: IsMember, cx: &Cx<'_>) -> Result<bool, Never> {
        Ok(cx.get::<Listed>(&asked.conversation) >= Some(ChatRole::Member))
    }
}

impl Answer<PageWritten> for ChatInbox {
    fn answer(&self, asked: PageWritten, cx: &Cx<'_>) -> Result<WrittenPage, Never> {
        let items_max = asked.limit.items();
        let rows = cx.scan_back::<Written>(&asked.cursor.unwrap_or(Id::MAX), items_max + 1);
        let (rows, next) = page(rows, items_max);
        Ok(WrittenPage { messages: rows.into_iter().map(|it| it.1).collect(), next })
    }
}

impl Answer<ReadDeliveries> for ChatInbox {
    fn answer(&self, asked: ReadDeliveries, cx: &Cx<'_>) -> Result<DeliveredChanges, Never> {
        let items = cx.read::<Deliveries>(asked.from, SCAN_ROWS_MAX);
        Ok(DeliveredChanges { changes: items.into_iter().map(|it| it.1).collect() })
    }
}

impl ChatInbox {
    /// Checks that a conversation fits into a list of release 4, and yields the invitation or request that has to go for it.
    fn room_for(
        &self,
        conversation: ConversationId,
        cx: &Cx<'_>,
    ) -> Result<Option<ConversationId>, InboxFullError> {
        let has_room = cx.release().is_finalized() || (self.listed as usize) < UNINDEXED_MAX;
        if has_room || cx.get::<Listed>(&conversation).is_some() {
            return Ok(None);
        }
        displaceable(cx).map(Some).ok_or(InboxFullError::Full)
    }
}

/// The next conversations that a user is in or is invited to, by their ids: more than a page, unless they are the last.
///
/// # Errors
///
/// [`Stop::Suspended`]
pub fn listed_conversations(
    user: UserId,
    after: Option<ConversationId>,
    cx: &mut Operating<'_>,
) -> Result<Vec<ConversationId>, Stop> {
    let all = |conversations| ConversationIds { conversations };
    let mut found = ask_inbox(user, &PageListed { after }, all, cx)?.conversations;
    found.retain(|it| Some(*it) > after);
    Ok(found)
}

/// Asks for a part of a user's list. A leader of release 4 only gives all of it, which `convert` makes the reply.
pub(super) fn ask_inbox<Q: Query<Kind = ChatInboxes, Error = Never>>(
    user: UserId,
    query: &Q,
    convert: fn(Vec<ConversationId>) -> Q::Reply,
    cx: &mut Operating<'_>,
) -> Result<Q::Reply, Stop> {
    let inbox = ChatInboxId(user);
    match cx.if_supported(|cx| cx.ask(&inbox, query))? {
        Some(Ok(reply)) => Ok(reply),
        None => Ok(convert(cx.ask(&inbox, &ListedConversations {})??.conversations)),
    }
}
