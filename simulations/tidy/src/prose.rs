//! Prose of documents: every page is linked, states the present, and names its subjects.

use crate::fault::Fault;
use crate::file::File;

/// Subjects that say nothing: a reader searches for "client", "follower" or "node".
const VAGUE: [&str; 4] = ["anybody", "nobody", "somebody", "whoever"];

/// Phrases of a diary of measurements. History belongs into commits.
const DIARY: [&str; 5] =
    ["another day", "an hour later", "earlier that day", "the build before", "on a day"];

/// The index of the manual.
const INDEX: &str = "docs/README.md";

/// Finds pages in `docs` that the index does not link, and an index that the README does not link.
pub fn unlinked_pages(files: &[File]) -> Vec<Fault> {
    let is_linked = |page: &File| {
        let (from, target) = match page.path.as_str() {
            INDEX => ("README.md", INDEX),
            path => (INDEX, path.trim_start_matches("docs/")),
        };
        files.iter().find(|it| it.path == from).is_some_and(|it| {
            [")", "#"].iter().any(|end| it.text.contains(&format!("]({target}{end}")))
        })
    };
    let pages = files.iter().filter(|it| it.path.starts_with("docs/") && it.has_extension("md"));
    let message =
        "this page is not linked: docs/README.md lists all pages, and the README links it";
    let unlinked = pages.filter(|it| !is_linked(it));
    unlinked.map(|it| Fault::new(&it.path, 1, "unlinked", message)).collect()
}

/// Finds dates, and phrases that compare with the past.
pub fn diary(file: &File) -> Vec<Fault> {
    let mut faults = Vec::new();
    for (line, text) in prose(file) {
        let text = text.to_lowercase();
        let phrases = DIARY.iter().filter(|it| text.contains(**it)).map(|it| (*it).to_owned());
        let dates = text.split_whitespace().filter_map(date).map(str::to_owned);
        faults.extend(phrases.chain(dates).map(|it| {
            let message = format!("`{it}`: write how it is today; history belongs into commits");
            Fault::new(&file.path, line, "diary", message)
        }));
    }
    faults
}

/// Finds sentences with a vague subject.
pub fn vague_subjects(file: &File) -> Vec<Fault> {
    let mut faults = Vec::new();
    for (line, text) in prose(file) {
        let text = text.to_lowercase();
        let words = text.split(|it: char| !it.is_alphabetic());
        faults.extend(words.filter(|it| VAGUE.contains(it)).map(|it| {
            let message = format!("`{it}`: name the client, node or user that is meant");
            Fault::new(&file.path, line, "vague", message)
        }));
    }
    faults
}

/// The lines of a document with their numbers, without blocks of code and what stands in backticks.
pub(crate) fn prose(file: &File) -> Vec<(usize, String)> {
    if !file.has_extension("md") {
        return Vec::new();
    }
    let (mut lines, mut is_code) = (Vec::new(), false);
    for (text, number) in file.text.lines().zip(1..) {
        if text.trim_start().starts_with("```") {
            is_code = !is_code;
        } else if !is_code {
            lines.push((number, text.split('`').step_by(2).collect::<Vec<_>>().join("`")));
        }
    }
    lines
}

/// The date that a word begins with, such as 2026-01-31.
fn date(word: &str) -> Option<&str> {
    let word = word.trim_start_matches(|it: char| !it.is_alphanumeric());
    let date = word.get(..10)?;
    let is_digit_or_dash = |(at, byte): (usize, u8)| match at {
        4 | 7 => byte == b'-',
        _ => byte.is_ascii_digit(),
    };
    date.bytes().enumerate().all(is_digit_or_dash).then_some(date)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unlinked_pages_are_found() {
        let page = |path| File::new(path, "# A\n");
        let readme = File::new("README.md", "[Manual](docs/README.md), [d](docs/d.md)");
        let index = File::new(INDEX, "[A](a.md), [b](b.md#c), d.md");
        let files = [readme, index, page("docs/a.md"), page("docs/b.md"), page("docs/d.md")];
        let found = |files: &[File]| -> Vec<String> {
            unlinked_pages(files).into_iter().map(|it| it.path).collect()
        };
        assert_eq!(found(&files), ["docs/d.md"]);
        assert_eq!(found(&files[1..]), [INDEX, "docs/d.md"]);
        assert_eq!(found(&files[2..]).len(), 3, "without an index nothing is linked");
    }

    #[test]
    fn diaries_are_found() {
        for text in ["Another day 12 ms.", "measured on 2026-01-31.", "(2026-01-31)"] {
            assert_eq!(diary(&File::new("docs/a.md", text)).len(), 1, "{text}");
        }
        for text in
            ["since 2026", "`2026-01-31`", "```\n2026-01-31\n```", "1234-56-7", "날짜는 2026"]
        {
            assert_eq!(diary(&File::new("docs/a.md", text)), [], "{text}");
        }
        assert_eq!(diary(&File::new("a.rs", "// another day")), []);
    }

    #[test]
    fn vague_subjects_are_found() {
        for text in ["Whoever asks is told.", "a\n\n- nobody, though", "```\na\n```\nsomebody"] {
            assert_eq!(vague_subjects(&File::new("README.md", text)).len(), 1, "{text}");
        }
        for text in ["The client asks.", "`served by nobody`", "```\nwhoever\n```", "nobodys"] {
            assert_eq!(vague_subjects(&File::new("README.md", text)), [], "{text}");
        }
        assert_eq!(vague_subjects(&File::new("a.rs", "// whoever")), []);
    }
}
