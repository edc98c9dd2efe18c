//! The files that `roost new` writes, and its bad input.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use testkit::{ROOT, folder, program};

fn new(folder: &Path, arguments: &[&str]) -> Output {
    let mut roost = Command::new(program("roost"));
    roost.arg("new").args(arguments).current_dir(folder).output().expect("it starts")
}

#[test]
fn a_new_project_resolves_to_the_versions_of_the_checkout() {
    let folder = folder("new-project");
    let output = new(&folder, &["tea-house", "--path", ROOT]);
    assert!(output.status.success(), "{output:?}");
    let project = folder.join("tea-house");
    let read = |path: &str| fs::read_to_string(project.join(path)).unwrap();
    assert!(read("src/main.rs").contains("App::new(\"tea-house\")"));
    assert!(read("src/stock.rs").lines().count() < 60);

    let ours = read("Cargo.lock");
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["update", "--workspace", "--offline"]).current_dir(&project);
    let output = cargo.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let lock = read("Cargo.lock");
    for package in lock.split("[[package]]") {
        let checksum = package.lines().find(|it| it.starts_with("checksum"));
        assert!(checksum.is_none_or(|it| ours.contains(it)), "an untested version: {package}");
    }
    for name in ["age", "chat", "ffmpeg-next", "foundationdb", "s3s", "search", "social", "tantivy"]
    {
        assert!(!lock.contains(&format!("name = \"{name}\"")), "a new project builds {name}");
    }
}

#[test]
fn bad_input_creates_and_changes_nothing() {
    let folder = folder("new-refused");
    fs::create_dir(folder.join("taken")).unwrap();
    let cases: [(&[&str], &str); 10] = [
        (&["taken"], "project_exists"),
        (&["."], "project_exists"),
        (&["My Shop"], "project_name"),
        (&["roost"], "project_name"),
        (&["missing/shop"], "project_unwritable"),
        (&["shop", "--path", "taken"], "project_source"),
        (&["shop", "--git", "taken"], "project_source"),
        (&["shop", "--git", "git@localhost:roost"], "project_source"),
        (&["shop", "--git", "file:///a\nb"], "project_source"),
        (&["shop", "--git", "file:///a", "--path", ROOT], "cannot be used with"),
    ];
    for (arguments, expected) in cases {
        let output = new(&folder, arguments);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(expected), "{arguments:?}: {error}");
        let entries = [".", "taken"].map(|it| fs::read_dir(folder.join(it)).unwrap().count());
        assert_eq!(entries, [1, 0], "{arguments:?}");
    }
}
