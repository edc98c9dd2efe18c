//! Search for an order of operations that explains a history.
//!
//! Lowe's variant of Wing and Gong's search: the history is read once, keeping every candidate
//! (*guess*) for the operations linearized so far. An operation is linearized only when a client
//! gets an answer that it could explain. Dominated candidates are pruned.

use std::collections::{BTreeMap, VecDeque};

use super::history::{HistoryOperation, ObservedAnswer};
use super::specification::Specification;

/// Why a search failed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum SearchAbort {
    /// No order of earlier operations explains this operation's answer.
    At(usize),
    /// The budget of candidates is used up.
    Undecided,
}

/// A candidate: the operations linearized so far, and the resulting state.
struct SearchCandidate<S: Specification> {
    state: S::State,
    /// Operations that took effect and will be answered later.
    done: OperationSet,
    /// Operations that took effect and will never be answered.
    doubted: OperationSet,
}

/// Candidates that no other one dominates. An unanswered operation can still take effect later, so
/// of two otherwise equal candidates the one that has linearized a subset of them dominates.
struct CandidateSet<S: Specification> {
    doubted: BTreeMap<(OperationSet, S::State), Vec<OperationSet>>,
}

/// A search over a history's operations, which are in the order of invocation.
pub(super) struct LinearizationSearch<'a, S: Specification> {
    operations: &'a [HistoryOperation<S>],
    /// Operations in progress.
    open: Vec<usize>,
    /// The remaining budget of candidates.
    left: &'a mut usize,
}

impl<'a, S: Specification> LinearizationSearch<'a, S> {
    pub(super) fn new(operations: &'a [HistoryOperation<S>], left: &'a mut usize) -> Self {
        Self { operations, open: Vec::new(), left }
    }

    /// Searches for a linearization from the initial state.
    pub(super) fn run(mut self, first: &S::State) -> Result<(), SearchAbort> {
        let empty = OperationSet::default();
        let mut alive = vec![SearchCandidate { state: first.clone(), done: empty, doubted: empty }];
        for (_, place, is_end) in moments(self.operations) {
            if is_end {
                alive = self.pass(alive, place)?;
                if alive.is_empty() {
                    return Err(SearchAbort::At(place));
                }
                self.open.retain(|it| *it != place);
            } else {
                self.open.push(place);
            }
        }
        Ok(())
    }

    /// Advances the candidates past an operation's answer, by which it must have taken effect.
    fn pass(
        &mut self,
        alive: Vec<SearchCandidate<S>>,
        told: usize,
    ) -> Result<Vec<SearchCandidate<S>>, SearchAbort> {
        let (mut seen, mut passed) = (CandidateSet::default(), CandidateSet::default());
        let mut next: VecDeque<_> = alive.into_iter().filter(|it| seen.insert(it)).collect();
        // Breadth first, so that candidates come before those that they dominate.
        while let Some(guess) = next.pop_front() {
            *self.left = self.left.checked_sub(1).ok_or(SearchAbort::Undecided)?;
            if guess.done.contains(told) {
                passed.insert(&SearchCandidate { done: guess.done.without(told), ..guess });
            } else {
                next.extend(self.follow(&guess).into_iter().filter(|it| seen.insert(it)));
            }
        }
        Ok(passed.into_all())
    }

    /// The successors of a candidate, each with one more operation.
    fn follow(&self, guess: &SearchCandidate<S>) -> Vec<SearchCandidate<S>> {
        let mut next = Vec::new();
        for &place in &self.open {
            if guess.done.contains(place) || guess.doubted.contains(place) {
                continue;
            }
            let HistoryOperation { asked, told, .. } = &self.operations[place];
            let Some((state, is_refused)) = self.step(&guess.state, place) else { continue };
            let (done, doubted) = (guess.done, guess.doubted);
            match told {
                // An operation that never changes the state can be linearized at once.
                Some(_) if is_refused || S::is_read(asked) => {
                    return vec![SearchCandidate { state, done: done.with(place), doubted }];
                }
                Some(_) => next.push(SearchCandidate { state, done: done.with(place), doubted }),
                None if state == guess.state => {}
                None => next.push(SearchCandidate { state, done, doubted: doubted.with(place) }),
            }
        }
        next
    }

