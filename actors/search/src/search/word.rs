//! A word of a query, and the forms and spellings in which it matches.

use std::slice;

use crate::search::index::{Clause, Keyword, Matcher, PhraseTerm};
use crate::search::text::hangul::{
    dictionary_form, in_other_layout, is_consonant, keystrokes, may_end_noun, without_particle,
};
use crate::search::text::spelling::{regrouped, splits, variants, with_other_long_vowels};
use crate::search::text::{Script, ScriptRun, literal, runs, tokens};

/// Shortest word in which a typing error is tolerated, and shortest with two, in keystrokes.
const FUZZY_KEYS_MIN: [usize; 2] = [4, 9];

/// Most runs of a word that has other spellings. More are an address or a path.
const RESPELLED_RUNS_MAX: usize = 5;

/// A term of a query, delimited by spaces or quotes.
#[derive(Clone, Debug)]
pub(super) struct Word {
    pub typed: String,
    /// One at least.
    pub runs: Vec<ScriptRun>,
    pub is_prefix: bool,
    /// What may stand in its place: other spellings and synonyms, also of it and its neighbours together.
    pub alternatives: Vec<Matcher>,
}

impl Word {
    /// None if the text is only punctuation.
    pub(super) fn of(text: &str) -> Option<Self> {
        let (typed, is_prefix) = (text.trim_end_matches('*').to_owned(), text.ends_with('*'));
        let word = Self { runs: runs(&typed), typed, is_prefix, alternatives: Vec::new() };
        (!word.runs.is_empty()).then_some(word)
    }

    /// Adds its other spellings to the alternatives.
    pub(super) fn respell(&mut self) {
        let own = &self.runs[..];
        if own.len() > RESPELLED_RUNS_MAX {
            return;
        }
        let replaced = variants(&self.typed, own).into_iter();
        let mut all: Vec<_> =
            replaced.map(|(at, it)| [&own[..at.start], &it, &own[at.end..]].concat()).collect();
        all.extend(regrouped(own));
        all.extend(with_other_long_vowels(&self.typed));
        if let [one] = own {
            let noun = without_particle(&one.word()).map_or_default(runs);
            all.extend(own.iter().chain(&noun).flat_map(splits));
        }
        self.alternatives.extend(all.iter().map(|it| phrase(it)));
    }

    /// It and the next word as one. Korean is found within compounds anyway.
    pub(super) fn joined_with(&self, next: &Self) -> Option<Matcher> {
        let ([one], [other]) = (&self.runs[..], &next.runs[..]) else { return None };
        (one.script == Script::Spaced && one.joins(other))
            .then(|| phrase(&[ScriptRun::joined(&[one.clone(), other.clone()])]))
    }

    pub(super) fn add_clauses(&self, is_fuzzy: bool, to: &mut Vec<Clause>) {
        let (last, first) = self.runs.split_last().expect("a word has a run");
        let (text, prefix) = (last.word(), self.prefix());
        let clause = |any: Vec<Matcher>| Clause([&any[..], &self.alternatives].concat());
        // No phrase ends with a prefix, so its beginning is a clause of its own.
        let is_split = prefix.is_some() && !first.is_empty();
        if is_split {
            to.push(clause(vec![phrase(first)]));
        }
        let runs = if is_split { slice::from_ref(last) } else { &self.runs };
        // iOS and AWS are no plurals.
        let is_acronym = runs.len() == 1 && self.typed.len() == 3 && self.typed.ends_with('S');
        let own = if is_acronym { Matcher::Keywords(vec![text.clone()]) } else { phrase(runs) };
        let mut any: Vec<_> = [own].into_iter().chain(prefix).collect();
        if last.script == Script::Hangul {
            any.extend(korean_forms(&runs[..runs.len() - 1], &text));
            any.extend(self.verb().map(|it| Matcher::Keywords(vec![keystrokes(&it)])));
        }
        if is_fuzzy {
            let is_word = runs.len() == 1 && matches!(last.script, Script::Spaced | Script::Hangul);
            let forms = [Some(&*text), without_particle(&text)].into_iter().flatten();
            any.extend(forms.filter(|_| is_word).filter_map(|it| fuzzy(keystrokes(it))));
            let other = in_other_layout(&self.typed).filter(|it| it.chars().count() > 1);
            let is_whole = |it: &String| it.is_ascii() && !self.is_prefix;
            any.extend(other.map(|it| {
                if is_whole(&it) { Matcher::Keywords(vec![it]) } else { Matcher::Prefix(it) }
            }));
        }
        to.push(clause(any));
    }

