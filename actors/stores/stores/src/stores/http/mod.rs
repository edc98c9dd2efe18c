//! Keys over HTTP. They are the strings of a store's first database, so clients of Redis see the same ones.
//!
//! - `change`: their contract; `access`: who may use them
//! - [`reads`], [`writes`], [`leases`]: operations
//! - `apply`: handlers of a partition; `coordinator`: two-phase commit

mod access;
mod apply;
pub(crate) mod change;
pub(crate) mod coordinator;
pub mod leases;
pub mod reads;
pub mod writes;
