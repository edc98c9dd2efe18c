//! Service definition of the drive: entity, subscriptions, routes and channel.
//!
//! Bytes and long polls are no routes but adapters of the gateway.

use base::accounts::api::AccountClosed;
use entity::operation::{NO_ACCOUNT, NOT_FINALIZED};
use entity::route::Of;
use entity::search::Searchable;
use entity::{
    Command, MaybeNew, Method, Operating, Operation, ProblemClass, Query, Refusal, Route, Service,
    Stop,
};
use files::objects::api::BlobsHeld;

use crate::drive::api::{
    AddDriveLists, CheckDriveHistory, CloseDrive, CommitDriveFiles, Committed, CreateDriveFolder,
    DeleteDriveEntry, DeleteDriveLink, DeleteDrivePin, DriveEntries, DriveEntry, DriveError,
    DriveHistory, DriveId, DriveRevisions, Drives, EmptyDriveTrash, FindMissingBlocks,
    ListContentBlocks, ListDriveEntries, ListDriveLinks, ListDriveMembers, ListDrivePins,
    ListDriveRevisions, ListDriveTrash, MoveDriveEntry, NoteBlocks, PinDriveFiles, PurgeDriveTrash,
    ReadDriveEntry, RestoreDriveRevision, RestoreDriveTrash, SetDriveAttributes, ShareDriveFolder,
    UnshareDriveFolder, open_drive,
};
use crate::drive::changes::DriveChannel;
use crate::drive::revisions::ListFileRevisions;
use crate::drive::searchable::document;
use crate::drive::sharing::{CreateDriveLink, LeaveDriveShare, ListDriveShares, UnlockDriveLink};
use crate::drive::tree::{Drive, Entries};

/// Entity, subscriptions, routes and channel of the drive.
pub fn service() -> Service {
    use Method::{Delete, Get, Post, Put};
    let (me, entry, members) = (Of::Caller, "/v2/drive/entry", "/v2/drive/members");
    let mut missing = Route::query::<FindMissingBlocks>("/v2/drive/blocks/missing", me);
    missing.method = Post;
    let revisions = Route::operation::<ListFileRevisions>(Get, "/files/list_revisions");
    Service::new("drive")
        .entity::<Drive>()
        .searchable(Searchable::rows::<Drives, Entries>(document))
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

impl Operation for CommitDriveFiles {
    type Reply = Committed;

    fn problems() -> Vec<ProblemClass> {
        DriveError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Committed, Stop> {
        call_drive(open_drive(None, cx)?, self, cx)
    }
}

impl Operation for CheckDriveHistory {
    type Reply = DriveHistory;

    fn problems() -> Vec<ProblemClass> {
        DriveError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<DriveHistory, Stop> {
        ask_drive(open_drive(self.share, cx)?, self, cx)
    }
}

fn ask_drive<Q: Query<Kind = Drives>>(
    drive: DriveId,
    query: &Q,
    cx: &mut Operating<'_>,
) -> Result<Q::Reply, Stop> {
    Ok(cx.ask(&drive, query)??)
}

fn call_drive<C: Command<Kind = Drives>>(
    drive: DriveId,
    command: &C,
    cx: &mut Operating<'_>,
) -> Result<C::Reply, Stop> {
    Ok(cx.call(&drive, command)??)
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

            fn run(&self, cx: &mut Operating<'_>) -> Result<$reply, Stop> {
                $step(open_drive(self.share, cx)?, self, cx)
            }
        }
    )+ };
}

through_share! {
    ask_drive ListDriveEntries -> DriveEntries,
    ask_drive ListDriveRevisions -> DriveRevisions,
    ask_drive ReadDriveEntry -> DriveEntry,
    call_drive CreateDriveFolder -> DriveEntry,
    call_drive DeleteDriveEntry -> (),
    call_drive MoveDriveEntry -> DriveEntry,
    call_drive PinDriveFiles -> (),
    call_drive RestoreDriveRevision -> DriveEntry,
    call_drive SetDriveAttributes -> (),
}
