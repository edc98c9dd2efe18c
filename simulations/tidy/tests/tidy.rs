//! The whole workspace is tidy.

use std::path::Path;

use tidy::{file, run, services};

/// Fewest services that the checks must see: they would pass if they saw none.
const SERVICES_MIN: usize = 24;

#[test]
fn workspace_is_tidy() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let files = file::read(&root).expect("the workspace can be read");
    let folders = services::folders(&files);
    assert!(folders.len() >= SERVICES_MIN, "only these services were found: {folders:?}");
    let lines: Vec<String> = run::run(&files).iter().map(ToString::to_string).collect();
    assert!(lines.is_empty(), "\n{}\n", lines.join("\n"));
}
