//! Contract of the search index: its entries, queries and results. Engines analyse no text, and know no access rule.

pub(super) mod entry;
pub(super) mod query;

pub use entry::{ANALYSIS, FACETS, IndexEntry, IndexKeyword, hit_id};
pub use query::{
    BASE_SCORE, Bm25Statistics, EntryMatcher, FACET_VALUES_MAX, FRESH_MAX_AGE_MS, FRESHNESS_BOOST,
    FRESHNESS_HALF_LIFE, HitPosition, HitsOrSynonyms, IndexHit, IndexHits, IndexQueries,
    IndexQuery, PhraseTerm, QueryClause, SearchSort, THESAURUS_VIEW, VIEW,
};
