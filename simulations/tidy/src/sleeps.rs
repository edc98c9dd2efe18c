//! Fixed sleeps in the tests of whole nodes, whose clock is real.

use crate::fault::Fault;
use crate::file::SourceFile;

/// Finds sleeps for a duration that has no name.
pub fn fixed_sleeps(file: &SourceFile) -> Vec<Fault> {
    if !file.path.starts_with("node/tests/") {
        return Vec::new();
    }
    let message =
        "wait with `testkit::until`; a delay that is the test's input is a named constant";
    let calls = file.tokens.windows(3).filter(|it| it[0].is("sleep") && it[1].is("("));
    let fixed = calls.filter(|it| it[2].is("Duration") || it[2].is("std"));
    fixed.map(|it| Fault::new(&file.path, it[0].line, "sleeps", message)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fixed_sleeps_are_found() {
        for (path, text, expected) in [
            ("node/tests/a.rs", "sleep(Duration::from_secs(1))", 1),
            ("node/tests/a.rs", "thread::sleep(std::time::Duration::from_secs(1))", 1),
            ("node/tests/a.rs", "sleep(BODY_DELAY)", 0),
            ("node/platform/src/a.rs", "sleep(Duration::from_secs(1))", 0),
        ] {
            assert_eq!(
                fixed_sleeps(&SourceFile::new(path, text)).len(),
                expected,
                "{path}: {text}"
            );
        }
    }
}
