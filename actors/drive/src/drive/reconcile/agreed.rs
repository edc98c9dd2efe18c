//! The base: the items that both sides last agreed on. Only content that it vouches for is ever replaced or deleted.

use std::collections::{BTreeMap, BTreeSet};

use entity::builtin::prelude::*;

use crate::drive::content::BlockHash;
use crate::drive::path::DrivePath;
use crate::drive::reconcile::trees::{
    ExcludedKeys, SyncItem, SyncPlanInput, SyncScope, SyncSide, SyncTree, above, key, split, take,
};
use crate::drive::types::{FileMode, RevisionId};

/// Most replaced contents that are remembered for a file. An older one that comes back may make a conflicted copy.
const REPLACED_MAX: usize = 8;

/// What both sides last agreed on.
#[json]
#[derive(Default)]
pub struct SyncBaseline {
    pub(super) items: BTreeMap<String, BaselineItem>,
    /// The last agreements about what is ignored now.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) ignored: BTreeMap<String, BaselineItem>,
    /// The uploads and new folders of the last plan. A device that is killed does not learn whether they have arrived.
    pub(super) sent: BTreeMap<String, BaselineItem>,
    /// The newest entry that the drive had before those. Later entries have larger ids.
    newest: Option<Id>,
    /// Whether the last plan was one of moves. Until those are done, items keep the keys that they had before.
    #[serde(skip)]
    pub(super) is_moving: bool,
}

#[json]
#[derive(Default)]
#[serde(default)]
pub(super) struct BaselineItem {
    pub(super) name: String,
    pub(super) content: Option<BlockHash>,
    pub(super) ids: [Option<Id>; 2],
    pub(super) is_shared: bool,
    pub(super) seen: [SyncAttributes; 2],
    /// Whether the local file may be another document than the one with the agreed content.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_replaced: bool,
    /// Its key on the device, if [`SyncBaseline::rebase`] has given it another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) local_key: Option<String>,
    revision: Option<RevisionId>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    replaced: Vec<BlockHash>,
}

impl BaselineItem {
    /// A file on whose content the sides have never agreed.
    pub(super) fn disputed(local: &SyncItem, remote: &SyncItem) -> Self {
        Self { content: Some(no_content()), ids: [local.id, remote.id], ..Self::default() }
    }

    pub(super) fn update(&mut self, local: Option<Id>, remote: &SyncItem) {
        if self.content != remote.content {
            self.replaced.splice(..0, self.content);
            self.replaced.truncate(REPLACED_MAX);
            // The mode of a folder says nothing about a file.
            if self.content.is_some() != remote.is_file() {
                self.seen = Default::default();
            }
        }
        (self.name, self.content, self.is_shared) =
            (remote.name(), remote.content, remote.is_shared);
        (self.ids, self.revision, self.local_key) = ([local, remote.id], remote.revision, None);
        self.is_replaced = false;
    }

    /// Notes the present id of the item on a side.
    pub(super) fn identify(&mut self, side: SyncSide, id: Option<Id>) {
        self.is_replaced |= side == SyncSide::Local && self.ids[side] != id;
        self.ids[side] = id;
    }

    /// Whether both sides are equal and as agreed, so that comparing them would change nothing.
    pub(super) fn is_current(&self, items: [&SyncItem; 2]) -> bool {
        let [own, other] = items;
        own.path == other.path
            && [own.content, other.content] == [self.content; 2]
            && other.path.names().next_back() == Some(self.name.as_str())
            && (self.ids, self.revision, self.is_shared)
                == ([own.id, other.id], other.revision, other.is_shared)
            && self.local_key.is_none()
            && !self.is_replaced
            && self.seen == items.map(SyncAttributes::of)
            && SyncAttributes::adjustment(items, self.seen).is_none()
    }

    /// Whether an item of a side is this one.
    pub(super) fn is(&self, side: SyncSide, item: &SyncItem) -> bool {
        item.id == self.ids[side] && item.is_file() == self.content.is_some()
    }
}

impl SyncBaseline {
    /// How many files there are.
    pub fn files(&self) -> usize {
        self.items.values().filter(|it| it.content.is_some()).count()
    }

    /// The key and the local id of each item.
    pub fn local_ids(&mut self) -> impl Iterator<Item = (&String, &mut Option<Id>)> {
        self.items.iter_mut().map(|(key, it)| (key, &mut it.ids[SyncSide::Local]))
    }

