//! Library entity: take-down of a file by a moderator, and its undoing. The bytes stay stored.
//!
//! The library does not check the caller: the operation that sends these commands does.

use entity::{Answer, Handle, data};

use crate::media::api::{FileId, FileState, FileView, UnknownFileError, cache_tag};
use crate::media::library::{Cx, Files, Library, StoredFile, view};
use crate::purges::api::{OrderPurge, PurgeLogId};

/// The `reason` of the file, as its owner sees it.
const REASON: &str = "A moderator has taken this file down.";

/// Stops serving a file in all its forms, except as evidence, and refuses to attach it. A repeat changes nothing.
#[data]
#[derive(Copy)]
pub struct TakeDownFile {
    /// Which one.
    pub file: FileId,
}

/// Undoes [`TakeDownFile`]. A repeat changes nothing.
#[data]
#[derive(Copy)]
pub struct RestoreFile {
    /// Which one.
    pub file: FileId,
}

/// Asks for a file on behalf of a moderator.
#[data]
#[derive(Copy)]
pub struct InspectFile {
    /// Which one.
    pub file: FileId,
}

/// A file as a moderator sees it.
#[data]
pub struct InspectedFile {
    /// The file.
    pub file: FileView,
    /// Whether it is taken down.
    pub is_taken_down: bool,
}

impl Handle<TakeDownFile> for Library {
    fn handle(&mut self, take: TakeDownFile, cx: &mut Cx<'_>) -> Result<(), UnknownFileError> {
        let mut stored = cx.get::<Files>(&take.file).ok_or(UnknownFileError::Unknown)?;
        if stored.is_refused() || stored.is_taken_down() {
            return Ok(());
        }

        stored.reason = Some(REASON.to_owned());
        cx.put::<Files>(&take.file, &stored);
        cx.send(&PurgeLogId::ONLY, &OrderPurge::tag(cache_tag(take.file)));
        Ok(())
    }
}

impl Handle<RestoreFile> for Library {
    fn handle(&mut self, restore: RestoreFile, cx: &mut Cx<'_>) -> Result<(), UnknownFileError> {
        let mut stored = cx.get::<Files>(&restore.file).ok_or(UnknownFileError::Unknown)?;
        if stored.is_taken_down() {
            stored.reason = None;
            cx.put::<Files>(&restore.file, &stored);
        }
        Ok(())
    }
}

impl Answer<InspectFile> for Library {
    fn answer(&self, asked: InspectFile, cx: &Cx<'_>) -> Result<InspectedFile, UnknownFileError> {
        let stored = cx.get::<Files>(&asked.file).ok_or(UnknownFileError::Unknown)?;
        let is_taken_down = stored.is_taken_down();
        Ok(InspectedFile { file: view(asked.file, stored, cx), is_taken_down })
    }
}

impl StoredFile {
    /// A take-down is a reason without a refusal: the stored layout has no state for it.
    pub(super) fn is_taken_down(&self) -> bool {
        self.reason.is_some() && !self.is_refused()
    }

    fn is_refused(&self) -> bool {
        match self.state {
            FileState::Waiting | FileState::Ready => false,
            FileState::Infected | FileState::TooLargeToScan | FileState::Unreadable => true,
        }
    }
}
