//! Skipped tests. Rust's test harness counts a test that returns early as passed, so skips are recorded here.

use std::fs::{self, OpenOptions};
use std::io::{Write, stderr};
use std::{env, thread};

/// The skips that CI allows.
const ALLOWED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../.ci/skips");

/// Returns an environment variable, unless it is missing or empty.
#[expect(clippy::disallowed_methods, reason = "it tells tests what there is to test with")]
pub fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|it| !it.is_empty())
}

/// Returns the path of a tool of `.ci/tools`, by its variable. Without the tool, the test is [skipped](skip).
pub fn tool(name: &str) -> Option<String> {
    let path = variable(name);
    if path.is_none() {
        skip(&format!("{name} is not set"));
    }
    path
}

/// Records that the running test is skipped, wholly or in part. Call it on the test's own thread, and then return.
///
/// It prints the reason, and appends it to the file that `ROOST_TEST_SKIPS` names, for the summary of `./dev`.
///
/// # Panics
///
/// In CI, unless `.ci/skips` lists the test with this reason.
pub fn skip(reason: &str) {
    let test = thread::current().name().unwrap_or("unnamed").to_owned();
    let line = format!("{test}: {}\n", reason.trim().replace('\n', " "));
    if variable("CI").is_some() {
        let allowed = fs::read_to_string(ALLOWED).expect("the list is in the repository");
        assert!(is_listed(&allowed, &test, reason), "a skip that .ci/skips does not list: {line}");
    }
    // Not `eprint!`: the harness hides that when a test passes.
    write!(stderr(), "SKIP {line}").ok();
    if let Some(path) = variable("ROOST_TEST_SKIPS") {
        let file = OpenOptions::new().create(true).append(true).open(path);
        file.and_then(|mut it| it.write_all(line.as_bytes())).expect("`./dev` names its own file");
    }
}

/// Whether a line of the list has the beginning of the test's name and the beginning of its reason.
fn is_listed(list: &str, test: &str, reason: &str) -> bool {
    let lines = list.lines().filter(|it| !it.starts_with('#'));
    let mut entries = lines.filter_map(|it| it.split_once(": "));
    entries.any(|(name, why)| test.starts_with(name) && reason.starts_with(why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skip_is_listed_with_its_test_and_its_reason() {
        let list = "# a: b\n\nsqs::celery: runs at night\nfaults::: rotates\n";
        let cases = [
            ("sqs::celery", "runs at night", true),
            ("sqs::celery", "ROOST_TEST_SQS_PYTHON is not set", false),
            ("sqs::boto3", "runs at night", false),
            ("faults::clock", "rotates by commit", true),
            ("# a", "b", false),
        ];
        for (test, reason, expected) in cases {
            assert_eq!(is_listed(list, test, reason), expected, "{test}: {reason}");
        }
    }
}
