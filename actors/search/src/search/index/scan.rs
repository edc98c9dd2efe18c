//! The meaning of a query, without an inverted index. Engines are tested against it.

use super::entry::Entry;
use super::query::{IndexQuery, Matcher, PhraseTerm};

impl IndexQuery {
    /// Whether an entry matches, whatever its date.
    pub fn matches(&self, entry: &Entry) -> bool {
        entry.is_private == self.is_private
            && self.required.iter().all(|clause| clause.0.iter().any(|it| it.matches(entry)))
            && !self.excluded.iter().any(|it| it.matches(entry))
    }
}

impl Matcher {
    /// Whether an entry meets the condition.
    pub fn matches(&self, entry: &Entry) -> bool {
        match self {
            Self::Phrase(terms) => {
                entry.tokens.windows(terms.len()).any(|it| PhraseTerm::are(terms, it))
            }
            Self::Phrases(all) => all.iter().all(|it| Self::Phrase(it.clone()).matches(entry)),
            Self::Near(pair, slop) => {
                let places = |of: usize| {
                    (0..entry.tokens.len()).filter(move |it| entry.tokens[*it] == pair[of])
                };
                places(0).any(|one| places(1).any(|it| it.abs_diff(one + 1) <= usize::from(*slop)))
            }
            Self::Keywords(any) => any.iter().any(|it| entry.keywords.contains(it)),
            Self::Prefix(_) | Self::Fuzzy(..) | Self::FuzzyPrefix(_) => {
                entry.keywords.iter().any(|it| self.matches_keyword(it))
            }
        }
    }

    pub(in crate::search) fn matches_keyword(&self, keyword: &str) -> bool {
        match self {
            Self::Phrase(_) | Self::Phrases(_) | Self::Near(..) => false,
            Self::Keywords(any) => any.iter().any(|it| it == keyword),
            Self::Prefix(prefix) => keyword.starts_with(prefix),
            Self::Fuzzy(word, edits) => distances(word, keyword).pop() <= Some((*edits).into()),
            Self::FuzzyPrefix(word) => distances(word, keyword).into_iter().min() <= Some(1),
        }
    }
}

impl PhraseTerm {
    /// Whether some tokens are those of a phrase of as many.
    pub(in crate::search) fn are(phrase: &[Self], tokens: &[String]) -> bool {
        phrase.iter().map(|it| &it.text).eq(tokens)
    }
}

/// The distances of a word from each prefix of another, where swapping two neighbours is one edit.
fn distances(word: &str, other: &str) -> Vec<usize> {
    let (word, other): (Vec<_>, Vec<_>) = (word.chars().collect(), other.chars().collect());
    let (mut before, mut last) = (Vec::new(), (0..=other.len()).collect::<Vec<_>>());
    for (i, letter) in word.iter().enumerate() {
        let mut row = vec![i + 1];
        for (j, it) in other.iter().enumerate() {
            let edits = (last[j] + usize::from(letter != it)).min(last[j + 1].min(row[j]) + 1);
            let is_swap = i > 0 && j > 0 && *letter == other[j - 1] && word[i - 1] == *it;
            row.push(if is_swap { edits.min(before[j - 1] + 1) } else { edits });
        }
        before = std::mem::replace(&mut last, row);
    }
    last
}
