//! Errors that abort a run.

use std::fmt;
use std::io;

#[derive(Debug)]
pub enum ChaosError {
    /// An I/O error, with the action that failed.
    Io(String, io::Error),
    /// A violated expectation, as a sentence.
    Broken(String),
    /// The user interrupted the run.
    Stopped,
}

impl ChaosError {
    /// Wraps an I/O error with the action that failed.
    pub(crate) fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let what = what.into();
        move |error| Self::Io(what, error)
    }

    pub(crate) fn broken(what: impl Into<String>) -> Self {
        Self::Broken(what.into())
    }
}

impl fmt::Display for ChaosError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(what, error) => write!(f, "{what}: {error}"),
            Self::Broken(what) => f.write_str(what),
            Self::Stopped => f.write_str("it was told to end"),
        }
    }
}

impl std::error::Error for ChaosError {}
