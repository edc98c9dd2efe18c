//! Every document has a place.

use crate::fault::Fault;
use crate::file::SourceFile;

/// Longest `ARCHITECTURE.md`, in lines: what a newcomer reads in one sitting.
pub const ARCHITECTURE_LINES_MAX: usize = 200;

/// Documents outside of `docs`.
const ALLOWED: [&str; 3] = ["ARCHITECTURE.md", "CHANGELOG.md", "README.md"];

/// Finds documents without a place, and an architecture too long to read.
pub fn documents(file: &SourceFile) -> Vec<Fault> {
    let is_allowed = ALLOWED.contains(&file.path.as_str()) || file.path.starts_with("docs/");
    if file.has_extension("md") && !is_allowed {
        let message = "a document without a place; write it in docs/ or in the code";
        return vec![Fault::new(&file.path, 1, "documents", message)];
    }
    let count = file.text.lines().count();
    if file.path == "ARCHITECTURE.md" && count > ARCHITECTURE_LINES_MAX {
        let message = format!("{count} lines, at most {ARCHITECTURE_LINES_MAX}");
        return vec![Fault::new(&file.path, 1, "documents", message)];
    }
    Vec::new()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(path: &str, lines: usize, expected: usize) {
        let faults = documents(&SourceFile::new(path, &"a\n".repeat(lines)));
        assert_eq!(faults.len(), expected, "{path} with {lines} lines");
    }

    #[test]
    fn documents_are_checked() {
        check("NOTES.md", 1, 1);
        check("actors/README.MD", 1, 1);
        check("ARCHITECTURE.md", 201, 1);
        check("ARCHITECTURE.md", 200, 0);
        check("README.md", 1_000, 0);
        check("docs/storage.md", 1_000, 0);
        check("simulations/README.md", 1, 1);
        check("src/md.rs", 1, 0);
    }
}
