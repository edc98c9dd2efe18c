//! Web crawler: runs the batches of crawls, and fetches previews of links.
//!
//! - `fetcher`: requests, behind the guard against private addresses
//! - `batch`: the job of a host, with its pauses
//! - `preview`: the job of a preview

mod batch;
mod fetcher;
mod plugin;
mod preview;

pub use plugin::{Crawler, plugin};
