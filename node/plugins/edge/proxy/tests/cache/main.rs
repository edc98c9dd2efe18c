//! The cache in front of an origin within the process.
#![expect(clippy::unwrap_used, reason = "a test fails with a panic")]

mod answers;
mod rig;
mod space;
mod streams;
