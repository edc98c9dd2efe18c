//! Search: ranking, the rate of queries beside tantivy and `OpenSearch`, suggestions, and what indexing costs.
//!
//! - `run`: the command line, and the measurements
//! - `site`: a cluster with posts; `rival`: `OpenSearch` with the same texts
//! - `texts`: posts and queries; `relevance`: nDCG on a judged set

mod relevance;
mod rival;
mod run;
mod site;
mod texts;

pub(crate) use run::Search;
