//! Runs a query: counts all matches, and keeps the first ones behind the cursor.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::io;
use std::sync::Arc;

use entity::Time;
use search::search::index::{self, FACET_VALUES_MAX, Hits, IndexQuery, Place, SearchSort};
use search_view::port::{ShardFilter, hit};
use tantivy::columnar::{ColumnValues, StrColumn};
use tantivy::query::{EnableScoring, Weight};
use tantivy::schema::Value;
use tantivy::{DocAddress, DocId, Score, Searcher, SegmentReader, TantivyDocument};

use crate::query::{FixedStatistics, statistics, translate};
use crate::schema::{AT, FACETS, Fields, ID, SLOT, storage_key};

pub(crate) fn search(
    searcher: &Searcher,
    fields: &Fields,
    query: &IndexQuery,
    shards: &[ShardFilter],
) -> tantivy::Result<Hits> {
    let is_scored = query.sort == SearchSort::Relevance;
    let scored = if is_scored { &query.scored[..] } else { &[] };
    let statistics =
        query.statistics.clone().map_or_else(|| statistics(searcher, fields.public, scored), Ok)?;
    let provider = FixedStatistics(&statistics, scored);
    let scoring = if is_scored {
        EnableScoring::enabled_from_statistics_provider(&provider, searcher)
    } else {
        EnableScoring::disabled_from_searcher(searcher)
    };
    let text = if query.is_private { fields.private } else { fields.public };
    let weight = translate(query, text).weight(scoring)?;

    let mut slots_ends =
        vec![0; shards.iter().map(|it| it.shard.0 as usize + 1).max().unwrap_or(0)];
    for it in shards {
        slots_ends[it.shard.0 as usize] = it.slots_end.unwrap_or(u16::MAX).into();
    }
    let mut collector =
        Collector { query, slots_ends, first: BinaryHeap::new(), all: Hits::default() };
    for (number, segment) in (0..).zip(searcher.segment_readers()) {
        collector.collect(&*weight, number, segment)?;
    }
    let Collector { first, mut all, .. } = collector;
    for Reverse((place, address)) in first {
        let document: TantivyDocument = searcher.doc(address)?;
        let key = document.get_first(fields.key).and_then(|it| it.as_bytes()).unwrap_or_default();
        all.hits.push(hit(storage_key(key), place)?);
    }
    all.merge(Hits { statistics: Some(statistics), ..Hits::default() }, query.limit);
    Ok(all)
}

struct Collector<'a> {
    query: &'a IndexQuery,
    /// By shard; 0 for one that is not asked for.
    slots_ends: Vec<u64>,
    /// The last one on top.
    first: BinaryHeap<Reverse<(Place, DocAddress)>>,
    /// Without hits.
    all: Hits,
}

/// The columns of a segment, and the counts of its facets by their ordinals.
struct Columns {
    at: Arc<dyn ColumnValues>,
    id: Arc<dyn ColumnValues>,
    slot: Arc<dyn ColumnValues>,
    facets: Option<(StrColumn, Vec<u32>)>,
}

impl Collector<'_> {
    fn collect(
        &mut self,
        weight: &dyn Weight,
        number: u32,
        segment: &SegmentReader,
    ) -> tantivy::Result<()> {
        let mut scorer = weight.scorer(segment, 1.0)?;
        // Most segments are small, and have no match.
        if scorer.doc() == tantivy::TERMINATED {
            return Ok(());
        }
        let column = |name| segment.fast_fields().u64(name).map(|it| it.first_or_default_col(0));
        let facets = if self.query.has_facets { segment.fast_fields().str(FACETS)? } else { None };
        let facets = facets.map(|it| (it.clone(), vec![0; it.num_terms()]));
        let mut columns = Columns { at: column(AT)?, id: column(ID)?, slot: column(SLOT)?, facets };
        let is_scored = self.query.sort == SearchSort::Relevance;
        let mut doc = scorer.doc();
        while doc != tantivy::TERMINATED {
            if !segment.is_deleted(doc) {
                let score = if is_scored { scorer.score() } else { 0.0 };
                self.take(DocAddress::new(number, doc), score, &mut columns);
            }
            doc = scorer.advance();
        }
        if let Some((column, counts)) = columns.facets {
            self.all.facets.extend(most_frequent(&column, &counts)?);
        }
        Ok(())
    }

    fn take(&mut self, address: DocAddress, score: Score, columns: &mut Columns) {
        let (query, doc): (_, DocId) = (self.query, address.doc_id);
        let slot = columns.slot.get_val(doc);
        let end = usize::try_from(slot >> 16).ok().and_then(|it| self.slots_ends.get(it));
        let (at, id) = (Time(columns.at.get_val(doc)), columns.id.get_val(doc));
        if end.is_none_or(|it| slot & 0xFFFF >= *it) || !query.admits(at, id) {
            return;
        }
        self.all.total += 1;
        if let Some((column, counts)) = &mut columns.facets {
            for ordinal in column.term_ords(doc) {
                counts[usize::try_from(ordinal).expect("each has a count")] += 1;
            }
        }
        let place = Place { rank: query.rank(score, at), id };
        let is_full = self.first.len() >= query.limit as usize;
        let is_behind = is_full && self.first.peek().is_none_or(|it| place < it.0.0);
        if !is_behind && query.after.is_none_or(|it| place < it) {
            if is_full {
                self.first.pop();
            }
            self.first.push(Reverse((place, address)));
        }
    }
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
