//! Patterns to ignore: those of the command line, and of the files `.roostignore`, each for its folder and below.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use drive::drive::api::{DrivePath, fold};
use drive::drive::reconcile::{Action, Side, Step, key};
use ignore::gitignore::{Gitignore, GitignoreBuilder, Glob};

use crate::SyncError;
use crate::error::at;
use crate::state::FOLDER;
use crate::status::{load, store};

/// The patterns of all command lines. They are apart from the state, so that they outlast its loss.
const GIVEN_FILE: &str = "ignored.json";

/// What file managers leave in folders. It is ignored, and goes with its folder.
pub(crate) const LITTER: [&str; 4] = [".DS_Store", "._*", "Thumbs.db", "desktop.ini"];

/// The files of a repository only make sense together, so a merge of those of two devices would damage it.
pub(crate) const GIT: &str = ".git";

#[derive(Debug, Default)]
pub(crate) struct Patterns {
    /// Those of the command line, with their text. They rank highest, since other devices can write the files.
    given: Option<(Gitignore, Vec<String>)>,
    /// The patterns of each folder that has any, by its key. None if they cannot be read.
    folders: BTreeMap<String, Option<Gitignore>>,
    /// All of them as text.
    lines: BTreeSet<String>,
    /// Those of the folders, exceptions too, each behind the identity of its folder: two folders may have the same ones.
    pub(crate) placed: BTreeSet<String>,
    /// The paths of those folders, by identity.
    pub(crate) paths: BTreeMap<String, DrivePath>,
    is_broken: bool,
    /// Whether a file of patterns is a symbolic link, as to a `.gitignore`.
    pub(crate) is_linked: bool,
}

impl Patterns {
    /// Begins with the patterns of a command line.
    pub(crate) fn of(given: &[String]) -> Result<Self, SyncError> {
        let parsed = parse(&given.iter().map(String::as_str).collect::<Vec<_>>())?;
        let texts: Vec<_> = given.iter().map(|it| it.trim_end().to_owned()).collect();
        let lines = texts.iter().cloned().collect();
        Ok(Self { given: Some((parsed, texts)), lines, ..Self::default() })
    }

    /// Notes the patterns of a folder: some lines, and then those of its files.
    pub(crate) fn read(
        &mut self,
        (folder, id): (&DrivePath, &str),
        lines: &[&str],
        files: &[PathBuf],
    ) -> Result<(), SyncError> {
        if lines.is_empty() && files.is_empty() {
            return Ok(());
        }
        self.is_linked |= files.iter().any(|it| it.is_symlink());
        let texts: Result<Vec<_>, _> = files.iter().map(|it| read_text(it)).collect();
        let parsed = texts.and_then(|texts| {
            let all: Vec<_> =
                lines.iter().copied().chain(texts.iter().flat_map(|it| it.lines())).collect();
            self.lines.extend(all.iter().map(|it| it.trim_end().to_owned()));
            let patterns = all
                .iter()
                .map(|it| it.trim_end())
                .filter(|it| !it.is_empty() && !it.starts_with('#'));
            self.placed.extend(patterns.map(|it| format!("{id} {it}")));
            self.paths.insert(id.to_owned(), folder.clone());
            parse(&all)
        });
        self.is_broken |= parsed.is_err();
        self.folders.insert(key(folder), parsed.as_ref().ok().cloned());
        parsed.map(drop)
    }

    /// The pattern that decides about a path: one of the command line, or else of the nearest folder whose patterns say anything.
    pub(crate) fn find(&self, path: &DrivePath, is_folder: bool) -> Option<&Glob> {
        let (key, path) = (key(path), path.as_str());
        let given = self.given.iter().filter(|_| !key.is_empty()).map(|it| (&it.0, 0));
        let folders = key.rmatch_indices('\0').zip(path.rmatch_indices('/')).filter_map(
            |((folder, _), (rest, _))| Some((self.folders.get(&key[..folder])?.as_ref()?, rest)),
        );
        given
            .chain(folders)
            .find_map(|(it, rest)| it.matched(&path[rest + 1..], is_folder).inner().copied())
    }

    /// Whether a pattern is one of the command line.
    pub(crate) fn is_given(&self, pattern: &str) -> bool {
        self.given.as_ref().is_some_and(|it| it.1.iter().any(|it| it == pattern.trim_end()))
    }

    /// Whether a pattern of the command line fits a path.
    pub(crate) fn is_decided_by_given(&self, path: &DrivePath, is_folder: bool) -> bool {
        self.given
            .as_ref()
            .is_some_and(|it| !it.0.matched(&path.as_str()[1..], is_folder).is_none())
    }

