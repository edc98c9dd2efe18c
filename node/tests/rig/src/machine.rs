//! What tests get from the machine they run on.

use std::path::PathBuf;

/// An empty folder of this name, for one test.
pub fn folder(name: &str) -> PathBuf {
    // Cargo names its folder for tests only to them, not to their libraries: `tmp`, beside `debug/deps`.
    let program = std::env::current_exe().expect("a test is a file");
    let folder =
        program.ancestors().nth(3).expect("it is in a target folder").join("tmp").join(name);
    // What an earlier run left is of no use.
    std::fs::remove_dir_all(&folder).ok();
    std::fs::create_dir_all(&folder).expect("the folder for tests can be written");
    folder
}
