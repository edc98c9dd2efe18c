//! The name of this program, and the programs that come with it.

use std::env::{current_exe, split_paths, var_os};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

static NAME: OnceLock<&str> = OnceLock::new();

/// The name of the application that this process runs; `roost` until one is set.
pub fn name() -> &'static str {
    NAME.get().copied().unwrap_or("roost")
}

/// Sets the name, at the start of `main`. Only the first call has an effect.
pub fn set_name(name: &'static str) {
    NAME.get_or_init(|| name);
}

/// Finds a program by its name: beside this one, or in the `PATH`.
pub fn find_program(name: &str) -> Option<PathBuf> {
    let beside = current_exe().ok().and_then(|it| it.parent().map(Path::to_owned));
    let path = var_os("PATH").unwrap_or_default();
    let mut folders = beside.into_iter().chain(split_paths(&path));
    folders.find_map(|it| Some(it.join(name)).filter(|it| it.is_file()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_found_beside_this_one_and_in_the_path() {
        let this = current_exe().unwrap();
        assert_eq!(find_program(this.file_name().unwrap().to_str().unwrap()), Some(this));
        assert!(find_program("sh").is_some_and(|it| it.is_absolute()));
        assert_eq!(find_program("no-such-program"), None);
    }
}
