//! Records the input and output of every handler, and runs it a second time to see that it is deterministic.

use std::collections::BTreeMap;
use std::sync::mpsc::Sender;

use bytes::Bytes;
use cluster::request::Failure;
use entity::registry::{Changed, Interceptor, Live, Outcome, Ran};
use entity::transaction::{Effects, Message, Scope, WakeUp};
use entity::{Address, Release, Time};
use workload::Call;

use super::panics::located;

/// One run of a handler.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct Run {
    pub(super) call: Call,
    pub(super) now: Time,
    pub(crate) output: Output,
    /// The output of the second run, if it differs.
    pub(super) other: Option<Box<Output>>,
}

/// Everything that a handler did.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct Output {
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
pub(super) struct Recorder(pub(super) Sender<Run>);

struct Recorded {
    kind: u16,
    entity: Box<dyn Live>,
    runs: Sender<Run>,
}

impl Interceptor for Recorder {
    fn wrap(&self, kind: u16, entity: Box<dyn Live>) -> Box<dyn Live> {
        Box::new(Recorded { kind, entity, runs: self.0.clone() })
    }
}

impl Live for Recorded {
    fn run(&self, scope: &Scope<'_>, effects: &mut Effects, command: u16, body: &[u8]) -> Ran {
        let call = Call { is_command: true, ..self.query(scope, command, body) };
        let mut ran =
            self.record(call, scope, effects, &|it| self.entity.run(scope, it, command, body));
        if let Ran::Done { changed, .. } = &mut ran {
            let wrap = |live| Recorder(self.runs.clone()).wrap(self.kind, live);
            *changed = changed.take().map(|it| Changed { live: wrap(it.live), ..it });
        }
        ran
    }

    fn ask(&self, scope: &Scope<'_>, query: u16, body: &[u8]) -> Ran {
        let call = self.query(scope, query, body);
        self.record(call, scope, &mut Effects::default(), &|_| self.entity.ask(scope, query, body))
    }

    fn head(&self, release: Release) -> Bytes {
        self.entity.head(release)
    }
}

impl Recorded {
    fn query(&self, scope: &Scope<'_>, tag: u16, body: &[u8]) -> Call {
        let (to, caller) =
            (Address { kind: self.kind, key: scope.key.to_vec() }, scope.caller.clone());
        Call { to, caller, tag, body: Bytes::copy_from_slice(body), is_command: false }
    }

    fn record(
        &self,
        call: Call,
        scope: &Scope<'_>,
        effects: &mut Effects,
        handler: &dyn Fn(&mut Effects) -> Ran,
    ) -> Ran {
        let mut again = effects.clone();
        let first = handler(effects);
        if let Some(output) = Output::of(&first, effects.clone()) {
            let second = output.result.is_ok().then(|| handler(&mut again));
            let other = second.and_then(|it| Output::of(&it, again)).filter(|it| *it != output);
            let run = Run { call, now: scope.now, output, other: other.map(Box::new) };
            self.runs.send(run).expect("the journal lives as long as its cluster");
        }
        first
    }
}

impl Output {
    /// None if the handler missed a row, and will run again.
    fn of(ran: &Ran, effects: Effects) -> Option<Self> {
        let (result, changed) = match ran {
            Ran::Done { outcome, changed } => (Ok(outcome.clone()), changed.as_ref()),
            Ran::Miss(_) => return None,
            Ran::Limit(limit) => {
                let (code, advice) = (limit.class().code, Failure::Limit(*limit));
                (Err(format!("exceeded a limit: {code}: {advice}")), None)
            }
            Ran::Panicked(text) => (Err(format!("panicked: {}", located(text))), None),
            Ran::Malformed => (Err("had an invalid input, row key or value".to_owned()), None),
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
