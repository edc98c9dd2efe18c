//! Lookup of the programs that benchmarks start or compare with.

use std::path::{Path, PathBuf, absolute};
use std::{env, io};

use config::find_program;

/// Finds `roost` beside this program. One in the `PATH` may be another build, so it does not count.
pub(super) fn roost() -> io::Result<PathBuf> {
    let program = env::current_exe()?.with_file_name("roost");
    if program.is_file() {
        return Ok(program);
    }
    let advice = "no such program; build it with `cargo build --release -p node -p bench`";
    Err(io::Error::other(format!("{}: {advice}", program.display())))
}

/// Finds a program by its path or its name. The result is valid in any working directory.
pub fn locate(program: &Path) -> io::Result<PathBuf> {
    if program.is_file() {
        return absolute(program);
    }
    let found = program.to_str().filter(|it| !it.contains('/')).and_then(find_program);
    let advice = "no such program; give its path, or a name in the PATH";
    absolute(found.ok_or_else(|| io::Error::other(format!("{}: {advice}", program.display())))?)
}
