//! Test support that does not depend on roost.
//!
//! - `skips`: tools that a test needs, and the one way to skip a test
//! - `sample`: the part of the nightly tests that runs by day
//! - `polling`: waiting for a condition
//! - `programs`: the checkout, and the programs that were built from it
//! - [`http`]: requests and answers, byte by byte
//! - `jpeg`: JPEG files in layouts that no encoder at hand writes
//! - [`feeds`]: what feeds hold after an import, computed again

pub mod feeds;
pub mod http;
mod jpeg;
mod polling;
mod programs;
mod sample;
mod skips;

pub use jpeg::{Scans, flat_jpeg, jpeg_segment};
pub use polling::{Condition, POLL_INTERVAL, POLLS_MAX, TIMEOUT, until, wait_until};
pub use programs::{ROOT, media_worker, program};
pub use sample::{by_day_or_night, due, has_turn, is_due, is_night, runs_at_night};
pub use skips::{skip, tool, variable};
