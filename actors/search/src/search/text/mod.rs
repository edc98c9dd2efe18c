//! Text analysis, the same for documents and queries. It needs no dictionary of words.

pub mod fold;
pub mod hangul;
pub mod tokens;

pub(super) use fold::folded;
pub(super) use tokens::{
    Analysis, GAP, LITERAL_MARK, Script, ScriptRun, Token, literal, name_key, runs, tokens,
};
