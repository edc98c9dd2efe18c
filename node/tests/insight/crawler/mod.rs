//! The crawler of a whole node, on real sites and on hostile ones.
//!
//! Covers: `crawler-plugin`, `crawls`, `previews`, `web-pages`.

mod canonical;
mod content;
mod crawls;
mod failures;
mod hostile;
mod manuals;
mod operator;
mod previews;
mod real_site;
