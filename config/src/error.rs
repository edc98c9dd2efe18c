//! Errors of the configuration, with advice.

use std::fmt;
use std::io;
use std::path::PathBuf;

/// Where a setting came from.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Source {
    /// This file.
    File(PathBuf),
    /// An environment variable.
    Environment,
    /// A flag of the command line.
    Flag,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "{}", path.display()),
            Self::Environment => write!(f, "environment"),
            Self::Flag => write!(f, "command line"),
        }
    }
}

/// Why a configuration is refused. Nothing of it is applied.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("{path}: cannot be read: {error}")]
    Unreadable {
        /// Which file.
        path: PathBuf,
        /// What the system said.
        #[source]
        error: io::Error,
    },
    /// The file is no TOML.
    #[error("{path}: {message}")]
    Syntax {
        /// Which file.
        path: PathBuf,
        /// Where and what, in several lines.
        message: String,
    },
    /// There is no such setting.
    #[error("{source}: there is no setting {name}; did you mean {nearest}?")]
    Unknown {
        /// Where it stands.
        r#source: Source,
        /// What it is called there.
        name: String,
        /// The known name most like it.
        nearest: String,
    },
    /// A setting cannot have this value.
    #[error("{source}: {name} is {found:?}; expected {expected}")]
    Value {
        /// Where it stands.
        r#source: Source,
        /// What it is called there.
        name: String,
        /// The value found.
        found: String,
        /// Which values it may have.
        expected: String,
    },
}
