//! Quotations of files in documents: a block that names a path behind its language shows a part of that file.
//!
//! A block of the language `script` is a golden transcript without its results.

use crate::fault::Fault;
use crate::file::SourceFile;

/// The delimiter of a code block.
const FENCE: &str = "```";

/// Finds blocks of documents that are not in the file that they name.
pub fn quotations(files: &[SourceFile]) -> Vec<Fault> {
    let pages = files.iter().filter(|it| it.path.starts_with("docs/") && it.has_extension("md"));
    pages.flat_map(|page| misquoted(page, files)).collect()
}

fn misquoted(page: &SourceFile, files: &[SourceFile]) -> Vec<Fault> {
    let mut faults = Vec::new();
    let mut lines = page.text.lines().zip(1..);
    while let Some((line, number)) = lines.next() {
        let Some(head) = line.strip_prefix(FENCE) else { continue };
        let block = lines.by_ref().map(|(it, _)| it).take_while(|it| *it != FENCE);
        let block: String = block.flat_map(|it| [it, "\n"]).collect();
        let Some((language, path)) = head.split_once(' ') else { continue };
        let source = files.iter().find(|it| it.path == path);
        if !source.is_some_and(|it| shown(it, language).contains(&block)) {
            let message = format!("{path} has no such part; copy it from there");
            faults.push(Fault::new(&page.path, number, "quotation", message));
        }
    }
    faults
}

/// The text of a file as blocks of a language quote it.
fn shown(file: &SourceFile, language: &str) -> String {
    let is_result = |line: &&str| language == "script" && line.starts_with("  ");
    let lines = file.text.lines().filter(|it| !is_result(it));
    lines.flat_map(|it| [it, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(block: &str, expected: &[usize]) {
        let page = SourceFile::new("docs/a.md", &format!("Text.\n\n```{block}\n```\n\nMore.\n"));
        let source = SourceFile::new("a/b.rs", "fn one() {}\n\nfn two() {}\n");
        let script = SourceFile::new("a/c.txt", "call\n  = ok\nask\n  = refused\n");
        let lines: Vec<usize> =
            quotations(&[page, source, script]).iter().map(|it| it.line).collect();
        assert_eq!(lines, expected, "{block}");
    }

    #[test]
    fn parts_that_are_not_in_the_file_are_found() {
        check("rust a/b.rs\nfn two() {}", &[]);
        check("rust a/b.rs\nfn two()", &[3]);
        check("rust a/b.rs\nfn three() {}", &[3]);
        check("rust a/d.rs\nfn one() {}", &[3]);
        check("rust\nfn three() {}", &[]);
        check("script a/c.txt\ncall\nask", &[]);
        check("text a/c.txt\ncall\nask", &[3]);
        check("text a/c.txt\ncall\n  = ok", &[]);
    }
}
