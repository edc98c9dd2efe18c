//! A node under test, and clients for it.
//!
//! - `node`: a node that forms a cluster by itself, on ports and in a folder of its own
//! - `probe`: a kind and operations made for tests
//! - `stores`: a node with the Redis port, and a client of it
//! - `wire`: a WebSocket, byte by byte

mod node;
mod probe;
pub mod stores;
mod wire;

pub use node::{Rig, User, quick, rig};
pub use probe::{Count, Probe};
pub use testkit::http::{TestRequest, TestResponse, ask};
pub use wire::{Wire, frame};
