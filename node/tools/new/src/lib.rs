//! `roost new`: writes a project with an actor, its test and its simulation.
//!
//! - `command`: the command line, and its errors

mod command;

pub use command::{Error, New};
