//! The subcommands of `sim`.

pub mod arguments;
pub mod jobs;
pub mod mutants;
pub mod replay;
pub mod run;
pub mod shrink;
