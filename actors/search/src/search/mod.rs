//! Search and suggestions. The index is a view on each node; this service asks it, and checks each hit with its owner.

pub mod api;
mod blocklist;
mod find;
mod hits;
pub mod index;
pub mod parse;
pub mod popularity;
pub mod request;
mod service;
pub mod snippet;
pub mod suggest;
pub mod text;
mod thesaurus;
#[cfg(feature = "simulated")]
pub mod workload;

pub use parse::{Matching, ParsedQuery};
pub use request::SearchCursor;
pub use service::service;
pub use snippet::SnippetPart;
