//! Test support that does not depend on roost.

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
    POLL_INTERVAL, PYTHON_ENV, PollCondition, TIMEOUT, after_at_most, matching, until,
    until_within, wait_until,
};
pub use programs::{ROOT, folder, media_worker, program};
pub use sample::{by_day_or_night, is_night};
pub use site::{MockSite, MockSiteRequest};
pub use skips::{skip, tool, variable};
