//! Search and suggestions. `queries`, `access` and `suggestions` run on the embedded engine, and in `external` on `OpenSearch`.
//!
//! Covers: `search-plugin`, `search-view`.

mod access;
mod asking;
mod external;
mod indexer;
mod queries;
mod suggestions;
