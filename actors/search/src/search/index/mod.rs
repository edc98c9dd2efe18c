//! Contract of the search index: its entries, queries and results. Engines analyse no text, and know no access rule.

pub(super) mod entry;
pub(super) mod query;

pub use entry::{ANALYSIS, Entry, FACETS, Keyword, hit_id};
pub use query::{
    BASE_SCORE, Clause, FACET_VALUES_MAX, FRESH_MAX_AGE_MS, FRESHNESS_BOOST, FRESHNESS_HALF_LIFE,
    Hit, Hits, HitsOrSynonyms, IndexQueries, IndexQuery, Matcher, PhraseTerm, Place, SearchSort,
    Statistics, THESAURUS_VIEW, VIEW,
};
