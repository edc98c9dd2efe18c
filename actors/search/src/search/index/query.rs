//! Queries to the index, and their results. A query is flat: nothing in it nests.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use entity::{Time, data};

use crate::search::index::entry::{FACETS, IndexEntry, IndexKeyword};
use crate::search::types::SynonymTokens;

/// The view that operations query. It takes [`IndexQueries`], and answers with their merged [`IndexHits`].
pub const VIEW: &str = "search";

/// The view that a search queries first. It takes [`IndexQueries`] without synonyms, and answers with [`HitsOrSynonyms`].
pub const THESAURUS_VIEW: &str = "search.thesaurus";

/// [`IndexQuery::max_age_ms`] where new things have to be found within a second: indexing takes the rest of it.
pub const FRESH_MAX_AGE_MS: u32 = 250;

/// Score of every match. BM25 is added to it.
pub const BASE_SCORE: f32 = 0.1;

/// The share by which the score of a new document is raised.
pub const FRESHNESS_BOOST: f32 = 0.5;

/// The age at which half of [`FRESHNESS_BOOST`] is left.
pub const FRESHNESS_HALF_LIFE: Duration = Duration::from_hours(7 * 24);

/// Most values of each facet that an engine reports. Clients get fewer, so sums over nodes are seldom too low.
pub const FACET_VALUES_MAX: usize = 30;

/// A condition on an entry.
#[data]
pub enum EntryMatcher {
    /// It has these tokens at consecutive positions.
    Phrase(Vec<PhraseTerm>),
    /// It has one of these keywords.
    Keywords(Vec<String>),
    /// It has a keyword with this prefix.
    Prefix(String),
    /// It has a keyword within a Damerau-Levenshtein distance, 1 or 2.
    Fuzzy(String, u8),
    /// It has a keyword whose beginning is within a distance of 1.
    FuzzyPrefix(String),
    /// It has two tokens, the second at most this many positions away from the one behind the first. Only boosts have it.
    Near(Vec<String>, u8),
    /// It has all these phrases: a stemmed one, and its unstemmed parts. Only exclusions have it.
    Phrases(Vec<Vec<PhraseTerm>>),
}

/// A token of a phrase.
#[data]
pub struct PhraseTerm {
    pub text: String,
    /// Whether it is there whenever the others are, so that engines may skip it.
    pub is_implied: bool,
}

/// Alternatives, of which one has to match.
#[data]
pub struct QueryClause(pub Vec<EntryMatcher>);

/// The order of results.
#[data(json)]
#[derive(Copy, Default)]
pub enum SearchSort {
    /// The best matches first, and newer ones before older ones that match as well.
    #[default]
    Relevance,
    /// The newest first.
    Newest,
    /// The oldest first.
    Oldest,
}

/// Queries with one order and limit, whose hits are merged.
#[data]
pub struct IndexQueries(pub Vec<IndexQuery>);

/// A query to the public or the private entries.
#[data]
#[derive(Default)]
pub struct IndexQuery {
    pub is_private: bool,
    /// All of these match. There is one at least.
    pub required: Vec<QueryClause>,
    /// None of these matches.
    pub excluded: Vec<EntryMatcher>,
    /// Tokens that add their BM25 to the score.
    pub scored: Vec<String>,
    /// Each adds its number to the score. A rare word adds about 10.
    pub boosted: Vec<(EntryMatcher, u8)>,
    /// The earliest date.
    pub since: Option<Time>,
    /// The first date that is too late.
    pub until: Option<Time>,
    /// Ids of hits that are left out, also from counts.
    pub dropped: Vec<u64>,
    pub sort: SearchSort,
    /// Hits begin behind this one. Counts do not.
    pub after: Option<HitPosition>,
    /// The time from which ages count, if it is fixed by an earlier page.
    pub now: Option<Time>,
    /// The statistics for scores; those of the index when not given.
    pub statistics: Option<Bm25Statistics>,
    /// Most hits.
    pub limit: u32,
    /// Whether [`FACETS`] are counted.
    pub has_facets: bool,
    /// For how long the hits of a public query may come from the cache, in milliseconds.
    pub max_age_ms: u32,
}

/// The inputs of BM25 that change with the index. With them fixed, a document has one score on every node and page. They are
/// those of public entries, so no score tells of private text.
#[data(json)]
#[derive(Default)]
pub struct Bm25Statistics {
    /// Entries with text.
    pub documents: u64,
    /// The total of tokens in those entries.
    pub tokens: u64,
    /// For each of [`IndexQuery::scored`], the number of entries that contain it.
    pub frequencies: Vec<u32>,
}

/// The place of a hit in the order of a query. Greater ones come first.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct HitPosition {
    /// See [`IndexQuery::rank`].
    pub rank: u64,
    /// See [`hit_id`](super::hit_id).
    pub id: u64,
}

