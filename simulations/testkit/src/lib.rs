//! Test support that does not depend on roost.
//!
//! - `skips`: tools that a test needs, and the one way to skip a test
//! - `sample`: the part of the nightly tests that runs by day
//! - `polling`: waiting for a condition
//! - `programs`: the checkout, the programs that were built from it, and folders for tests
//! - [`local_cluster`]: processes of roost on this machine
//! - [`http`]: requests and answers, byte by byte
//! - `curl`: requests by curl
//! - `browser`: our scripts that open pages in a browser
//! - `site`: a web site for crawls
//! - `jpeg`: JPEG files in layouts that no encoder at hand writes
//! - [`feeds`]: what feeds hold after an import, computed again

mod browser;
mod curl;
pub mod feeds;
pub mod http;
mod jpeg;
pub mod local_cluster;
mod polling;
mod programs;
mod sample;
mod site;
mod skips;

pub use browser::browse;
pub use curl::{curl, curl_signed};
pub use jpeg::{JpegScanLayout, flat_jpeg, jpeg_segment};
pub use polling::{
    Condition, POLL_INTERVAL, PYTHON_ENV, TIMEOUT, after_at_most, matching, until, until_within,
    wait_until,
};
pub use programs::{ROOT, folder, media_worker, program};
pub use sample::{by_day_or_night, is_night};
pub use site::{Site, Visit};
pub use skips::{skip, tool, variable};
