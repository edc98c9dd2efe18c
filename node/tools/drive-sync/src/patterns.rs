//! Patterns to ignore: those of the command line, and of the files `.roostignore`, each for its folder and below.
//!
//! A member, another device, git or an editor in the middle of a save may change those files, and an upload cannot be
//! taken back. So the device keeps their earlier versions and the earlier paths of folders, until its user accepts the
//! change. A path is ignored if any version ignores it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use drive::drive::api::{DrivePath, fold};
use drive::drive::reconcile::{SyncAction, SyncSide, SyncStep, key};
use ignore::Match;
use ignore::gitignore::{Gitignore, GitignoreBuilder, Glob};
use serde::{Deserialize, Serialize};

use crate::SyncError;
use crate::error::at;
use crate::state::{FOLDER, load, store};

/// The patterns of all command lines. Like [`FOLDERS_FILE`] it is apart from the state, so that it outlasts its loss.
const GIVEN_FILE: &str = "ignored.json";

/// The patterns that each folder has had.
const FOLDERS_FILE: &str = "patterns.json";

/// Most versions, and most earlier paths, of one folder. Each is matched against every path in it.
const CHANGES_MAX: usize = 100;

/// Files that file managers leave in folders. They are ignored, and deleted with their folder.
pub(crate) const LITTER: [&str; 4] = [".DS_Store", "._*", "Thumbs.db", "desktop.ini"];

/// The files of a repository only make sense together, so a merge of those of two devices would damage it.
pub(crate) const GIT: &str = ".git";

/// Suffixes of editors' backup, swap and temporary files. Vim's `.sw?` is not listed.
const BACKUP_ENDINGS: [&str; 10] = [
    "~",
    "#",
    ".bak",
    ".kate-swp",
    ".old",
    ".orig",
    ".save",
    ".tmp",
    "___jb_old___",
    "___jb_tmp___",
];

/// The end of each note about something that waits for the user to accept changed patterns.
pub(crate) const ADVICE: &str = "to go by the present patterns, run it with --accept-patterns";

