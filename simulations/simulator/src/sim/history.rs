//! The history of a seed: the calls of clients, with their outcomes.

use std::any::Any;
use std::collections::BTreeSet;

use entity::registry::EncodedOutcome;
use entity::{Command, Data, EntityAddress, Key, Kind, Operation, Problem, Query};
use workflows::Workflow;
use workload::Call;

/// A call that was answered: the entity's key, the command or query, and the reply or refusal.
type AnsweredCall<K, T, R, E> = (<K as Kind>::Key, T, Result<R, E>);

/// The calls of all clients, those of the setup included, in the order of their answers.
///
/// Clients retry until they are answered, so a command with a reply took effect exactly once, and a refused one not at
/// all. Concurrent calls may have taken effect in another order than that of their answers. The commands and queries of
/// operations are among them.
#[derive(Debug, Default)]
pub struct History {
    pub(super) calls: Vec<(Call, EncodedOutcome)>,
    /// How many of the calls are those of the setup.
    pub(super) setup_calls: usize,
    /// Each is an operation with its outcome.
    pub(super) operations: Vec<Box<dyn Any>>,
    pub(super) started_runs: BTreeSet<EntityAddress>,
}

impl History {
    /// Lists the commands of one type, as `(key, command, outcome)`.
    pub fn commands<C: Command>(
        &self,
    ) -> impl Iterator<Item = AnsweredCall<C::Kind, C, C::Reply, C::Error>> {
        self.answered::<C::Kind, C, _, _>(|it| it.is_command && it.tag == C::TAG)
    }

    /// Lists the queries of one type, as `(key, query, outcome)`.
    pub fn queries<Q: Query>(
        &self,
    ) -> impl Iterator<Item = AnsweredCall<Q::Kind, Q, Q::Reply, Q::Error>> {
        self.answered::<Q::Kind, Q, _, _>(|it| !it.is_command && it.tag == Q::TAG)
    }

    /// Lists the operations of one type, as `(operation, outcome)`. One that was refused may have sent commands before.
    pub fn operations<O: Operation>(
        &self,
    ) -> impl Iterator<Item = &(O, Result<O::Reply, Problem>)> {
        self.operations.iter().filter_map(|it| it.downcast_ref())
    }

    /// Lists the keys of all runs of a workflow, whether a client, a handler or another run has started them.
    pub fn runs<W: Workflow>(&self) -> impl Iterator<Item = W::Key> {
        let runs = self.started_runs.iter().filter(|it| it.kind == W::KIND_TAG);
        runs.map(|it| key::<W::Kind>(&it.key))
    }

    fn answered<K: Kind, T: Data, R: Data, E: Data>(
        &self,
        is_wanted: fn(&Call) -> bool,
    ) -> impl Iterator<Item = AnsweredCall<K, T, R, E>> {
        let calls = self.calls.iter().filter(move |(it, _)| it.to.kind == K::TAG && is_wanted(it));
        calls.map(|(call, outcome)| (key::<K>(&call.to.key), value(&call.body), result(outcome)))
    }
}

pub(super) fn key<K: Kind>(bytes: &[u8]) -> K::Key {
    Key::from_bytes(bytes).expect("encoded by this program")
}

pub(super) fn value<D: Data>(bytes: &[u8]) -> D {
    D::decode(bytes).expect("encoded by this program")
}

pub(super) fn result<R: Data, E: Data>(outcome: &EncodedOutcome) -> Result<R, E> {
    match outcome {
        EncodedOutcome::Reply(bytes) => Ok(value(bytes)),
        EncodedOutcome::Refusal(bytes) => Err(value(bytes)),
    }
}
