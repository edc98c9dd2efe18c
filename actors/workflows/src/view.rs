//! A run as people see it: its status, and its steps and signals on a timeline.

use base::jobs::api::JobLocation;
use entity::Data;
use entity::builtin::prelude::*;
use entity::call::{CallOutcome, StoredProblem};
use entity::inspection::redacted;
use entity::registry::{Handler, show};

use crate::journal::{
    EventKind, Events, JournalEvent, ParkedRun, RunStatus, StepRecord, Steps, read_all,
};
use crate::run::{Cx, Run};
use crate::workflow::Workflow;

/// Most entries in one page of a timeline.
pub const TIMELINE_PAGE: usize = 200;

/// Reads the status of a run, and a page of its timeline.
#[data(json)]
#[derive(Copy, Default)]
pub struct ShowRun {
    /// The number of entries before the page.
    pub cursor: Option<u32>,
}

impl ShowRun {
    /// Its tag among the queries of a run.
    pub const TAG: u16 = 2;
}

/// A run. A client does not see the input, the timeline, or why it is parked.
#[data(json)]
pub struct RunView {
    /// Its status.
    pub status: RunStatus,
    /// When it was started.
    pub started_at: Option<Time>,
    /// When it ended.
    pub ended_at: Option<Time>,
    /// The release of the application under which it was started.
    pub release: u16,
    /// Its input as JSON, without credentials: at most 64,000 bytes.
    pub input: Option<String>,
    /// Its progress as JSON: at most 8,000 bytes.
    pub progress: Option<String>,
    /// Its result as JSON, without credentials: at most 64,000 bytes.
    pub result: Option<String>,
    /// The problem with which it has ended.
    pub problem: Option<StoredProblem>,
    /// Why it is parked.
    pub parked: Option<ParkedRun>,
    /// Its steps and signals, oldest first: at most [`TIMELINE_PAGE`].
    pub timeline: Vec<TimelineEntry>,
    /// The cursor of the next page, if there is one.
    pub next: Option<u32>,
}

/// A step of a run, a signal, or its cancellation.
#[data(json)]
pub struct TimelineEntry {
    /// Its number, if it is a step.
    pub step: Option<u32>,
    /// What it does, such as `run tickets.charge`: at most 400 bytes.
    pub label: String,
    /// Its state.
    pub state: StepState,
    /// When it began.
    pub begun_at: Time,
    /// When its outcome arrived.
    pub ended_at: Option<Time>,
    /// Why it has failed: at most 2,100 bytes.
    pub error: Option<String>,
    /// Its job, if it is an activity.
    pub job: Option<JobLocation>,
    /// Its JSON without credentials, if it is a signal and that has at most 2,000 bytes.
    pub signal: Option<String>,
}

/// The state of a step.
#[data(json)]
#[derive(Copy)]
pub enum StepState {
    /// It waits for its outcome.
    Open,
    /// It has succeeded, or has no outcome.
    Done,
    /// It was refused, or has failed.
    Failed,
    /// The run has dropped it.
    Cancelled,
}

/// Most bytes of the JSON of an input or result that are shown.
const JSON_BYTES_MAX: usize = 64_000;

/// The same for a signal. A page of them fits into an answer.
const SIGNAL_BYTES_MAX: usize = 2_000;

impl<W: Workflow> Run<W> {
    pub(crate) fn view(&self, page: ShowRun, is_whole: bool, cx: &Cx<'_, W>) -> RunView {
        // After `continue_as` the input is the function's own state. And a client that polls should not cost a scan.
        let head = &self.value;
        let events = read_all::<Events, _>(if is_whole { head.size.events } else { 0 }, cx);
        let json = |show, bytes: &[u8]| {
            Some(redacted(show, bytes).to_string()).filter(|it| it.len() <= JSON_BYTES_MAX)
        };
        let input = events.iter().find_map(|it| match &it.kind {
            EventKind::Started(input) => json(show::<W>, &input.body),
            EventKind::Completed { .. } | EventKind::Signalled(_) | EventKind::Cancelled => None,
        });
        let (result, problem) = match self.outcome(cx) {
            Some(CallOutcome::Reply { bytes }) => (json(show::<W::Output>, &bytes), None),
            Some(CallOutcome::Failed { problem, .. }) => (None, Some(problem)),
            None => (None, None),
        };
        let all = if is_whole {
            timeline::<W>(read_all::<Steps, _>(head.size.steps, cx), events)
        } else {
            Vec::new()
        };
        let from = page.cursor.unwrap_or(0) as usize;
        RunView {
            status: head.status,
            started_at: head.caller.as_ref().map(|_| head.started_at),
            ended_at: head.ended_at,
            release: head.release,
            input,
            progress: head.progress.clone(),
            result,
            problem,
            parked: head.parked.clone().filter(|_| is_whole),
            next: u32::try_from(from + TIMELINE_PAGE).ok().filter(|it| (*it as usize) < all.len()),
            timeline: all.into_iter().skip(from).take(TIMELINE_PAGE).collect(),
        }
    }
}

fn timeline<W: Workflow>(steps: Vec<StepRecord>, events: Vec<JournalEvent>) -> Vec<TimelineEntry> {
    let entry = |label, state, begun_at| TimelineEntry {
        step: None,
        label,
        state,
        begun_at,
        ended_at: None,
        error: None,
        job: None,
        signal: None,
    };
    let of_step = |(number, step): (u32, StepRecord)| {
        let state = match (step.is_cancelled, step.target.has_outcome()) {
            (true, _) => StepState::Cancelled,
            (false, true) => StepState::Open,
            (false, false) => StepState::Done,
        };
        TimelineEntry {
            step: Some(number),
            job: step.job,
            ..entry(step.label, state, step.begun_at)
        }
    };
    let mut entries: Vec<_> = (0..).zip(steps).map(of_step).collect();
    for JournalEvent { at, kind } in events {
        match kind {
            EventKind::Started(_) => {}
            EventKind::Completed { step, outcome } => entries[step as usize].complete(at, outcome),
            EventKind::Cancelled => entries.push(entry("cancel".to_owned(), StepState::Done, at)),
            EventKind::Signalled(signal) => {
                let handler = Handler::<Run<W>>::describe(signal.tag, false);
                let label =
                    format!("signal {}", handler.as_ref().map_or("(removed)", |it| it.name));
                let json = handler.map(|it| it.redacted(&signal.body).to_string());
                let signal = json.filter(|it| it.len() <= SIGNAL_BYTES_MAX);
                entries.push(TimelineEntry { signal, ..entry(label, StepState::Done, at) });
            }
        }
    }
    // A step has the time of the event that it follows.
    entries.sort_by_key(|it| (it.begun_at, it.step));
    entries
}

impl TimelineEntry {
    fn complete(&mut self, at: Time, outcome: CallOutcome) {
        self.ended_at = Some(at);
        let CallOutcome::Failed { problem, refusal } = outcome else {
            self.state = StepState::Done;
            return;
        };
        if self.state == StepState::Open {
            self.state = StepState::Failed;
        }
        let activity =
            refusal.filter(|_| self.job.is_some()).and_then(|it| ActivityError::decode(&it).ok());
        self.error = Some(match activity.filter(|it| !it.error.is_empty()) {
            Some(activity) => format!("{}: {}", problem.code, activity.error),
            None => problem.to_string(),
        });
    }
}
