//! Search: ranking, the rate of queries beside tantivy and `OpenSearch`, suggestions, and what indexing costs.

mod run;

pub(crate) use run::SearchBench;
