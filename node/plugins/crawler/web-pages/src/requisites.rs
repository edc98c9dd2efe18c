//! The URLs in style sheets and in `srcset`, as they are written.

use std::iter::from_fn;

/// Finds the arguments of `url()`, and the strings of `@import` and `image-set()`.
pub(crate) fn in_css(css: &str) -> Vec<String> {
    let (mut urls, mut rest, mut is_in_set) = (Vec::new(), css, false);
    while let Some(at) = rest.find(['/', '\\', '"', '\'', '(', ';', '}']) {
        let (before, mark) = (rest[..at].trim_end().to_ascii_lowercase(), &rest[at..=at]);
        rest = &rest[at + 1..];
        let (end, is_url) = match mark {
            "/" if rest.starts_with('*') => ("*/", false),
            "\"" | "'" => (mark, is_in_set || before.ends_with("@import")),
            "(" if before.ends_with("url") || before.ends_with("type") => {
                rest = rest.trim_start();
                let quote = rest.get(..1).filter(|it| matches!(*it, "\"" | "'"));
                rest = &rest[quote.map_or(0, str::len)..];
                (quote.unwrap_or(")"), before.ends_with("url"))
            }
            "\\" => {
                rest = rest.get(1..).unwrap_or(rest);
                continue;
            }
            _ => {
                is_in_set = mark == "(" && before.ends_with("image-set");
                continue;
            }
        };
        let is_unescaped =
            |at: &usize| rest[..*at].bytes().rev().take_while(|it| *it == b'\\').count() % 2 == 0;
        let Some(at) = rest.match_indices(end).map(|it| it.0).find(is_unescaped) else { break };
        urls.extend(is_url.then(|| rest[..at].replace('\\', "")));
        rest = &rest[at + end.len()..];
    }
    urls
}

/// Finds the URL of each candidate. A URL may contain commas.
pub(crate) fn in_srcset(mut list: &str) -> impl Iterator<Item = String> {
    from_fn(move || {
        list = list.trim_start_matches(|it: char| it == ',' || it.is_whitespace());
        let (url, rest) = list.split_once(char::is_whitespace).unwrap_or((list, ""));
        list = if url.ends_with(',') { rest } else { rest.split_once(',').map_or("", |it| it.1) };
        (!url.is_empty()).then(|| url.trim_end_matches(',').to_owned())
    })
}
