//! `GET /files/list_revisions`, which belongs to the protocol of `/files` and has its own names for the fields.

use base::accounts::api::UserId;
use entity::{Operating, Operation, ProblemClass, Stop, Time, data};

use crate::drive::api::{BlockHash, DrivePath, ListDriveRevisions, Revision, RevisionId, ShareKey};

/// Asks for the revisions of a file, as `GET /v2/drive/revisions` does.
#[data]
pub(super) struct ListFileRevisions {
    /// A shared folder or file, if it is not about one's own drive.
    share: Option<ShareKey>,
    /// The file.
    path: DrivePath,
}

/// The revisions of a file.
#[data]
pub(super) struct FileRevisions {
    /// The current one first, at most 100.
    revisions: Vec<FileRevision>,
}

/// What a file held from some time on.
#[data]
struct FileRevision {
    /// Which one.
    revision: RevisionId,
    /// Its content.
    content: BlockHash,
    /// How long it is, in bytes.
    size: u64,
    /// When the content was changed, as its client says.
    modified_at: Time,
    /// When it was stored.
    stored_at: Time,
    /// Who stored it.
    author: UserId,
}

impl Operation for ListFileRevisions {
    type Reply = FileRevisions;

    fn problems() -> Vec<ProblemClass> {
        ListDriveRevisions::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<FileRevisions, Stop> {
        let list = ListDriveRevisions { share: self.share, path: self.path.clone() };
        let revisions = list.run(cx)?.items.into_iter().map(|it| {
            let Revision { revision, content, size, modified_at, created_at, author } = it;
            FileRevision { revision, content, size, modified_at, stored_at: created_at, author }
        });
        Ok(FileRevisions { revisions: revisions.collect() })
    }
}
