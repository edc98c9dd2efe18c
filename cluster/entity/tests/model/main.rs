//! The programming model, as services and applications use it.
#![expect(clippy::unwrap_used, reason = "a test")]

extern crate entity as roost;

// The requests that handlers declare are public, so their actors have to be.
pub mod handlers;
pub mod marks;
pub mod operations;
pub mod since;

mod application;
mod scope;
mod secrets;
mod versions;
