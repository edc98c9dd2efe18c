//! Oracles for whole histories of requests and answers, not only for the final state.
//!
//! They are pure, and can check any recorded history.

pub mod history;
pub mod linear;
pub mod register;
mod search;
pub mod specification;
