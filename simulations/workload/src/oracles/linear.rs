//! Linearizability checker: searches an order of operations that explains all answers.
//!
//! An operation that begins after another one was answered comes behind it. An operation without an answer may or may
//! not have been done; if it was, then at any moment after it was sent.

use std::fmt;

use super::history::{HistoryOperation, OperationHistory};
use super::search::{LinearizationSearch, PLACES_MAX, SearchAbort};
use super::specification::Specification;

/// Most operations of a history that is checked.
pub const OPERATIONS_MAX: usize = 250;

const _: () = assert!(OPERATIONS_MAX <= PLACES_MAX);

/// Most concurrent operations, not counting unanswered ones.
pub const CONCURRENT_MAX: usize = 12;

/// Most candidates that are explored for one history. A register's history needs thousands.
const GUESSES_MAX: usize = 1_000_000;

/// Why a history could not be shown to be linearizable.
#[derive(Debug)]
pub enum LinearizabilityError<S: Specification> {
    /// There are more than [`OPERATIONS_MAX`] operations, or more than [`CONCURRENT_MAX`] at once.
    TooLarge,
    /// The search exceeded its budget.
    Undecided,
    /// These operations have no linearization.
    Unordered(ViolationWindow<S>),
}

/// Operations that have no linearization. The set is usually minimal: without any one of the
/// answers it would have one. In a large history it may not be.
#[derive(Debug)]
pub struct ViolationWindow<S: Specification> {
    /// The initial state.
    pub first: S::State,
    /// In the order of invocation.
    pub operations: Vec<HistoryOperation<S>>,
    /// Number of other operations until then, each of which may or may not have taken effect.
    pub others: usize,
}

/// Checks that a history is linearizable from the initial state `first`.
pub fn check<S: Specification>(
    first: &S::State,
    history: &OperationHistory<S>,
) -> Result<(), LinearizabilityError<S>> {
    let operations = history.operations();
    if operations.len() > OPERATIONS_MAX || concurrent(operations) > CONCURRENT_MAX {
        return Err(LinearizabilityError::TooLarge);
    }
    let mut left = GUESSES_MAX;
    match LinearizationSearch::new(operations, &mut left).run(first) {
        Ok(()) => Ok(()),
        Err(SearchAbort::Undecided) => Err(LinearizabilityError::Undecided),
        Err(SearchAbort::At(place)) => {
            Err(LinearizabilityError::Unordered(window(first, operations, place)))
        }
    }
}

/// Most operations in progress at one moment, of those that were ever answered.
fn concurrent<S: Specification>(operations: &[HistoryOperation<S>]) -> usize {
    let told = operations.iter().filter_map(|it| Some((it.begun, it.ended()?)));
    let told: Vec<_> = told.collect();
    let open_at =
        |at: u64| told.iter().filter(|(begun, ended)| *begun <= at && at < *ended).count();
    told.iter().map(|(begun, _)| open_at(*begun)).max().unwrap_or(0)
}

/// Minimizes the violation at `place`: drops answers, in shrinking batches, as long as the rest is
/// still not linearizable. Dropping an answer never causes a violation.
fn window<S: Specification>(
    first: &S::State,
    operations: &[HistoryOperation<S>],
    place: usize,
) -> ViolationWindow<S> {
    let end = operations[place].ended().unwrap_or(u64::MAX);
    let until = operations.iter().filter(|it| it.begun < end).cloned();
    let mut all: Vec<HistoryOperation<S>> = until.collect();
    for it in &mut all {
        it.told.take_if(|(at, _)| *at > end);
    }
    let (mut left, mut count) = (S::WINDOW_GUESSES_MAX, all.len());
    while count > 1 {
        count = count.div_ceil(2);
        for from in (0..all.len()).step_by(count) {
            let mut fewer = all.clone();
            for it in fewer.iter_mut().skip(from).take(count) {
                it.told = None;
            }
            if let Err(SearchAbort::At(_)) = LinearizationSearch::new(&fewer, &mut left).run(first)
            {
                all = fewer;
            }
        }
    }
    let others = all.iter().filter(|it| it.told.is_none()).count();
    all.retain(|it| it.told.is_some());
    ViolationWindow { first: first.clone(), operations: all, others }
}

