//! Translates and runs queries. tantivy's own parser never sees user input: deep brackets overflow its stack.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::io;
use std::ops::Bound;
use std::sync::Arc;

use entity::Time;
use search::search::index::{
    self, BASE_SCORE, Bm25Statistics, EntryMatcher, FACET_VALUES_MAX, HitPosition, IndexHits,
    IndexQuery, SearchSort,
};
use search_view::port::{ShardFilter, hit};
use tantivy::columnar::{ColumnValues, StrColumn};
use tantivy::query::{
    Bm25StatisticsProvider, BooleanQuery, EmptyQuery, EnableScoring, FuzzyTermQuery,
    InvertedIndexRangeQuery, Occur, PhraseQuery, Query, Scorer, TermQuery, TermSetQuery, Weight,
};
use tantivy::schema::{Field, IndexRecordOption, Value};
use tantivy::{
    DocAddress, DocId, Score, Searcher, SegmentReader, TERMINATED, TantivyDocument, Term,
};

use crate::embedded::schema::{
    AT, FACETS, HAS_TEXT, ID, IndexFields, SLOT, TextFields, storage_key,
};

/// Up to this many keywords are looked up one by one. For a set, tantivy first builds an automaton, with a large table.
const LOOKED_UP_KEYWORDS_MAX: usize = 16;

/// The filter for matching entries, over one pair of fields.
pub(crate) fn filter(query: &IndexQuery, fields: TextFields) -> BooleanQuery {
    let any = |all: &[EntryMatcher]| match all {
        [one] => matcher(one, fields),
        _ => Box::new(BooleanQuery::union(all.iter().map(|it| matcher(it, fields)).collect())),
    };
    let required = query.required.iter().map(|it| (Occur::Must, any(&it.0)));
    let excluded = query.excluded.iter().map(|it| (Occur::MustNot, matcher(it, fields)));
    BooleanQuery::new(required.chain(excluded).collect())
}

pub(crate) fn matcher(condition: &EntryMatcher, fields: TextFields) -> Box<dyn Query> {
    let keyword = |text: &str| Term::from_field_text(fields.keywords, text);
    let term = |it| -> Box<dyn Query> { Box::new(TermQuery::new(it, IndexRecordOption::Basic)) };
    match condition {
        EntryMatcher::Phrase(terms) => {
            let needed = terms.iter().enumerate().filter(|it| !it.1.is_implied);
            let mut terms: Vec<_> = needed
                .map(|(at, it)| (at, Term::from_field_text(fields.tokens, &it.text)))
                .collect();
            match terms.len() {
                0 => Box::new(EmptyQuery),
                1 => term(terms.remove(0).1),
                _ => Box::new(PhraseQuery::new_with_offset(terms)),
            }
        }
        EntryMatcher::Phrases(all) => {
            let all = all.iter().map(|it| matcher(&EntryMatcher::Phrase(it.clone()), fields));
            Box::new(BooleanQuery::intersection(all.collect()))
        }
        EntryMatcher::Near(pair, slop) => {
            let terms = pair.iter().map(|it| Term::from_field_text(fields.tokens, it)).enumerate();
            Box::new(PhraseQuery::new_with_offset_and_slop(terms.collect(), (*slop).into()))
        }
        EntryMatcher::Keywords(any) if any.len() == 1 => term(keyword(&any[0])),
        EntryMatcher::Keywords(any) if (2..=LOOKED_UP_KEYWORDS_MAX).contains(&any.len()) => {
            Box::new(BooleanQuery::union(any.iter().map(|it| term(keyword(it))).collect()))
        }
        EntryMatcher::Keywords(any) => {
            Box::new(TermSetQuery::new(any.iter().map(|it| keyword(it))))
        }
        EntryMatcher::Prefix(prefix) => Box::new(InvertedIndexRangeQuery::new(
            Bound::Included(keyword(prefix)),
            Bound::Included(keyword(&format!("{prefix}{}", char::MAX))),
        )),
        EntryMatcher::Fuzzy(word, edits) => {
            Box::new(FuzzyTermQuery::new(keyword(word), *edits, true))
        }
        EntryMatcher::FuzzyPrefix(word) => {
            Box::new(FuzzyTermQuery::new_prefix(keyword(word), 1, true))
        }
    }
}

/// The statistics of the public entries.
pub(crate) fn statistics(
    searcher: &Searcher,
    public: TextFields,
    scored: &[String],
) -> tantivy::Result<Bm25Statistics> {
    let frequency = |it: &String| {
        let count = searcher.doc_freq(&Term::from_field_text(public.tokens, it))?;
        Ok(u32::try_from(count).unwrap_or(u32::MAX))
    };
    Ok(Bm25Statistics {
        documents: searcher.doc_freq(&Term::from_field_text(public.keywords, HAS_TEXT))?,
        tokens: searcher.total_num_tokens(public.tokens)?,
        frequencies: scored.iter().map(frequency).collect::<tantivy::Result<_>>()?,
    })
}

