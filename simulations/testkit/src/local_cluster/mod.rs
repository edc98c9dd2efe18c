//! Runs processes of roost on this machine, for tests, fault injection and benchmarks.
//!
//! - `process`: a child process that does not outlive its owner
//! - `ports`: ports that stay reserved while a node is down
//! - `node`: the command line of a single node
//! - `dev`: a whole cluster under `roost dev`

mod dev;
mod node;
mod ports;
mod process;

pub use dev::{DevCluster, DevNode};
pub use node::{NodeFlags, SMALL};
pub use ports::ReservedPorts;
pub use process::{OwnedProcess, command, memory_bytes};
pub use rustix::process::{Pid, Signal};
