//! History of the operations on one object, and their answers.

use std::fmt;

use super::specification::Specification;

/// The operations on one object and their answers, in the order in which they happened.
#[derive(Debug)]
pub struct History<S: Specification> {
    operations: Vec<Operation<S>>,
    /// Logical clock: no two events have the same moment.
    moment: u64,
}

/// One operation and its answer.
#[derive(Debug)]
pub struct Operation<S: Specification> {
    pub client: usize,
    pub asked: S::Operation,
    /// The moment of its invocation.
    pub begun: u64,
    /// The time of the answer, and the answer. `None`: it is unknown whether it took effect, or
    /// will.
    pub told: Option<(u64, Observed<S::Reply>)>,
}

/// An answer to an operation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Observed<R> {
    Reply(R),
    /// It was refused, and changed nothing.
    Refusal,
}

/// The index of an operation in a history.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct OperationIndex(usize);

impl<S: Specification> Default for History<S> {
    fn default() -> Self {
        Self { operations: Vec::new(), moment: 0 }
    }
}

impl<S: Specification> History<S> {
    /// Records the start of an operation.
    pub fn begin(&mut self, client: usize, asked: S::Operation) -> OperationIndex {
        self.moment += 1;
        self.operations.push(Operation { client, asked, begun: self.moment, told: None });
        OperationIndex(self.operations.len() - 1)
    }

    /// Records an answer. An operation without one stays in doubt, and never ends.
    pub fn end(&mut self, place: OperationIndex, told: Observed<S::Reply>) {
        self.moment += 1;
        self.operations[place.0].told = Some((self.moment, told));
    }

    /// The operations, in the order of their start.
    pub fn operations(&self) -> &[Operation<S>] {
        &self.operations
    }
}

impl<S: Specification> Operation<S> {
    /// The moment from which every client must see its effect.
    pub fn ended(&self) -> Option<u64> {
        self.told.as_ref().map(|(at, _)| *at)
    }
}

impl<S: Specification> Clone for Operation<S> {
    fn clone(&self) -> Self {
        let Self { client, asked, begun, told } = self;
        Self { client: *client, asked: asked.clone(), begun: *begun, told: told.clone() }
    }
}

impl<S: Specification> fmt::Display for Operation<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client, asked, begun, told } = self;
        write!(f, "client {client} from {begun} ")?;
        match told {
            Some((at, Observed::Reply(reply))) => write!(f, "to {at}: {asked:?} came to {reply:?}"),
            Some((at, Observed::Refusal)) => write!(f, "to {at}: {asked:?} was refused"),
            None => write!(f, "on: {asked:?} was never answered"),
        }
    }
}
