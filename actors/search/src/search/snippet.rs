//! Snippets: the part of a text around its first match, with the matches marked.

use std::ops::Range;

use entity::data;
use social::posts::api::tags;

use crate::search::index::{IndexQuery, Keyword, Matcher, PhraseTerm, word_keywords};
use crate::search::text::{Token, runs, tokens};

/// Longest snippet, in characters: two or three lines.
const SNIPPET_CHARS_MAX: usize = 200;

/// Characters before the first match, in a text that is cut.
const LEAD_CHARS: usize = 40;

/// A longer word at the end of a snippet is cut, in bytes.
const WORD_BYTES_MAX: usize = 40;

/// A piece of a snippet. It is plain text.
#[data]
pub struct SnippetPart {
    /// The text.
    pub text: String,
    /// Whether the query has found it.
    pub is_match: bool,
}

/// The snippet of a text. An ellipsis stands where it is cut.
pub(super) fn snippet(query: &IndexQuery, text: &str) -> Vec<SnippetPart> {
    let marks = marks(query, text);
    let offsets: Vec<usize> = text.char_indices().map(|it| it.0).chain([text.len()]).collect();
    let first = marks.first().map_or(0, |mark| offsets.partition_point(|it| *it < mark.start));
    let last = (first.saturating_sub(LEAD_CHARS) + SNIPPET_CHARS_MAX).min(offsets.len() - 1);
    let (start, end) = (offsets[last.saturating_sub(SNIPPET_CHARS_MAX)], offsets[last]);

    // It is cut between words, where there are some.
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

/// The bytes that match, in the order of their beginnings.
fn marks(query: &IndexQuery, text: &str) -> Vec<Range<usize>> {
    let runs = runs(text);
    let split = |it: Token| (it.text, it.span);
    let (texts, spans): (Vec<_>, Vec<_>) = tokens(&runs).into_iter().map(split).unzip();
    let mut marks = Vec::new();
    for matcher in query.required.iter().flat_map(|it| &it.0) {
        if let Matcher::Phrase(terms) = matcher {
            let places = texts.windows(terms.len()).zip(spans.windows(terms.len()));
            let found = places.filter(|it| PhraseTerm::are(terms, it.0));
            marks.extend(found.map(|(_, it)| it[0].start..it[it.len() - 1].end));
            continue;
        }
        for run in &runs {
            let Range { start, end } = run.span();
            let tag = text[..start]
                .strip_suffix('#')
                .and_then(|it| tags(&text[it.len()..]).into_iter().next());
            let tag = tag.map(|it| Keyword::Tag(&it.to_string()).to_string());
            if word_keywords(run).into_iter().chain(tag).any(|it| matcher.matches_keyword(&it)) {
                marks.push(start..end);
            }
        }
    }
    marks.sort_by_key(|it| it.start);
    marks
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::{Matching, ParsedQuery};

    #[test]
    fn matches_are_marked() {
        let long = format!("{}needle {}", "a ".repeat(300), "b ".repeat(300));
        let cut = format!("…{}[needle] {}b…", "a ".repeat(19), "b ".repeat(75));
        let cases = [
            ("dogs", "<b>Dog</b> & dogs", "<b>[Dog]</b> & [dogs]"),
            ("여자친구", "친구와 여자친구가", "친구와 [여자친구]가"),
            ("학교에서", "학교를 학교에서", "[학교]를 [학교에서]"),
            ("ㅎㄱ", "우리 학교", "우리 [학교]"),
            ("\"a b\"", "b a, b a", "b [a, b] a"),
            ("cafe", "Cafe\u{301}!", "[Cafe\u{301}]!"),
            ("#tea", "tea #Tea", "tea #[Tea]"),
            ("needle", &long, &cut),
            ("other", "text", "text"),
        ];
        for (query, text, expected) in cases {
            let parts = snippet(&ParsedQuery::of(query).to_index(Matching::All), text);
            let show =
                |it: SnippetPart| if it.is_match { format!("[{}]", it.text) } else { it.text };
            assert_eq!(parts.into_iter().map(show).collect::<String>(), expected);
        }
    }
}
