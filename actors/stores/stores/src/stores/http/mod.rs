//! Keys over HTTP. They are the strings of a store's first database, so clients of Redis see the same ones.

pub(super) mod apply;
pub(crate) mod change;
pub(crate) mod coordinator;
pub mod operations;
