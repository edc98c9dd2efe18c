//! The files of the workspace.

use std::fs;
use std::io;
use std::path::Path;

use crate::lex::{self, SourceComment, SourceToken};

/// Paths without anything that a person wrote. `.git` is a file where a repository has several work trees.
const SKIPPED: [&str; 7] = [
    ".git",
    "data",
    "node/sdk/dist",
    "node/sdk/node_modules",
    "node/web/dist",
    "node/web/node_modules",
    "target",
];

/// A file and, when it is Rust, its tokens.
#[derive(Clone, Debug)]
pub struct SourceFile {
    /// Path from the workspace root, with `/` between parts.
    pub path: String,
    /// The text; bytes that are no UTF-8 are replaced.
    pub text: String,
    /// The code, without comments. Empty unless the file is Rust.
    pub tokens: Vec<SourceToken>,
    /// The comments, in order. Empty unless the file is Rust.
    pub comments: Vec<SourceComment>,
}

impl SourceFile {
    /// Makes a file, reading the tokens of a Rust one.
    pub fn new(path: &str, text: &str) -> Self {
        let (path, text) = (path.to_owned(), text.to_owned());
        let mut file = Self { path, text, tokens: Vec::new(), comments: Vec::new() };
        if file.is_rust() {
            (file.tokens, file.comments) = lex::lex(&file.text);
        }
        file
    }

    /// The last part of the path.
    pub fn name(&self) -> &str {
        self.path.rsplit('/').next().expect("a split has a first part")
    }

    /// Whether the file is Rust.
    pub fn is_rust(&self) -> bool {
        self.has_extension("rs")
    }

    /// Whether the name ends in a dot and `extension`, in capitals or not.
    pub fn has_extension(&self, extension: &str) -> bool {
        Path::new(&self.path).extension().is_some_and(|it| it.eq_ignore_ascii_case(extension))
    }

    /// Whether the file is `tests.rs` or belongs to a `tests` folder.
    pub fn is_test(&self) -> bool {
        self.path.split('/').any(|part| matches!(part, "tests" | "tests.rs"))
    }

    /// The service that the file belongs to, with its folder: `actors/CRATE/src/SERVICE`.
    pub fn service(&self) -> Option<(&str, &str)> {
        // Examples are applications, with a layout of their own.
        let path = self.path.strip_prefix("actors/").filter(|it| !it.starts_with("examples/"))?;
        let (_, within) = path.split_once("src/")?;
        let (name, rest) = within.split_once('/')?;
        Some((name, &self.path[..self.path.len() - rest.len() - 1]))
    }

    /// Whether the file has this name, and lies directly in the folder of a service.
    pub fn is_service_file(&self, name: &str) -> bool {
        self.service().is_some_and(|(_, folder)| self.path == format!("{folder}/{name}"))
    }

    /// Whether the file is a table of contents. The `mod.rs` of a service is not: it defines the service.
    pub fn is_contents(&self) -> bool {
        matches!(self.name(), "lib.rs" | "mod.rs") && !self.is_service_file("mod.rs")
    }
}

/// Reads every file below `root`, in the order of their paths.
///
/// # Errors
/// Returns the first error of the file system.
pub fn read(root: &Path) -> io::Result<Vec<SourceFile>> {
    let mut files = Vec::new();
    collect(root, "", &mut files)?;
    files.sort_by(|a, b| a.path.cmp(&b.path));
    Ok(files)
}

fn collect(root: &Path, folder: &str, files: &mut Vec<SourceFile>) -> io::Result<()> {
    for entry in fs::read_dir(root.join(folder))? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let path = if folder.is_empty() { name } else { format!("{folder}/{name}") };
        if SKIPPED.contains(&path.as_str()) {
            continue;
        }
        // A symbolic link is skipped: its target is checked at its own path.
        let kind = entry.file_type()?;
        if kind.is_dir() {
            collect(root, &path, files)?;
        } else if kind.is_file() {
            let bytes = fs::read(entry.path())?;
            files.push(SourceFile::new(&path, &String::from_utf8_lossy(&bytes)));
        }
    }
    Ok(())
}
