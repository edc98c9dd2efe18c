//! Query syntax: words, `"phrases"`, `-excluded`, `prefix*`, `#tags`, `OR` and filters. Other signs separate words.

use std::collections::BTreeSet;
use std::slice;
use std::time::Duration;

use base::accounts::api::{FindOwner, HandleName};
use entity::builtin::prelude::*;
use social::posts::api::TagName;

use crate::search::index::entry::IndexKeyword;
use crate::search::index::query::{EntryMatcher, IndexQuery, PhraseTerm, QueryClause};
use crate::search::text::hangul::{
    dictionary_form, in_other_layout, is_consonant, keystrokes, may_end_noun, without_particle,
};
use crate::search::text::tokens::{
    Script, ScriptRun, literal, name_key, regrouped, runs, splits, tokens, variants,
    with_other_long_vowels,
};
use crate::search::types::SynonymTokens;

/// Most words in which typing errors are tolerated. Each costs a pass over the dictionary.
const FUZZY_WORDS_MAX: usize = 8;

/// So many of the first words have other spellings and synonyms. `OpenSearch` takes 1,024 clauses.
const EXPANDED_WORDS_MAX: usize = 8;

/// How the words of a query match. Phrases, tags and exclusions always match as they are written.
#[data(json)]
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
    words: Vec<QueryTerm>,
    /// The words that count for the score, and match through `exact`.
    quoted: Vec<QueryTerm>,
    /// The conditions of phrases, tags and alternatives.
    exact: Vec<QueryClause>,
    excluded: Vec<EntryMatcher>,
    pub(super) filters: QueryFilters,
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
        let is_term = |it: &Self| it.filter().is_none() && QueryTerm::of(it.text).is_some();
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
        query.words.iter_mut().take(EXPANDED_WORDS_MAX).for_each(QueryTerm::respell);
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
        let Some(word) = QueryTerm::of(text) else {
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
                self.exact.extend(word.literals().chain([word.as_typed()]).map(QueryClause::from));
                self.quoted.push(word);
            }
            (None, false) => self.words.push(word),
        }
    }

    /// Adds terms of which one has to match. Together they are one clause, since a query to the index is flat.
    fn add_either<'a>(&mut self, terms: impl Iterator<Item = &'a QueryPart<'a>>) {
        let mut clauses = Vec::new();
        for part in terms {
            let mut word = QueryTerm::of(part.text).expect("a term has a word");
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
        self.exact.push(QueryClause(clauses.into_iter().flat_map(|it| it.0).collect()));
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
    fn expand(&mut self, alternatives: impl Fn(&[QueryTerm]) -> Vec<EntryMatcher>) {
        for end in 1..=self.words.len().min(EXPANDED_WORDS_MAX) {
            for start in 0..end {
                let found = alternatives(&self.words[start..end]);
                for word in &mut self.words[start..end] {
                    word.alternatives.extend_from_slice(&found);
                }
            }
        }
    }

    /// Whether it has no positive term. It may have exclusions.
    pub fn is_empty(&self) -> bool {
        self.words.is_empty() && self.exact.is_empty()
    }

    /// Whether each hit has to contain the whole query. Otherwise any text could be made a suggestion.
    pub(super) fn is_literal(&self) -> bool {
        self.excluded.is_empty() && !self.has_junk && !self.has_either && !self.filters.is_given
    }

    /// Whether it consists of punctuation only.
    pub(super) fn is_junk(&self) -> bool {
        self.has_junk && self.is_empty() && self.excluded.is_empty()
    }

    /// The next looser way of matching that may find more.
    pub fn looser(&self, than: Matching) -> Option<Matching> {
        let parts = self.words.iter().flat_map(QueryTerm::needed_tokens);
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
            let distinct: BTreeSet<_> =
                self.words.iter().flat_map(QueryTerm::needed_tokens).collect();
            let others = self.words.iter().flat_map(|it| it.alternatives.clone());
            let any = QueryClause(
                distinct.into_iter().map(|it| EntryMatcher::tokens([it])).chain(others).collect(),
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

fn tag(word: &QueryTerm) -> Option<QueryClause> {
    let name: TagName = word.typed.strip_prefix(['#', '＃'])?.parse().ok()?;
    let name = name.to_string();
    // An index that is not yet rebuilt has only the unfolded form.
    let forms = [IndexKeyword::Tag(&name), IndexKeyword::FoldedTag(&name)];
    let prefixes = forms.iter().map(|it| EntryMatcher::Prefix(it.to_string()));
    Some(if word.is_prefix {
        QueryClause(prefixes.collect())
    } else {
        EntryMatcher::any(forms).into()
    })
}

/// The text that a leading minus excludes. Two hyphens begin an option, such as `--amend`, or are a dash.
fn without_minus(text: &str) -> Option<&str> {
    text.strip_prefix('-').filter(|it| !it.starts_with('-'))
}

/// Whether a character is a quotation mark. Phones type the curly ones.
pub fn is_quote(it: char) -> bool {
    matches!(it, '"' | '“' | '”' | '„' | '＂')
}

/// Names of filters. Anything else before a colon is a word.
const NAMES: [&str; 7] = ["after", "before", "during", "from", "has", "since", "until"];

/// The filters of one query.
#[derive(Clone, Debug, Default)]
pub(super) struct QueryFilters {
    /// Handles, or none for the caller, each with whether it is excluded.
    authors: Vec<(Option<HandleName>, bool)>,
    required: Vec<EntryMatcher>,
    excluded: Vec<EntryMatcher>,
    since: Option<Time>,
    until: Option<Time>,
    /// Whether the query has a filter, valid or not.
    pub is_given: bool,
    /// Whether a filter has an invalid value.
    pub is_invalid: bool,
}

/// Name and value of a part of a query, if it is a filter.
fn name_and_value(part: &str) -> Option<(&'static str, &str)> {
    let (name, value) = part.split_once(':').filter(|it| !it.1.is_empty())?;
    Some((NAMES.into_iter().find(|it| it.eq_ignore_ascii_case(name))?, value))
}

impl QueryFilters {
    /// Adds a filter. None if it is invalid.
    pub(super) fn add(&mut self, (name, value): (&str, &str), is_excluded: bool) -> Option<()> {
        self.is_given = true;
        let value = value.to_lowercase();
        match (name, &*value) {
            ("from", "me") => self.authors.push((None, is_excluded)),
            ("from", handle) => {
                let handle = handle.trim_start_matches(['@', '＠']).parse().ok()?;
                self.authors.push((Some(handle), is_excluded));
            }
            ("has", what) => {
                let any = match what {
                    "media" => vec!["image", "video"],
                    "file" | "image" | "link" | "poll" | "video" => vec![what],
                    _ => return None,
                };
                let to = if is_excluded { &mut self.excluded } else { &mut self.required };
                to.push(EntryMatcher::any(any.into_iter().map(IndexKeyword::Has)));
            }
            (_, day) => {
                let start: Time =
                    format!("{day}T00:00:00Z").parse().ok().filter(|_| !is_excluded)?;
                let end = start + Duration::from_hours(24);
                self.narrow(match name {
                    "after" => (Some(end), None),
                    "during" => (Some(start), Some(end)),
                    "since" => (Some(start), None),
                    _ => (None, Some(start)),
                });
            }
        }
        Some(())
    }

    /// Keeps what is within these times as well.
    pub(super) fn narrow(&mut self, (since, until): (Option<Time>, Option<Time>)) {
        self.since = self.since.max(since);
        self.until = self.until.into_iter().chain(until).min();
    }

    /// Whether the filters alone make a valid search.
    pub(super) fn suffice(&self) -> bool {
        !self.required.is_empty() || self.authors.iter().any(|it| !it.1)
    }

    /// Looks up the authors, in one step. An unknown handle matches nothing.
    pub(super) async fn resolve(&mut self, cx: &RequestContext) -> Result<(), Problem> {
        let handles = self.authors.iter().filter_map(|it| Some((it.0.clone()?, FindOwner {})));
        let (mut owners, mut wanted) = (cx.ask_many_recent(handles).await?.into_iter(), None);
        for (handle, is_excluded) in self.authors.drain(..) {
            let account = match handle {
                Some(_) => owners.next().and_then(Result::ok).map(|it| it.user.0),
                None => Some(cx.account()?),
            };
            if is_excluded {
                self.excluded.push(EntryMatcher::any(account.map(IndexKeyword::Author)));
            } else {
                wanted.get_or_insert_with(Vec::new).extend(account.map(IndexKeyword::Author));
            }
        }
        self.required.extend(wanted.map(EntryMatcher::any));
        Ok(())
    }

    /// Narrows a query, once they are [resolved](Self::resolve).
    pub(super) fn apply(&self, mut query: IndexQuery) -> IndexQuery {
        query.required.extend(self.required.iter().cloned().map(Into::into));
        query.excluded.extend(self.excluded.iter().cloned());
        IndexQuery { since: self.since, until: self.until, ..query }
    }
}

/// Shortest word in which a typing error is tolerated, and shortest with two, in keystrokes.
const FUZZY_KEYS_MIN: [usize; 2] = [4, 9];

/// Most runs of a word that has other spellings. More are an address or a path.
const RESPELLED_RUNS_MAX: usize = 5;

/// A term of a query, delimited by spaces or quotes.
#[derive(Clone, Debug)]
pub(super) struct QueryTerm {
    pub typed: String,
    /// Never empty.
    pub runs: Vec<ScriptRun>,
    pub is_prefix: bool,
    /// Its alternatives: other spellings and synonyms, also of it and its neighbours together.
    pub alternatives: Vec<EntryMatcher>,
}

impl QueryTerm {
    /// None if the text is only punctuation.
    pub(super) fn of(text: &str) -> Option<Self> {
        let (typed, is_prefix) = (text.trim_end_matches('*').to_owned(), text.ends_with('*'));
        let word = Self { runs: runs(&typed), typed, is_prefix, alternatives: Vec::new() };
        (!word.runs.is_empty()).then_some(word)
    }

    /// Adds its other spellings to the alternatives.
    fn respell(&mut self) {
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
    fn joined_with(&self, next: &Self) -> Option<EntryMatcher> {
        let ([one], [other]) = (&self.runs[..], &next.runs[..]) else { return None };
        (one.script == Script::Spaced && one.joins(other))
            .then(|| phrase(&[ScriptRun::joined(&[one.clone(), other.clone()])]))
    }

    fn add_clauses(&self, is_fuzzy: bool, to: &mut Vec<QueryClause>) {
        let (last, first) = self.runs.split_last().expect("a word has a run");
        let (text, prefix) = (last.word(), self.prefix());
        let clause = |any: Vec<EntryMatcher>| QueryClause([&any[..], &self.alternatives].concat());
        // No phrase ends with a prefix, so its beginning is a clause of its own.
        let is_split = prefix.is_some() && !first.is_empty();
        if is_split {
            to.push(clause(vec![phrase(first)]));
        }
        let runs = if is_split { slice::from_ref(last) } else { &self.runs };
        // iOS and AWS are no plurals.
        let is_acronym = runs.len() == 1 && self.typed.len() == 3 && self.typed.ends_with('S');
        let own =
            if is_acronym { EntryMatcher::Keywords(vec![text.clone()]) } else { phrase(runs) };
        let mut any: Vec<_> = [own].into_iter().chain(prefix).collect();
        if last.script == Script::Hangul {
            any.extend(korean_forms(&runs[..runs.len() - 1], &text));
            any.extend(self.verb().map(|it| EntryMatcher::Keywords(vec![keystrokes(&it)])));
        }
        if is_fuzzy {
            let is_word = runs.len() == 1 && matches!(last.script, Script::Spaced | Script::Hangul);
            let forms = [Some(&*text), without_particle(&text)].into_iter().flatten();
            any.extend(forms.filter(|_| is_word).filter_map(|it| fuzzy(keystrokes(it))));
            let other = in_other_layout(&self.typed).filter(|it| it.chars().count() > 1);
            let is_whole = |it: &String| it.is_ascii() && !self.is_prefix;
            any.extend(other.map(|it| {
                if is_whole(&it) {
                    EntryMatcher::Keywords(vec![it])
                } else {
                    EntryMatcher::Prefix(it)
                }
            }));
        }
        to.push(clause(any));
    }

    /// Its dictionary form, if it seems to be a Korean verb.
    fn verb(&self) -> Option<String> {
        if let [one] = &self.runs[..] { dictionary_form(&one.word()) } else { None }
    }

    /// Whether it also matches what is not [as typed](Self::as_typed).
    fn has_other_forms(&self) -> bool {
        let is_inflected =
            |it: &ScriptRun| it.script == Script::Spaced || without_particle(&it.word()).is_some();
        !self.alternatives.is_empty() || self.runs.iter().any(is_inflected) || self.verb().is_some()
    }

    /// Matches it in this very form. Where scripts are mixed, it takes [`Self::literals`] to tell English forms apart.
    fn as_typed(&self) -> EntryMatcher {
        let is_spaced = self.runs.iter().all(|it| it.script == Script::Spaced);
        self.literals().next().filter(|_| is_spaced).unwrap_or_else(|| phrase(&self.runs))
    }

    /// Matches what it finds in quotes, as one condition.
    fn exclusion(&self) -> EntryMatcher {
        let all = [self.as_typed()].into_iter().chain(self.literals());
        let mut all: Vec<_> = all
            .filter_map(|it| if let EntryMatcher::Phrase(terms) = it { Some(terms) } else { None })
            .collect();
        all.dedup();
        if all.len() == 1 {
            EntryMatcher::Phrase(all.remove(0))
        } else {
            EntryMatcher::Phrases(all)
        }
    }

    /// Its stretches of spaced words, unstemmed.
    pub(super) fn literals(&self) -> impl Iterator<Item = EntryMatcher> {
        let stretches = self.runs.split(|it| it.script != Script::Spaced);
        stretches.filter(|it| !it.is_empty()).map(|it| EntryMatcher::tokens(it.iter().map(literal)))
    }

    /// The words that its last run begins. In other scripts every part of a word matches anyway.
    pub(super) fn prefix(&self) -> Option<EntryMatcher> {
        let last = self.runs.last().filter(|_| self.is_prefix)?;
        let has_words = matches!(last.script, Script::Spaced | Script::Hangul);
        has_words.then(|| EntryMatcher::Prefix(keystrokes(&last.word())))
    }

    /// Its stems and bigrams.
    fn needed_tokens(&self) -> impl Iterator<Item = String> {
        tokens(&self.runs).into_iter().filter(|it| !it.is_implied).map(|it| it.text)
    }
}

/// A Korean word behind some other runs: without its particle, or as initial consonants.
fn korean_forms(before: &[ScriptRun], word: &str) -> Option<EntryMatcher> {
    if before.is_empty() && word.chars().count() > 1 && word.chars().all(is_consonant) {
        return Some(EntryMatcher::Prefix(IndexKeyword::Initials(&keystrokes(word)).to_string()));
    }
    // The particle of a foreign word is a run of its own.
    if !before.is_empty() && without_particle(&format!("가나{word}")) == Some("가나") {
        return Some(phrase(before));
    }
    let stem = without_particle(word)?;
    // One syllable is a part of too many words, and the stem of 고양이 is a part of 고양시.
    let is_whole = stem.chars().count() == 1 || may_end_noun(&word[stem.len()..]);
    Some(if before.is_empty() && is_whole {
        EntryMatcher::Keywords(vec![keystrokes(stem)])
    } else {
        phrase(&[before, &runs(stem)].concat())
    })
}

fn fuzzy(keys: String) -> Option<EntryMatcher> {
    let count = keys.chars().count();
    let edits = FUZZY_KEYS_MIN.iter().map(|it| u8::from(count >= *it)).sum();
    // Another number is no typing error.
    (edits > 0 && !keys.contains(char::is_numeric)).then_some(EntryMatcher::Fuzzy(keys, edits))
}

fn phrase(runs: &[ScriptRun]) -> EntryMatcher {
    let terms = tokens(runs).into_iter();
    EntryMatcher::Phrase(
        terms.map(|it| PhraseTerm { text: it.text, is_implied: it.is_implied }).collect(),
    )
}

/// Boost of a word in the form that was typed: about the BM25 of a rare word.
const AS_TYPED_BOOST: u8 = 10;

/// Distances between neighbouring words of the query, in words, and their boosts. The nearest get both.
const NEAR_WORDS: [(u8, u8); 2] = [(0, 6), (3, 3)];

/// The distance between n-grams, in tokens, and its boost. It allows a space and a particle of two syllables.
const NEAR_GRAMS: [(u8, u8); 1] = [(6, 6)];

/// The smaller boost for queries in which any word may match: one more matching word has to outweigh the order of the
/// others.
const NEAR_LOOSE_WORDS: [(u8, u8); 1] = [(1, 1)];

/// Boost of each word that is in the title, where all words match and where any does.
const TITLE_WORD_BOOST: (u8, u8) = (8, 2);

/// Boost of a title that is the query. It is below that of a handle.
const WHOLE_TITLE_BOOST: u8 = 80;

/// Most words that have boosts. Each boost is another list for the engine to read.
const BOOSTED_WORDS_MAX: usize = 12;

/// English words that carry no topic. Question words are rare in answers, so BM25 would overrate them.
const STOP_WORDS: [&str; 28] = [
    "a", "an", "and", "are", "as", "at", "by", "did", "do", "does", "for", "how", "in", "is", "it",
    "of", "on", "that", "the", "to", "was", "were", "what", "when", "where", "which", "who", "why",
];

/// The tokens that add their BM25, in their order.
pub(super) fn scored(words: &[&QueryTerm], matching: Matching) -> Vec<String> {
    let all = significant(words, matching).into_iter().flat_map(|it| tokens(&it.runs));
    // Where all bigrams are required, unigrams add nothing but the longest lists of the index.
    let all = all.filter(|it| matching != Matching::All || !it.is_implied);
    Vec::from_iter(all.map(|it| it.text).collect::<BTreeSet<_>>())
}

/// The boosts for some words, which together are a name.
pub(super) fn boosts(
    words: &[&QueryTerm],
    name: &str,
    matching: Matching,
) -> Vec<(EntryMatcher, u8)> {
    let (mut all, mut words) = (name_boosts(name), significant(words, matching));
    words.truncate(BOOSTED_WORDS_MAX);
    all.push((EntryMatcher::any([IndexKeyword::Title(name)]), WHOLE_TITLE_BOOST));
    let is_loose = matching == Matching::Any;
    for word in &words {
        let boost = if is_loose { TITLE_WORD_BOOST.1 } else { TITLE_WORD_BOOST.0 };
        let first = word.needed_tokens().next();
        all.extend(first.map(|it| (EntryMatcher::any([IndexKeyword::InTitle(&it)]), boost)));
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
        all.extend(levels.iter().map(|it| (EntryMatcher::Near(ends.clone(), it.0), it.1)));
    }
    all
}

/// Boosts for those whose handle or tag is a name, and for others with such a name.
pub(super) fn name_boosts(key: &str) -> Vec<(EntryMatcher, u8)> {
    let (main, any) = (IndexKeyword::MainName(key), IndexKeyword::Name(key));
    let boosts = [
        (EntryMatcher::any([main]), 200),
        (EntryMatcher::any([any]), 20),
        (EntryMatcher::Prefix(any.to_string()), 20),
    ];
    if key.is_empty() { Vec::new() } else { boosts.into() }
}

/// Leaves out stop words where any word may match.
fn significant<'a>(words: &[&'a QueryTerm], matching: Matching) -> Vec<&'a QueryTerm> {
    let is_stop = |word: &QueryTerm| word.runs.iter().all(|it| STOP_WORDS.contains(&&*it.word()));
    words.iter().copied().filter(|it| matching != Matching::Any || !is_stop(it)).collect()
}
