//! Snippets: the part of a text around its first match, with the matches marked.

use std::ops::Range;

use entity::data;
use social::posts::api::tags;

use crate::search::index::entry::{IndexKeyword, word_keywords};
use crate::search::index::query::{EntryMatcher, IndexQuery, PhraseTerm};
use crate::search::text::hangul::keystrokes;
use crate::search::text::tokens::{Analysis, LITERAL_MARK, ScriptRun, TextToken};

/// Longest snippet, in characters: two or three lines.
const SNIPPET_CHARS_MAX: usize = 200;

/// Characters before the first match, in a text that is cut.
const LEAD_CHARS: usize = 40;

/// A longer word at the end of a snippet is cut, in bytes.
const WORD_BYTES_MAX: usize = 40;

/// A longer text is analysed in windows of about this size, in bytes.
const WINDOW_BYTES: usize = 4_000;

/// By how much a window reaches into its neighbours, in bytes: more than a snippet, so that none shows its edge.
const OVERLAP_BYTES: usize = 5 * SNIPPET_CHARS_MAX;

/// Most windows that are analysed for one snippet.
const WINDOWS_MAX: usize = 6;

/// A piece of a snippet. It is plain text.
#[data(json)]
pub struct SnippetPart {
    /// The text.
    pub text: String,
    /// Whether the query has found it.
    pub is_match: bool,
}

/// The snippet of a text. An ellipsis stands where it is cut.
pub fn snippet(query: &IndexQuery, text: &str) -> Vec<SnippetPart> {
    let (text, marks) = window(query, text);
    let offsets: Vec<usize> = text.char_indices().map(|it| it.0).chain([text.len()]).collect();
    let first = marks.first().map_or(0, |mark| offsets.partition_point(|it| *it < mark.start));
    let last = (first.saturating_sub(LEAD_CHARS) + SNIPPET_CHARS_MAX).min(offsets.len() - 1);
    let (start, end) = (offsets[last.saturating_sub(SNIPPET_CHARS_MAX)], offsets[last]);

    // The snippet is cut between words, where the text has any.
    let (head, tail) = marks.first().map_or((start, start), |it| (it.start, it.end.min(end)));
    let start =
        text[start..head].find(' ').filter(|_| start > 0).map_or(start, |it| start + it + 1);
    let space = text[tail..end].rfind(' ').map(|it| tail + it);
    let end = space.filter(|it| end < text.len() && end - it < WORD_BYTES_MAX).unwrap_or(end);

    let mut parts = Vec::<SnippetPart>::new();
    let mut add = |piece: &str, is_match| match parts.last_mut() {
        _ if piece.is_empty() => {}
        Some(last) if last.is_match == is_match => last.text.push_str(piece),
        Some(_) | None => parts.push(SnippetPart { text: piece.to_owned(), is_match }),
    };
    add(if start > 0 { "…" } else { "" }, false);
    let mut at = start;
    for mark in marks {
        let (from, to) = (mark.start.clamp(at, end), mark.end.clamp(at, end));
        add(&text[at..from], false);
        add(&text[from..to], true);
        at = to;
    }
    add(&text[at..end], false);
    add(if end < text.len() { "…" } else { "" }, false);
    parts
}

/// A part of a text that has a match, or else its beginning, with its marks.
fn window<'a>(query: &IndexQuery, text: &'a str) -> (&'a str, Vec<Range<usize>>) {
    let edge = |at: usize| text.floor_char_boundary(at);
    let mut starts: Vec<_> = (0..text.len()).step_by(WINDOW_BYTES).collect();
    // Looking for substrings costs far less than analysis.
    starts.sort_by_cached_key(|at| {
        let part = text[edge(*at)..edge(at + WINDOW_BYTES + WORD_BYTES_MAX)].to_lowercase();
        let lacks = |all: &[EntryMatcher]| !all.iter().any(|it| seems_in(it, &part));
        let boosts = query.boosted.iter().filter(|it| !seems_in(&it.0, &part));
        query.required.iter().filter(|it| lacks(&it.0)).count() + boosts.count()
    });
    let found = starts.into_iter().take(WINDOWS_MAX).find_map(|at| {
        let start = edge(at.saturating_sub(OVERLAP_BYTES));
        let part = &text[start..edge(at + WINDOW_BYTES + OVERLAP_BYTES)];
        let mut marks = marks(query, part);
        marks.retain(|it| start + it.start >= at);
        (start + marks.first()?.start < at + WINDOW_BYTES).then_some((part, marks))
    });
    found.unwrap_or((&text[..edge(WINDOW_BYTES)], Vec::new()))
}

fn seems_in(matcher: &EntryMatcher, text: &str) -> bool {
    match matcher {
        EntryMatcher::Phrase(terms) => {
            terms.iter().all(|it| text.contains(it.text.trim_start_matches(LITERAL_MARK)))
        }
        EntryMatcher::Near(pair, _) => text.contains(&pair.join(" ")),
        EntryMatcher::Keywords(_)
        | EntryMatcher::Phrases(_)
        | EntryMatcher::Prefix(_)
        | EntryMatcher::Fuzzy(..)
        | EntryMatcher::FuzzyPrefix(_) => false,
    }
}

/// The bytes that match, in the order of their beginnings.
fn marks(query: &IndexQuery, text: &str) -> Vec<Range<usize>> {
    let Analysis { runs, tokens } = Analysis::of(text);
    let split = |it: TextToken| (it.text, it.span);
    let (texts, spans): (Vec<_>, Vec<_>) = tokens.into_iter().map(split).unzip();
    let (mut marks, mut of_keywords) = (Vec::new(), Vec::new());
    for matcher in query.required.iter().flat_map(|it| &it.0) {
        if let EntryMatcher::Phrase(terms) = matcher {
            let places = texts.windows(terms.len()).zip(spans.windows(terms.len()));
            let found = places.filter(|it| PhraseTerm::are(terms, it.0));
            marks.extend(found.map(|(_, it)| it[0].start..it[it.len() - 1].end));
        } else {
            of_keywords.push(matcher);
        }
    }
    for run in runs.iter().filter(|_| !of_keywords.is_empty()) {
        let Range { start, end } = run.span();
        let tag = text[..start]
            .strip_suffix('#')
            .and_then(|it| tags(&text[it.len()..]).into_iter().next());
        let tag = tag.map(String::from);
        if tag.is_none() && !may_have_keyword(run, &of_keywords) {
            continue;
        }
        let forms = tag.iter().flat_map(|it| [IndexKeyword::Tag(it), IndexKeyword::FoldedTag(it)]);
        let mut keywords = word_keywords(run).into_iter().chain(forms.map(|it| it.to_string()));
        if keywords.any(|keyword| of_keywords.iter().any(|it| it.matches_keyword(&keyword))) {
            marks.push(start..end);
        }
    }
    marks.sort_by_key(|it| it.start);
    marks
}

/// Rules out most words before their forms are derived: all forms of a word begin with the same keystroke.
fn may_have_keyword(run: &ScriptRun, matchers: &[&EntryMatcher]) -> bool {
    let first = keystrokes(&run.word()).chars().next();
    matchers.iter().any(|matcher| {
        let EntryMatcher::Keywords(any) = matcher else { return true };
        any.iter().any(|it| first == it.chars().next())
    })
}
