//! Errors of an import, with advice.

use std::fmt;
use std::io;
use std::path::PathBuf;

use client::api::ApiError;
use tables::TableError;

/// Why an import stopped. What was done stays done: the next run goes on behind it.
#[derive(Debug)]
pub enum ImportError {
    /// A file cannot be read or written.
    File {
        /// Which file.
        path: PathBuf,
        /// What the system said.
        error: io::Error,
    },
    /// A table cannot be read.
    Table(TableError),
    /// A line of a file is not what it should be.
    Line {
        /// Which file.
        path: PathBuf,
        /// Which line, from 1.
        line: u64,
        /// What was expected, and what was found.
        problem: String,
    },
    /// The state file belongs to another import.
    OtherImport {
        /// Which file.
        path: PathBuf,
        /// What is different.
        what: &'static str,
    },
    /// There are posts but no people to write them.
    NoPeople {
        /// The file that names the people.
        path: PathBuf,
    },
    /// An author does not learn of all followers in time: posts would not come to them.
    Unsettled {
        /// The author's handle.
        author: String,
        /// How many they know of.
        known: u64,
        /// How many there are.
        expected: u64,
    },
    /// Feeds do not hold what they should.
    Differs {
        /// How many of them.
        feeds: u64,
        /// One of them, by the handle of its owner.
        example: String,
    },
    /// A request came to nothing.
    Api(ApiError),
}

impl ImportError {
    /// The stable name of the error. What roost answered has its own.
    pub fn code(&self) -> Option<&'static str> {
        match self {
            Self::File { .. } => Some("file_inaccessible"),
            Self::Table(error) => Some(error.problem.code()),
            Self::Line { .. } => Some("line_invalid"),
            Self::OtherImport { .. } => Some("state_file_foreign"),
            Self::NoPeople { .. } => Some("people_missing"),
            Self::Unsettled { .. } => Some("followers_incomplete"),
            Self::Differs { .. } => Some("feeds_differ"),
            Self::Api(_) => None,
        }
    }
}

impl fmt::Display for ImportError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(code) = self.code() {
            write!(f, "{code}: ")?;
        }
        match self {
            Self::Table(error) => error.fmt(f),
            Self::File { path, error } => write!(f, "{}: {error}", path.display()),
            Self::Line { path, line, problem } => {
                write!(f, "{}, line {line}: {problem}", path.display())
            }
            Self::OtherImport { path, what } => write!(
                f,
                "{}: the state file belongs to an import with {what}; use another --state FILE",
                path.display()
            ),
            Self::NoPeople { path } => {
                write!(f, "{}: there are no people to write the posts", path.display())
            }
            Self::Unsettled { author, known, expected } => write!(
                f,
                "{author} has {known} of {expected} followers. Start the import again to continue"
            ),
            Self::Differs { feeds, example } => {
                write!(
                    f,
                    "{feeds} feeds differ from the imported data, for example that of {example}"
                )
            }
            Self::Api(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for ImportError {}

impl From<TableError> for ImportError {
    fn from(error: TableError) -> Self {
        Self::Table(error)
    }
}

impl From<ApiError> for ImportError {
    fn from(error: ApiError) -> Self {
        Self::Api(error)
    }
}
