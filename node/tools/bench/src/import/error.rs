//! Errors of an import, with advice.

use std::io;
use std::path::PathBuf;

use client::access::AccessError;
use client::api::ApiError;

/// Why an import stopped. What was done stays done: the next run goes on behind it.
///
/// Each message begins with a stable code, except for answers of roost, which have their own.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// A file cannot be read or written.
    #[error("file_inaccessible: {path}: {error}")]
    File {
        /// Which file.
        path: PathBuf,
        /// What the system said.
        error: io::Error,
    },
    /// A line of a file is not what it should be.
    #[error("line_invalid: {path}, line {line}: {problem}")]
    Line {
        /// Which file.
        path: PathBuf,
        /// Which line, from 1.
        line: u64,
        /// What was expected, and what was found.
        problem: String,
    },
    /// The state file belongs to another import.
    #[error(
        "state_file_foreign: {path}: the state file belongs to an import with {what}; use another \
         --state FILE"
    )]
    OtherImport {
        /// Which file.
        path: PathBuf,
        /// What is different.
        what: &'static str,
    },
    /// There are posts but no people to write them.
    #[error("people_missing: {path}: there are no people to write the posts")]
    NoPeople {
        /// The file that names the people.
        path: PathBuf,
    },
    /// An author does not learn of all followers in time: posts would not come to them.
    #[error(
        "followers_incomplete: {author} has {known} of {expected} followers. Start the import again \
         to continue"
    )]
    Unsettled {
        /// The author's handle.
        author: String,
        /// How many they know of.
        known: u64,
        /// How many there are.
        expected: u64,
    },
    /// Feeds do not hold what they should.
    #[error(
        "feeds_differ: {feeds} feeds differ from the imported data, for example that of {example}"
    )]
    Differs {
        /// How many of them.
        feeds: u64,
        /// One of them, by the handle of its owner.
        example: String,
    },
    /// A request came to nothing.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// There is no login, or the file of authorities is unusable.
    #[error(transparent)]
    Access(#[from] AccessError),
}
