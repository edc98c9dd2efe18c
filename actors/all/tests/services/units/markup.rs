//! Links, mentions and hashtags.
#![expect(clippy::unwrap_used, reason = "a test")]

use entity::Key;
use social::posts::markup::{
    MENTIONS_MAX, TAG_CHARS_MAX, TAGS_MAX, TagName, handle, links, marked, mentions, tag, tags,
};

/// A line of `cases.txt` with its `\u{…}` replaced.
fn unescaped(line: &str) -> String {
    let mut parts = line.split("\\u{");
    let start = parts.next().unwrap().to_owned();
    parts.fold(start, |text, part| {
        let (code, rest) = part.split_once('}').unwrap();
        let character = char::from_u32(u32::from_str_radix(code, 16).unwrap()).unwrap();
        format!("{text}{character}{rest}")
    })
}

/// A text with its marks, as `cases.txt` writes them.
fn annotated(text: &str) -> String {
    let mut marks: Vec<_> = links(text).into_iter().map(|it| (it, String::new())).collect();
    marks.extend(marked(text, &['@'], handle).into_iter().map(|(at, it)| (at, it.into())));
    marks.extend(marked(text, &['#', '＃'], tag).into_iter().map(|(at, it)| (at, it.into())));
    marks.sort_by_key(|it| std::cmp::Reverse(it.0.start));
    let mut annotated = text.to_owned();
    for (at, name) in marks {
        let written = &text[at.clone()];
        let name = if written.ends_with(&name) { String::new() } else { format!("→{name}") };
        annotated.replace_range(at, &format!("⟦{written}{name}⟧"));
    }
    annotated
}

#[test]
fn links_mentions_and_tags_are_found() {
    let lines = include_str!("../../../../social/src/posts/markup/cases.txt").lines();
    for line in lines.filter(|it| !it.starts_with("//")).map(unescaped) {
        let parts = line.split(['⟦', '⟧']);
        let text: String = parts.filter_map(|it| it.split('→').next()).collect();
        assert_eq!(annotated(&text), line);
    }
}

#[test]
fn names_count_once_and_are_limited() {
    assert_eq!(mentions("@ann @bob @ANN"), ["ann", "bob"].map(|it| it.parse().unwrap()));
    assert_eq!(tags("#a #A ＃b"), ["a", "b"].map(|it| it.parse().unwrap()));
    let many: Vec<_> = (0..MENTIONS_MAX + 50).map(|it| format!("@user{it} #tag{it}")).collect();
    assert_eq!(mentions(&many.join(" ")).len(), MENTIONS_MAX);
    assert_eq!(tags(&many.join(" ")).len(), TAGS_MAX);
}

#[test]
fn tags_are_checked_and_folded() {
    let longest = "語".repeat(TAG_CHARS_MAX);
    let too_long = "語".repeat(TAG_CHARS_MAX + 1);
    let cases = [
        ("Roost", Some("roost")),
        ("ＲＯＯＳＴ", Some("roost")),
        (&longest, Some(&longest[..])),
        (&too_long, None),
        ("#roost", None),
        ("two words", None),
        ("7", None),
        ("", None),
    ];
    for (text, expected) in cases {
        let name = text.parse::<TagName>().map(String::from).ok();
        assert_eq!(name.as_deref(), expected, "{text}");
    }
}

#[test]
fn every_tag_is_a_short_key() {
    let longest: TagName = "\u{20000}".repeat(TAG_CHARS_MAX).parse().unwrap();
    assert!(longest.to_bytes().len() <= entity::limits::ENTITY_KEY_BYTES_MAX);
    assert_eq!(TagName::from_bytes(&longest.to_bytes()), Some(longest));
}
