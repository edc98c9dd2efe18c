//! Records the input and output of every handler, and runs it a second time to see that it is deterministic.

use std::collections::BTreeMap;
use std::sync::mpsc::Sender;

use bytes::Bytes;
use cluster::request::Failure;
use entity::registry::{ChangedState, EntityActivation, HandlerResult, Interceptor, Outcome};
use entity::transaction::{Effects, Message, TransactionScope, WakeUp};
use entity::{Address, Release, Time};
use workload::Call;

use super::panics::located;

/// One run of a handler.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct RecordedHandlerRun {
    pub(super) call: Call,
    pub(super) now: Time,
    pub(crate) output: HandlerOutput,
    /// The output of the second run, if it differs.
    pub(super) other: Option<Box<HandlerOutput>>,
}

/// Everything that a handler did.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct HandlerOutput {
    /// Its reply or refusal, or how it failed.
    pub(super) result: Result<Outcome, String>,
    pub(super) head: Option<Bytes>,
    pub(super) rows: BTreeMap<Vec<u8>, Option<Bytes>>,
    pub(super) messages: Vec<Message>,
    pub(crate) wake_ups: Vec<WakeUp>,
    pub(super) events: Vec<(u16, Bytes)>,
}

/// Sends the runs of all entities to a journal.
#[derive(Debug)]
pub(super) struct HandlerRecorder(pub(super) Sender<RecordedHandlerRun>);

struct RecordedEntity {
    kind: u16,
    entity: Box<dyn EntityActivation>,
    runs: Sender<RecordedHandlerRun>,
}

impl Interceptor for HandlerRecorder {
    fn wrap(&self, kind: u16, entity: Box<dyn EntityActivation>) -> Box<dyn EntityActivation> {
        Box::new(RecordedEntity { kind, entity, runs: self.0.clone() })
    }
}

impl EntityActivation for RecordedEntity {
    fn run(
        &self,
        scope: &TransactionScope<'_>,
        effects: &mut Effects,
        command: u16,
        body: &[u8],
    ) -> HandlerResult {
        let call = Call { is_command: true, ..self.query(scope, command, body) };
        let mut ran =
            self.record(call, scope, effects, &|it| self.entity.run(scope, it, command, body));
        if let HandlerResult::Done { changed, .. } = &mut ran {
            let wrap = |live| HandlerRecorder(self.runs.clone()).wrap(self.kind, live);
            *changed = changed.take().map(|it| ChangedState { live: wrap(it.live), ..it });
        }
        ran
    }

    fn ask(&self, scope: &TransactionScope<'_>, query: u16, body: &[u8]) -> HandlerResult {
        let call = self.query(scope, query, body);
        self.record(call, scope, &mut Effects::default(), &|_| self.entity.ask(scope, query, body))
    }

    fn head(&self, release: Release) -> Bytes {
        self.entity.head(release)
    }
}

impl RecordedEntity {
    fn query(&self, scope: &TransactionScope<'_>, tag: u16, body: &[u8]) -> Call {
        let (to, caller) =
            (Address { kind: self.kind, key: scope.key.to_vec() }, scope.caller.clone());
        Call { to, caller, tag, body: Bytes::copy_from_slice(body), is_command: false }
    }

    fn record(
        &self,
        call: Call,
        scope: &TransactionScope<'_>,
        effects: &mut Effects,
        handler: &dyn Fn(&mut Effects) -> HandlerResult,
    ) -> HandlerResult {
        let mut again = effects.clone();
        let first = handler(effects);
        if let Some(output) = HandlerOutput::of(&first, effects.clone()) {
            let second = output.result.is_ok().then(|| handler(&mut again));
            let other =
                second.and_then(|it| HandlerOutput::of(&it, again)).filter(|it| *it != output);
            let run =
                RecordedHandlerRun { call, now: scope.now, output, other: other.map(Box::new) };
            self.runs.send(run).expect("the journal lives as long as its cluster");
        }
        first
    }
}

impl HandlerOutput {
    /// None if the handler missed a row, and will run again.
    fn of(ran: &HandlerResult, effects: Effects) -> Option<Self> {
        let (result, changed) = match ran {
            HandlerResult::Done { outcome, changed } => (Ok(outcome.clone()), changed.as_ref()),
            HandlerResult::Miss(_) => return None,
            HandlerResult::Limit(limit) => {
                let (code, advice) = (limit.class().code, Failure::Limit(*limit));
                (Err(format!("exceeded a limit: {code}: {advice}")), None)
            }
            HandlerResult::Panicked(text) => (Err(format!("panicked: {}", located(text))), None),
            HandlerResult::Malformed => {
                (Err("had an invalid input, row key or value".to_owned()), None)
            }
        };
        let is_accepted = matches!(result, Ok(Outcome::Reply(_)));
        let Effects { rows, messages, wake_ups, events, .. } =
            if is_accepted { effects } else { Effects::default() };
        Some(Self {
            result,
            head: changed.map(|it| it.head.clone()),
            rows,
            messages,
            wake_ups,
            events,
        })
    }
}
