//! Web crawler: runs the batches of crawls, and fetches previews of links.

mod batch;
mod fetcher;
mod plugin;
mod preview;

pub use plugin::{Crawler, plugin};