/// Statistics for the scored tokens of a query. They may come from a client's cursor, so any numbers have to work.
pub(crate) struct FixedStatistics<'a>(pub &'a Bm25Statistics, pub &'a [String]);

impl Bm25StatisticsProvider for FixedStatistics<'_> {
    fn total_num_tokens(&self, _: Field) -> tantivy::Result<u64> {
        Ok(self.0.tokens.max(self.total_num_docs()?))
    }

    fn total_num_docs(&self) -> tantivy::Result<u64> {
        Ok(self.0.documents.max(1))
    }

    fn doc_freq(&self, term: &Term) -> tantivy::Result<u64> {
        let at = self.1.binary_search_by(|it| it.as_bytes().cmp(term.serialized_value_bytes()));
        let frequency = at.ok().and_then(|it| self.0.frequencies.get(it)).copied().unwrap_or(0);
        Ok(u64::from(frequency).min(self.total_num_docs()?))
    }
}

// Runs a query: counts all matches, and keeps the first ones behind the cursor.

pub(crate) fn search(
    searcher: &Searcher,
    fields: &IndexFields,
    query: &IndexQuery,
    shards: &[ShardFilter],
) -> tantivy::Result<IndexHits> {
    let is_scored = query.sort == SearchSort::Relevance;
    let scored = if is_scored { &query.scored[..] } else { &[] };
    let statistics =
        query.statistics.clone().map_or_else(|| statistics(searcher, fields.public, scored), Ok)?;
    let provider = FixedStatistics(&statistics, scored);
    let text = if query.is_private { fields.private } else { fields.public };
    let unscored = EnableScoring::disabled_from_searcher(searcher);
    let filter = filter(query, text).weight(unscored)?;
    let scoring = EnableScoring::enabled_from_statistics_provider(&provider, searcher);
    // The terms stay apart: their union would score every entry that has one of them.
    let terms = scored.iter().map(|it| Term::from_field_text(text.tokens, it));
    let summands = terms.map(|it| TermQuery::new(it, IndexRecordOption::WithFreqs).weight(scoring));
    let summands = summands.collect::<tantivy::Result<_>>()?;
    let mut boosts = Vec::new();
    for (condition, boost) in query.boosted.iter().filter(|_| is_scored) {
        boosts.push((matcher(condition, text).weight(unscored)?, Score::from(*boost)));
    }

    let mut slots_ends =
        vec![0; shards.iter().map(|it| it.shard.0 as usize + 1).max().unwrap_or(0)];
    for it in shards {
        slots_ends[it.shard.0 as usize] = it.slots_end.unwrap_or(u16::MAX).into();
    }
    let mut collector = HitCollector {
        query,
        summands,
        boosts,
        slots_ends,
        first: BinaryHeap::new(),
        all: IndexHits::default(),
    };
    for (number, segment) in (0..).zip(searcher.segment_readers()) {
        collector.collect(&*filter, number, segment)?;
    }
    let HitCollector { first, mut all, .. } = collector;
    for Reverse((place, address)) in first {
        let document: TantivyDocument = searcher.doc(address)?;
        let key = document.get_first(fields.key).and_then(|it| it.as_bytes()).unwrap_or_default();
        all.hits.push(hit(storage_key(key), place)?);
    }
    all.merge(IndexHits { statistics: Some(statistics), ..IndexHits::default() }, query.limit);
    Ok(all)
}

struct HitCollector<'a> {
    query: &'a IndexQuery,
    summands: Vec<Box<dyn Weight>>,
    boosts: Vec<(Box<dyn Weight>, Score)>,
    /// The end of the slots that are searched, by shard; 0 for a shard that is not requested.
    slots_ends: Vec<u64>,
    /// The best hits so far, with the worst of them on top.
    first: BinaryHeap<Reverse<(HitPosition, DocAddress)>>,
    /// The aggregate result, without its hits.
    all: IndexHits,
}

/// The columns of a segment, and the counts of its facets by their ordinals.
struct SegmentColumns {
    at: Arc<dyn ColumnValues>,
    id: Arc<dyn ColumnValues>,
    /// None if all of the segment is requested.
    slot: Option<Arc<dyn ColumnValues>>,
    facets: Option<(StrColumn, Vec<u32>)>,
}