    /// Its dictionary form, if it seems to be a Korean verb.
    fn verb(&self) -> Option<String> {
        if let [one] = &self.runs[..] { dictionary_form(&one.word()) } else { None }
    }

    /// Whether it also matches what is not [as typed](Self::as_typed).
    pub(super) fn has_other_forms(&self) -> bool {
        let is_inflected =
            |it: &ScriptRun| it.script == Script::Spaced || without_particle(&it.word()).is_some();
        !self.alternatives.is_empty() || self.runs.iter().any(is_inflected) || self.verb().is_some()
    }

    /// Matches it in this very form. Where scripts are mixed, it takes [`Self::literals`] to tell English forms apart.
    pub(super) fn as_typed(&self) -> Matcher {
        let is_spaced = self.runs.iter().all(|it| it.script == Script::Spaced);
        self.literals().next().filter(|_| is_spaced).unwrap_or_else(|| phrase(&self.runs))
    }

    /// Matches what it finds in quotes, as one condition.
    pub(super) fn exclusion(&self) -> Matcher {
        let all = [self.as_typed()].into_iter().chain(self.literals());
        let mut all: Vec<_> = all
            .filter_map(|it| if let Matcher::Phrase(terms) = it { Some(terms) } else { None })
            .collect();
        all.dedup();
        if all.len() == 1 { Matcher::Phrase(all.remove(0)) } else { Matcher::Phrases(all) }
    }

    /// Its stretches of spaced words, unstemmed.
    pub(super) fn literals(&self) -> impl Iterator<Item = Matcher> {
        let stretches = self.runs.split(|it| it.script != Script::Spaced);
        stretches.filter(|it| !it.is_empty()).map(|it| Matcher::tokens(it.iter().map(literal)))
    }

    /// The words that its last run begins. In other scripts every part of a word matches anyway.
    pub(super) fn prefix(&self) -> Option<Matcher> {
        let last = self.runs.last().filter(|_| self.is_prefix)?;
        let has_words = matches!(last.script, Script::Spaced | Script::Hangul);
        has_words.then(|| Matcher::Prefix(keystrokes(&last.word())))
    }

    /// Its stems and bigrams.
    pub(super) fn needed_tokens(&self) -> impl Iterator<Item = String> {
        tokens(&self.runs).into_iter().filter(|it| !it.is_implied).map(|it| it.text)
    }
}

/// A Korean word behind some other runs: without its particle, or as initial consonants.
fn korean_forms(before: &[ScriptRun], word: &str) -> Option<Matcher> {
    if before.is_empty() && word.chars().count() > 1 && word.chars().all(is_consonant) {
        return Some(Matcher::Prefix(Keyword::Initials(&keystrokes(word)).to_string()));
    }
    // The particle of a foreign word is a run of its own.
    if !before.is_empty() && without_particle(&format!("가나{word}")) == Some("가나") {
        return Some(phrase(before));
    }
    let stem = without_particle(word)?;
    // One syllable is a part of too many words, and what is left of 고양이 is a part of 고양시.
    let is_whole = stem.chars().count() == 1 || may_end_noun(&word[stem.len()..]);
    Some(if before.is_empty() && is_whole {
        Matcher::Keywords(vec![keystrokes(stem)])
    } else {
        phrase(&[before, &runs(stem)].concat())
    })
}

fn fuzzy(keys: String) -> Option<Matcher> {
    let count = keys.chars().count();
    let edits = FUZZY_KEYS_MIN.iter().map(|it| u8::from(count >= *it)).sum();
    // Another number is no typing error.
    (edits > 0 && !keys.contains(char::is_numeric)).then_some(Matcher::Fuzzy(keys, edits))
}

fn phrase(runs: &[ScriptRun]) -> Matcher {
    let terms = tokens(runs).into_iter();
    Matcher::Phrase(
        terms.map(|it| PhraseTerm { text: it.text, is_implied: it.is_implied }).collect(),
    )
}
