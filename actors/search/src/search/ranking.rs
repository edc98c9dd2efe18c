//! Ranking: the tokens that BM25 scores, and boosts for the word as typed, nearness, titles and names.

use std::collections::BTreeSet;

use crate::search::index::{Keyword, Matcher};
use crate::search::parse::Matching;
use crate::search::text::{Script, tokens};
use crate::search::word::Word;

/// Boost of a word in the form that was typed: about the BM25 of a rare word.
const AS_TYPED_BOOST: u8 = 10;

/// Distances between neighbouring words of the query, in words, and their boosts. The nearest get both.
const NEAR_WORDS: [(u8, u8); 2] = [(0, 6), (3, 3)];

/// The distance between n-grams, in tokens, and its boost. It allows a space and a particle of two syllables.
const NEAR_GRAMS: [(u8, u8); 1] = [(6, 6)];

/// Where any word may match, only so much: a word more has to count for more than the order of the others.
const NEAR_LOOSE_WORDS: [(u8, u8); 1] = [(1, 1)];

/// Boost of each word that is in the title, where all words match and where any does.
const TITLE_WORD_BOOST: (u8, u8) = (8, 2);

/// Boost of a title that is the query. It is below that of a handle.
const WHOLE_TITLE_BOOST: u8 = 80;

/// Most words that have boosts. Each boost is another list for the engine to read.
const BOOSTED_WORDS_MAX: usize = 12;

/// English words that say nothing of the subject. Those of questions are rare in answers, so BM25 would overrate them.
const STOP_WORDS: [&str; 28] = [
    "a", "an", "and", "are", "as", "at", "by", "did", "do", "does", "for", "how", "in", "is", "it",
    "of", "on", "that", "the", "to", "was", "were", "what", "when", "where", "which", "who", "why",
];

/// The tokens that add their BM25, in their order.
pub(super) fn scored(words: &[&Word], matching: Matching) -> Vec<String> {
    let all = significant(words, matching).into_iter().flat_map(|it| tokens(&it.runs));
    // Where all bigrams are required, unigrams add nothing but the longest lists of the index.
    let all = all.filter(|it| matching != Matching::All || !it.is_implied);
    Vec::from_iter(all.map(|it| it.text).collect::<BTreeSet<_>>())
}

/// The boosts for some words, which together are a name.
pub(super) fn boosts(words: &[&Word], name: &str, matching: Matching) -> Vec<(Matcher, u8)> {
    let (mut all, mut words) = (name_boosts(name), significant(words, matching));
    words.truncate(BOOSTED_WORDS_MAX);
    all.push((Matcher::any([Keyword::Title(name)]), WHOLE_TITLE_BOOST));
    let is_loose = matching == Matching::Any;
    for word in &words {
        let boost = if is_loose { TITLE_WORD_BOOST.1 } else { TITLE_WORD_BOOST.0 };
        let first = word.needed_tokens().next();
        all.extend(first.map(|it| (Matcher::any([Keyword::InTitle(&it)]), boost)));
        if !is_loose && word.has_other_forms() {
            all.push((word.as_typed(), AS_TYPED_BOOST));
        }
    }
    for pair in words.windows(2) {
        let is_spaced = pair.iter().flat_map(|it| &it.runs).all(|it| it.script == Script::Spaced);
        let levels: &[_] = match (is_spaced, is_loose) {
            (true, false) => &NEAR_WORDS,
            (true, true) => &NEAR_LOOSE_WORDS,
            (false, false) => &NEAR_GRAMS,
            (false, true) => &[],
        };
        let ends = pair[0].needed_tokens().last().into_iter();
        let ends: Vec<_> = ends.chain(pair[1].needed_tokens().next()).collect();
        all.extend(levels.iter().map(|it| (Matcher::Near(ends.clone(), it.0), it.1)));
    }
    all
}

/// Boosts for those whose handle or tag is a name, and for others with such a name.
pub(super) fn name_boosts(key: &str) -> Vec<(Matcher, u8)> {
    let (main, any) = (Keyword::MainName(key), Keyword::Name(key));
    let boosts = [
        (Matcher::any([main]), 200),
        (Matcher::any([any]), 20),
        (Matcher::Prefix(any.to_string()), 20),
    ];
    if key.is_empty() { Vec::new() } else { boosts.into() }
}

/// Leaves out stop words where any word may match.
fn significant<'a>(words: &[&'a Word], matching: Matching) -> Vec<&'a Word> {
    let is_stop = |word: &Word| word.runs.iter().all(|it| STOP_WORDS.contains(&&*it.word()));
    words.iter().copied().filter(|it| matching != Matching::Any || !is_stop(it)).collect()
}
