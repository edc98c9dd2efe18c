//! Query syntax: words, `"phrases"`, `-excluded`, `prefix*`, `#tags`, `OR` and filters. Other signs separate words.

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
    /// The words that count for the score, and match through `exact`.
    quoted: Vec<Word>,
    /// The conditions of phrases, tags and alternatives.
    exact: Vec<Clause>,
    excluded: Vec<Matcher>,
    pub(super) filters: Filters,
    /// Its words, phrases and tags as one name.
    pub name: String,
    /// Whether a part of it is only punctuation.
    has_junk: bool,
    /// Whether it has an `OR` between terms.
    has_either: bool,
}

/// A part of a query, delimited by spaces or quotes.
struct QueryPart<'a> {
    text: &'a str,
    is_quoted: bool,
    is_excluded: bool,
}

impl QueryPart<'_> {
    fn filter(&self) -> Option<(&'static str, &str)> {
        name_and_value(self.text).filter(|_| !self.is_quoted)
    }

    fn is_or(&self) -> bool {
        self.text == "OR" && !self.is_quoted && !self.is_excluded
    }

    /// Whether `OR` can join the two: words, phrases and tags, or two `from:`. Elsewhere it is a word, as in `Portland OR`.
    fn goes_with(&self, other: &Self) -> bool {
        let is_term = |it: &Self| it.filter().is_none() && Word::of(it.text).is_some();
        let is_author = |it: &Self| it.filter().is_some_and(|it| it.0 == "from");
        let both = [self, other];
        both.iter().all(|it| !it.is_excluded)
            && (both.into_iter().all(is_term) || both.into_iter().all(is_author))
    }
}

impl ParsedQuery {
    /// Parses a text. A quote that is left open ends with it.
    pub fn of(text: &str) -> Self {
        let mut query = Self::default();
        let parts = parts(text);
        let mut rest = &parts[..];
        while let Some(first) = rest.first() {
            let is_joined = |it: &&[QueryPart<'_>; 2]| it[0].is_or() && it[1].goes_with(first);
            let count = 1 + 2 * rest[1..].as_chunks::<2>().0.iter().take_while(is_joined).count();
            let operands = rest[..count].iter().step_by(2);
            if count > 1 && first.filter().is_none() {
                query.add_either(operands);
            } else {
                operands.for_each(|it| query.add(it));
            }
            rest = &rest[count..];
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

    fn add(&mut self, part: &QueryPart<'_>) {
        let &QueryPart { text, is_quoted, is_excluded } = part;
        if let Some(filter) = part.filter() {
            self.filters.is_invalid |= self.filters.add(filter, is_excluded).is_none();
            return;
        }
        let Some(word) = Word::of(text) else {
            self.has_junk = true;
            return;
        };
        self.name.extend([text, " "].into_iter().filter(|_| !is_excluded));
        match (tag(&word).filter(|_| !is_quoted), is_excluded) {
            (Some(tag), true) => self.excluded.extend(tag.0),
            (Some(tag), false) => self.exact.push(tag),
            (None, true) => {
                self.excluded.push(word.exclusion());
                self.excluded.extend(word.prefix().filter(|_| word.runs.len() == 1));
            }
            (None, false) if is_quoted && !word.is_prefix => {
                self.exact.extend(word.literals().chain([word.as_typed()]).map(Clause::from));
                self.quoted.push(word);
            }
            (None, false) => self.words.push(word),
        }
    }

    /// Adds terms of which one has to match. Together they are one clause, since a query to the index is flat.
    fn add_either<'a>(&mut self, terms: impl Iterator<Item = &'a QueryPart<'a>>) {
        let mut clauses = Vec::new();
        for part in terms {
            let mut word = Word::of(part.text).expect("a term has a word");
            self.name.extend([part.text, " "]);
            if let Some(tag) = tag(&word).filter(|_| !part.is_quoted) {
                clauses.push(tag);
                continue;
            }
            // A prefix behind other runs would need a second clause.
            word.is_prefix &= word.runs.len() == 1;
            if part.is_quoted && !word.is_prefix {
                clauses.push(word.as_typed().into());
            } else {
                if self.quoted.len() < EXPANDED_WORDS_MAX {
                    word.respell();
                }
                word.add_clauses(false, &mut clauses);
            }
            self.quoted.push(word);
        }
        self.exact.push(Clause(clauses.into_iter().flat_map(|it| it.0).collect()));
        self.has_either = true;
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
        self.excluded.is_empty() && !self.has_junk && !self.has_either && !self.filters.is_given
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

fn parts(text: &str) -> Vec<QueryPart<'_>> {
    let (mut parts, mut rest) = (Vec::new(), text.trim_start());
    while !rest.is_empty() {
        let (is_excluded, part) = without_minus(rest).map_or((false, rest), |it| (true, it));
        let quoted = part.strip_prefix(is_quote);
        let (text, behind) = match quoted {
            Some(it) => it.split_once(is_quote).unwrap_or((it, "")),
            None => part.split_once(char::is_whitespace).unwrap_or((part, "")),
        };
        parts.push(QueryPart { text, is_quoted: quoted.is_some(), is_excluded });
        rest = behind.trim_start();
    }
    parts
}

fn tag(word: &Word) -> Option<Clause> {
    let name: TagName = word.typed.strip_prefix(['#', '＃'])?.parse().ok()?;
    let name = name.to_string();
    // An index that is not yet rebuilt has only the first.
    let forms = [Keyword::Tag(&name), Keyword::FoldedTag(&name)];
    let prefixes = forms.iter().map(|it| Matcher::Prefix(it.to_string()));
    Some(if word.is_prefix { Clause(prefixes.collect()) } else { Matcher::any(forms).into() })
}

/// The text that a leading minus excludes. Two hyphens begin an option, such as `--amend`, or are a dash.
fn without_minus(text: &str) -> Option<&str> {
    text.strip_prefix('-').filter(|it| !it.starts_with('-'))
}

/// Whether a character is a quotation mark. Phones type the curly ones.
pub fn is_quote(it: char) -> bool {
    matches!(it, '"' | '“' | '”' | '„' | '＂')
}
