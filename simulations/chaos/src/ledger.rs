//! History of the clients' operations and their outcomes.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use crate::error::ChaosError;

/// All that happened. Times are since the load began.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientHistory {
    /// What clients of probes did.
    pub(crate) operations: Vec<ProbeOperation>,
    /// What authors wrote, and what is found of it.
    pub(crate) walls: Vec<AuthorHistory>,
    /// Counts of failed attempts, by error code.
    pub(crate) missed: BTreeMap<String, u64>,
}

/// A write to a probe, or a question.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ProbeOperation {
    pub(crate) client: usize,
    pub(crate) probe: u64,
    pub(crate) shard: u32,
    pub(crate) act: ProbeAction,
    /// When it was sent first.
    pub(crate) began: Duration,
    /// When it was answered for good, or given up.
    pub(crate) ended: Duration,
    pub(crate) outcome: ProbeOperationOutcome,
}

/// What was wanted.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum ProbeAction {
    /// Writes a unique value.
    Write(String),
    /// To know what is there.
    Read,
}

/// Outcome of an operation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum ProbeOperationOutcome {
    /// The probe has been written so often, and last with this value.
    Done { writes: u64, value: String },
    /// It was refused, with this code: nothing happened.
    Refused(String),
    /// The outcome is unknown.
    Unknown,
}

/// What an author wrote.
#[derive(Clone, Debug, Default)]
pub(crate) struct AuthorHistory {
    pub(crate) author: usize,
    /// In their order, each with whether it was acknowledged.
    pub(crate) posts: Vec<(String, bool)>,
    /// When each post that was acknowledged began, and how long it took.
    pub(crate) times: Vec<(Duration, Duration)>,
    /// All posts in the end, oldest first.
    pub(crate) found: Vec<String>,
    /// Those in a follower's feed, oldest first.
    pub(crate) delivered: Vec<String>,
    /// With which codes posts were refused.
    pub(crate) refused: Vec<String>,
}

impl ClientHistory {
    /// Writes all of it to a file, a line of JSON for each operation and post.
    ///
    /// # Errors
    ///
    /// [`ChaosError::Io`]
    pub(crate) fn save(&self, file: &Path) -> Result<(), ChaosError> {
        let mut lines: Vec<_> = self.operations.iter().map(ProbeOperation::json).collect();
        for wall in &self.walls {
            let post = |(text, is_acknowledged): &(String, bool)| {
                json!({
                    "post": text,
                    "is_acknowledged": is_acknowledged,
                    "is_found": wall.found.contains(text),
                    "is_delivered": wall.delivered.contains(text),
                })
            };
            lines.extend(wall.posts.iter().map(post));
        }
        let text: Vec<String> = lines.iter().map(ToString::to_string).collect();
        fs::write(file, text.join("\n")).map_err(ChaosError::io(file.display().to_string()))
    }
}

impl ProbeOperation {
    pub(crate) fn is_write(&self) -> bool {
        matches!(self.act, ProbeAction::Write(_))
    }

    /// The probe's write count in the answer, if there is one.
    pub(crate) fn writes(&self) -> Option<u64> {
        match &self.outcome {
            ProbeOperationOutcome::Done { writes, .. } => Some(*writes),
            ProbeOperationOutcome::Refused(_) | ProbeOperationOutcome::Unknown => None,
        }
    }

    fn json(&self) -> Value {
        let (act, wrote) = match &self.act {
            ProbeAction::Write(value) => ("write", Some(value)),
            ProbeAction::Read => ("read", None),
        };
        let (outcome, writes, value, code) = match &self.outcome {
            ProbeOperationOutcome::Done { writes, value } => {
                ("ok", Some(writes), Some(value), None)
            }
            ProbeOperationOutcome::Refused(code) => ("refused", None, None, Some(code)),
            ProbeOperationOutcome::Unknown => ("unknown", None, None, None),
        };
        json!({
            "client": self.client,
            "probe": self.probe,
            "shard": self.shard,
            "act": act,
            "wrote": wrote,
            "began_us": u64::try_from(self.began.as_micros()).unwrap_or(u64::MAX),
            "ended_us": u64::try_from(self.ended.as_micros()).unwrap_or(u64::MAX),
            "outcome": outcome,
            "writes": writes,
            "value": value,
            "code": code,
        })
    }
}
