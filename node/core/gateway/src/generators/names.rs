//! Names of operations in the document: a verb and a noun.
//!
//! A released route keeps its own name, since sockets, metrics and the audit log have it. `names.txt` gives those
//! that are unclear a second one. A new route needs no line there.

/// Words that a summary spells in another way than in small letters.
const SPELLINGS: [&str; 9] =
    ["API", "HTTP", "ID", "IDs", "Jaeger", "PostHog", "QR", "Segment", "SQL"];

/// Each second name, with the method and the path that its route declares.
pub(super) fn renames() -> impl Iterator<Item = (&'static str, &'static str, &'static str)> {
    include_str!("names.txt").lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        Some((words.next()?, words.next()?, words.next()?))
    })
}

/// The method and the path of the route that has this second name.
pub(crate) fn renamed_route(name: &str) -> Option<(&'static str, &'static str)> {
    renames().find(|it| it.0 == name).map(|it| (it.1, it.2))
}

/// Spells `ListApiKeys` as "List API keys".
pub(super) fn summary(name: &str) -> String {
    let mut text = String::new();
    for letter in name.chars().take_while(|it| *it != '_') {
        if letter.is_ascii_uppercase() && !text.is_empty() {
            text.extend([' ', letter.to_ascii_lowercase()]);
        } else {
            text.push(letter);
        }
    }
    let spelled = |word| SPELLINGS.into_iter().find(|it| it.eq_ignore_ascii_case(word));
    text.split(' ').map(|it| spelled(it).unwrap_or(it)).collect::<Vec<_>>().join(" ")
}

/// Spells `web_push` as `WebPush`.
pub(super) fn pascal_case(name: &str) -> String {
    let words = name.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty());
    words.map(|it| it[..1].to_uppercase() + &it[1..]).collect()
}
