//! Text analysis, the same for documents and queries. It needs no dictionary of words.

pub mod fold;
pub mod hangul;
pub mod tokens;
