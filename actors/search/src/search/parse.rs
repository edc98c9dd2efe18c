//! Query syntax: words, `"phrases"`, `-excluded`, `prefix*`, `#tags` and filters. Other signs separate words.

use std::collections::BTreeSet;

use entity::data;
use social::posts::api::TagName;

use crate::search::api::SynonymTokens;
use crate::search::filters::{Filters, name_and_value};
use crate::search::index::{Clause, IndexQuery, Keyword, Matcher};
use crate::search::ranking::{boosts, scored};
use crate::search::text::hangul::without_particle;
use crate::search::text::{name_key, runs};
use crate::search::word::Word;

/// Most words in which typing errors are tolerated. Each costs a pass over the dictionary.
const FUZZY_WORDS_MAX: usize = 8;

/// So many of the first words have other spellings and synonyms. `OpenSearch` takes 1,024 clauses.
const EXPANDED_WORDS_MAX: usize = 8;

/// How the words of a query match. Phrases, tags and exclusions always match as they are written.
#[data]
#[derive(Copy)]
pub enum Matching {
    /// All words: in any English form or spelling, as synonyms, with or without a Korean particle, or by their initial consonants.
    All,
    /// All words, also with typing errors, or typed in the wrong keyboard layout.
    Similar,
    /// Any word, or any two neighbouring characters in Korean and in scripts without spaces.
    Any,
}

/// A query as a user has typed it.
#[derive(Clone, Debug, Default)]
pub struct ParsedQuery {
    words: Vec<Word>,
    quoted: Vec<Word>,
    /// The conditions of phrases and tags.
    exact: Vec<Clause>,
    excluded: Vec<Matcher>,
    pub(super) filters: Filters,
    /// Its words, phrases and tags as one name.
    pub name: String,
    /// Whether a part of it is only punctuation.
    has_junk: bool,
}

impl ParsedQuery {
    /// Parses a text. A quote that is left open ends with it.
    pub fn of(text: &str) -> Self {
        let mut query = Self::default();
        let mut rest = text.trim_start();
        while !rest.is_empty() {
            let (is_excluded, part) = without_minus(rest).map_or((false, rest), |it| (true, it));
            let quoted = part.strip_prefix(is_quote);
            let (part, behind) = match quoted {
                Some(it) => it.split_once(is_quote).unwrap_or((it, "")),
                None => part.split_once(char::is_whitespace).unwrap_or((part, "")),
            };
            rest = behind.trim_start();
            if let Some(filter) = name_and_value(part).filter(|_| quoted.is_none()) {
                query.filters.is_invalid |= query.filters.add(filter, is_excluded).is_none();
                continue;
            }
            let Some(word) = Word::of(part) else {
                query.has_junk = true;
                continue;
            };
            query.name.extend([part, " "].into_iter().filter(|_| !is_excluded));
            match (tag(&word).filter(|_| quoted.is_none()), is_excluded) {
                (Some(tag), true) => query.excluded.extend(tag.0),
                (Some(tag), false) => query.exact.push(tag),
                (None, true) => {
                    query.excluded.push(word.exclusion());
                    query.excluded.extend(word.prefix().filter(|_| word.runs.len() == 1));
                }
                (None, false) if quoted.is_some() && !word.is_prefix => {
                    query.exact.extend(word.literals().chain([word.as_typed()]).map(Clause::from));
                    query.quoted.push(word);
                }
                (None, false) => query.words.push(word),
            }
        }
        query.name = name_key(&query.name);
        query.exact.dedup();
        query.words.iter_mut().take(EXPANDED_WORDS_MAX).for_each(Word::respell);
        query.expand(|words| match words {
            [one, next] => Vec::from_iter(one.joined_with(next)),
            _ => Vec::new(),
        });
        query
    }

    /// Parses what is being typed: its last word may be unfinished.
    pub fn of_unfinished(text: &str) -> Self {
        let last = text.rsplit(char::is_whitespace).next().unwrap_or(text);
        let is_open = last.ends_with(|it| !is_quote(it)) && without_minus(last).is_none();
        if is_open && name_and_value(last).is_none() {
            Self::of(&format!("{text}*"))
        } else {
            Self::of(text)
        }
    }

