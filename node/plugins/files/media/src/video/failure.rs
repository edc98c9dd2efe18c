//! Failures of an attempt: the message for operators, and the one that the owner of a video gets after the last attempt.

use entity::Problem;

use crate::video::process::ProcessError;

/// Why an attempt at a task has failed. Another one may succeed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AttemptError {
    /// The process has not carried out its order.
    #[error(transparent)]
    Process(ProcessError),
    /// An entity does not answer.
    #[error("{0}")]
    NoAnswer(Problem),
    /// The storage does not take or give bytes.
    #[error("{}: {}", .0.class.code, .0.detail)]
    Storage(Problem),
    /// The copy of the uploaded file cannot be written.
    #[error("copying the uploaded file failed: {0}")]
    Copy(std::io::Error),
    /// The disk of this node has too little room for a copy of the uploaded file: this many bytes are
    /// missing.
    #[error("no room for a copy of the uploaded file: {0} bytes are missing")]
    DiskFull(u64),
    /// The uploaded file is not there.
    #[error("the uploaded file is not there")]
    NoFile,
    /// The plan has no such task.
    #[error("the plan has no such task")]
    NoTask,
    /// Another version of the encoder has made the chunks before.
    #[error("the chunks before have another encoder version")]
    OtherEncoder,
    /// The task is to be redone, and a later attempt than this one has counted before.
    #[error("a later attempt has counted before")]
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
