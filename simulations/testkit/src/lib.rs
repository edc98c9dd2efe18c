//! Test support that does not depend on roost.
//!
//! - `skips`: tools that a test needs, and the one way to skip a test
//! - `sample`: the part of the nightly tests that runs by day
//! - `polling`: waiting for a condition
//! - [`http`]: requests and answers, byte by byte
//! - `jpeg`: JPEG files in layouts that no encoder at hand writes
//! - [`feeds`]: what feeds hold after an import, computed again

pub mod feeds;
pub mod http;
mod jpeg;
mod polling;
mod sample;
mod skips;

pub use jpeg::{Scans, flat_jpeg, jpeg_segment};
pub use polling::{POLL_INTERVAL, POLLS_MAX, TIMEOUT, wait_until};
pub use sample::{by_day_or_night, due, has_turn, is_due, is_night, runs_at_night};
pub use skips::{skip, tool, variable};
