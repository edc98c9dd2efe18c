//! Errors of `roost sync`.

use std::io;
use std::path::{Path, PathBuf};

use client::access::AccessError;
use client::api::ApiError;

/// Why a folder, or one file of it, is not synchronized.
#[derive(Debug, thiserror::Error)]
pub enum SyncError {
    /// A local file cannot be read or written.
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
    /// The command line, or what it names, does not fit.
    #[error("{0}")]
    Setup(String),
    /// There is no address or token.
    #[error(transparent)]
    Access(#[from] AccessError),
    /// The connection fails in a way that no retry mends.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// roost does not answer, although it was tried again.
    #[error("{0}. Is roost running? Name it with --to")]
    Unreachable(String),
    /// roost has refused a request.
    #[error("{detail} ({code})")]
    Refused {
        status: u16,
        code: String,
        /// Advice for the user.
        detail: String,
    },
    /// The answer is not what roost would send, such as a name that would leave the folder.
    #[error("the answer of the server is refused: {0}")]
    Answer(String),
    /// A file has changed while it was read, or since.
    #[error("it keeps changing")]
    Changing,
    /// A file would be replaced, moved or deleted while a program can write to it.
    #[error("a program has a file open for writing; the drive's change waits until it is closed")]
    Open,
    /// A database is open, or was not closed.
    #[error("it is an SQLite database in use, and waits until its program has closed it")]
    Database,
    /// A path seems deleted, but was moved to an excluded place in the folder.
    #[error(
        "it stays in the drive, because it or a part of it was moved to a place that is left out"
    )]
    Strayed,
    /// A folder is empty because its disk is missing.
    #[error("its file system is not mounted. Mount it, or remove the folder to delete its files")]
    Unmounted,
    /// Another process has locked the folder.
    #[error("{0} is in use by another `roost sync`")]
    Busy(PathBuf),
    /// Most files would be deleted, and that was not confirmed.
    #[error("{0} of {1} files would be deleted. To delete them, run it with --allow-deletes")]
    Deletes(usize, usize),
    /// Some files are left out.
    #[error("{0} files or folders are not synchronized")]
    Incomplete(usize),
}

impl SyncError {
    pub(crate) fn is(&self, wanted: &str) -> bool {
        matches!(self, Self::Refused { code, .. } if code == wanted)
    }

    pub(crate) fn is_disk_full(&self) -> bool {
        matches!(self, Self::Io(_, it) if matches!(it.kind(), io::ErrorKind::QuotaExceeded | io::ErrorKind::StorageFull))
    }

    /// Whether it is likely to pass without the user.
    pub(crate) fn is_transient(&self) -> bool {
        matches!(self, Self::Changing | Self::Open) || self.is("drive_locked")
    }

    /// Whether other files would fail as well.
    pub(crate) fn is_general(&self) -> bool {
        matches!(self, Self::Api(_) | Self::Unreachable(_) | Self::Refused { status: 401, .. })
    }
}

/// Names the file of an I/O error.
pub(crate) fn at(path: &Path) -> impl FnOnce(io::Error) -> SyncError {
    move |error| SyncError::Io(path.to_owned(), error)
}
