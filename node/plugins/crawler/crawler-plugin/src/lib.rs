//! Web crawler: runs the batches of crawls, and fetches previews of links.
//!
//! - `part`: settings and workers
//! - `fetcher`: requests, behind the guard against private addresses
//! - `batch`: the job of a host, with its pauses; `robots`: its robots.txt; `page`: what a response yields
//! - `links`: scope of a crawl, and the way of links to their hosts
//! - `archive`: WARC files in a bucket
//! - `preview`: the job of a preview; `cookies`: those of its redirects

mod archive;
mod batch;
mod cookies;
mod fetcher;
mod links;
mod page;
mod part;
mod plugin;
mod preview;
mod robots;

pub use part::Crawler;
pub use plugin::plugin;