#[derive(Clone, Debug, Default)]
pub(crate) struct IgnorePatterns {
    /// The patterns of the command line. They rank highest, since other devices can write the pattern files.
    given: Option<Gitignore>,
    /// Patterns by folder key, also of deleted folders: one may be copied anew, with its patterns arriving last.
    folders: BTreeMap<String, FolderPatterns>,
    /// The keys of the folders whose patterns the scan could not read.
    broken: BTreeSet<String>,
    /// Whether the next scan takes the patterns as it finds them.
    is_accepting: bool,
    /// Whether `folders` has to be saved.
    pub(crate) is_changed: bool,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
struct FolderPatterns {
    /// The versions of the patterns, the current one last.
    versions: Vec<PatternVersion>,
    /// The paths from which it was moved here.
    origins: BTreeSet<DrivePath>,
}

/// The patterns of a folder at one time.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
struct PatternVersion {
    lines: Vec<String>,
    matcher: Gitignore,
}

/// The verdict of the patterns on a path.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum IgnoreVerdict<'a> {
    Unmatched,
    /// An exception includes it.
    Included,
    /// This pattern ignores the path.
    Ignored(&'a str),
    /// This pattern ignored the path before a change that the user has not accepted.
    Retained(&'a str),
}

/// The versions of a folder's patterns that apply.
#[derive(Clone, Copy, PartialEq)]
enum PatternVersions {
    Present,
    All,
}

impl IgnorePatterns {
    /// Reads what a device remembers. One that remembers nothing accepts what it finds.
    pub(crate) fn load(root: &Path) -> Result<Self, SyncError> {
        let file = root.join(FOLDER).join(FOLDERS_FILE);
        if !fs::exists(&file).map_err(at(&file))? {
            return Ok(Self::accepting());
        }
        let why = format!("state_damaged: check each .roostignore, and delete {}", file.display());
        Ok(Self { folders: load(&file).ok_or(SyncError::Setup(why))?, ..Self::default() })
    }

    pub(crate) fn accepting() -> Self {
        Self { is_accepting: true, is_changed: true, ..Self::default() }
    }

    /// Saves what a whole scan has found.
    pub(crate) fn save(&mut self, root: &Path) -> Result<(), SyncError> {
        if self.is_changed {
            store(&root.join(FOLDER).join(FOLDERS_FILE), &self.folders)?;
        }
        (self.is_accepting, self.is_changed) = (false, false);
        Ok(())
    }

    /// A copy for a scan, with the patterns of a command line.
    pub(crate) fn with_given(&self, given: &[String]) -> Result<Self, SyncError> {
        Ok(Self { given: Some(parse(given)?), broken: BTreeSet::new(), ..self.clone() })
    }

    /// Notes the files of patterns that a folder has, and the path at which the last run left it.
    pub(crate) fn read(
        &mut self,
        folder: &DrivePath,
        files: &[PathBuf],
        origin: Option<&DrivePath>,
    ) -> Result<(), SyncError> {
        let moved = origin.map_or(Ok(()), |it| self.note_origin(folder, it));
        let texts: Result<Vec<_>, _> = files.iter().map(|it| read_text(it)).collect();
        let noted = texts.and_then(|it| self.note_version(folder, &it.join("\n"))).and(moved);
        self.broken.extend(noted.is_err().then(|| key(folder)));
        noted
    }

    fn note_version(&mut self, folder: &DrivePath, text: &str) -> Result<(), SyncError> {
        let defaults = LITTER.into_iter().chain([GIT]).filter(|_| folder.is_root());
        let defaults: Vec<_> = defaults.map(str::to_owned).collect();
        let own = text.lines().filter(|it| !it.trim().is_empty() && !it.starts_with('#'));
        let lines: Vec<_> = defaults.iter().cloned().chain(own.map(str::to_owned)).collect();
        let known = self.folders.get(&key(folder)).map_or(&[][..], |it| &it.versions);
        if known.last().map_or(lines.is_empty(), |it| it.lines == lines) {
            return Ok(());
        }
        let mut versions = known.to_vec();
        if versions.is_empty() && !self.is_accepting {
            // The exceptions of a new file do not lift the patterns above it.
            versions.push(defaults.try_into()?);
        }
        versions.retain(|it| !only_adds_patterns(&it.lines, &lines));
        versions.push(lines.try_into()?);
        check_changes(versions.len())?;

        self.folders.entry(key(folder)).or_default().versions = versions;
        self.is_changed = true;
        Ok(())
    }

    fn note_origin(&mut self, folder: &DrivePath, origin: &DrivePath) -> Result<(), SyncError> {
        // Keys ignore the letter case, and patterns do not.
        if folder.is_spelled_as(origin) || self.is_accepting {
            return Ok(());
        }
        let known: Vec<_> = self.earlier_paths(folder).collect();
        let is_known =
            |path: &DrivePath| known.iter().chain([folder]).any(|it| it.is_spelled_as(path));
        let mut new: Vec<_> = self.earlier_paths(origin).chain([origin.clone()]).collect();
        new.retain(|it| !is_known(it) && self.has_patterns_at(it));
        if !new.is_empty() {
            check_changes(known.len() + new.len())?;
            self.folders.entry(key(folder)).or_default().origins.extend(new);
            self.is_changed = true;
        }
        Ok(())
    }

    /// Whether more than the defaults may apply in a folder.
    fn has_patterns_at(&self, folder: &DrivePath) -> bool {
        let below = folder.join("_").unwrap_or_else(|_too_long| folder.clone());
        let mut lines = self.above(&below).flat_map(|it| &it.0.versions).flat_map(|it| &it.lines);
        self.given.as_ref().is_some_and(|it| !it.is_empty())
            || lines.any(|it| it != GIT && !LITTER.contains(&it.as_str()))
    }

    /// The folders with patterns above a path, the nearest first, each with the rest of the path.
    fn above<'a, 'p>(
        &'a self,
        path: &'p DrivePath,
    ) -> impl Iterator<Item = (&'a FolderPatterns, &'p str)> + use<'a, 'p> {
        let (mut key, path) = (key(path), path.as_str());
        path.rmatch_indices('/').filter_map(move |(at, _)| {
            key.truncate(key.rfind('\0')?);
            Some((self.folders.get(&key)?, &path[at + 1..]))
        })
    }

    /// The paths that an entry had, or would have had, before it or a folder above it was moved.
    fn earlier_paths(&self, path: &DrivePath) -> impl Iterator<Item = DrivePath> {
        let own = self.folders.get(&key(path)).map(|it| (it, ""));
        own.into_iter().chain(self.above(path)).flat_map(|(folder, rest)| {
            folder.origins.iter().filter_map(move |it| format!("{it}/{rest}").parse().ok())
        })
    }

    /// An editor's backup of an ignored file has its content, and is ignored too.
    pub(crate) fn verdict(&self, path: &DrivePath, is_folder: bool) -> IgnoreVerdict<'_> {
        let own = self.verdict_of_name(path, is_folder);
        if own != IgnoreVerdict::Unmatched || is_folder {
            return own;
        }
        let mut verdicts = originals(path).into_iter().map(|it| self.verdict_of_name(&it, false));
        verdicts.find(|it| it.is_ignored()).unwrap_or(own)
    }

    fn verdict_of_name(&self, path: &DrivePath, is_folder: bool) -> IgnoreVerdict<'_> {
        match self.match_given(path, is_folder) {
            Match::Ignore(it) => return IgnoreVerdict::Ignored(it.original()),
            Match::Whitelist(_) => return IgnoreVerdict::Included,
            Match::None => {}
        }
        let found = self.match_folders(path, is_folder, PatternVersions::All);
        if let Match::Ignore(earlier) = found {
            return match self.match_folders(path, is_folder, PatternVersions::Present) {
                Match::Ignore(it) => IgnoreVerdict::Ignored(it.original()),
                Match::None | Match::Whitelist(_) => IgnoreVerdict::Retained(earlier.original()),
            };
        }
        for path in self.earlier_paths(path) {
            let in_folders = self.match_folders(&path, is_folder, PatternVersions::All);
            if let Match::Ignore(it) = self.match_given(&path, is_folder).or(in_folders) {
                return IgnoreVerdict::Retained(it.original());
            }
        }
        if found.is_whitelist() { IgnoreVerdict::Included } else { IgnoreVerdict::Unmatched }
    }

