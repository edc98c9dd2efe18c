//! Refusals of `roost-bench`. Cargo builds a package's programs for its integration tests, so these tests also
//! provide `roost-bench` to the tests of other packages.

mod import;

use std::fs;
use std::process::Command;

use testkit::folder;

#[test]
fn a_missing_secret_or_program_is_named() {
    let folder = folder("bench-alone");
    let program = folder.join("roost-bench");
    fs::hard_link(env!("CARGO_BIN_EXE_roost-bench"), &program)
        .expect("both are in the target folder");
    let cases: [(&[&str], &str); 2] = [
        (&["durable"], "the secret data/secret: No such file"),
        (&["durable", "--spawn", "1"], "bench-alone/roost: no such program"),
    ];
    for (arguments, expected) in cases {
        let output = Command::new(&program).args(arguments).current_dir(&folder).output();
        let output = output.expect("it starts");
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(error.starts_with("roost-bench: ") && error.contains(expected), "{error}");
        assert_eq!(output.status.code(), Some(1), "{arguments:?}");
    }
}
