//! The pages of the manual: each is linked.

use crate::fault::Fault;
use crate::file::SourceFile;

/// The index of the manual.
const INDEX: &str = "docs/README.md";

/// Finds pages in `docs` that the index does not link, and an index that the README does not link.
pub fn unlinked_pages(files: &[SourceFile]) -> Vec<Fault> {
    let is_linked = |page: &SourceFile| {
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

/// The lines of a document with their numbers, without blocks of code and inline code.
pub(crate) fn prose(file: &SourceFile) -> Vec<(usize, String)> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unlinked_pages_are_found() {
        let page = |path| SourceFile::new(path, "# A\n");
        let readme = SourceFile::new("README.md", "[Manual](docs/README.md), [d](docs/d.md)");
        let index = SourceFile::new(INDEX, "[A](a.md), [b](b.md#c), d.md");
        let files = [readme, index, page("docs/a.md"), page("docs/b.md"), page("docs/d.md")];
        let found = |files: &[SourceFile]| -> Vec<String> {
            unlinked_pages(files).into_iter().map(|it| it.path).collect()
        };
        assert_eq!(found(&files), ["docs/d.md"]);
        assert_eq!(found(&files[1..]), [INDEX, "docs/d.md"]);
        assert_eq!(found(&files[2..]).len(), 3, "without an index nothing is linked");
    }
}
