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
        /// The HTTP status.
        status: u16,
        /// The stable code.
        code: String,
        /// What to do.
        detail: String,
    },
    /// The answer is not what roost would send, such as a name that would leave the folder.
    #[error("the answer of the server is refused: {0}")]
    Answer(String),
    /// A file has changed while it was read, or since.
    #[error("it keeps changing")]
    Changing,
    /// Most files would be deleted, and that was not confirmed.
    #[error(
        "{0} of {1} files would be deleted. Nothing was; if that is intended, run it with --allow-deletes"
    )]
    Deletes(usize, usize),
    /// Some files are left out.
    #[error("{0} files or folders are not synchronized")]
    Incomplete(usize),
}

impl SyncError {
    pub(crate) fn is(&self, wanted: &str) -> bool {
        matches!(self, Self::Refused { code, .. } if code == wanted)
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
