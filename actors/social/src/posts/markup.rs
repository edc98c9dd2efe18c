//! Markup of texts: handles that a text mentions (`@ann`), and its hashtags.

use base::accounts::api::HandleName;

use crate::posts::api::{MENTIONS_MAX, TAGS_MAX};
use crate::posts::tag_name::{TagName, is_of_tag};

/// Handles that a text mentions: each once, in their order, at most [`MENTIONS_MAX`]. An address of another server, such
/// as `@ann@example.org`, is none.
pub(super) fn mentions(text: &str) -> Vec<HandleName> {
    let handles = marked(text, &['@']).filter_map(|rest| {
        let is_of_handle = |it: char| it.is_ascii_alphanumeric() || it == '_';
        let (name, rest) = rest.split_at(rest.find(|it| !is_of_handle(it)).unwrap_or(rest.len()));
        let is_longer = |it: char| it == '@' || (it.is_alphabetic() && it < LATIN_END);
        if rest.starts_with(is_longer) { None } else { name.parse().ok() }
    });
    first(handles, MENTIONS_MAX)
}

/// The hashtags of a text: each once, in their order, at most [`TAGS_MAX`].
pub(crate) fn tags(text: &str) -> Vec<TagName> {
    let tags = marked(text, &['#', '\u{FF03}']).filter_map(|rest| {
        rest[..rest.find(|it| !is_of_tag(it)).unwrap_or(rest.len())].parse().ok()
    });
    first(tags, TAGS_MAX)
}

/// Behind the Latin letters: a word in another script may follow a handle without a space.
const LATIN_END: char = '\u{250}';

/// What follows each mark, unless the mark is within a word, an address or a path.
fn marked<'a>(text: &'a str, marks: &'a [char]) -> impl Iterator<Item = &'a str> {
    let mut before = ' ';
    text.char_indices().filter_map(move |(at, it)| {
        let is_within = before.is_ascii_alphanumeric() || "_@#/&".contains(before);
        before = it;
        (marks.contains(&it) && !is_within).then(|| &text[at + it.len_utf8()..])
    })
}

fn first<T: PartialEq>(all: impl Iterator<Item = T>, count: usize) -> Vec<T> {
    let mut found = Vec::new();
    for it in all {
        if found.len() == count {
            break;
        }
        if !found.contains(&it) {
            found.push(it);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mentions_are_found() {
        let cases: [(&str, &[&str]); 14] = [
            ("@ann", &["ann"]),
            ("hi @Ann, @bob_7!", &["ann", "bob_7"]),
            ("@ann @ANN @ann", &["ann"]),
            (".@ann (@bob)", &["ann", "bob"]),
            ("@ann님 안녕하세요", &["ann"]),
            ("안녕@ann", &["ann"]),
            ("\u{200F}@ann שלום", &["ann"]),
            ("👩‍💻@ann👩‍💻", &["ann"]),
            ("ann@example.org", &[]),
            ("@ann@example.org", &[]),
            ("https://example.org/@ann", &[]),
            ("@an @ @@ann", &[]),
            ("@anné", &[]),
            ("", &[]),
        ];
        for (text, expected) in cases {
            let found: Vec<String> = mentions(text).into_iter().map(String::from).collect();
            assert_eq!(found, expected, "{text}");
        }
        let many: Vec<_> = (0..MENTIONS_MAX + 50).map(|it| format!("@user{it}")).collect();
        assert_eq!(mentions(&many.join(" ")).len(), MENTIONS_MAX);
    }

    #[test]
    fn tags_are_found() {
        let cases: [(&str, &[&str]); 15] = [
            ("#Roost", &["roost"]),
            ("#a #A #b", &["a", "b"]),
            ("#한글 #日本語 #हिन्दी", &["한글", "日本語", "हिन्दी"]),
            ("#שלום, #مرحبا", &["שלום", "مرحبا"]),
            ("＃タグ", &["タグ"]),
            ("안녕#태그", &["태그"]),
            // Composed or not, full width or not, it is one tag.
            ("#Cafe\u{301} #CAFÉ #ｃａｆé", &["café"]),
            ("#2024 #2024goals", &["2024goals"]),
            ("#snake_case-kebab", &["snake_case"]),
            ("#\u{FE0F}\u{20E3} #👩‍💻", &[]),
            ("a#b ##c /#d &#39;", &[]),
            ("https://example.org/a#b", &[]),
            ("# a", &[]),
            ("#\u{200D}\u{200D}", &[]),
            ("", &[]),
        ];
        for (text, expected) in cases {
            let found: Vec<String> = tags(text).into_iter().map(String::from).collect();
            assert_eq!(found, expected, "{text}");
        }
        let many: Vec<_> = (0..TAGS_MAX + 5).map(|it| format!("#tag{it}")).collect();
        assert_eq!(tags(&many.join(" ")).len(), TAGS_MAX);
    }
}