    /// The key and the local id of each item that is shared in the drive, wherever it is there.
    pub fn shared_local_ids(&mut self, remote: &SyncTree) -> Vec<(&String, &mut Option<Id>)> {
        let shared: BTreeSet<_> =
            remote.values().filter(|it| it.is_shared).map(|it| it.id).collect();
        let items = self.items.iter_mut().filter(|it| shared.contains(&it.1.ids[SyncSide::Remote]));
        items.map(|(key, it)| (key, &mut it.ids[SyncSide::Local])).collect()
    }

    /// Whether another local file has taken the place of the agreed one: a save by renaming, or another document.
    pub fn is_replaced(&self, key: &str) -> bool {
        self.items.get(key).is_none_or(|it| it.is_replaced)
    }

    /// The path of each agreed folder, by its local id.
    pub fn folders(&self) -> BTreeMap<Id, DrivePath> {
        let (mut paths, mut by_id) =
            (BTreeMap::from([("", DrivePath::default())]), BTreeMap::new());
        for (key, agreed) in self.items.iter().filter(|it| it.1.content.is_none()) {
            let Some(path) = paths.get(split(key).0).map(|it| it.child(&agreed.name)) else {
                continue;
            };
            by_id.extend(agreed.ids[SyncSide::Local].map(|it| (it, path.clone())));
            paths.insert(key, path);
        }
        by_id
    }

    /// Copies the part that a scope touches. The scope has to cover the actions of the last plan.
    #[must_use]
    pub fn part(&self, scope: &SyncScope) -> Self {
        let (items, ignored) = (scope.part(&self.items), scope.part(&self.ignored));
        Self { items, ignored, sent: self.sent.clone(), ..*self }
    }

    /// Replaces the part that a scope touches.
    pub fn replace(&mut self, scope: &SyncScope, part: Self) {
        scope.replace(&mut self.items, part.items);
        scope.replace(&mut self.ignored, part.ignored);
        (self.sent, self.newest, self.is_moving) = (part.sent, part.newest, part.is_moving);
    }

    /// Whether such a part can be planned alone: its folders and shared files are in their places on both sides, and the
    /// folders above the scope are agreed on.
    pub fn is_anchored(
        &self,
        scope: &SyncScope,
        trees: [&SyncTree; 2],
        excluded: &ExcludedKeys,
    ) -> bool {
        let shared = trees[SyncSide::Remote].values().filter(|it| it.is_shared);
        let shared: BTreeSet<_> = shared.map(|it| it.id).collect();
        let is_safe = |(key, agreed): (&String, &BaselineItem)| {
            let is_at = |side: SyncSide| trees[side].get(key).is_some_and(|it| agreed.is(side, it));
            let may_move = agreed.content.is_some()
                && scope.covers(key)
                && !shared.contains(&agreed.ids[SyncSide::Remote]);
            agreed.local_key.is_none()
                && (may_move || (is_at(SyncSide::Local) && is_at(SyncSide::Remote)))
        };
        let mut keys = trees.into_iter().flat_map(BTreeMap::keys);
        self.items.iter().all(is_safe)
            && keys.all(|it| scope.covers(it) || self.items.contains_key(it) || excluded.covers(it))
    }

    /// Notes that both sides have the same content and time. The next plan compares their modes.
    pub fn agree(&mut self, local: &SyncItem, remote: &SyncItem) {
        let key = key(&remote.path);
        self.sent.remove(&key);
        let agreed = self.items.entry(key).or_default();
        agreed.update(local.id, remote);
        for (seen, item) in agreed.seen.iter_mut().zip([local, remote]) {
            seen.modified_at = SyncAttributes::of(item).modified_at;
        }
    }

    /// Notes that the device has an item of the drive, with its mode and time as far as it can store them.
    pub fn accept(&mut self, local: &SyncItem, remote: &SyncItem) {
        if !self.is_moving {
            let key = key(&remote.path);
            self.sent.remove(&key);
            let agreed = self.items.entry(key).or_default();
            agreed.update(local.id, remote);
            agreed.seen = [local, remote].map(SyncAttributes::of);
        }
    }

    /// Notes that both sides have nothing at a path.
    pub fn forget(&mut self, path: &DrivePath) {
        if !self.is_moving {
            take(&mut self.items, &key(path));
        }
    }

