//! The crawler of a whole node, on real sites and on hostile ones.
//!
//! Covers: `crawler-part`, `crawls`, `previews`, `web-pages`.

mod canonical;
mod crawls;
mod failures;
mod hostile;
mod operator;
mod previews;
mod real_site;