    pub(crate) fn is_ignored(&self, path: &DrivePath, is_folder: bool) -> bool {
        is_state(path) || self.find(path, is_folder).is_some_and(|it| !it.is_whitelist())
    }

    pub(crate) fn has(&self, pattern: &str) -> bool {
        self.lines.contains(pattern.trim_end())
    }

    /// Whether a pattern is known to be in no folder any more.
    pub(crate) fn is_removed(&self, pattern: &str) -> bool {
        !self.is_broken && !self.has(pattern)
    }

    /// Whether an action brings a change from another device after which other patterns may apply to local files.
    pub(crate) fn may_release(&self, Action { side, path, step }: &Action) -> bool {
        let may_be_patterns = self.is_linked || path.names().next_back().is_some_and(is_patterns);
        *side == Side::Local && (may_be_patterns || matches!(step, Step::Move(_) | Step::Delete))
    }

    /// Whether it lies beside patterns that cannot be read. Those alone are synchronized, so that a correction arrives.
    pub(crate) fn is_undecided(&self, path: &DrivePath) -> bool {
        let is_broken = |(folder, name)| {
            !is_patterns(name) && matches!(self.folders.get(&key(&folder)), Some(None))
        };
        self.is_broken && path.split().is_some_and(is_broken)
    }
}

/// Whether it has the name of the folder with a device's state.
pub(crate) fn is_state(path: &DrivePath) -> bool {
    path.names().next_back().is_some_and(|it| it.starts_with('.') && fold(it) == FOLDER)
}

pub(crate) fn is_litter(name: &str) -> bool {
    LITTER.iter().any(|it| it.strip_suffix('*').map_or(name == *it, |it| name.starts_with(it)))
}

/// Whether a file of this name has patterns. Those of a conflicted copy hold until the user deletes it.
pub(crate) fn is_patterns(name: &str) -> bool {
    name.strip_prefix(".roostignore")
        .is_some_and(|it| it.is_empty() || it.starts_with(" (conflicted copy "))
}

/// The exception for exactly one path, as an argument for a shell.
pub(crate) fn quoted_exception(path: &DrivePath) -> String {
    let mut quoted = "'!".to_owned();
    for it in path.as_str().chars() {
        match it {
            '\'' => quoted.push_str(r"'\''"),
            '\\' | '*' | '?' | '[' | ']' | '{' | '}' => quoted.extend(['\\', it]),
            _ => quoted.push(it),
        }
    }
    if quoted.ends_with(' ') {
        quoted.insert(quoted.len() - 1, '\\');
    }
    quoted + "'"
}

/// Keeps only the actions that bring patterns here, if there are any: those say what else is wanted.
pub(crate) fn go_first(actions: &mut Vec<Action>) {
    let brings = |it: &&Action| {
        it.side == Side::Local
            && matches!(it.step, Step::Write(_) | Step::Move(_))
            && it.path.names().next_back().is_some_and(is_patterns)
    };
    let all = actions.iter().filter(brings).map(|it| it.path.clone());
    let depth = all.clone().map(|it| it.names().count()).min();
    let first: Vec<_> = all.filter(|it| Some(it.names().count()) == depth).collect();
    if !first.is_empty() {
        actions.retain(|it| first.iter().any(|file| file.within(&it.path).is_some()));
    }
}

/// Adds the patterns of a command line to those of earlier ones, and yields them all. An exception holds only once.
pub(crate) fn remember(folder: &Path, given: &[String]) -> Result<Vec<String>, SyncError> {
    Patterns::of(given)?;
    let file = folder.join(FOLDER).join(GIVEN_FILE);
    let why = format!("state_damaged: delete {}, and give --ignore again", file.display());
    let known: Vec<String> =
        if file.exists() { load(&file).ok_or(SyncError::Setup(why))? } else { Vec::new() };
    let new = given.iter().filter(|it| !it.starts_with('!') && !known.contains(it));
    let all: Vec<_> = known.iter().chain(new).cloned().collect();
    if all != known {
        store(&file, &all)?;
    }
    Ok(all)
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
fn parse(lines: &[&str]) -> Result<Gitignore, SyncError> {
    let wrong = |error: ignore::Error| SyncError::Setup(error.to_string());
    let mut patterns = GitignoreBuilder::new("");
    patterns.allow_unclosed_class(false);
    for line in lines {
        patterns.add_line(None, line).map_err(wrong)?;
    }
    patterns.build().map_err(wrong)
}
