//! Mentions and hashtags of a text. They are found between its links, never within one.

use std::ops::Range;

use base::accounts::api::HandleName;

use crate::posts::markup::links::{links, run};
use crate::posts::markup::tag_name::{TagName, is_of_tag};

/// Most accounts that one post mentions. A text may name more; the first ones are told.
pub const MENTIONS_MAX: usize = 50;

/// Most hashtags that one post has. A text may have more; the first ones count.
pub const TAGS_MAX: usize = 30;

/// Handles that a text mentions: each once, in their order, at most [`MENTIONS_MAX`].
pub fn mentions(text: &str) -> Vec<HandleName> {
    first(marked(text, &['@'], handle), MENTIONS_MAX)
}

/// The hashtags of a text: each once, in their order, at most [`TAGS_MAX`].
pub fn tags(text: &str) -> Vec<TagName> {
    first(marked(text, &['#', '＃'], tag), TAGS_MAX)
}

/// Reads a name, given the texts before and behind its sign. Yields its length in bytes too.
pub type Read<T> = fn(&str, &str) -> Option<(usize, T)>;

/// The names behind some signs with their byte ranges, unless the sign is within a link, a word, a path or a query.
pub fn marked<T>(text: &str, signs: &[char], read: Read<T>) -> Vec<(Range<usize>, T)> {
    let mut found = Vec::new();
    let mut from = 0;
    for link in links(text).into_iter().chain(std::iter::once(text.len()..text.len())) {
        let part = &text[from..link.start];
        for (at, sign) in part.match_indices(signs) {
            let (before, behind) = (&part[..at], &part[at + sign.len()..]);
            let is_within = before.ends_with(|it| is_latin(it) || "@#/&=".contains(it));
            if !is_within && let Some((bytes, name)) = read(before, behind) {
                found.push((from + at..from + at + sign.len() + bytes, name));
            }
        }
        from = link.end;
    }
    found
}

/// A mail address is no handle, nor is an account of another server, such as `@ann@example.org`.
pub fn handle(before: &str, behind: &str) -> Option<(usize, HandleName)> {
    let name = run(behind, |it| it.is_ascii_alphanumeric() || it == '_');
    let rest = &behind[name.len()..];
    let is_domain = matches!(rest.as_bytes(), [b'.', next, ..] if next.is_ascii_alphabetic());
    let is_mail = is_domain && before.ends_with(char::is_alphabetic);
    if is_mail || rest.starts_with(|it| it == '@' || is_latin(it)) {
        return None;
    }
    Some((name.len(), name.parse().ok()?))
}

/// Reads the name of a hashtag.
pub fn tag(_before: &str, behind: &str) -> Option<(usize, TagName)> {
    let name = run(behind, is_of_tag);
    Some((name.len(), name.parse().ok()?))
}

/// Whether a character is part of a word in Latin script. Words in other scripts may touch a handle or a sign.
fn is_latin(it: char) -> bool {
    let is_accented = matches!(it, 'À'..='\u{24F}' | '\u{300}'..='\u{36F}') && !"×÷".contains(it);
    it.is_ascii_alphanumeric() || it == '_' || is_accented
}

fn first<T: PartialEq>(all: Vec<(Range<usize>, T)>, count: usize) -> Vec<T> {
    let mut found = Vec::new();
    for (_, it) in all {
        if found.len() < count && !found.contains(&it) {
            found.push(it);
        }
    }
    found
}
