//! Confinement of a process that handles untrusted input.
//!
//! It keeps its open descriptors, memory and the clock. It cannot open a file or a socket, start a process or a thread, or
//! map executable memory. A program that cannot confine itself is [started confined](start_confined), with fewer restrictions.

mod process;
mod program;

pub use process::{Limits, confine};
pub use program::{limit_program, start_confined};
