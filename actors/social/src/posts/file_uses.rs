//! Reports which files and polls a post shows, so that they are served to its readers only.

use entity::Context;
use files::media::api::{FileId, FileUse, attach_files, detach_files};

use crate::polls::api::NoteAttached;
use crate::posts::api::{Attachment, PostId, PostRef};
use crate::posts::author::Author;
use crate::posts::post::Post;

/// Reports the files and polls of a new post.
pub(super) fn published(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    cx.send_many(row.polls(), &NoteAttached { to: PostRef { author: cx.key().0, post } });
    attach_files(cx.key().0, files(row), FileUse::Post(post.0), cx);
}

/// Reports the files of a deleted post.
pub(super) fn deleted(post: PostId, row: &Post, cx: &mut Context<'_, Author>) {
    detach_files(cx.key().0, files(row), FileUse::Post(post.0), cx);
}

/// The pictures and videos of a post.
pub(super) fn files(row: &Post) -> Vec<FileId> {
    let pictures = row.details.iter().flat_map(|it| &it.attachments).flat_map(|it| match it {
        Attachment::Poll(_) => &[],
        Attachment::Files(pictures) => &pictures[..],
    });
    pictures.map(|it| it.file).collect()
}