/// An entry that matches.
#[data(json)]
pub struct IndexHit {
    /// Its place.
    pub place: HitPosition,
    /// The tag of its entity's kind.
    pub kind: u16,
    /// The encoded key of its entity.
    pub entity: Vec<u8>,
    /// The encoded key of its row; empty if it is the entity.
    pub row: Vec<u8>,
}

/// What queries have found.
#[data(json)]
#[derive(Default)]
pub struct IndexHits {
    /// In their order.
    pub hits: Vec<IndexHit>,
    /// How many entries match.
    pub total: u64,
    /// Keywords with their counts, the most frequent first.
    pub facets: Vec<(String, u64)>,
    /// [`IndexQuery::now`], as it was used.
    pub now: Option<Time>,
    /// [`IndexQuery::statistics`], as they were used.
    pub statistics: Option<Bm25Statistics>,
    /// Whether a shard has not answered, or has answered from a lagging index.
    pub is_partial: bool,
}

/// The answer of [`THESAURUS_VIEW`].
#[data]
pub enum HitsOrSynonyms {
    /// The thesaurus is empty, so the queries were run.
    Hits(IndexHits),
    /// The queries were not run, and have to be expanded. None if the node has never read the thesaurus.
    Synonyms(Option<SynonymTokens>),
}

impl EntryMatcher {
    /// Matches tokens at consecutive positions.
    pub(in crate::search) fn tokens(all: impl IntoIterator<Item = String>) -> Self {
        Self::Phrase(all.into_iter().map(|text| PhraseTerm { text, is_implied: false }).collect())
    }

    /// Matches one of some keywords.
    pub fn any<'a>(keywords: impl IntoIterator<Item = IndexKeyword<'a>>) -> Self {
        Self::Keywords(keywords.into_iter().map(|it| it.to_string()).collect())
    }
}

impl From<EntryMatcher> for QueryClause {
    fn from(matcher: EntryMatcher) -> Self {
        Self(vec![matcher])
    }
}

impl IndexQuery {
    /// Whether an entry is within the dates, and not dropped.
    pub fn admits(&self, at: Time, id: u64) -> bool {
        self.since.is_none_or(|it| at >= it)
            && self.until.is_none_or(|it| at < it)
            && !self.dropped.contains(&id)
    }

    /// The highest rank that an entry with a score has at any date.
    pub fn rank_max(&self, score: f32) -> u64 {
        let best =
            u64::from((score * (1.0 + FRESHNESS_BOOST)).to_bits() >> 8) << 40 | ((1 << 40) - 1);
        if self.sort == SearchSort::Relevance { best } else { u64::MAX }
    }

    /// The rank of an entry with a score and a date.
    #[expect(clippy::cast_precision_loss, reason = "ages need no more precision than scores")]
    pub fn rank(&self, score: f32, at: Time) -> u64 {
        match self.sort {
            SearchSort::Newest => at.0,
            SearchSort::Oldest => Time::MAX.0.saturating_sub(at.0),
            SearchSort::Relevance => {
                let age = self.now.unwrap_or_default().0.saturating_sub(at.0);
                let half_lives = age as f32 / (FRESHNESS_HALF_LIFE.as_secs() * 1_000_000) as f32;
                let score = score * (1.0 + FRESHNESS_BOOST * (-half_lives).exp2());
                // The last bits depend on the order of a sum. Newer ones win among equals.
                u64::from(score.to_bits() >> 8) << 40 | (at.0 >> 12).min((1 << 40) - 1)
            }
        }
    }
}

impl IndexHits {
    /// Merges in the hits of other entries, and keeps the first `limit`.
    pub fn merge(&mut self, other: Self, limit: u32) {
        self.hits.extend(other.hits);
        self.hits.sort_by_key(|it| Reverse(it.place));
        self.hits.truncate(limit as usize);
        self.total += other.total;
        self.is_partial |= other.is_partial;
        self.now = self.now.or(other.now);
        self.statistics = self.statistics.take().or(other.statistics);
        let mut counts = BTreeMap::<String, u64>::new();
        for (keyword, count) in self.facets.drain(..).chain(other.facets) {
            *counts.entry(keyword).or_default() += count;
        }
        for facet in FACETS {
            let mut values: Vec<_> = counts.extract_if(.., |it, _| it.starts_with(facet)).collect();
            values.sort_by_key(|it| Reverse(it.1));
            self.facets.extend(values.into_iter().take(FACET_VALUES_MAX));
        }
    }
}

// Reference implementation of a query, without an inverted index. Engines are tested against it.

impl IndexQuery {
    /// Whether an entry matches, whatever its date.
    pub fn matches(&self, entry: &IndexEntry) -> bool {
        entry.is_private == self.is_private
            && self.required.iter().all(|clause| clause.0.iter().any(|it| it.matches(entry)))
            && !self.excluded.iter().any(|it| it.matches(entry))
    }
}

impl EntryMatcher {
    /// Whether an entry meets the condition.
    pub fn matches(&self, entry: &IndexEntry) -> bool {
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
