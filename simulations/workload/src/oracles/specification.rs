//! Sequential specification of an object.

use std::fmt::Debug;

/// Sequential specification of an object.
pub trait Specification {
    /// Its state.
    type State: Clone + Debug + Ord;
    /// Its operations.
    type Operation: Clone + Debug;
    /// Its replies.
    type Reply: Clone + Debug + Eq;

    /// Most guesses that are followed to find out what may be left out of an explanation.
    const WINDOW_GUESSES_MAX: usize = 300_000;

    /// Whether an operation changes nothing, whatever the state.
    fn is_read(operation: &Self::Operation) -> bool;

    /// Does an operation, and yields its reply. None: it is refused, whatever was done to `state`.
    fn apply(state: &mut Self::State, operation: &Self::Operation) -> Option<Self::Reply>;
}
