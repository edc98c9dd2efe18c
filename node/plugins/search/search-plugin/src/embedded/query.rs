//! Translates a query for tantivy. Its own parser never sees a user's text: deep brackets overflow its stack.

use std::ops::Bound;

use search::search::index::{IndexQuery, Matcher, Statistics};
use tantivy::query::{
    Bm25StatisticsProvider, BooleanQuery, EmptyQuery, FuzzyTermQuery, InvertedIndexRangeQuery,
    Occur, PhraseQuery, Query, TermQuery, TermSetQuery,
};
use tantivy::schema::{Field, IndexRecordOption};
use tantivy::{Searcher, Term};

use crate::embedded::schema::{HAS_TEXT, TextFields};

/// Up to so many keywords are looked up one by one. For a set, tantivy first builds an automaton, with a large table.
const LOOKED_UP_KEYWORDS_MAX: usize = 16;

/// Which entries match, by one pair of fields.
pub(crate) fn filter(query: &IndexQuery, fields: TextFields) -> BooleanQuery {
    let any = |all: &[Matcher]| match all {
        [one] => matcher(one, fields),
        _ => Box::new(BooleanQuery::union(all.iter().map(|it| matcher(it, fields)).collect())),
    };
    let required = query.required.iter().map(|it| (Occur::Must, any(&it.0)));
    let excluded = query.excluded.iter().map(|it| (Occur::MustNot, matcher(it, fields)));
    BooleanQuery::new(required.chain(excluded).collect())
}

pub(crate) fn matcher(condition: &Matcher, fields: TextFields) -> Box<dyn Query> {
    let keyword = |text: &str| Term::from_field_text(fields.keywords, text);
    let term = |it| -> Box<dyn Query> { Box::new(TermQuery::new(it, IndexRecordOption::Basic)) };
    match condition {
        Matcher::Phrase(terms) => {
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
        Matcher::Phrases(all) => {
            let all = all.iter().map(|it| matcher(&Matcher::Phrase(it.clone()), fields));
            Box::new(BooleanQuery::intersection(all.collect()))
        }
        Matcher::Near(pair, slop) => {
            let terms = pair.iter().map(|it| Term::from_field_text(fields.tokens, it)).enumerate();
            Box::new(PhraseQuery::new_with_offset_and_slop(terms.collect(), (*slop).into()))
        }
        Matcher::Keywords(any) if any.len() == 1 => term(keyword(&any[0])),
        Matcher::Keywords(any) if (2..=LOOKED_UP_KEYWORDS_MAX).contains(&any.len()) => {
            Box::new(BooleanQuery::union(any.iter().map(|it| term(keyword(it))).collect()))
        }
        Matcher::Keywords(any) => Box::new(TermSetQuery::new(any.iter().map(|it| keyword(it)))),
        Matcher::Prefix(prefix) => Box::new(InvertedIndexRangeQuery::new(
            Bound::Included(keyword(prefix)),
            Bound::Included(keyword(&format!("{prefix}{}", char::MAX))),
        )),
        Matcher::Fuzzy(word, edits) => Box::new(FuzzyTermQuery::new(keyword(word), *edits, true)),
        Matcher::FuzzyPrefix(word) => Box::new(FuzzyTermQuery::new_prefix(keyword(word), 1, true)),
    }
}

/// The statistics of the public entries.
pub(crate) fn statistics(
    searcher: &Searcher,
    public: TextFields,
    scored: &[String],
) -> tantivy::Result<Statistics> {
    let frequency = |it: &String| {
        let count = searcher.doc_freq(&Term::from_field_text(public.tokens, it))?;
        Ok(u32::try_from(count).unwrap_or(u32::MAX))
    };
    Ok(Statistics {
        documents: searcher.doc_freq(&Term::from_field_text(public.keywords, HAS_TEXT))?,
        tokens: searcher.total_num_tokens(public.tokens)?,
        frequencies: scored.iter().map(frequency).collect::<tantivy::Result<_>>()?,
    })
}

/// Statistics for the scored tokens of a query. They may come from a client's cursor, so any numbers have to work.
pub(crate) struct FixedStatistics<'a>(pub &'a Statistics, pub &'a [String]);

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
