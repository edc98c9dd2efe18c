//! Search and suggestions.

pub mod search;
