//! Lookup of the programs that benchmarks compare with.

use std::io;
use std::path::{Path, PathBuf, absolute};

use config::find_program;

/// Finds a program by its path or its name. The result is valid in any working directory.
///
/// # Errors
///
/// If there is no such program.
pub fn locate(program: &Path) -> io::Result<PathBuf> {
    if program.is_file() {
        return absolute(program);
    }
    let found = program.to_str().filter(|it| !it.contains('/')).and_then(find_program);
    let advice = "no such program; give its path, or a name in the PATH";
    absolute(found.ok_or_else(|| io::Error::other(format!("{}: {advice}", program.display())))?)
}
