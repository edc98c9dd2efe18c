//! Patterns to ignore: those of the command line, and of the files `.roostignore`, each for its folder and below.

use std::collections::BTreeMap;
use std::fs;
use std::iter::successors;
use std::path::{Path, PathBuf};

use drive::drive::api::{DrivePath, fold};
use drive::drive::reconcile::{Action, Side, Step, key};
use ignore::gitignore::{Gitignore, GitignoreBuilder};

use crate::SyncError;
use crate::error::at;
use crate::state::FOLDER;

/// The patterns of each folder that has any, by its key. None if they cannot be read.
#[derive(Debug, Default)]
pub(crate) struct Patterns(BTreeMap<String, Option<Gitignore>>);

impl Patterns {
    /// Notes the patterns of a folder: some lines, and then those of its files.
    pub(crate) fn read(
        &mut self,
        folder: &DrivePath,
        lines: &[&str],
        files: &[PathBuf],
    ) -> Result<(), SyncError> {
        if !lines.is_empty() || !files.is_empty() {
            self.0.insert(key(folder), None);
            self.0.insert(key(folder), Some(parse(lines, files)?));
        }
        Ok(())
    }

    /// The patterns of the nearest folder that say anything decide.
    pub(crate) fn is_ignored(&self, path: &DrivePath, is_folder: bool) -> bool {
        let mut verdicts = folders(path).filter_map(|folder| {
            let (patterns, rest) = (self.0.get(&key(&folder))?.as_ref()?, path.within(&folder)?);
            let found = patterns.matched(&rest.as_str()[1..], is_folder);
            (!found.is_none()).then(|| found.is_ignore())
        });
        path.names().next_back().is_some_and(|it| fold(it) == FOLDER)
            || verdicts.next() == Some(true)
    }

    /// Whether it lies beside patterns that cannot be read. Those alone are synchronized, so that a correction arrives.
    pub(crate) fn is_undecided(&self, path: &DrivePath) -> bool {
        let is_broken =
            |(folder, name)| !is_patterns(name) && matches!(self.0.get(&key(&folder)), Some(None));
        path.split().is_some_and(is_broken)
    }
}

/// Whether a file of this name has patterns. Those of a conflicted copy hold until the user deletes it.
pub(crate) fn is_patterns(name: &str) -> bool {
    name.strip_prefix(".roostignore")
        .is_some_and(|it| it.is_empty() || it.starts_with(" (conflicted copy "))
}

/// Keeps only the actions that bring patterns here, if there are any: those say what else is wanted.
pub(crate) fn go_first(actions: &mut Vec<Action>) {
    let brings = |it: &&Action| {
        it.side == Side::Local
            && matches!(it.step, Step::Write | Step::SetAside)
            && it.path.names().next_back().is_some_and(is_patterns)
    };
    let all = actions.iter().filter(brings).map(|it| it.path.clone());
    let depth = all.clone().map(|it| it.names().count()).min();
    let first: Vec<_> = all.filter(|it| Some(it.names().count()) == depth).collect();
    if !first.is_empty() {
        actions.retain(|it| first.iter().any(|file| file.within(&it.path).is_some()));
    }
}

/// Reads a text in UTF-8, or in UTF-16 with a byte order mark, as Windows saves it.
pub(crate) fn read_text(file: &Path) -> Result<String, SyncError> {
    let bytes = fs::read(file).map_err(at(file))?;
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(&bytes);
    if is_malformed || text.contains('\0') {
        return Err(SyncError::Setup(format!("{} is no text; save it as UTF-8", file.display())));
    }
    Ok(text.into_owned())
}

/// Refuses patterns that are malformed.
pub(crate) fn parse(lines: &[&str], files: &[PathBuf]) -> Result<Gitignore, SyncError> {
    let wrong = |error: ignore::Error| SyncError::Setup(error.to_string());
    let texts = files.iter().map(|it| read_text(it)).collect::<Result<Vec<_>, _>>()?;
    let mut patterns = GitignoreBuilder::new("");
    patterns.allow_unclosed_class(false);
    for line in lines.iter().copied().chain(texts.iter().flat_map(|it| it.lines())) {
        patterns.add_line(None, line).map_err(wrong)?;
    }
    patterns.build().map_err(wrong)
}

/// The folders above a path, the nearest first.
fn folders(path: &DrivePath) -> impl Iterator<Item = DrivePath> {
    successors(path.split().map(|it| it.0), |it| it.split().map(|it| it.0))
}
