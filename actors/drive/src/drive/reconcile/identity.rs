//! Identity of items: each agreed item is found on both sides by its id, or else by its name in its folder.
//!
//! Links and members belong to an entry of the drive, so these rules decide what they show. In doubt an item counts as gone.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

use crate::drive::reconcile::SyncSide::{Local, Remote};
use crate::drive::reconcile::agreed::BaselineItem;
use crate::drive::reconcile::trees::{
    SyncItem, SyncPlanInput, SyncSide, above, covers, split, subtree,
};

/// The agreed items, with their places.
pub(super) struct ItemMatching<'a> {
    pub(super) sides: SyncPlanInput<'a>,
    base: &'a BTreeMap<String, BaselineItem>,
    /// In the order of their keys in the base.
    pub(super) pairs: Vec<AgreedPair<'a>>,
    /// The index of the pair at each key of a side.
    claims: [BTreeMap<&'a str, usize>; 2],
}

/// An agreed item.
#[derive(Clone, Copy)]
pub(super) struct AgreedPair<'a> {
    pub(super) key: &'a str,
    pub(super) agreed: &'a BaselineItem,
    /// The index of its folder, if the base has that.
    folder: Option<usize>,
    /// Its key on each side where it still is.
    pub(super) at: [Option<&'a str>; 2],
    /// Whether it has another folder or name there.
    pub(super) is_moved: [bool; 2],
    /// Whether one side has deleted it and the other has moved it, or its folder. It then counts as new.
    pub(super) is_rescued: bool,
}

impl<'a> AgreedPair<'a> {
    /// Its side and key, if only one side has it.
    pub(super) fn survivor(&self) -> Option<(SyncSide, &'a str)> {
        self.at[Local].map(|it| (Local, it)).xor(self.at[Remote].map(|it| (Remote, it)))
    }

    /// Whether a key of a side is at or below it.
    pub(super) fn contains(&self, side: SyncSide, key: &str) -> bool {
        above(key).any(|it| Some(it) == self.at[side])
    }

    /// Whether it was below a folder, and a side now has it elsewhere.
    pub(super) fn has_left(&self, side: SyncSide, folder: &Self) -> bool {
        above(self.key).any(|it| it == folder.key)
            && self.at[side].is_some_and(|at| !folder.contains(side, at))
    }
}

impl<'a> ItemMatching<'a> {
    pub(super) fn of(base: &'a BTreeMap<String, BaselineItem>, sides: SyncPlanInput<'a>) -> Self {
        let mut pairs: Vec<AgreedPair<'a>> = Vec::with_capacity(base.len());
        for (key, agreed) in base {
            let folder = pairs.binary_search_by_key(&split(key).0, |it| it.key).ok();
            let (at, is_moved, is_rescued) = Default::default();
            pairs.push(AgreedPair { key, agreed, folder, at, is_moved, is_rescued });
        }
        let mut matching = Self { sides, base, pairs, claims: Default::default() };
        for side in [Remote, Local] {
            matching.find_by_id(side);
            matching.find_by_name(side);
        }
        matching.separate_edits_from_old_texts();
        for index in 0..base.len() {
            let pair = matching.pairs[index];
            matching.pairs[index].is_rescued = pair.survivor().is_some_and(|(side, at)| {
                let is_aside = sides.trees[side][at].path.is_conflicted()
                    && !sides.trees[side.other()].contains_key(at);
                (pair.is_moved[side] && !is_aside)
                    || pair.folder.is_some_and(|it| matching.pairs[it].is_rescued)
            });
        }
        matching
    }

