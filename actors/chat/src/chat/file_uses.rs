//! Reports to the author's library which files a message shows, so that they are served to its readers only.

use base::accounts::api::UserId;
use files::media::api::{FileId, FileUse, attach_files, detach_files};

use crate::chat::conversation::Cx;
use crate::chat::values::ChatMessage;

/// Reports the files of a new message.
pub(super) fn sent(author: UserId, message: &ChatMessage, cx: &mut Cx<'_>) {
    attach_files(author, files(message), file_use(message, cx), cx);
}

/// Reports the files of a deleted message. One that is taken down keeps its uses: it may be restored.
pub(super) fn deleted(message: &ChatMessage, cx: &mut Cx<'_>) {
    if let Some(author) = message.author {
        detach_files(author, files(message), file_use(message, cx), cx);
    }
}

fn files(message: &ChatMessage) -> Vec<FileId> {
    message.files.iter().map(|it| it.file).collect()
}

fn file_use(message: &ChatMessage, cx: &Cx<'_>) -> FileUse {
    FileUse::Message { conversation: cx.key().0, seq: message.seq.0 }
}
