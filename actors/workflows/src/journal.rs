//! The stored form of a run: its head, the events that it has received, and the steps that it has begun.
//!
//! Inputs, signals and outcomes are stored encoded. Their JSON form leaves them out, because nothing could redact them.

use base::jobs::api::JobLocation;
use entity::EntityAddress;
use entity::builtin::prelude::*;
use entity::call::{CallOutcome, EncodedCommand, ReplyAddress};
use entity::digest::DIGEST_BYTES;
use entity::limits::SCAN_ROWS_MAX;

/// Most steps of a run, without its compensations. Each event replays all steps before it.
pub const STEPS_MAX: usize = 5_000;

/// Most steps of a run that wait for their outcome at once. One command can cancel them all.
pub const OPEN_STEPS_MAX: usize = 1_000;

/// Most signals of a run.
pub const SIGNALS_MAX: u32 = 5_000;

/// Most bytes of input, signals and outcomes, above which a run begins no step. Above half of that it takes no signal, so
/// that signals alone cannot park it.
pub const JOURNAL_BYTES_MAX: u64 = 16_000_000;

/// Most entities that wait for the outcome of one run.
pub const WAITERS_MAX: usize = 16;

/// Longest JSON of the progress of a run, in bytes. It is a part of the head.
pub const PROGRESS_BYTES_MAX: usize = 8_000;

/// The head of a run.
#[data(json)]
#[derive(Default)]
pub struct RunState {
    pub status: RunStatus,
    /// Names this execution of the function. Outcomes of an earlier one under the same key are ignored.
    pub execution: Id,
    /// The sender of its start.
    pub caller: Option<Caller>,
    /// The finalized release of the application at the start of this execution.
    pub release: u16,
    pub started_at: Time,
    pub ended_at: Option<Time>,
    /// Why it is parked: at most 1,000 bytes.
    pub parked: Option<ParkedRun>,
    /// The JSON that the function has last given as its progress: at most [`PROGRESS_BYTES_MAX`].
    #[serde(skip)]
    pub progress: Option<String>,
    /// The SHA-256 of its first input, by which a repeated start is recognized.
    #[serde(skip)]
    pub(crate) input_digest: [u8; DIGEST_BYTES],
    /// The seed of its random numbers.
    #[serde(skip)]
    pub(crate) seed: u64,
    pub(crate) size: JournalSize,
    pub(crate) is_cancelled: bool,
    /// The one timer of the run, if it is set.
    pub(crate) timer: Option<(Time, WakeReason)>,
    /// The entity that has started it and may cancel it, and others that wait: at most [`WAITERS_MAX`].
    pub(crate) parent: Option<ReplyAddress>,
    pub(crate) waiters: Vec<ReplyAddress>,
}

/// The status of a run.
#[data(json)]
#[derive(Copy, Default)]
pub enum RunStatus {
    /// It has not been started, and may have signals.
    #[default]
    Unstarted,
    /// It waits for steps or signals.
    Running,
    /// It has failed or is cancelled, and undoes its steps.
    Compensating,
    /// It cannot go on with this program, or a compensation has failed. It keeps its events, and tries again.
    Parked,
    /// It has a result.
    Completed,
    /// It has ended with a problem.
    Failed,
    /// It was cancelled.
    Cancelled,
}

impl RunStatus {
    pub fn has_ended(self) -> bool {
        matches!(self, Self::Completed | Self::Failed | Self::Cancelled)
    }
}

/// Why a run is parked.
#[data(json)]
pub struct ParkedRun {
    /// Since when.
    pub since: Time,
    /// The cause, with the step: at most 1,000 bytes.
    pub reason: String,
}

/// The counts of a journal.
#[data(json)]
#[derive(Copy, Default)]
pub struct JournalSize {
    pub(crate) events: u32,
    /// The events that the function has handled. A replay of them has to take exactly the recorded steps.
    pub(crate) handled: u32,
    pub(crate) steps: u32,
    pub(crate) signals: u32,
    pub(crate) bytes: u64,
}

/// What the timer of a run is for.
#[data(json)]
#[derive(Copy)]
pub enum WakeReason {
    /// This step, the earliest sleep, ends.
    Sleep(u32),
    /// The function has events that it has not handled.
    Replay,
    /// The run is deleted.
    Expiry,
}

tables! {
    /// The events of a run, in the order of their arrival.
    1: pub Events "events": u32 => JournalEvent;
    /// The steps of a run, in the order in which the function has begun them.
    2: pub Steps "steps": u32 => StepRecord;
}

streams! {
    /// The outcome of a run, once it has ended. Requests that wait for it follow the stream.
    3: pub Outcomes "outcome": [CallOutcome; 1];
}

/// Something that has happened to a run.
#[data(json)]
pub struct JournalEvent {
    pub at: Time,
    pub kind: EventKind,
}

#[data(json)]
pub enum EventKind {
    /// The input.
    Started(EncodedCommand),
    Completed {
        step: u32,
        outcome: CallOutcome,
    },
    Signalled(EncodedCommand),
    Cancelled,
}

impl EventKind {
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Started(it) | Self::Signalled(it) => it.body.len(),
            Self::Completed { outcome, .. } => outcome.bytes(),
            Self::Cancelled => 0,
        }
    }
}

/// A step that the function has begun.
#[data(json)]
pub struct StepRecord {
    pub target: StepTarget,
    /// Its description for people: at most 400 bytes.
    pub label: String,
    pub begun_at: Time,
    /// When it ends, if it is a sleep.
    pub until: Option<Time>,
    /// Its job, if it is an activity.
    pub job: Option<JobLocation>,
    /// Whether the function has dropped it before its end.
    pub is_cancelled: bool,
}

/// What a replay compares of a step. Its input may change.
#[data(json)]
pub enum StepTarget {
    Call {
        to: EntityAddress,
        command: u16,
    },
    Ask {
        to: EntityAddress,
        query: u16,
    },
    Send {
        to: EntityAddress,
        command: u16,
    },
    Child {
        to: EntityAddress,
    },
    Activity {
        name: String,
    },
    Spawn {
        name: String,
    },
    Sleep,
    /// The run has taken the branch of a release, while it handled this event.
    Since {
        release: u16,
        event: u32,
    },
}

impl StepTarget {
    /// Whether an event completes it.
    pub(crate) fn has_outcome(&self) -> bool {
        !matches!(self, Self::Send { .. } | Self::Spawn { .. } | Self::Since { .. })
    }

    /// Whether it may change something until its outcome arrives.
    pub(crate) fn has_effect(&self) -> bool {
        matches!(self, Self::Call { .. } | Self::Child { .. } | Self::Activity { .. })
    }
}

/// Reads all rows of a table that has `count` of them, numbered from 0.
pub(crate) fn read_all<T: Table<Key = u32>, E: Entity>(
    count: u32,
    cx: &Context<'_, E>,
) -> Vec<T::Row> {
    let mut rows = Vec::with_capacity(count as usize + 1);
    for from in (0..count).step_by(SCAN_ROWS_MAX) {
        // The shard caches a table whose scan begins at its start.
        let page = if from == 0 {
            cx.scan_all::<T>(SCAN_ROWS_MAX)
        } else {
            cx.scan::<T>(&from, SCAN_ROWS_MAX)
        };
        rows.extend(page.into_iter().take((count - from) as usize).map(|it| it.1));
    }
    rows
}
