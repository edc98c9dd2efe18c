//! Crawls: the frontier of the web crawler. A crawl gives hosts their turns; a host makes one batch of a turn, and one job of that.

pub mod api;
mod batch;
mod crawl;
pub mod old_layouts;
mod service;
mod site;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
