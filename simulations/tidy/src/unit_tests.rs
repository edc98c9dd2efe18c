//! Unit tests that would never run. A library without any has `test = false`, which saves compiling it twice.

use crate::fault::Fault;
use crate::file::SourceFile;
use crate::layers::crates;

/// Finds tests in libraries, and in the root files of programs, whose manifest turns them off.
pub fn disabled_tests(files: &[SourceFile]) -> Vec<Fault> {
    let mut sources = Vec::new();
    for (folder, _, manifest) in crates(files) {
        for target in manifest.text.split("\n[").filter(|it| it.contains("\ntest = false")) {
            let root =
                target.lines().find_map(|it| it.strip_prefix("path = \"")?.strip_suffix('"'));
            let library = target.starts_with("lib]").then_some("src/");
            sources.extend(root.into_iter().chain(library).map(|it| format!("{folder}/{it}")));
        }
    }
    let inside = files.iter().filter(|file| sources.iter().any(|it| file.path.starts_with(it)));
    let tested =
        inside.filter(|it| it.text.contains("#[test]") || it.text.contains("#[tokio::test"));
    let message = "the manifest has `test = false`: move its tests as docs/testing.md says";
    tested.map(|it| Fault::new(&it.path, 1, "unit-tests", message)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disabled_tests_are_found() {
        for (target, path, expected) in [
            ("[lib]", "a/src/b.rs", 1),
            ("[lib]", "a/tests/b.rs", 0),
            ("[[bin]]", "a/src/b.rs", 0),
            ("[[bin]]\npath = \"src/main.rs\"", "a/src/main.rs", 1),
        ] {
            let manifest =
                format!("[package]\nname = \"a\"\n{target}\ndoc = false\ntest = false\n");
            let files =
                [SourceFile::new("a/Cargo.toml", &manifest), SourceFile::new(path, "#[test]")];
            assert_eq!(disabled_tests(&files).len(), expected, "{target} {path}");
        }
    }
}
