//! Tests of the meta group's guarantees, and of the bytes that it stores.
#![expect(clippy::unwrap_used, reason = "a test")]

mod application;
mod groups;
mod metadata;
mod rig;