    /// Notes that a local file was seen to move from one key to another. It may have got another id since, from an editor.
    pub fn follow(&mut self, from: &str, to: &str, local: &SyncTree) {
        if !self.items.contains_key(to)
            && let Some(to) = local.get(to).filter(|it| it.is_file() && !it.path.is_conflicted())
            && let Some(agreed) = self.items.get_mut(from).filter(|it| it.content.is_some())
            && local.get(from).is_none_or(|it| !agreed.is(SyncSide::Local, it))
        {
            agreed.identify(SyncSide::Local, to.id);
        }
    }

    /// Starts anew from a drive that has lost a part of its history. The device's later changes then count as created,
    /// edited or moved on the device.
    ///
    /// Returns the files that were written in both histories, with the content that was agreed on. Each is a conflict, unless
    /// [`SyncBaseline::trust`] is called.
    pub fn rebase(&mut self, remote: &SyncTree) -> Vec<(DrivePath, BlockHash)> {
        let (old, mut disputed) = (std::mem::take(self).items, Vec::new());
        let by_id: BTreeMap<_, _> = old.iter().map(|it| (it.1.ids[SyncSide::Remote], it)).collect();
        let ids: BTreeSet<_> = remote.values().map(|it| it.id).collect();
        let shared: BTreeSet<_> =
            remote.values().filter(|it| it.is_shared).map(|it| it.id).collect();
        for (key, item) in remote {
            let is_replaced = |it: &BaselineItem| {
                item.content.is_some_and(|content| it.replaced.contains(&content))
            };
            // Another device may have sent an older text of a lost file.
            let namesake = old.get_key_value(key).filter(|(_, it)| {
                is_replaced(it) && !item.is_shared && !ids.contains(&it.ids[SyncSide::Remote])
            });
            let found = by_id.get(&item.id).copied().or(namesake);
            let Some((at, known)) = found.filter(|it| it.1.content.is_some() == item.is_file())
            else {
                continue;
            };
            // The item may have been taken out of a shared folder since, and must not be moved back. Both are kept.
            let is_above = |id| above(key).any(|it| remote.get(it).is_some_and(|it| it.id == id));
            let mut folders = above(at).filter_map(|it| Some(old.get(it)?.ids[SyncSide::Remote]));
            if folders.any(|id| shared.contains(&id) && !is_above(id)) {
                continue;
            }
            let mut agreed =
                BaselineItem { name: item.name(), seen: Default::default(), ..known.clone() };
            agreed.ids[SyncSide::Remote] = item.id;
            agreed.local_key = agreed.local_key.or_else(|| (at != key).then(|| at.clone()));
            if let Some((own, other)) = known.content.zip(item.content).filter(|it| it.0 != it.1) {
                let is_older = item.revision < known.revision || is_replaced(known);
                // The drive may have lost a pin too.
                agreed.is_replaced = true;
                agreed.content = Some(if is_older { other } else { no_content() });
                disputed.extend((!is_older).then(|| (item.path.clone(), own)));
            }
            self.items.insert(key.clone(), agreed);
        }
        disputed
    }

    /// Notes that the drive has some content among the revisions of a file.
    pub fn trust(&mut self, path: &DrivePath, content: BlockHash) {
        self.items.entry(key(path)).and_modify(|it| it.content = Some(content));
    }

    /// Notes that the drive may have lost some revisions.
    pub fn distrust(&mut self, revisions: &BTreeSet<RevisionId>) {
        if revisions.is_empty() {
            return;
        }
        for agreed in self.items.values_mut().chain(self.ignored.values_mut()) {
            if agreed.revision.is_some_and(|it| revisions.contains(&it)) {
                agreed.content = Some(no_content());
            }
        }
    }

    /// Restores the agreements about items that are no longer ignored, if both sides still have the same item.
    pub(super) fn resume(&mut self, sides: SyncPlanInput<'_>) {
        for (key, agreed) in self.ignored.extract_if(.., |key, _| !sides.excluded.covers(key)) {
            let [Some(own), Some(other)] = sides.trees.map(|it| it.get(&key)) else { continue };
            let is_saved = own.is_file() && other.is_file() && !other.is_shared;
            let is_same =
                agreed.is(SyncSide::Remote, other) && (is_saved || agreed.is(SyncSide::Local, own));
            let folder = split(&key).0;
            if is_same && (folder.is_empty() || self.items.contains_key(folder)) {
                self.items.entry(key).or_insert(agreed);
            }
        }
    }

