//! The version of `roost`. Cargo builds a package's programs for its integration tests, so this test also provides
//! `roost` to the tests of other packages.

use std::fs;
use std::process::Command;

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[test]
fn the_program_prints_the_version_of_its_package() {
    let output = Command::new(env!("CARGO_BIN_EXE_roost")).arg("--version").output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(String::from_utf8_lossy(&output.stdout), format!("roost {VERSION}\n"));
}

#[test]
fn an_unknown_command_names_the_nearest_ones() {
    for (word, nearest) in [("drain", "nodes drain"), ("sql", "warehouse"), ("statsu", "status")] {
        let output = Command::new(env!("CARGO_BIN_EXE_roost")).arg(word).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(&format!("'{nearest}'")), "{error}");
    }
}

#[test]
fn the_changelog_has_a_section_for_the_version() {
    let changelog = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../CHANGELOG.md"));
    let heading = format!("## {VERSION}");
    assert!(changelog.unwrap().lines().any(|it| it == heading), "no heading `{heading}`");
}
