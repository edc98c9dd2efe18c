//! History of the operations on one object, and their answers.

use std::fmt;

use super::specification::Specification;

/// The operations on one object and their answers, in the order in which they happened.
#[derive(Debug)]
pub struct OperationHistory<S: Specification> {
    operations: Vec<HistoryOperation<S>>,
    /// Logical clock: no two events have the same moment.
    moment: u64,
}

/// One operation and its answer.
#[derive(Debug)]
pub struct HistoryOperation<S: Specification> {
    pub client: usize,
    pub asked: S::Operation,
    /// The moment of its invocation.
    pub begun: u64,
    /// The time of the answer, and the answer. `None`: it is unknown whether it took effect, or
    /// will.
    pub told: Option<(u64, ObservedAnswer<S::Reply>)>,
}

/// An answer to an operation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ObservedAnswer<R> {
    Reply(R),
    /// It was refused, and changed nothing.
    Refusal,
}

/// The index of an operation in a history.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct OperationIndex(usize);

impl<S: Specification> Default for OperationHistory<S> {
    fn default() -> Self {
        Self { operations: Vec::new(), moment: 0 }
    }
}

impl<S: Specification> OperationHistory<S> {
    /// Records the start of an operation.
    pub fn begin(&mut self, client: usize, asked: S::Operation) -> OperationIndex {
        self.moment += 1;
        self.operations.push(HistoryOperation { client, asked, begun: self.moment, told: None });
        OperationIndex(self.operations.len() - 1)
    }

    /// Records an answer. An operation without one stays in doubt, and never ends.
    pub fn end(&mut self, place: OperationIndex, told: ObservedAnswer<S::Reply>) {
        self.moment += 1;
        self.operations[place.0].told = Some((self.moment, told));
    }

    /// The operations, in the order of their start.
    pub fn operations(&self) -> &[HistoryOperation<S>] {
        &self.operations
    }
}

impl<S: Specification> HistoryOperation<S> {
    /// The moment from which every client must see its effect.
    pub fn ended(&self) -> Option<u64> {
        self.told.as_ref().map(|(at, _)| *at)
    }
}

impl<S: Specification> Clone for HistoryOperation<S> {
    fn clone(&self) -> Self {
        let Self { client, asked, begun, told } = self;
        Self { client: *client, asked: asked.clone(), begun: *begun, told: told.clone() }
    }
}

impl<S: Specification> fmt::Display for HistoryOperation<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client, asked, begun, told } = self;
        write!(f, "client {client} from {begun} ")?;
        match told {
            Some((at, ObservedAnswer::Reply(reply))) => {
                write!(f, "to {at}: {asked:?} came to {reply:?}")
            }
            Some((at, ObservedAnswer::Refusal)) => write!(f, "to {at}: {asked:?} was refused"),
            None => write!(f, "on: {asked:?} was never answered"),
        }
    }
}
