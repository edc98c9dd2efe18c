//! Text analysis, the same for documents and queries. It needs no dictionary of words.
//!
//! - `fold`: normalisation, with offsets into the original
//! - `tokens`: words, and n-grams in scripts that hide the boundaries of words
//! - [`hangul`]: Korean letters, particles, verbs, and the keyboard layout
//! - `spelling`: joined, split and other spellings of a word

pub mod fold;
pub mod hangul;
pub(super) mod spelling;
pub mod tokens;

pub(super) use fold::folded;
pub(super) use tokens::{
    Analysis, GAP, LITERAL_MARK, Script, ScriptRun, Token, literal, name_key, runs, tokens,
};