    /// Lets its words match their synonyms too.
    pub fn add_synonyms(&mut self, thesaurus: &SynonymTokens) {
        self.expand(|words| {
            let typed = words.iter().map(|it| &*it.typed).collect::<Vec<_>>().join(" ");
            let forms = [&*typed].into_iter().chain(without_particle(&typed));
            forms.flat_map(|it| thesaurus.synonyms(&runs(it))).collect()
        });
    }

    /// Gives each stretch of words what may stand in its place.
    fn expand(&mut self, alternatives: impl Fn(&[Word]) -> Vec<Matcher>) {
        for end in 1..=self.words.len().min(EXPANDED_WORDS_MAX) {
            for start in 0..end {
                let found = alternatives(&self.words[start..end]);
                for word in &mut self.words[start..end] {
                    word.alternatives.extend_from_slice(&found);
                }
            }
        }
    }

    /// Whether it asks for nothing. It may exclude something.
    pub fn is_empty(&self) -> bool {
        self.words.is_empty() && self.exact.is_empty()
    }

    /// Whether all of it has to be in what it finds. Otherwise any text could be made a suggestion.
    pub(super) fn is_literal(&self) -> bool {
        self.excluded.is_empty() && !self.has_junk && !self.filters.is_given
    }

    /// Whether it is something, and nothing but punctuation.
    pub(super) fn is_junk(&self) -> bool {
        self.has_junk && self.is_empty() && self.excluded.is_empty()
    }

    /// The next looser way of matching that may find more.
    pub fn looser(&self, than: Matching) -> Option<Matching> {
        let parts = self.words.iter().flat_map(Word::needed_tokens);
        match than {
            Matching::All if (1..=FUZZY_WORDS_MAX).contains(&self.words.len()) => {
                Some(Matching::Similar)
            }
            Matching::All | Matching::Similar => (parts.count() > 1).then_some(Matching::Any),
            Matching::Any => None,
        }
    }

    /// The query to the index, without filters.
    pub fn to_index(&self, matching: Matching) -> IndexQuery {
        let mut required = self.exact.clone();
        if matching == Matching::Any {
            let distinct: BTreeSet<_> = self.words.iter().flat_map(Word::needed_tokens).collect();
            let others = self.words.iter().flat_map(|it| it.alternatives.clone());
            let any = Clause(
                distinct.into_iter().map(|it| Matcher::tokens([it])).chain(others).collect(),
            );
            required.extend(Some(any).filter(|it| !it.0.is_empty()));
        } else {
            for (at, word) in self.words.iter().enumerate() {
                word.add_clauses(
                    matching == Matching::Similar && at < FUZZY_WORDS_MAX,
                    &mut required,
                );
            }
        }
        let words: Vec<_> = self.words.iter().chain(&self.quoted).collect();
        IndexQuery {
            required,
            excluded: self.excluded.clone(),
            scored: scored(&words, matching),
            boosted: boosts(&words, &self.name, matching),
            ..IndexQuery::default()
        }
    }
}

fn tag(word: &Word) -> Option<Clause> {
    let name: TagName = word.typed.strip_prefix(['#', '＃'])?.parse().ok()?;
    let name = name.to_string();
    // An index that is not yet rebuilt has only the first.
    let forms = [Keyword::Tag(&name), Keyword::FoldedTag(&name)];
    let prefixes = forms.iter().map(|it| Matcher::Prefix(it.to_string()));
    Some(if word.is_prefix { Clause(prefixes.collect()) } else { Matcher::any(forms).into() })
}

/// What a leading minus excludes. Two hyphens begin an option, such as `--amend`, or are a dash.
fn without_minus(text: &str) -> Option<&str> {
    text.strip_prefix('-').filter(|it| !it.starts_with('-'))
}

/// Whether a character is a quotation mark. Phones type the curly ones.
pub fn is_quote(it: char) -> bool {
    matches!(it, '"' | '“' | '”' | '„' | '＂')
}
