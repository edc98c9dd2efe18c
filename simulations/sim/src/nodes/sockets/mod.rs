//! Clients of whole nodes: devices that follow channels over sockets, served by the production gateway. A connection
//! may end at any byte, also silently; a device then resumes from its position on any other node.

pub mod actions;
pub mod checker;
pub mod device;
pub mod http;
pub mod pipe;
pub mod workload_state;

mod talk;
