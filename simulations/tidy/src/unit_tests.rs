//! Unit tests that would never run. A library without any has `test = false`, which saves compiling it twice.

use crate::fault::Fault;
use crate::file::File;
use crate::layers::crates;

/// Finds tests in libraries whose manifest turns them off.
pub fn disabled_tests(files: &[File]) -> Vec<Fault> {
    let is_off = |section: &str| section.starts_with("lib]") && section.contains("\ntest = false");
    let disabled = crates(files).filter(|it| it.2.text.split("\n[").any(is_off));
    let sources: Vec<_> = disabled.map(|it| format!("{}/src/", it.0)).collect();
    let inside = files.iter().filter(|file| sources.iter().any(|it| file.path.starts_with(it)));
    let tested =
        inside.filter(|it| it.text.contains("#[test]") || it.text.contains("#[tokio::test"));
    let message = "its tests do not run: remove `test = false` from the manifest";
    tested.map(|it| Fault::new(&it.path, 1, "unit-tests", message)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disabled_tests_are_found() {
        for (target, path, expected) in
            [("[lib]", "a/src/b.rs", 1), ("[lib]", "a/tests/b.rs", 0), ("[[bin]]", "a/src/b.rs", 0)]
        {
            let manifest =
                format!("[package]\nname = \"a\"\n{target}\ndoc = false\ntest = false\n");
            let files = [File::new("a/Cargo.toml", &manifest), File::new(path, "#[test]")];
            assert_eq!(disabled_tests(&files).len(), expected, "{target} {path}");
        }
    }
}
