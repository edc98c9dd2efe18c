//! Search and suggestions. The index is a view on each node; this service asks it, and checks each hit with its owner.
//!
//! - [`api`]: contract of the entities, with all `refusals`
//! - `text`: analysis of texts in any script
//! - [`index`]: entries of the index, and queries to it
//! - `parse`: query syntax, with each `word` and the `filters`; `thesaurus`: synonyms
//! - `ranking`: what adds to a score; `snippet`: highlighted excerpts
//! - [`request`]: the fields of a search and its results; `cursor`: where a page begins
//! - `find`: the search operation; `scope`: what its caller may find; `hits`: loads and checks them
//! - [`suggest`]: the operation for suggestions
//! - `searcher`, `popularity`, `blocklist`: the entities behind them
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod blocklist;
mod cursor;
mod filters;
mod find;
mod hits;
pub mod index;
pub mod parse;
pub mod popularity;
mod ranking;
mod refusals;
pub mod request;
mod scope;
mod searcher;
mod service;
pub mod snippet;
pub mod suggest;
pub mod text;
mod thesaurus;
mod word;
#[cfg(feature = "simulated")]
pub mod workload;

pub use cursor::SearchCursor;
pub use parse::{Matching, ParsedQuery};
pub use service::service;
pub use snippet::SnippetPart;
