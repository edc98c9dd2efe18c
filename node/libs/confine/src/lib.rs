//! Confinement of a process that handles untrusted input.
//!
//! It keeps its open descriptors, memory and the clock. It cannot open a file or a socket, start a process or a thread, or
//! map executable memory.

mod process;

pub use process::{Limits, confine};