    /// The state after an operation, and whether it was refused; `None` if that contradicts its
    /// answer.
    fn step(&self, before: &S::State, place: usize) -> Option<(S::State, bool)> {
        let HistoryOperation { asked, told, .. } = &self.operations[place];
        let mut state = before.clone();
        match (S::apply(&mut state, asked), told) {
            (Some(reply), Some((_, ObservedAnswer::Reply(told)))) if reply == *told => {
                Some((state, false))
            }
            (Some(_), None) => Some((state, false)),
            (None, Some((_, ObservedAnswer::Refusal)) | None) => Some((before.clone(), true)),
            (Some(_), Some((_, ObservedAnswer::Reply(_) | ObservedAnswer::Refusal)))
            | (None, Some((_, ObservedAnswer::Reply(_)))) => None,
        }
    }
}

/// The moments at which operations began and were answered.
fn moments<S: Specification>(operations: &[HistoryOperation<S>]) -> Vec<(u64, usize, bool)> {
    let begun = operations.iter().enumerate().map(|(place, it)| (it.begun, place, false));
    let ended = operations.iter().enumerate();
    let ended = ended.filter_map(|(place, it)| Some((it.ended()?, place, true)));
    let mut moments: Vec<_> = begun.chain(ended).collect();
    moments.sort_unstable();
    moments
}

impl<S: Specification> Default for CandidateSet<S> {
    fn default() -> Self {
        Self { doubted: BTreeMap::new() }
    }
}

impl<S: Specification> CandidateSet<S> {
    /// Inserts a candidate, unless an existing one dominates it.
    fn insert(&mut self, guess: &SearchCandidate<S>) -> bool {
        let others = self.doubted.entry((guess.done, guess.state.clone())).or_default();
        if others.iter().any(|other| other.are_among(&guess.doubted)) {
            return false;
        }
        others.retain(|other| !guess.doubted.are_among(other));
        others.push(guess.doubted);
        true
    }

    fn into_all(self) -> Vec<SearchCandidate<S>> {
        let of = |((done, state), all): ((OperationSet, S::State), Vec<OperationSet>)| {
            let guess = move |doubted| SearchCandidate { state: state.clone(), done, doubted };
            all.into_iter().map(guess).collect::<Vec<_>>()
        };
        self.doubted.into_iter().flat_map(of).collect()
    }
}

/// Most operations that a set can hold.
pub(super) const PLACES_MAX: usize = 256;

/// A bit set of operation indexes.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct OperationSet([u64; PLACES_MAX / 64]);

impl OperationSet {
    pub(super) fn contains(&self, place: usize) -> bool {
        self.0[place / 64] & bit(place) != 0
    }

    #[must_use]
    pub(super) fn with(mut self, place: usize) -> Self {
        self.0[place / 64] |= bit(place);
        self
    }

    #[must_use]
    pub(super) fn without(mut self, place: usize) -> Self {
        self.0[place / 64] &= !bit(place);
        self
    }

    /// Whether it is a subset of `others`.
    fn are_among(&self, others: &Self) -> bool {
        self.0.iter().zip(others.0).all(|(own, other)| own & !other == 0)
    }
}

fn bit(place: usize) -> u64 {
    1 << (place % 64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sets_hold_what_was_put_in() {
        let few = OperationSet::default().with(0).with(63);
        let many = few.with(64).with(PLACES_MAX - 1);
        assert!(few.are_among(&many) && !many.are_among(&few));
        assert!(many.contains(PLACES_MAX - 1) && !few.contains(64) && !few.contains(1));
        assert_eq!(many.without(64).without(PLACES_MAX - 1), few);
    }
}