    fn match_given(&self, path: &DrivePath, is_folder: bool) -> Match<&Glob> {
        let given = self.given.as_ref().filter(|_| !path.is_root());
        given.map_or(Match::None, |it| it.matched(&path.as_str()[1..], is_folder))
    }

    /// The nearest folder decides that ignores a path in any version, or includes it in all.
    fn match_folders(
        &self,
        path: &DrivePath,
        is_folder: bool,
        wanted: PatternVersions,
    ) -> Match<&Glob> {
        for (folder, rest) in self.above(path) {
            let count = if wanted == PatternVersions::All { usize::MAX } else { 1 };
            let (mut exception, mut is_unanimous) = (None, true);
            for version in folder.versions.iter().rev().take(count) {
                match version.matcher.matched(rest, is_folder) {
                    Match::Ignore(it) => return Match::Ignore(it),
                    Match::Whitelist(it) => exception = Some(it),
                    Match::None => is_unanimous = false,
                }
            }
            if let Some(it) = exception.filter(|_| is_unanimous) {
                return Match::Whitelist(it);
            }
        }
        Match::None
    }

    pub(crate) fn is_ignored(&self, path: &DrivePath, is_folder: bool) -> bool {
        is_state(path) || self.verdict(path, is_folder).is_ignored()
    }

    /// Whether an exception of the command line fits a path.
    pub(crate) fn is_included_by_given(&self, path: &DrivePath, is_folder: bool) -> bool {
        self.match_given(path, is_folder).is_whitelist()
    }

