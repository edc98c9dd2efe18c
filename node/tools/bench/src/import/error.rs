//! Errors of an import, with advice.

use std::io;
use std::path::PathBuf;

use client::access::AccessError;
use client::api::ApiError;

/// Why an import stopped. The next run resumes where it ended.
///
/// Each message begins with a stable code, except for answers of roost, which have their own.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// A file cannot be read or written.
    #[error("file_inaccessible: {path}: {error}")]
    File { path: PathBuf, error: io::Error },
    /// A line of a file is malformed.
    #[error("line_invalid: {path}, line {line}: {problem}")]
    Line {
        path: PathBuf,
        /// The line number, from 1.
        line: u64,
        /// A description of the expected and the actual input.
        problem: String,
    },
    /// The state file belongs to another import.
    #[error(
        "state_file_foreign: {path}: the state file belongs to an import with {what}; use another \
         --state FILE"
    )]
    OtherImport {
        path: PathBuf,
        /// The property that differs.
        what: &'static str,
    },
    /// There are posts but no people to write them.
    #[error("people_missing: {path}: there are no people to write the posts")]
    NoPeople {
        /// The file that names the people.
        path: PathBuf,
    },
    /// An author has not registered all followers in time, so posts would not reach them.
    #[error(
        "followers_incomplete: {author} has {known} of {expected} followers. Start the import again \
         to continue"
    )]
    Unsettled {
        author: String,
        /// Followers that the author has registered.
        known: u64,
        /// Followers in the imported graph.
        expected: u64,
    },
    /// Feeds differ from the imported data.
    #[error(
        "feeds_differ: {feeds} feeds differ from the imported data, for example that of {example}"
    )]
    Differs {
        feeds: u64,
        /// The handle of the owner of one such feed.
        example: String,
    },
    /// A request failed.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// There is no login, or the file of authorities is unusable.
    #[error(transparent)]
    Access(#[from] AccessError),
}
