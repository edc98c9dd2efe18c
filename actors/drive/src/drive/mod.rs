//! The drive of an account: a tree of folders and files whose content lies in blocks.

mod access;
mod blocks;
mod changes;
mod content;
mod old_layouts;
mod path;
pub mod reconcile;
pub mod revisions;
mod searchable;
mod sharing;
mod tables;
mod trash;
mod tree;
mod types;
mod webdav;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::MaybeNew;
use entity::builtin::prelude::*;
use entity::operation::{NO_ACCOUNT, NOT_FINALIZED};
use entity::search::Searchable;
use files::objects::api::BlobsHeld;

use crate::drive::access::open_drive;
use crate::drive::blocks::{AddDriveLists, FindMissingBlocks, ListContentBlocks, NoteBlocks};
use crate::drive::changes::{CheckDriveHistory, DriveChannel, DriveHistory};
use crate::drive::revisions::{
    DriveRevisions, ListDriveRevisions, ListFileRevisions, RestoreDriveRevision,
};
use crate::drive::searchable::document;
use crate::drive::sharing::{
    CreateDriveLink, DeleteDriveLink, DeleteDrivePin, LeaveDriveShare, ListDriveLinks,
    ListDriveMembers, ListDrivePins, ListDriveShares, PinDriveFiles, ShareDriveFolder,
    UnlockDriveLink, UnshareDriveFolder,
};
use crate::drive::tables::{Drive, Entries};
use crate::drive::trash::{
    DeleteDriveEntry, EmptyDriveTrash, ListDriveTrash, PurgeDriveTrash, RestoreDriveTrash,
};
use crate::drive::tree::{
    CloseDrive, CommitDriveFiles, CommitFilesResult, CreateDriveFolder, DriveEntries,
    ListDriveEntries, MoveDriveEntry, ReadDriveEntry, SetDriveAttributes,
};
use crate::drive::types::{DriveEntry, DriveError, DriveId};

pub mod api {
    pub use super::access::*;
    pub use super::blocks::*;
    pub use super::changes::*;
    pub use super::content::*;
    pub use super::old_layouts::*;
    pub use super::path::*;
    pub use super::revisions::*;
    pub use super::searchable::*;
    pub use super::sharing::*;
    pub use super::tables::*;
    pub use super::trash::*;
    pub use super::tree::*;
    pub use super::types::*;
    pub use super::webdav::*;
}

/// Entity, subscriptions, routes and channel of the drive.
pub fn service() -> Service {
    use Method::{Delete, Get, Post, Put};
    let (me, entry, members) = (Of::Caller, "/v2/drive/entry", "/v2/drive/members");
    let mut missing = Route::query::<FindMissingBlocks>("/v2/drive/blocks/missing", me);
    missing.method = Post;
    let revisions = Route::operation::<ListFileRevisions>(Get, "/files/list_revisions");
    Service::new("drive")
        .entity::<Drive>()
        .searchable(Searchable::rows::<Drive, Entries>(document))
        .on(|it: &BlobsHeld| vec![(DriveId(it.owner), NoteBlocks { blobs: it.blobs.clone() })])
        .on(|it: &AccountClosed| vec![(DriveId(it.user), CloseDrive { is_last: false })])
        .route(Route::operation::<ReadDriveEntry>(Get, entry).anyone())
        .route(Route::operation::<DeleteDriveEntry>(Delete, entry))
        .route(Route::operation::<ListDriveEntries>(Get, "/v2/drive/entries").anyone())
        .route(Route::operation::<CreateDriveFolder>(Post, "/v2/drive/folders"))
        .route(Route::operation::<MoveDriveEntry>(Post, "/v2/drive/moves"))
        .route(Route::operation::<ListDriveRevisions>(Get, "/v2/drive/revisions"))
        .route(revisions)
        .route(Route::operation::<RestoreDriveRevision>(Post, "/v2/drive/revisions"))
        .route(Route::query::<ListDriveTrash>("/v2/drive/trash", me))
        .route(Route::command::<EmptyDriveTrash>(Delete, "/v2/drive/trash", me))
        .route(Route::command::<PurgeDriveTrash>(Delete, "/v2/drive/trash/{item}", me))
        .route(Route::command::<RestoreDriveTrash>(Post, "/v2/drive/trash/{item}/restore", me))
        .route(Route::query::<ListContentBlocks>("/v2/drive/blocks", me))
        .route(missing)
        .route(Route::command::<AddDriveLists>(Post, "/v2/drive/lists", me))
        .route(Route::operation::<CommitDriveFiles>(Post, "/v2/drive/commits"))
        .route(Route::operation::<SetDriveAttributes>(Post, "/v2/drive/attributes"))
        .route(Route::operation::<CheckDriveHistory>(Get, "/v2/drive/history"))
        .route(Route::query::<ListDriveMembers>(members, me))
        .route(Route::operation::<ShareDriveFolder>(Put, members))
        .route(Route::command::<UnshareDriveFolder>(Delete, members, me))
        .route(Route::operation::<ListDriveShares>(Get, "/v2/drive/shares"))
        .route(Route::operation::<LeaveDriveShare>(Delete, "/v2/drive/shares/{share}"))
        .route(Route::query::<ListDriveLinks>("/v2/drive/links", me))
        .route(Route::operation::<CreateDriveLink>(Post, "/v2/drive/links").creates())
        .route(Route::command::<DeleteDriveLink>(Delete, "/v2/drive/links/{share}", me))
        .route(Route::query::<ListDrivePins>("/v2/drive/pins", me))
        .route(Route::operation::<PinDriveFiles>(Post, "/v2/drive/pins"))
        .route(Route::command::<DeleteDrivePin>(Delete, "/v2/drive/pins/{pin}", me))
        .route(Route::operation::<UnlockDriveLink>(Post, "/v2/drive/unlock").anyone())
        .channel::<DriveChannel>()
}

#[operation(errors(DriveError))]
async fn commit_drive_files(
    request: &CommitDriveFiles,
    cx: &RequestContext,
) -> Result<CommitFilesResult, Problem> {
    cx.call(&open_drive(None, cx).await?, request).await
}

#[operation(errors(DriveError))]
async fn check_drive_history(
    request: &CheckDriveHistory,
    cx: &RequestContext,
) -> Result<DriveHistory, Problem> {
    cx.ask(&open_drive(request.share, cx).await?, request).await
}

/// Makes operations of commands and queries with a field `share`: each goes to the drive that the access rule opens.
macro_rules! through_share {
    ($($step:ident $request:ident -> $reply:ty,)+) => { $(
        impl Operation for $request {
            type Reply = $reply;

            fn problems() -> Vec<ProblemClass> {
                let new = Self::IS_NEW.then_some(NOT_FINALIZED);
                [DriveError::PROBLEMS, &[NO_ACCOUNT], new.as_slice()].concat()
            }

            async fn run(&self, cx: &RequestContext) -> Result<$reply, Problem> {
                cx.$step(&open_drive(self.share, cx).await?, self).await
            }
        }
    )+ };
}

through_share! {
    ask ListDriveEntries -> DriveEntries,
    ask ListDriveRevisions -> DriveRevisions,
    ask ReadDriveEntry -> DriveEntry,
    call CreateDriveFolder -> DriveEntry,
    call DeleteDriveEntry -> (),
    call MoveDriveEntry -> DriveEntry,
    call PinDriveFiles -> (),
    call RestoreDriveRevision -> DriveEntry,
    call SetDriveAttributes -> (),
}
