//! What the meta group promises to nodes, and the bytes that it stores.
#![expect(clippy::unwrap_used, reason = "a test")]

mod application;
mod groups;
mod rig;
mod roster;
