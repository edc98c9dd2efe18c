//! Hashes of a page's own content. They are stored formats.

use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// Fewest distinct words of a vocabulary: those of a calendar with the name of a month and seven days.
const WORDS_MIN: usize = 8;

/// Hashes a text with the other fields that distinguish its page. None without a text.
pub(crate) fn digest(text: &str, others: &[&str]) -> Option<u128> {
    (!text.is_empty()).then(|| xxh3_128(format!("{text}\n{}", others.join("\n")).as_bytes()))
}

/// Hashes the set of words of some texts, without numbers and ids.
pub(crate) fn vocabulary(texts: [&str; 2]) -> Option<u64> {
    let words = texts.into_iter().flat_map(|it| it.split(|it: char| !it.is_alphanumeric()));
    // In scripts without spaces, a number stands within a whole clause.
    let words = words.filter(|it| !(it.is_ascii() && it.contains(char::is_numeric)));
    let words = words.flat_map(|it| it.split(char::is_numeric)).filter(|it| !it.is_empty());
    let mut hashes: Vec<_> = words.map(|it| xxh3_64(it.as_bytes())).collect();
    hashes.sort_unstable();
    hashes.dedup();
    (hashes.len() >= WORDS_MIN).then(|| hashes.into_iter().fold(0, u64::wrapping_add))
}
