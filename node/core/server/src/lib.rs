//! Wiring of a node: its start from services and parts, and the commands that start it. It names no service.

pub mod commands;
pub mod launch;