    /// The agreed item at a key of a side; none if what is there is new.
    pub(super) fn pair_at(&self, side: SyncSide, key: &str) -> Option<&AgreedPair<'a>> {
        self.claims[side].get(key).map(|it| &self.pairs[*it]).filter(|it| !it.is_rescued)
    }

    /// The agreed items at and above a key of a side that are shared in the drive.
    pub(super) fn shares(
        &self,
        side: SyncSide,
        key: &str,
    ) -> impl Iterator<Item = &AgreedPair<'a>> {
        let pairs = above(key).filter_map(move |it| self.pair_at(side, it));
        pairs.filter(|it| it.at[Remote].is_some_and(|at| self.sides.trees[Remote][at].is_shared))
    }

    /// The item that a side has under the agreed name, wherever its folder is now.
    pub(super) fn namesake(
        &self,
        side: SyncSide,
        pair: &AgreedPair<'a>,
    ) -> Option<(&'a str, &'a SyncItem)> {
        let key = [self.folder(side, pair)?, split(pair.key).1].concat();
        self.sides.trees[side].get_key_value(&key).map(|(key, it)| (&**key, it))
    }

    /// Its key, if a side has set an item aside. A conflicted copy in another folder counts as moved there by its user.
    pub(super) fn aside(&self, side: SyncSide, pair: &AgreedPair<'a>) -> Option<&'a str> {
        pair.at[side].filter(|at| {
            self.sides.trees[side][*at].path.is_conflicted()
                && self.folder(side, pair) == Some(split(at).0)
        })
    }

    /// The items that either side still has, with their present ids.
    pub(super) fn refreshed(&self) -> BTreeMap<String, BaselineItem> {
        let present = self.pairs.iter().filter(|it| it.at != [None, None]);
        present.map(|it| (it.key.to_owned(), self.refresh(it))).collect()
    }

    /// The items under their present keys, once no more moves can be made; and the keys of the moves that have to wait.
    pub(super) fn settled(&self) -> (BTreeMap<String, BaselineItem>, BTreeSet<String>) {
        let (mut items, mut waiting) = (BTreeMap::new(), BTreeSet::new());
        let (mut keys, mut survivors) = (Vec::<String>::new(), BTreeMap::new());
        for pair in &self.pairs {
            let items = if pair.survivor().is_some() { &mut survivors } else { &mut items };
            let ((folder, name), [local, remote]) = (split(pair.key), pair.at);
            // Another item may have the old name of one that was set aside on its way.
            let mut sides = [Remote, Local].into_iter().filter(|_| pair.is_moved == [true; 2]);
            let name = sides.find_map(|it| self.aside(it, pair)).map_or(name, |it| split(it).1);
            let old = || [pair.folder.map_or(folder, |it| &keys[it]), name].concat();
            let mut key = self.key_in_waiting_folder(pair).unwrap_or_else(old);
            let is_held = covers(&self.sides.excluded.held, &key) || covers(&waiting, &key);
            if local != remote && (pair.survivor().is_none() || is_held) {
                waiting
                    .extend([local, remote, Some(&key)].into_iter().flatten().map(str::to_owned));
                items.insert(key.clone(), self.refresh(pair));
            } else if let Some(at) = local.or(remote).filter(|_| !pair.is_rescued) {
                at.clone_into(&mut key);
                items.entry(key.clone()).or_insert_with(|| self.refresh(pair));
            }
            keys.push(key);
        }
        // An item that one side has lost yields its key, or the item that has that key now would pass for a save of it.
        survivors.append(&mut items);
        (survivors, waiting)
    }

    /// The new key of an item that has moved to the same place on both sides, in a folder whose own move has to wait.
    /// Under its old key, a later plan would take the device's move for one in the drive.
    fn key_in_waiting_folder(&self, pair: &AgreedPair<'a>) -> Option<String> {
        let [own, other] = [pair.at[Local]?, pair.at[Remote]?];
        if own == other || !pair.is_moved.contains(&true) {
            return None;
        }
        let folders = above(own).skip(1).filter_map(|it| self.pair_at(Local, it));
        let common = folders.map_while(|it| {
            let rest = &own[it.at[Local]?.len()..];
            (other.strip_prefix(it.at[Remote]?)? == rest).then_some((it, rest))
        });
        let (folder, rest) = common.last()?;
        let mut sides = [Remote, Local].into_iter();
        let unmoved = sides.find(|it| !folder.is_moved[*it] || self.aside(*it, folder).is_some());
        Some([unmoved.and_then(|it| folder.at[it]).unwrap_or(folder.key), rest].concat())
    }

    fn refresh(&self, pair: &AgreedPair<'a>) -> BaselineItem {
        let mut agreed = pair.agreed.clone();
        agreed.local_key.take_if(|_| pair.at[Local].is_some());
        for side in [Local, Remote] {
            if let Some(at) = pair.at[side] {
                agreed.identify(side, self.sides.trees[side][at].id);
            }
        }
        agreed
    }

    pub(super) fn folder(&self, side: SyncSide, pair: &AgreedPair<'a>) -> Option<&'a str> {
        pair.folder.map_or(Some(split(pair.key).0), |it| self.pairs[it].at[side])
    }

    /// The key that an item would have on a side that has lost it, perhaps with its folders.
    pub(super) fn vacated_key(&self, side: SyncSide, pair: &AgreedPair<'a>) -> String {
        let mut folders = successors(Some(pair), |it| Some(&self.pairs[it.folder?]));
        let (old, new) = folders.find_map(|it| Some((it.key, it.at[side]?))).unwrap_or_default();
        [new, &pair.key[old.len()..]].concat()
    }

    fn claim(&mut self, side: SyncSide, index: usize, key: &'a str) {
        if *self.claims[side].entry(key).or_insert(index) == index {
            self.pairs[index].at[side] = Some(key);
        }
    }

    /// Hard links have the same id, so items that have kept their place or their name are matched first.
    fn find_by_id(&mut self, side: SyncSide) {
        let mut others = BTreeMap::<_, Vec<_>>::new();
        for (key, item) in self.sides.trees[side] {
            match self.pairs.binary_search_by_key(&&**key, |it| it.key) {
                Ok(index) if self.pairs[index].agreed.is(side, item) => {
                    self.claim(side, index, key);
                }
                _ if item.id.is_none() || covers(&self.sides.excluded.ignored, key) => {}
                _ => others.entry((item.id, item.is_file())).or_default().push(&**key),
            }
        }
        for index in 0..self.pairs.len() {
            let pair @ AgreedPair { agreed, at, .. } = self.pairs[index];
            let keys = others.get_mut(&(agreed.ids[side], agreed.content.is_some()));
            let Some(keys) = keys.filter(|_| at[side].is_none()) else { continue };
            if let Some((key, _)) = self.namesake(side, &pair).filter(|it| agreed.is(side, it.1)) {
                self.claim(side, index, key);
            }
            while self.pairs[index].at[side].is_none()
                && let Some(key) = keys.pop()
            {
                if side == Remote || self.is_move(&pair, key) {
                    self.claim(side, index, key);
                }
            }
        }
    }

    /// Whether a local item has moved to the key at which its id is now.
    fn is_move(&self, pair: &AgreedPair<'a>, to: &str) -> bool {
        let [local, remote] = self.sides.trees;
        let item = &local[to];
        let Some(theirs) = pair.at[Remote].filter(|_| !pair.is_moved[Remote]) else { return true };
        if !item.is_file() {
            let is_there = |(key, it): (&String, &BaselineItem)| {
                local
                    .get(&[to, &key[pair.key.len()..]].concat())
                    .is_some_and(|own| own.is_file() && it.is(Local, own))
            };
            return !item.is_id_reused || self.base.range(subtree(pair.key)).any(is_there);
        }
        let theirs = &remote[theirs];
        let is_set_aside = item.path.is_conflicted() && theirs.content != pair.agreed.content;
        // An editor renames the old file to a backup, or a temporary file over the old one.
        let is_backup =
            item.path.is_temporary() && self.namesake(Local, pair).is_some_and(|it| it.1.is_file());
        let is_save = theirs.path.is_temporary() && self.base.contains_key(to);
        split(to).1 == split(pair.key).1 || !(is_set_aside || is_backup || is_save)
    }

    /// A new item under the name of one that is gone takes its place: programs save files that way.
    fn find_by_name(&mut self, side: SyncSide) {
        for index in 0..self.pairs.len() {
            let pair = self.pairs[index];
            if pair.at[side].is_none()
                && let Some((key, item)) = self.successor(side, &pair)
                && item.is_file() == pair.agreed.content.is_some()
                && (item.is_file() || self.is_same_folder(side, &pair, key))
            {
                self.claim(side, index, key);
            }
            let place = self.pairs[index].at[side].map(split);
            self.pairs[index].is_moved[side] = place.is_some_and(|(folder, name)| {
                Some(folder) != self.folder(side, &pair) || name != split(pair.key).1
            });
        }
    }

    /// A file that the device has edited and brought into a shared folder counts as deleted and new. A move would show its
    /// old text there.
    fn separate_edits_from_old_texts(&mut self) {
        for index in 0..self.pairs.len() {
            let AgreedPair { key, agreed, at: [Some(own), Some(theirs)], .. } = self.pairs[index]
            else {
                continue;
            };
            let [local, remote] = self.sides.trees;
            let is_edited =
                local[own].content != agreed.content && remote[theirs].content == agreed.content;
            let is_entered = |it: &AgreedPair<'a>| {
                !it.contains(Remote, theirs) && above(key).all(|folder| folder != it.key)
            };
            if is_edited && self.shares(Local, split(own).0).any(is_entered) {
                self.claims[Local].remove(own);
                (self.pairs[index].at[Local], self.pairs[index].is_moved[Local]) = (None, false);
            }
        }
    }

    fn successor(&self, side: SyncSide, pair: &AgreedPair<'a>) -> Option<(&'a str, &'a SyncItem)> {
        match pair.agreed.local_key.as_deref().filter(|_| side == Local) {
            // A file that was saved again is not deleted, even if it has the old content.
            _ if side == Local && pair.at[Remote].is_none() && pair.agreed.ids[Local].is_some() => {
                None
            }
            Some(key) if Some(split(key).0) != self.folder(Local, pair) => None,
            Some(key) => self.sides.trees[Local].get(key).map(|it| (key, it)),
            None => self.namesake(side, pair),
        }
    }

    /// Whether a new folder takes the place of the old one. If anything in it is shared, it has to be a copy.
    fn is_same_folder(&self, side: SyncSide, pair: &AgreedPair<'a>, key: &str) -> bool {
        let below = |side: SyncSide, key| self.sides.trees[side].range(subtree(key));
        let theirs = if side == Remote { Some(key) } else { pair.at[Remote] };
        let is_shared = pair.agreed.is_shared
            || theirs.is_some_and(|it| below(Remote, it).any(|it| it.1.is_shared));
        let old =
            self.base.range(subtree(pair.key)).map(|(at, it)| (&at[pair.key.len()..], it.content));
        let new = below(side, key).map(|(at, it)| (&at[key.len()..], it.content));
        let has_files = new.clone().any(|it| it.1.is_some());
        pair.agreed.ids[side].is_none() || !is_shared || (has_files && old.eq(new))
    }
}