impl HitCollector<'_> {
    fn collect(
        &mut self,
        filter: &dyn Weight,
        number: u32,
        segment: &SegmentReader,
    ) -> tantivy::Result<()> {
        let mut matches = filter.scorer(segment, 1.0)?;
        // Most segments are small, and have no match.
        if matches.doc() == TERMINATED {
            return Ok(());
        }
        let mut columns = self.columns(segment)?;
        let summands = self.summands.iter().map(|it| it.scorer(segment, 1.0));
        let mut summands = summands.collect::<tantivy::Result<Vec<_>>>()?;
        summands.retain(|it| it.doc() != TERMINATED);
        let mut boosts = Vec::new();
        for (weight, boost) in &self.boosts {
            boosts.push((weight.scorer(segment, 1.0)?, *boost));
        }
        boosts.retain(|it| it.0.doc() != TERMINATED);
        let mut doc = matches.doc();
        while doc != TERMINATED {
            if !segment.is_deleted(doc) && self.count(doc, &mut columns) {
                let mut score = BASE_SCORE;
                for it in &mut summands {
                    if has(&mut **it, doc) {
                        score += it.score();
                    }
                }
                self.rank(DocAddress::new(number, doc), score, &mut boosts, &columns);
            }
            doc = matches.advance();
        }
        if let Some((column, counts)) = columns.facets {
            self.all.facets.extend(most_frequent(&column, &counts)?);
        }
        Ok(())
    }

    fn columns(&self, segment: &SegmentReader) -> tantivy::Result<SegmentColumns> {
        let column = |name| segment.fast_fields().u64(name).map(|it| it.first_or_default_col(0));
        let facets = if self.query.has_facets { segment.fast_fields().str(FACETS)? } else { None };
        let facets = facets.map(|it| (it.clone(), vec![0; it.num_terms()]));
        let slot = Some(column(SLOT)?).filter(|it| {
            !(it.min_value() >> 16..=it.max_value() >> 16)
                .all(|shard| self.slots_end(shard) == u64::from(u16::MAX))
        });
        Ok(SegmentColumns { at: column(AT)?, id: column(ID)?, slot, facets })
    }

    fn slots_end(&self, shard: u64) -> u64 {
        usize::try_from(shard).ok().and_then(|it| self.slots_ends.get(it)).copied().unwrap_or(0)
    }

    /// Counts a match, unless it is outside of the shards or dates, or dropped. It reads only the columns that this takes.
    fn count(&mut self, doc: DocId, columns: &mut SegmentColumns) -> bool {
        let (query, slot) = (self.query, columns.slot.as_ref().map(|it| it.get_val(doc)));
        let is_narrowed =
            query.since.is_some() || query.until.is_some() || !query.dropped.is_empty();
        if slot.is_some_and(|it| it & 0xFFFF >= self.slots_end(it >> 16))
            || is_narrowed && !query.admits(Time(columns.at.get_val(doc)), columns.id.get_val(doc))
        {
            return false;
        }
        self.all.total += 1;
        if let Some((column, counts)) = &mut columns.facets {
            for ordinal in column.term_ords(doc) {
                counts[usize::try_from(ordinal).expect("each has a count")] += 1;
            }
        }
        true
    }

    /// Keeps a match if it is among the first. Boosts cost more than BM25, so they are read only if they can bring it there.
    fn rank(
        &mut self,
        address: DocAddress,
        score: Score,
        boosts: &mut [(Box<dyn Scorer>, Score)],
        columns: &SegmentColumns,
    ) {
        let (query, doc) = (self.query, address.doc_id);
        let is_full = self.first.len() >= query.limit as usize;
        let last = self.first.peek().map(|it| it.0.0).filter(|_| is_full);
        let possible: Score = boosts.iter().filter(|it| it.0.doc() <= doc).map(|it| it.1).sum();
        if last.is_some_and(|it| query.rank_max(score + possible) < it.rank) {
            return;
        }
        let at = Time(columns.at.get_val(doc));
        if last.is_some_and(|it| query.rank(score + possible, at) < it.rank) {
            return;
        }
        let gained: Score =
            boosts.iter_mut().filter_map(|it| has(&mut *it.0, doc).then_some(it.1)).sum();
        let place =
            HitPosition { rank: query.rank(score + gained, at), id: columns.id.get_val(doc) };
        if last.is_none_or(|it| place > it) && query.after.is_none_or(|it| place < it) {
            if is_full {
                self.first.pop();
            }
            self.first.push(Reverse((place, address)));
        }
    }
}

/// Whether a list has a document. It moves the list there, or beyond.
fn has(list: &mut dyn Scorer, doc: DocId) -> bool {
    let at = list.doc();
    at == doc || at < doc && list.seek(doc) == doc
}

/// The most frequent values of each facet in a segment. There are more than are reported, so that sums are seldom too low.
fn most_frequent(column: &StrColumn, counts: &[u32]) -> io::Result<Vec<(String, u64)>> {
    let ordinal = |text: String| -> io::Result<u64> {
        use tantivy::columnar::TermOrdHit::{Exact, Next};
        let (Exact(it) | Next(it)) = column.dictionary().term_ord_or_next(text)?;
        Ok(it)
    };
    let mut all = Vec::new();
    for facet in index::FACETS {
        let range = ordinal(facet.to_owned())?..ordinal(format!("{facet}{}", char::MAX))?;
        let counted =
            (0..).zip(counts).filter(|(ordinal, count)| **count > 0 && range.contains(ordinal));
        let mut counted: Vec<_> = counted.collect();
        counted.sort_by_key(|it| Reverse(it.1));
        for (ordinal, count) in counted.into_iter().take(3 * FACET_VALUES_MAX) {
            let mut keyword = String::new();
            column.ord_to_str(ordinal, &mut keyword)?;
            all.push((keyword, u64::from(*count)));
        }
    }
    Ok(all)
}
