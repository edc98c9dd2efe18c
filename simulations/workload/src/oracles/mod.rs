//! Oracles for whole histories of requests and answers, not only for the final state.
//!
//! Pure, and of no world: any recorded history of requests and answers can be checked.
//!
//! - [`history`]: the operations on one object, and their answers
//! - [`specification`]: what a thing does when it is asked one thing after the other
//! - [`linear`]: linearizability checker
//! - `search`: search for an order that explains all answers
//! - `places`: sets of operations
//! - [`register`]: a value that is read, written, and swapped for another one

pub mod history;
pub mod linear;
mod places;
pub mod register;
mod search;
pub mod specification;
