//! Text analysis, the same for documents and queries. It needs no dictionary.
//!
//! - `fold`: normalisation, with offsets into the original
//! - `tokens`: words, and n-grams in scripts that hide the boundaries of words
//! - [`hangul`]: Korean letters, particles, and the keyboard layout

mod fold;
pub(super) mod hangul;
mod tokens;

pub(super) use tokens::{Run, Script, Token, name_key, runs, tokens};
