//! Confinement of a process that handles untrusted input.
//!
//! It keeps its open descriptors, memory and the clock. It cannot open a file or a socket, start a process or a thread, or
//! map executable memory. A program that cannot confine itself is [started confined](start_confined), with fewer restrictions.
//! The node starts both kinds by [`command`].

mod child;
mod process;
mod program;

pub use child::{command, output};
pub use process::{ProcessLimits, confine};
pub use program::start_confined;