    /// Marks the items that the last plan has sent as agreed, if the drive has them.
    pub(super) fn note_arrivals(&mut self, remote: &SyncTree) {
        let before = self.newest;
        self.newest = remote.values().map(|it| it.id).fold(before, Ord::max);
        for (key, sent) in std::mem::take(&mut self.sent) {
            let Some(item) = remote.get(&key).filter(|it| it.content == sent.content) else {
                continue;
            };
            if item.id > before
                || self.items.get(&key).is_some_and(|it| it.is(SyncSide::Remote, item))
            {
                self.items.entry(key).or_default().update(sent.ids[SyncSide::Local], item);
            }
        }
    }
}

/// A content that no file has, since no list is empty.
fn no_content() -> BlockHash {
    BlockHash::of_list(&[])
}

// Modes and times. Each side is compared with what it had itself, so one that cannot store a value changes nothing.

/// The mode of an item and the time of a file. In an action, none leaves the value as it is.
#[data(json)]
#[derive(Copy, Default)]
pub struct SyncAttributes {
    /// Its permissions.
    pub mode: Option<FileMode>,
    /// When it was changed.
    pub modified_at: Option<Time>,
}

impl SyncAttributes {
    pub(super) fn of(item: &SyncItem) -> Self {
        Self { mode: item.mode, modified_at: item.content.map(|_| item.modified_at) }
    }

    /// The attributes of a file that is copied to a side.
    pub(super) fn written(side: SyncSide, items: [Option<&SyncItem>; 2], seen: [Self; 2]) -> Self {
        let source = Self::of(items[side.other()].expect("a copy has a source"));
        let mode = match (items, seen[SyncSide::Local].mode) {
            ([Some(own), Some(other)], _) => {
                merged_mode(own, other, seen).or(own.mode.filter(|_| side == SyncSide::Local))
            }
            // A name stays private when its file has become a conflicted copy.
            ([None, _], Some(own)) => Some(source.mode.map_or(own, |it| restrict(it, own))),
            _ => source.mode,
        };
        Self { mode, ..source }
    }

    /// The next change that makes two items with the same content equal: first in the drive, then on the device.
    pub(super) fn adjustment(items: [&SyncItem; 2], seen: [Self; 2]) -> Option<(SyncSide, Self)> {
        let (now, sides) = (items.map(Self::of), [SyncSide::Remote, SyncSide::Local]);
        let mode = merged_mode(items[SyncSide::Local], items[SyncSide::Remote], seen);
        let time = sides.into_iter().find_map(|side| {
            now[side].modified_at.filter(|it| seen[side].modified_at.is_some_and(|old| old != *it))
        });
        let mut changes = sides.into_iter().map(|side| {
            let mode = mode.filter(|_| mode != now[side].mode);
            (side, Self { mode, modified_at: time.filter(|_| time != now[side].modified_at) })
        });
        changes.find(|it| it.1 != Self::default())
    }
}

impl SyncItem {
    /// The mode if it is private or executable: a device's default mode would be wrong for such an item.
    pub fn special_mode(&self) -> Option<FileMode> {
        let executable = if self.is_file() { 0o100 } else { 0 };
        self.mode.filter(|it| it.bits() & (executable | 0o044) != 0o044)
    }
}

/// The mode that both sides should have; none if neither has changed it.
fn merged_mode(own: &SyncItem, other: &SyncItem, seen: [SyncAttributes; 2]) -> Option<FileMode> {
    let (local, [was_local, was_remote]) = (own.mode?, seen.map(|it| it.mode));
    match other.mode {
        None if was_local.is_none() => own.special_mode(),
        Some(remote) if was_remote != Some(remote) => {
            let is_chosen = was_remote.is_some() && was_local == Some(local);
            Some(if is_chosen { remote } else { restrict(remote, local) })
        }
        _ => own.mode.filter(|_| own.mode != was_local),
    }
}

/// A mode without the rights that another one denies to the group and to others. Those who may read may also execute.
fn restrict(mode: FileMode, other: FileMode) -> FileMode {
    FileMode::new(mode.bits() & (0o700 | other.bits() | ((other.bits() & 0o044) >> 2)))
}
