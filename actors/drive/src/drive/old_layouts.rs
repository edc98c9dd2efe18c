//! Stored layouts of the drive of earlier releases, with their conversions. Nodes of release 4 still send these commands.

use entity::builtin::prelude::*;

use crate::drive::content::BlockHash;
use crate::drive::path::DrivePath;
use crate::drive::tables::{DriveEntryRow, LastRename, NameChange};
use crate::drive::tree::{
    CommitDriveFiles, CommitFilesResult, CommittedFile, CreateDriveFolder, MoveDriveEntry, NewFile,
    PutFile,
};
use crate::drive::types::{DriveEntry, EntryId, Revision, RevisionId, ShareKey};

base::old_layouts! {
    pub struct CommitDriveFilesV1 for CommitDriveFiles { files: Vec<NewFileV1> => list }
    pub struct CommittedV1 for CommitFilesResult { files: Vec<CommittedFile>; changes = None }
    pub struct CreateDriveFolderV1 for CreateDriveFolder {
        share: Option<ShareKey>, path: DrivePath; mode = None; folder = None
    }
    pub struct DriveEntryV1 for DriveEntry {
        entry: EntryId, path: DrivePath, name: String, file: Option<Revision>, created_at: Time, is_shared: bool;
        mode = None
    }
    pub struct EntryV1 for DriveEntryRow {
        parent: Option<EntryId>, name: String, file: Option<Revision>, placed: Offset, below_names: u64,
        below_bytes: u64, is_shared: bool, has_properties: bool, renamed: Option<LastRename>;
        mode = None; shares = Vec::new()
    }
    pub struct MoveDriveEntryV1 for MoveDriveEntry {
        share: Option<ShareKey>, from: DrivePath, to: DrivePath, entry: Option<EntryId>; folder = None
    }
    struct NewFileV1 for NewFile {
        path: DrivePath, content: BlockHash, base: Option<RevisionId>, modified_at: Option<Time>;
        mode = None; folder = None
    }
    pub struct PutFileV1 for PutFile { share: Option<ShareKey>, file: NewFileV1 => one }
}

/// [`NameChange`] without a mark.
#[data]
pub struct NameChangeV1 {
    folder: EntryId,
    name: String,
    is_tree: bool,
    at: Time,
}

impl From<NameChangeV1> for NameChange {
    fn from(NameChangeV1 { folder, name, is_tree, at }: NameChangeV1) -> Self {
        Self { folder, name, is_tree, at, mark: at.micros() }
    }
}
