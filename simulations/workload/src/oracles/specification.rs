//! Sequential specification of an object.

use std::fmt::Debug;

pub trait Specification {
    type State: Clone + Debug + Ord;
    type Operation: Clone + Debug;
    type Reply: Clone + Debug + Eq;

    /// Most candidates that are explored while a violation is minimized.
    const WINDOW_GUESSES_MAX: usize = 300_000;

    /// Whether an operation changes nothing, whatever the state.
    fn is_read(operation: &Self::Operation) -> bool;

    /// Applies an operation, and returns its reply. `None` is a refusal: changes to `state` are
    /// then discarded.
    fn apply(state: &mut Self::State, operation: &Self::Operation) -> Option<Self::Reply>;
}
