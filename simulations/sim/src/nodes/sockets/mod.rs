//! Clients of whole nodes: devices that follow channels over sockets, served by the gateway that ships.
//! A connection may end at any byte, in silence too; a device goes on with any other node from where it
//! was.

pub mod actions;
pub mod checker;
pub mod device;
pub mod http;
pub mod pipe;
pub mod workload_state;

mod talk;
