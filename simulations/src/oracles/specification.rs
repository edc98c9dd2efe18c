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

    /// Whether an operation changes nothing, whatever the state.
    fn is_read(operation: &Self::Operation) -> bool;

    /// Does an operation, and yields its reply. None: it is refused, whatever was done to `state`.
    fn apply(state: &mut Self::State, operation: &Self::Operation) -> Option<Self::Reply>;
}