    /// Whether it lies beside patterns that cannot be read. Those alone are synchronized, so that a correction arrives.
    pub(crate) fn is_undecided(&self, path: &DrivePath) -> bool {
        let is_broken = |(folder, name)| !is_patterns(name) && self.broken.contains(&key(&folder));
        !self.broken.is_empty() && path.split().is_some_and(is_broken)
    }
}

impl IgnoreVerdict<'_> {
    pub(crate) fn is_ignored(self) -> bool {
        matches!(self, Self::Ignored(_) | Self::Retained(_))
    }

    /// The note for the user about a path that no present pattern ignores.
    pub(crate) fn note(self) -> Option<String> {
        let Self::Retained(pattern) = self else { return None };
        Some(format!(
            "the pattern {pattern} ignored it before a .roostignore changed or a folder moved; {ADVICE}"
        ))
    }
}

impl TryFrom<Vec<String>> for PatternVersion {
    type Error = SyncError;

    fn try_from(lines: Vec<String>) -> Result<Self, SyncError> {
        Ok(Self { matcher: parse(&lines)?, lines })
    }
}

impl From<PatternVersion> for Vec<String> {
    fn from(version: PatternVersion) -> Self {
        version.lines
    }
}

/// Whether `new` has all lines of `old` in their order, and no further exception. Then it ignores all that `old` does.
fn only_adds_patterns(old: &[String], new: &[String]) -> bool {
    let mut left = old.iter().peekable();
    new.iter().all(|it| left.next_if_eq(&it).is_some() || !it.starts_with('!'))
        && left.next().is_none()
}

fn check_changes(count: usize) -> Result<(), SyncError> {
    if count > CHANGES_MAX {
        let why =
            format!("the patterns or the path of the folder have changed too often; {ADVICE}");
        return Err(SyncError::Setup(why));
    }
    Ok(())
}

/// The files of which a path may be the backup, swap or temporary file.
fn originals(path: &DrivePath) -> Vec<DrivePath> {
    let name = path.names().next_back().unwrap_or_default();
    let swapped = name.rsplit_once(".sw").filter(|it| it.1.len() == 1).map(|it| it.0);
    let stem = BACKUP_ENDINGS.iter().find_map(|it| name.strip_suffix(it)).or(swapped);
    let Some((stem, (folder, _))) = stem.and_then(|it| Some((it, path.split()?))) else {
        return Vec::new();
    };
    // Hidden files keep their dot, and others get one.
    let names = [Some(stem), stem.strip_prefix(['.', '#'])];
    names.into_iter().flatten().filter_map(|it| folder.join(it).ok()).collect()
}

/// Whether it has the name of the folder with a device's state.
pub(crate) fn is_state(path: &DrivePath) -> bool {
    path.names().next_back().is_some_and(|it| it.starts_with('.') && fold(it) == FOLDER)
}

pub(crate) fn is_litter(name: &str) -> bool {
    LITTER.iter().any(|it| it.strip_suffix('*').map_or(name == *it, |it| name.starts_with(it)))
}

/// Whether a file of this name has patterns. Those of a conflicted copy count too.
pub(crate) fn is_patterns(name: &str) -> bool {
    name.strip_prefix(".roostignore")
        .is_some_and(|it| it.is_empty() || it.starts_with(" (conflicted copy "))
}

/// Keeps only the actions that bring patterns here, if there are any: those say what else is wanted.
pub(crate) fn go_first(actions: &mut Vec<SyncAction>) {
    let brings = |it: &&SyncAction| {
        it.side == SyncSide::Local
            && matches!(it.step, SyncStep::Write(_) | SyncStep::Move(_))
            && it.path.names().next_back().is_some_and(is_patterns)
    };
    let all = actions.iter().filter(brings).map(|it| it.path.clone());
    let depth = all.clone().map(|it| it.names().count()).min();
    let first: Vec<_> = all.filter(|it| Some(it.names().count()) == depth).collect();
    if !first.is_empty() {
        actions.retain(|it| first.iter().any(|file| file.within(&it.path).is_some()));
    }
}

