//! Scripts in real worker processes, with a host in memory.

mod apis;
mod handlers;
mod limits;
mod processes;
mod rig;
mod streams;
mod web;
mod workerd;
