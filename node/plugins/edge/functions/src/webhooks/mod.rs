//! Sends events to the operator's servers, and has functions check writes.

mod plugin;

pub use plugin::plugin;
