//! Crates and functions are short.

use crate::fault::Fault;
use crate::file::SourceFile;
use crate::functions::functions;
use crate::layers::crates;

/// Largest crate with its tests, in lines: the compiler takes a crate as a whole, in one process.
pub const CRATE_LINES_MAX: usize = 22_000;

/// Largest `server`, in lines: it only wires.
pub const SERVER_LINES_MAX: usize = 3_000;

/// Longest function, in lines from `fn` to the closing brace: what fits on a screen.
pub const FUNCTION_LINES_MAX: usize = 70;

/// Finds crates larger than their limit.
pub fn long_crates(files: &[SourceFile]) -> Vec<Fault> {
    let folders: Vec<String> = crates(files).map(|it| format!("{}/", it.0)).collect();
    let home = |file: &SourceFile| {
        folders.iter().filter(|it| file.path.starts_with(*it)).map(String::len).max()
    };
    let mut faults = Vec::new();
    for ((_, name, manifest), folder) in crates(files).zip(&folders) {
        let is_own = |it: &&SourceFile| {
            it.is_rust() && it.path.starts_with(folder) && home(it) == Some(folder.len())
        };
        let count: usize = files.iter().filter(is_own).map(|it| it.text.lines().count()).sum();
        let limit = if name == "server" { SERVER_LINES_MAX } else { CRATE_LINES_MAX };
        if count > limit {
            faults.push(Fault::new(
                &manifest.path,
                1,
                "crate-lines",
                format!("{count} lines, at most {limit}"),
            ));
        }
    }
    faults
}

/// Finds functions longer than [`FUNCTION_LINES_MAX`].
pub fn long_functions(file: &SourceFile) -> Vec<Fault> {
    let mut faults = Vec::new();
    for function in functions(file) {
        let count = function.last_line - function.first_line + 1;
        if count > FUNCTION_LINES_MAX {
            let message =
                format!("`{}` has {count} lines, at most {FUNCTION_LINES_MAX}", function.name);
            faults.push(Fault::new(&file.path, function.first_line, "function-lines", message));
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_crates_are_found_without_the_crates_within_them() {
        let manifest = |path: &str, name: &str| {
            SourceFile::new(path, &format!("[package]\nname = \"{name}\"\n"))
        };
        let files = [
            manifest("node/platform/Cargo.toml", "node"),
            SourceFile::new("node/platform/src/a.rs", &"\n".repeat(CRATE_LINES_MAX)),
            manifest("node/core/server/Cargo.toml", "server"),
            SourceFile::new("node/core/server/src/a.rs", &"\n".repeat(SERVER_LINES_MAX + 1)),
        ];
        let faults: Vec<_> = long_crates(&files).iter().map(ToString::to_string).collect();
        assert_eq!(
            faults,
            ["node/core/server/Cargo.toml:1: 3001 lines, at most 3000 (crate-lines)"]
        );
    }

    #[test]
    fn long_functions_are_found() {
        let text =
            |lines: usize| format!("fn f(\n    a: u8,\n) {{\n{}}}\n", "    g();\n".repeat(lines));
        assert_eq!(long_functions(&SourceFile::new("a.rs", &text(66))), []);
        let faults = long_functions(&SourceFile::new("a.rs", &text(67)));
        assert_eq!(faults[0].to_string(), "a.rs:1: `f` has 71 lines, at most 70 (function-lines)");
    }
}
