//! Failures of an attempt: what operators read, and what the owner of a video does after the last one.

use std::fmt;

use cluster::request::Failure as NoAnswer;
use entity::Problem;

use crate::process::ProcessError;

/// Why an attempt at a task has failed. Another one may succeed.
#[derive(Debug)]
pub(crate) enum AttemptError {
    /// The process has not carried out its order.
    Process(ProcessError),
    /// An entity does not answer.
    NoAnswer(NoAnswer),
    /// The storage does not take or give bytes.
    Storage(Problem),
    /// The copy of the uploaded file cannot be written.
    Copy(std::io::Error),
    /// The disk of this node has too little room for a copy of the uploaded file: this many bytes are
    /// missing.
    DiskFull(u64),
    /// The uploaded file is not there.
    NoFile,
    /// The plan has no such task.
    NoTask,
    /// Another version of the encoder has made the chunks before.
    OtherEncoder,
    /// The task is to be redone, and a later attempt than this one has counted before.
    Superseded,
}

impl AttemptError {
    /// Whether the file may have caused it: then it fails every time.
    pub(crate) fn is_of_file(&self) -> bool {
        match self {
            Self::Process(error) => !matches!(error, ProcessError::System(_)),
            Self::NoAnswer(_)
            | Self::Storage(_)
            | Self::Copy(_)
            | Self::DiskFull(_)
            | Self::NoFile
            | Self::NoTask
            | Self::OtherEncoder
            | Self::Superseded => false,
        }
    }

    /// Advice for the owner of the video when no attempt follows.
    pub(crate) fn advice(&self) -> &'static str {
        match self {
            Self::Process(ProcessError::Late) => {
                "Processing takes too long. Upload the video in a lower resolution."
            }
            Self::Process(ProcessError::Died(_) | ProcessError::Protocol(_)) => {
                "The file cannot be processed; it may be damaged. Convert it with another program, and upload it again."
            }
            Self::Process(ProcessError::System(_))
            | Self::NoAnswer(_)
            | Self::Storage(_)
            | Self::Copy(_)
            | Self::DiskFull(_)
            | Self::NoFile
            | Self::NoTask
            | Self::OtherEncoder
            | Self::Superseded => "The server could not process the video. Try again later.",
        }
    }
}

impl fmt::Display for AttemptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Process(error) => error.fmt(f),
            Self::NoAnswer(failure) => failure.fmt(f),
            Self::Storage(problem) => write!(f, "{}: {}", problem.class.code, problem.detail),
            Self::Copy(error) => write!(f, "copying the uploaded file failed: {error}"),
            Self::DiskFull(missing) => {
                write!(f, "no room for a copy of the uploaded file: {missing} bytes are missing")
            }
            Self::NoFile => f.write_str("the uploaded file is not there"),
            Self::NoTask => f.write_str("the plan has no such task"),
            Self::Superseded => f.write_str("a later attempt has counted before"),
            Self::OtherEncoder => f.write_str("the chunks before have another encoder version"),
        }
    }
}

impl fmt::Display for ProcessError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::System(error) => write!(f, "running media-worker failed: {error}"),
            Self::Late => f.write_str("media-worker took too long and was killed"),
            Self::Died(status) => write!(f, "media-worker ended without a report: {status}"),
            Self::Protocol(what) => write!(f, "media-worker broke the protocol: {what}"),
        }
    }
}

impl std::error::Error for AttemptError {}
