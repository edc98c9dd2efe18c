//! Runs processes of roost on this machine, for tests, fault injection and benchmarks.

mod dev;
mod process;

pub use dev::{DevClusterProcess, DevNode};
pub use process::{NodeFlags, OwnedProcess, ReservedPorts, SMALL, command, memory_bytes};
pub use rustix::process::{Pid, Signal};
