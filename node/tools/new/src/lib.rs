//! `roost new`: writes a project with an actor, its test and its simulation.
//!
//! - `command`: the command line, and its errors
//! - `template`: the files of a project

mod command;
mod template;

pub use command::{Error, New};
