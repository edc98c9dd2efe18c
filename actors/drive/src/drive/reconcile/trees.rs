//! Trees of the device and of the drive, as maps in which a folder is followed by all that is below it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Index, IndexMut, Range};

use entity::builtin::prelude::*;
use unicode_normalization::UnicodeNormalization;

use crate::drive::content::BlockHash;
use crate::drive::path::{DrivePath, fold};
use crate::drive::types::{FileMode, RevisionId};

/// Files and folders by their [`key()`].
pub type SyncTree = BTreeMap<String, SyncItem>;

/// A file or folder on one side.
#[data(json)]
#[derive(Default)]
pub struct SyncItem {
    /// Where it is below the synchronized folder, as this side spells it.
    pub path: DrivePath,
    /// The content of a file; none for a folder.
    pub content: Option<BlockHash>,
    /// An id that stays the same when the item is moved.
    pub id: Option<Id>,
    /// Whether a folder may have got the id of a deleted one.
    #[serde(skip)]
    pub is_id_reused: bool,
    /// The revision of a file in the drive.
    pub revision: Option<RevisionId>,
    /// The size of a file, in bytes.
    pub size: u64,
    /// When a file was changed. It is only passed on.
    pub modified_at: Time,
    /// Its permissions, if this side has any for it.
    pub mode: Option<FileMode>,
    /// Whether an entry of the drive may have links or members.
    #[serde(default)]
    pub is_shared: bool,
}

/// The device or the drive. It is the index of a pair.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SyncSide {
    /// In the folder of the device.
    Local,
    Remote,
}

/// Keys at and below which nothing is done.
#[derive(Debug, Default)]
pub struct ExcludedKeys {
    /// For now. The base remembers them.
    pub held: BTreeSet<String>,
    /// Paths that are ignored on purpose. The base sets them aside, and an item that is deleted on one side meanwhile
    /// is restored afterwards.
    pub ignored: BTreeSet<String>,
    /// Those of them that every device ignores. They do not keep a deleted folder in the drive.
    pub expendable: BTreeSet<String>,
}

/// The input of a plan.
#[derive(Clone, Copy)]
pub(super) struct SyncPlanInput<'a> {
    pub(super) trees: [&'a SyncTree; 2],
    pub(super) excluded: &'a ExcludedKeys,
    pub(super) now: Time,
}

/// The key of a path: its folded names. All that is below a folder follows it without a gap.
pub fn key(path: &DrivePath) -> String {
    let mut key = String::with_capacity(path.as_str().len());
    for name in path.names() {
        key.push('\0');
        if name.is_ascii() {
            let from = key.len();
            key.push_str(name);
            key[from..].make_ascii_lowercase();
        } else {
            key.push_str(&fold(name));
        }
    }
    key
}

/// The keys of a folder and of all that is below it.
pub fn subtree(key: &str) -> Range<String> {
    key.to_owned()..[key, "\u{1}"].concat()
}

/// Applies a change of the drive to a copy of its tree.
pub fn apply(tree: &mut SyncTree, path: &DrivePath, item: Option<SyncItem>, is_tree: bool) {
    let key = key(path);
    if is_tree || item.as_ref().is_none_or(|it| it.content.is_some()) {
        take(tree, &key);
    }
    tree.extend(item.filter(|_| !path.is_root()).map(|it| (key, it)));
}

/// Removes a subtree, and returns it.
pub fn take<T>(tree: &mut BTreeMap<String, T>, key: &str) -> Vec<(String, T)> {
    tree.extract_if(subtree(key), |_, _| true).collect()
}

impl SyncItem {
    /// Whether it is a file.
    pub fn is_file(&self) -> bool {
        self.content.is_some()
    }

    /// The last name, composed: a system that decomposes names has not renamed anything.
    pub(super) fn name(&self) -> String {
        let name = self.path.names().next_back().unwrap_or_default();
        if name.is_ascii() { name.to_owned() } else { name.nfc().collect() }
    }
}

impl SyncSide {
    pub(super) fn other(self) -> Self {
        if self == Self::Local { Self::Remote } else { Self::Local }
    }
}

impl<T> Index<SyncSide> for [T; 2] {
    type Output = T;

    fn index(&self, side: SyncSide) -> &T {
        &self.as_slice()[side as usize]
    }
}

impl<T> IndexMut<SyncSide> for [T; 2] {
    fn index_mut(&mut self, side: SyncSide) -> &mut T {
        &mut self.as_mut_slice()[side as usize]
    }
}

impl ExcludedKeys {
    /// Whether a key is excluded, or lies below one that is.
    pub fn covers(&self, key: &str) -> bool {
        covers(&self.held, key) || covers(&self.ignored, key)
    }

