//! The checkout, the programs that cargo has built from it, and folders for tests.

use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use crate::skips::skip;

/// The top folder of the checkout.
pub const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Returns the path of a program of another package, such as `roost`.
pub fn program(name: &str) -> PathBuf {
    built(name).unwrap_or_else(|| panic!("{name} is not built: run tests with `./dev test FILTER`"))
}

/// Returns the path of `media-worker`. Skips the test where that is not built, or `ffmpeg` is missing.
pub fn media_worker() -> Option<PathBuf> {
    let has_ffmpeg = Command::new("ffmpeg").arg("-version").output().is_ok();
    let worker = built("media-worker").filter(|_| has_ffmpeg);
    if worker.is_none() {
        skip("media-worker is not built, or there is no ffmpeg");
    }
    worker
}

/// An empty folder of this name, for one test.
pub fn folder(name: &str) -> PathBuf {
    // Cargo names its folder for tests only to them, not to their libraries.
    let folder = profile_folder().with_file_name("tmp").join(name);
    // Removes the leftovers of an earlier run.
    fs::remove_dir_all(&folder).ok();
    fs::create_dir_all(&folder).expect("the folder for tests can be written");
    folder
}

fn built(name: &str) -> Option<PathBuf> {
    Some(profile_folder().join(name)).filter(|it| it.is_file())
}

/// The folder with the programs, such as `target/debug`. Cargo puts a test into `build/PACKAGE/HASH/out` below it.
fn profile_folder() -> PathBuf {
    let test = env::current_exe().expect("a test is a file");
    test.ancestors().nth(5).expect("it is in a target folder").to_owned()
}
