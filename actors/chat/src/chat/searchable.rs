//! Messages in the search index, and the queries that search sends to chat.

use std::collections::{BTreeMap, BTreeSet};

use entity::builtin::prelude::*;
use entity::search::{Document, DocumentReaders, RelatedRows, Searchable};

use crate::chat::conversation::{Conversation, Messages};
use crate::chat::inbox::{ChatInbox, ConversationIds, ConversationRoles};
use crate::chat::messages::{FoundMessage, PageMessages};
use crate::chat::read::{MessageState, MessageView, show_messages};
use crate::chat::types::{ChatMessage, ChatRole, ConversationId, SEARCHED_MAX, Seq, UNINDEXED_MAX};

#[handlers(searchable)]
impl ChatInbox {
    /// Reads the conversations whose messages the user reads, with at most [`SEARCHED_MAX`] of an index. Invitations to
    /// groups are not among them.
    #[query(6)]
    fn readable_conversations(&self, cx: &Context) -> ConversationIds {
        let rows = if self.is_indexed() {
            let polled = self.polled(cx).into_iter();
            polled.filter_map(|it| Some((it, cx.get::<ConversationRoles>(&it)?))).collect()
        } else {
            cx.scan_all::<ConversationRoles>(UNINDEXED_MAX)
        };
        let readable =
            rows.into_iter().filter(|(id, role)| *role >= ChatRole::Member || id.is_direct());
        let mut conversations = self.most_active(SEARCHED_MAX, cx);
        conversations.extend(readable.map(|it| it.0));
        conversations.sort_unstable();
        ConversationIds { conversations }
    }
}

/// The messages that are neither deleted nor taken down.
pub(super) fn messages() -> Searchable {
    Searchable::rows::<Conversation, Messages>(document)
}

fn document(of: ConversationId, _: Seq, message: ChatMessage, _: &RelatedRows) -> Option<Document> {
    let attached = message.files.iter().flat_map(|it| {
        let image = it.picture.as_ref().map(|_| "image");
        [Some("file"), it.is_video.then_some("video").or(image)]
    });
    let attached = attached.flatten().collect();
    let files = message.files.into_iter().flat_map(|it| [Some(it.name), it.description]);
    let texts: Vec<_> = [message.body].into_iter().chain(files.flatten()).collect();
    Some(Document {
        kind: "message",
        at: message.created_at,
        author: Some(message.author?.0),
        audience: Some(vec![DocumentReaders::MembersOf(of.0)]),
        text: texts.join("\n"),
        attached,
        ..Document::default()
    })
}

/// Those of some messages whose content the history shows to the caller now.
pub async fn visible_messages(
    wanted: &BTreeSet<(ConversationId, Seq)>,
    cx: &RequestContext,
) -> Result<BTreeMap<(ConversationId, Seq), MessageView>, Problem> {
    let pages = cx.ask_many(wanted.iter().map(|(id, seq)| (*id, PageMessages::one(*seq)))).await?;
    let found = wanted.iter().zip(pages).filter_map(|((id, _), page)| {
        let found = page.ok()?.messages.pop()?;
        Some(((*id, found.message.seq), found))
    });
    let (keys, found): (Vec<_>, Vec<FoundMessage>) = found.unzip();
    let shown = keys.into_iter().zip(show_messages(found, cx).await?);
    Ok(shown.filter(|(_, it)| it.state == MessageState::Visible).collect())
}
