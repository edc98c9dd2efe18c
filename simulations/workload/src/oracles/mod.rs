//! Oracles for whole histories of requests and answers, not only for the final state.
//!
//! Pure, and of no world: any recorded history of requests and answers can be checked.

pub mod history;
pub mod linear;
pub mod register;
mod search;
pub mod specification;