impl<S: Specification> fmt::Display for LinearizabilityError<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge => write!(f, "the history is larger than what is checked"),
            Self::Undecided => write!(f, "the search for an order was given up"),
            Self::Unordered(window) => window.fmt(f),
        }
    }
}

impl<S: Specification> fmt::Display for ViolationWindow<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { first, operations, others } = self;
        write!(f, "no order from {first:?} on explains")?;
        for operation in operations {
            write!(f, "\n  {operation}")?;
        }
        write!(f, "\n  whatever became of {others} others")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracles::history::ObservedAnswer;
    use crate::oracles::register::{RegisterReply, RegisterRequest, RegisterSpecification};

    /// Builds a history of sequential clients.
    #[derive(Default)]
    struct Script(OperationHistory<RegisterSpecification>);

    impl Script {
        fn does(mut self, asked: RegisterRequest, said: RegisterReply) -> Self {
            let place = self.0.begin(1, asked);
            self.0.end(place, ObservedAnswer::Reply(said));
            self
        }

        fn reads(self, value: u64) -> Self {
            self.does(RegisterRequest::Read, RegisterReply::Value(value))
        }

        fn writes(self, value: u64) -> Self {
            self.does(RegisterRequest::Write(value), RegisterReply::Done)
        }

        fn may_write(mut self, value: u64) -> Self {
            self.0.begin(2, RegisterRequest::Write(value));
            self
        }

        fn check(&self) -> Result<(), LinearizabilityError<RegisterSpecification>> {
            check(&0, &self.0)
        }
    }

    #[test]
    fn an_unanswered_operation_takes_effect_late_or_never_and_once() {
        let late = || Script::default().may_write(7).writes(1).reads(1).reads(7);
        assert!(late().check().is_ok());
        assert!(Script::default().may_write(7).writes(1).reads(1).check().is_ok());
        assert!(late().writes(2).reads(7).check().is_err(), "twice");
        assert!(Script::default().reads(7).may_write(7).check().is_err(), "before it was asked");
    }

    #[test]
    fn a_window_holds_what_contradicts_itself() {
        let noise = (10..40).fold(Script::default(), |it, value| it.writes(value).reads(value));
        let stale = noise.may_write(3).writes(1).reads(1).writes(2).reads(1).writes(4);
        let Err(LinearizabilityError::Unordered(window)) = stale.check() else {
            panic!("nothing is wrong")
        };
        let asked: Vec<_> = window.operations.iter().map(|it| it.asked).collect();
        // The evidence of an earlier 1 may be its write, or a read of it.
        assert_eq!(
            (asked.len(), &asked[1..]),
            (3, &[RegisterRequest::Write(2), RegisterRequest::Read][..])
        );
        let text = window.to_string();
        assert!(text.starts_with("no order from 0 on explains\n  client 1 from "), "{text}");
        assert!(text.ends_with("Read came to Value(1)\n  whatever became of 62 others"), "{text}");
    }

    #[test]
    fn what_is_too_large_is_not_checked() {
        let of = |count: usize| (0..count).fold(Script::default(), |it, _| it.reads(0));
        assert!(of(OPERATIONS_MAX).check().is_ok());
        assert!(matches!(of(OPERATIONS_MAX + 1).check(), Err(LinearizabilityError::TooLarge)));
        let mut history = OperationHistory::<RegisterSpecification>::default();
        let places: Vec<_> =
            (0..=CONCURRENT_MAX).map(|it| history.begin(it, RegisterRequest::Read)).collect();
        assert!(check(&0, &history).is_ok(), "nobody was told");
        for place in places {
            history.end(place, ObservedAnswer::Reply(RegisterReply::Value(0)));
        }
        assert!(matches!(check(&0, &history), Err(LinearizabilityError::TooLarge)));
    }
}