    /// Whether anything at or below a key is excluded.
    pub fn is_within(&self, key: &str) -> bool {
        [&self.held, &self.ignored].iter().any(|it| it.range(subtree(key)).next().is_some())
    }
}

impl SyncPlanInput<'_> {
    /// A path with the names that a side has for it already.
    pub(super) fn spell(self, side: SyncSide, path: &DrivePath) -> DrivePath {
        match (self.trees[side].get(&key(path)), path.split()) {
            (Some(item), _) => item.path.clone(),
            (None, Some((folder, name))) => self.spell(side, &folder).child(name),
            (None, None) => DrivePath::default(),
        }
    }

    /// The first path for a conflicted copy that is free on both sides. It lies in a folder above if it would be too long.
    pub(super) fn spare(self, path: &DrivePath) -> DrivePath {
        let is_taken = |it: &DrivePath| self.trees.iter().any(|tree| tree.contains_key(&key(it)));
        let mut copies = (1..=u32::MAX).map_while(|it| path.conflicted(self.now, it).ok());
        let free = copies.find(|it| !is_taken(it));
        free.unwrap_or_else(|| self.spare(&path.split().expect("a single name is short enough").0))
    }
}

/// A key, and those of the folders above it. The last is that of the root, which is empty.
pub(super) fn above(key: &str) -> impl Iterator<Item = &str> {
    [key].into_iter().chain(key.rmatch_indices('\0').map(|(at, _)| &key[..at]))
}

/// Whether a set has a key, or that of a folder above it.
pub(super) fn covers(keys: &BTreeSet<String>, key: &str) -> bool {
    !keys.is_empty() && above(key).any(|it| keys.contains(it))
}

/// The key of the folder, and the rest.
pub(super) fn split(key: &str) -> (&str, &str) {
    key.split_at(key.rfind('\0').unwrap_or(0))
}

// Scopes: the subtrees that may have changed, so that a plan need not examine the rest.

/// Most subtrees of a scope. With more, it is the whole tree.
const SUBTREES_MAX: usize = 10_000;

/// Some subtrees and the folders above them. The default is the whole tree.
#[data(json)]
#[derive(Default)]
pub struct SyncScope {
    keys: Option<BTreeSet<String>>,
}

impl SyncScope {
    /// A scope without any subtree.
    pub fn empty() -> Self {
        Self { keys: Some(BTreeSet::new()) }
    }

    /// Whether it is the whole tree.
    pub fn is_whole(&self) -> bool {
        self.keys.is_none()
    }

    /// Makes it the whole tree.
    pub fn widen(&mut self) {
        self.keys = None;
    }

    /// Adds the subtree at a key.
    pub fn add(&mut self, key: &str) {
        match &mut self.keys {
            Some(keys) if covers(keys, key) => {}
            Some(keys) if !key.is_empty() && keys.len() < SUBTREES_MAX => {
                keys.extract_if(subtree(key), |_| true).for_each(drop);
                keys.insert(key.to_owned());
            }
            _ => self.widen(),
        }
    }

    /// Adds the subtrees of another scope.
    pub fn include(&mut self, other: &Self) {
        other.roots().for_each(|it| self.add(it));
    }

    /// The keys of its subtrees. None lies below another.
    pub fn roots(&self) -> impl Iterator<Item = &str> {
        self.keys.iter().flatten().map(String::as_str).chain(self.is_whole().then_some(""))
    }

    /// Whether a key lies in one of its subtrees.
    pub fn covers(&self, key: &str) -> bool {
        self.keys.as_ref().is_none_or(|it| covers(it, key))
    }

    /// Whether a key lies in one of its subtrees, or above one.
    pub fn touches(&self, key: &str) -> bool {
        self.covers(key) || self.keys.iter().any(|it| it.range(subtree(key)).next().is_some())
    }

    /// Copies the part of a tree that it touches.
    pub fn part<T: Clone>(&self, tree: &BTreeMap<String, T>) -> BTreeMap<String, T> {
        let folders = self.folders().into_iter().filter_map(|it| tree.get_key_value(it));
        let all = self.roots().flat_map(|it| tree.range(subtree(it))).chain(folders);
        all.map(|(key, it)| (key.clone(), it.clone())).collect()
    }

    /// Replaces the part of a tree that the scope touches.
    pub fn replace<T>(&self, tree: &mut BTreeMap<String, T>, part: BTreeMap<String, T>) {
        for key in self.roots() {
            take(tree, key);
        }
        for key in self.folders() {
            tree.remove(key);
        }
        tree.extend(part);
    }

    fn folders(&self) -> BTreeSet<&str> {
        self.roots().flat_map(|it| above(it).skip(1)).collect()
    }
}