/// Adds the patterns of a command line to those of earlier ones, and returns them all. An exception holds only once.
pub(crate) fn remember(folder: &Path, given: &[String]) -> Result<Vec<String>, SyncError> {
    parse(given)?;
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
fn parse(lines: &[String]) -> Result<Gitignore, SyncError> {
    let wrong = |error: ignore::Error| SyncError::Setup(error.to_string());
    let mut patterns = GitignoreBuilder::new("");
    patterns.allow_unclosed_class(false);
    for line in lines {
        patterns.add_line(None, line).map_err(wrong)?;
    }
    patterns.build().map_err(wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(text: &str) -> DrivePath {
        text.parse().expect("it is a path")
    }

    /// The patterns after scans that find `FOLDER:LINE,LINE` or `FOLDER<ORIGIN`. Those before a `|` are accepted.
    fn after(steps: &str) -> IgnorePatterns {
        let mut patterns = IgnorePatterns::accepting();
        for step in steps.split(' ') {
            if let Some((folder, lines)) = step.split_once(':') {
                patterns.note_version(&path(folder), &lines.replace(',', "\n")).expect(step);
            } else if let Some((folder, origin)) = step.split_once('<') {
                patterns.note_origin(&path(folder), &path(origin)).expect(step);
            } else {
                patterns.is_accepting = false;
            }
        }
        patterns
    }

    #[test]
    fn no_change_releases_what_a_pattern_has_ignored() {
        use IgnoreVerdict::{Ignored, Included, Retained, Unmatched};
        let rows = [
            ("/:*.env | /:", "/d/a.env", Retained("*.env")),
            ("/: | /:*.env /:x", "/a.env", Retained("*.env")),
            ("/:*.env | /: /:*.env", "/a.env", Ignored("*.env")),
            ("/:*.env | /:*.env,!a.env", "/a.env", Retained("*.env")),
            ("/:!a.env,*.env | /:*.env,!a.env", "/a.env", Retained("*.env")),
            ("/:*.env | /d:!*.env", "/d/a.env", Retained("*.env")),
            ("/:*.env,!a.env /d:a.env | /d:", "/d/a.env", Retained("a.env")),
            ("/: | /:!.git", "/.git", Retained(".git")),
            ("/:*.env /d:!a.env |", "/d/a.env", Included),
            ("/:*.env,!a.env | /:*.env,!a.env,x", "/a.env", Included),
            ("/: | /d:*.env,!a.env", "/d/a.env", Unmatched),
            // Moves.
            ("/:/p/key | /q</p", "/q/key", Retained("/p/key")),
            ("/:/p/key | /q</p", "/q/other", Unmatched),
            ("/:/P/key | /p</P", "/p/key", Retained("/P/key")),
            ("/:/p/d/key | /q</p /e</q/d", "/e/key", Retained("/p/d/key")),
            ("/m:key | /e</m/e /m:", "/e/d/key", Retained("key")),
            ("/p:key | /q</p /q:", "/q/key", Retained("key")),
            // The files of editors.
            ("/:*.env |", "/a.env~", Ignored("*.env")),
            ("/:a.env |", "/.a.env.swp", Ignored("a.env")),
            ("/:.env |", "/.env.swo", Ignored(".env")),
            ("/:a.env |", "/#a.env#", Ignored("a.env")),
            ("/:*.env |", "/a.txt~", Unmatched),
        ];
        for (steps, file, expected) in rows {
            assert_eq!(after(steps).verdict(&path(file), false), expected, "{steps} {file}");
        }
    }

    #[test]
    fn only_versions_that_ignore_more_are_kept_and_their_number_has_a_limit() {
        let mut patterns = after("/d:a | /d:a,b /d:c,a,b /d: /d:c,a,b");
        assert_eq!(patterns.folders["\0d"].versions.len(), 1);
        let refused = (1..=CHANGES_MAX)
            .find(|it| patterns.note_version(&path("/d"), &it.to_string()).is_err());
        assert_eq!(refused, Some(CHANGES_MAX));
    }
}
