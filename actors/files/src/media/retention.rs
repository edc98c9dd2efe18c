//! Library entity: files that are retained as the evidence of a report.
//!
//! The owner can delete a retained file, or the account. The file then leaves the library, and only `LocateFile` finds it, which callers reach
//! through the access rule. Its bytes are deleted when its last retention ends.

use std::time::Duration;

use entity::{Handle, Id, Never, Table, Time, data};

use crate::media::api::{FileId, FileState, cache_tag};
use crate::media::library::{Cx, Files, Library, StoredFile, destroy};
use crate::objects::api::{RetainObjects, StorageId};
use crate::purges::api::{OrderPurge, PurgeLogId};
use crate::videos::api::{RetainVideo, VideoId};

/// Keeps the bytes of files for a time, even if their owner deletes them. A repeat sets the time anew.
#[data]
pub struct RetainFiles {
    /// At most as many as a post or message has.
    pub files: Vec<FileId>,
    /// Names the retention. A file may have several.
    pub retention: Id,
    /// How long it lasts from now on. Zero ends it.
    pub seconds: u64,
}

/// The files that a retention includes.
#[data]
pub struct RetainedFiles {
    /// At most those that were asked for: files that are deleted or not ready are left out.
    pub files: Vec<FileId>,
}

/// Ends a retention whose time is over. The library sends this to itself.
#[data]
pub struct ExpireRetention {
    /// The file.
    pub file: FileId,
    /// Which of its retentions.
    pub retention: Id,
}

/// When each retention of a file ends.
pub enum Retentions {}

impl Table for Retentions {
    const NAME: &'static str = "retentions";
    const TAG: u8 = 3;
    type Key = (FileId, Id);
    type Row = Time;
}

/// The retained files that their owner has deleted.
pub enum DeletedFiles {}

impl Table for DeletedFiles {
    const NAME: &'static str = "deleted_files";
    const TAG: u8 = 4;
    type Key = FileId;
    type Row = StoredFile;
}

impl Handle<RetainFiles> for Library {
    fn handle(&mut self, retain: RetainFiles, cx: &mut Cx<'_>) -> Result<RetainedFiles, Never> {
        let RetainFiles { mut files, retention, seconds } = retain;
        files.retain(|file| {
            cx.get::<Retentions>(&(*file, retention)).is_some()
                || cx.get::<Files>(file).is_some_and(|it| it.state == FileState::Ready)
        });

        let until = cx.now() + Duration::from_secs(seconds);
        for &file in &files {
            cx.put::<Retentions>(&(file, retention), &until);
            cx.wake_at(until, &ExpireRetention { file, retention });
            announce(file, cx);
        }
        Ok(RetainedFiles { files })
    }
}

impl Handle<ExpireRetention> for Library {
    fn handle(&mut self, expire: ExpireRetention, cx: &mut Cx<'_>) -> Result<(), Never> {
        let ExpireRetention { file, retention } = expire;
        if cx.get::<Retentions>(&(file, retention)).is_none_or(|until| until > cx.now()) {
            return Ok(());
        }

        cx.remove::<Retentions>(&(file, retention));
        announce(file, cx);
        if !is_retained(file, cx) && cx.get::<DeletedFiles>(&file).is_some() {
            cx.remove::<DeletedFiles>(&file);
            destroy(file, cx);
        }
        Ok(())
    }
}

/// Sets a deleted file aside if it is retained, and returns whether it is.
pub(super) fn keep_if_retained(file: FileId, stored: &StoredFile, cx: &mut Cx<'_>) -> bool {
    let is_kept = is_retained(file, cx);
    if is_kept {
        cx.put::<DeletedFiles>(&file, stored);
        cx.send(&PurgeLogId::ONLY, &OrderPurge::tag(cache_tag(file)));
    }
    is_kept
}

/// Notifies the storage and the video of a file whether it is retained.
fn announce(file: FileId, cx: &mut Cx<'_>) {
    let is_retained = is_retained(file, cx);
    cx.send(&StorageId(cx.key().0), &RetainObjects { files: vec![file], is_retained });
    if listed_or_retained(file, cx).is_some_and(|it| it.is_video) {
        cx.send(&VideoId(file), &RetainVideo { is_retained });
    }
}

pub(super) fn is_retained(file: FileId, cx: &Cx<'_>) -> bool {
    cx.scan::<Retentions>(&(file, Id::MIN), 1).iter().any(|((it, _), _)| *it == file)
}

/// A file that is in the library, or deleted and retained.
pub(super) fn listed_or_retained(file: FileId, cx: &Cx<'_>) -> Option<StoredFile> {
    cx.get::<Files>(&file).or_else(|| cx.get::<DeletedFiles>(&file))
}
