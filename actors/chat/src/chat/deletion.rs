//! Deletion of a group or channel. All access ends at once; its rows are then removed page by page.

use std::time::Duration;

use entity::{Handle, Never, Operating, Operation, ProblemClass, Refusal, Stop, Table, data};

use crate::chat::access::ConversationAccess;
use crate::chat::api::{
    ChatMessage, ConversationDeleted, ConversationError, ConversationId, MessageDeleted, Seq,
};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::details::store_details;
use crate::chat::directory::delist;
use crate::chat::file_uses;
use crate::chat::tables::{
    Activities, Bans, Changes, ClientIds, Deletions, Departures, Details, FormerMembers,
    HeldInvitations, Invitations, Members, Messages, Notified, Pins, Reactions, Suspensions,
    TakenDown, Threads, Uncounted,
};

/// Most rows of a table that one command removes. Each user gets four messages.
const PAGE: usize = 100;

/// Pause between two pages, which leaves the shard to other conversations.
const DELETION_PAUSE: Duration = Duration::from_millis(20);

/// Deletes a group or a channel with all its messages, for all members. For the owner.
#[data]
pub struct DeleteConversation {
    /// Which one.
    pub conversation: ConversationId,
}

/// Removes the next rows of a deleted conversation.
#[data]
pub struct PurgeConversation {}

impl Operation for DeleteConversation {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        ConversationError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        Ok(cx.call(&self.conversation, self)??)
    }
}

impl Handle<DeleteConversation> for Conversation {
    fn handle(&mut self, _: DeleteConversation, cx: &mut Cx<'_>) -> Result<(), ConversationError> {
        self.require(ConversationAccess::Own, cx)?;

        self.name = None;
        store_details(|it| it.picture = None, cx);
        cx.remove::<Details>(&());

        delist(cx);
        cx.publish(&ConversationDeleted { conversation: cx.key() });
        cx.wake_at(cx.now(), &PurgeConversation {});
        Ok(())
    }
}

impl Handle<PurgeConversation> for Conversation {
    fn handle(&mut self, purge: PurgeConversation, cx: &mut Cx<'_>) -> Result<(), Never> {
        if self.exists() {
            return Ok(());
        }
        // Messages go last: other handlers expect those that the other tables name.
        if self.remove_users(cx) > 0
            || remove_references(cx) > 0
            || remove_messages::<TakenDown>(cx) > 0
            || remove_messages::<Messages>(cx) > 0
        {
            cx.wake_at(cx.now() + DELETION_PAUSE, &purge);
        }
        Ok(())
    }
}

impl Conversation {
    fn remove_users(&mut self, cx: &mut Cx<'_>) -> usize {
        let members = cx.scan_all::<Members>(PAGE).into_iter().map(|it| it.0);
        let invited = cx.scan_all::<Invitations>(PAGE).into_iter().map(|it| it.0);
        let users: Vec<_> = members.chain(invited).take(PAGE).collect();
        for user in &users {
            self.set_role(*user, None, cx);
        }
        users.len()
    }
}

fn remove_references(cx: &mut Cx<'_>) -> usize {
    take::<Bans>(cx).len()
        + take::<ClientIds>(cx).len()
        + take::<Deletions>(cx).len()
        + take::<FormerMembers>(cx).len()
        + take::<HeldInvitations>(cx).len()
        + take::<Notified>(cx).len()
        + take::<Pins>(cx).len()
        + take::<Reactions>(cx).len()
        + take::<Suspensions>(cx).len()
        + take::<Threads>(cx).len()
        + take::<Uncounted>(cx).len()
        + cx.forget::<Activities>(PAGE)
        + cx.forget::<Changes>(PAGE)
        + cx.forget::<Departures>(PAGE)
}

fn remove_messages<T: Table<Key = Seq, Row = ChatMessage>>(cx: &mut Cx<'_>) -> usize {
    let rows = take::<T>(cx);
    for (seq, message) in rows.iter().filter(|(_, it)| it.author.is_some()) {
        file_uses::deleted(message, cx);
        cx.publish(&MessageDeleted { conversation: cx.key(), seq: *seq });
    }
    rows.len()
}

/// Removes the first page of a table, and returns it.
fn take<T: Table>(cx: &mut Cx<'_>) -> Vec<(T::Key, T::Row)> {
    let rows = cx.scan_all::<T>(PAGE);
    for (key, _) in &rows {
        cx.remove::<T>(key);
    }
    rows
}
