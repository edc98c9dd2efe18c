//! `roost new`: writes a project with an actor, its test and its simulation.

mod command;

pub use command::{NewProjectArgs, NewProjectError};
