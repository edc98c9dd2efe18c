//! tantivy alone on the index of a running node, for `roost-bench search` to compare with.

use std::io;
use std::path::Path;

use search::search::index::EntryMatcher;
use search::search::{Matching, ParsedQuery};
use tantivy::collector::{Count, TopDocs};
use tantivy::query::{BooleanQuery, Query};
use tantivy::{Index, ReloadPolicy, Searcher};

use crate::embedded::query::matcher;
use crate::embedded::schema::IndexFields;

/// A reader of an index as it was when it was opened.
pub struct BaselineReader(Searcher, IndexFields);

impl BaselineReader {
    pub fn open(folder: &Path) -> io::Result<Self> {
        let reader = Index::open_in_dir(folder)
            .and_then(|it| it.reader_builder().reload_policy(ReloadPolicy::Manual).try_into());
        Ok(Self(reader.map_err(io::Error::other)?.searcher(), IndexFields::new()))
    }

    /// Finds the best ten by BM25 that have all words, and counts all.
    pub fn count(&self, text: &str) -> io::Result<usize> {
        let any = |all: &[EntryMatcher]| {
            BooleanQuery::union(all.iter().map(|it| matcher(it, self.1.public)).collect())
        };
        let words = ParsedQuery::of(text).to_index(Matching::All).required;
        let query = BooleanQuery::intersection(
            words.iter().map(|it| -> Box<dyn Query> { Box::new(any(&it.0)) }).collect(),
        );
        let found = self.0.search(&query, &(TopDocs::with_limit(10).order_by_score(), Count));
        Ok(found.map_err(io::Error::other)?.1)
    }
}
