//! The known word most like a mistyped one.

/// Finds the candidate that the fewest edits turn into `word`; the first of equals.
///
/// # Panics
///
/// When there is none.
pub fn nearest<'a>(word: &str, candidates: impl Iterator<Item = &'a str>) -> &'a str {
    candidates.min_by_key(|it| strsim::levenshtein(word, it)).expect("something is known")
}
