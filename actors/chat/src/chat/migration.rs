//! Migration of older messages: their files, page by page.
//!
//! The query checks no membership: no route leads here.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;
use files::media::api::FileId;

use crate::chat::conversation::{Conversation, Messages, TakenDown};
use crate::chat::values::Seq;

/// Most messages examined for one page.
const PAGE: usize = 100;

/// Some messages with files.
#[data]
pub struct MessageFilesPage {
    /// At most 100. There may be none although more follow.
    pub messages: Vec<MessageFiles>,
    pub next: Option<Seq>,
}

/// The files of one message.
#[data]
pub struct MessageFiles {
    pub seq: Seq,
    /// Who wrote it, and owns the files.
    pub author: UserId,
    pub files: Vec<FileId>,
}

#[handlers(migration)]
impl Conversation {
    /// Asks which files the messages show, oldest first. Messages that are taken down count: they may be restored.
    #[query(20)]
    fn page_message_files(&self, cx: &Context, after: Option<Seq>) -> MessageFilesPage {
        let from = Seq(after.map_or(0, |it| it.0.saturating_add(1)));
        let Page { items: mut rows, next } = cx.page::<Messages>(after.as_ref(), PAGE);
        let taken_down = cx.scan::<TakenDown>(&from, PAGE).into_iter();
        rows.extend(taken_down.filter(|(seq, _)| next.is_none_or(|last| *seq <= last)));

        let messages = rows.into_iter().filter_map(|(seq, message)| {
            let author = message.author.filter(|_| !message.files.is_empty())?;
            let files = message.files.iter().map(|it| it.file).collect();
            Some(MessageFiles { seq, author, files })
        });
        MessageFilesPage { messages: messages.collect(), next }
    }
}
