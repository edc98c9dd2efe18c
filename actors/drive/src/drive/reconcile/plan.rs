//! Plans: moves first, then contents. An edit wins over a deletion; of two edits the one in the drive keeps the name.

use std::collections::BTreeSet;

use entity::Time;

use crate::drive::api::DrivePath;
use crate::drive::reconcile::Side::{Local, Remote};
use crate::drive::reconcile::agreed::Agreed;
use crate::drive::reconcile::identity::Matching;
use crate::drive::reconcile::moves::Moves;
use crate::drive::reconcile::trees::{Sides, covers, split};
use crate::drive::reconcile::{Attributes, Base, Excluded, Item, Side, Tree, key, subtree, take};

/// One step of a plan, at a path of one side.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SyncAction {
    /// The side.
    pub side: Side,
    /// The path, as that side spells it.
    pub path: DrivePath,
    /// What.
    pub step: SyncStep,
}

/// Kind of an action, with its arguments.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum SyncStep {
    /// Creates a folder.
    MakeFolder,
    /// Copies the file from the other side. Then call [`Base::agree`].
    Write(Attributes),
    /// Sets the mode or the time. On the device, then call [`Base::accept`].
    Adjust(Attributes),
    /// Deletes what is there, with all below it. Then call [`Base::forget`].
    Delete,
    /// Moves it to a free path, or gives it another spelling.
    Move(DrivePath),
}

impl SyncStep {
    /// Where it moves something.
    pub fn destination(&self) -> Option<&DrivePath> {
        if let Self::Move(to) = self { Some(to) } else { None }
    }
}

impl Base {
    /// Notes what both sides agree on, and yields the next actions, folders before their contents. Save the base before any
    /// action but a download.
    pub fn plan(
        &mut self,
        local: &Tree,
        remote: &Tree,
        excluded: &Excluded,
        now: Time,
    ) -> Vec<SyncAction> {
        let (sides, mut waiting) =
            (Sides { trees: [local, remote], excluded, now }, BTreeSet::new());
        self.note_arrivals(remote);
        self.resume(sides);
        let (mut actions, deleted) = self.moves(sides, &mut waiting);
        self.is_moving = !actions.is_empty();
        if self.is_moving {
            return actions;
        }
        for key in &excluded.ignored {
            self.ignored.extend(take(&mut self.items, key));
        }
        let mut done = String::new()..String::new();
        for key in self.changed_keys(local, remote) {
            if !done.contains(key)
                && !excluded.covers(key)
                && !covers(&waiting, key)
                && let Some(action) = self.compare(key, sides)
                && (action.step != SyncStep::Delete || waiting.range(subtree(key)).next().is_none())
            {
                if matches!(action.step, SyncStep::Delete | SyncStep::Move(_)) {
                    done = subtree(key);
                }
                self.expect(key, &action, local);
                actions.push(action);
            }
        }
        // They are planned with all other deletions, so that a device can count them together.
        for key in
            deleted.iter().filter(|it| !covers(&deleted, split(it).0) && !excluded.covers(it))
        {
            actions.push(SyncAction {
                side: Remote,
                path: remote[key].path.clone(),
                step: SyncStep::Delete,
            });
        }
        actions
    }

    /// The keys that need comparing, in order. It walks the three maps side by side, so an unchanged item costs no lookup.
    pub fn changed_keys<'a>(&self, local: &'a Tree, remote: &'a Tree) -> Vec<&'a String> {
        let (mut remote, mut base) = (remote.iter().peekable(), self.items.iter().peekable());
        let mut keys = Vec::new();
        for (key, own) in local {
            while let Some((before, _)) = remote.next_if(|it| it.0 < key) {
                keys.push(before);
            }
            while base.next_if(|it| it.0 < key).is_some() {}
            let found = remote.next_if(|it| it.0 == key).zip(base.next_if(|it| it.0 == key));
            if !found.is_some_and(|(other, agreed)| agreed.1.is_current([own, other.1])) {
                keys.push(key);
            }
        }
        keys.extend(remote.map(|it| it.0));
        keys
    }

    /// The next moves. If there are none, items get their present keys, and those that cannot move yet are `waiting`,
    /// perhaps for the deletion of the keys that it also yields.
    fn moves(
        &mut self,
        sides: Sides<'_>,
        waiting: &mut BTreeSet<String>,
    ) -> (Vec<SyncAction>, BTreeSet<String>) {
        let is_in_place = |side: Side| {
            let mut tree = sides.trees[side].iter();
            self.items.iter().all(|(key, agreed)| {
                tree.find(|it| it.0 == key).is_some_and(|it| agreed.is(side, it.1))
            })
        };
        if is_in_place(Local) && is_in_place(Remote) {
            return Default::default();
        }
        let old = std::mem::take(&mut self.items);
        let matching = Matching::of(&old, sides);
        let Moves { actions, recreated, replaced, deleted, .. } = Moves::of(&matching);
        if actions.is_empty() {
            (self.items, *waiting) = matching.settled();
            waiting.extend(replaced.into_iter().map(str::to_owned));
        } else {
            self.items = matching.refreshed();
        }
        for (side, key) in recreated {
            self.expect_folder(side, key);
        }
        (actions, deleted)
    }

    /// Prepares for an action whose outcome the device may never learn.
    fn expect(&mut self, key: &str, SyncAction { side, step, .. }: &SyncAction, local: &Tree) {
        if (*side, step) == (Local, &SyncStep::MakeFolder) {
            self.expect_folder(*side, key);
        }
        if *side == Remote && matches!(step, SyncStep::MakeFolder | SyncStep::Write(_)) {
            self.sent.entry(key.to_owned()).or_default().update(local[key].id, &local[key]);
        }
    }

    /// A deleted folder that the device itself creates again is the same folder.
    fn expect_folder(&mut self, side: Side, key: &str) {
        if let Some(agreed) = self.items.get_mut(key) {
            (agreed.ids[side], agreed.local_key) = (None, None);
        }
    }

    fn compare(&mut self, key: &str, sides: Sides<'_>) -> Option<SyncAction> {
        let [Some(own), Some(other)] = sides.trees.map(|it| it.get(key)) else {
            return Some(self.settle(key, sides));
        };
        let items = [own, other];
        if own.path != other.path && own.name() != other.name() && own.is_file() == other.is_file()
        {
            let is_kept = self.items.get(key).is_some_and(|it| it.name == other.name());
            let side = if is_kept { Remote } else { Local };
            let (path, name) = (&items[side].path, items[side.other()].path.split()?.1);
            return Some(SyncAction {
                side,
                path: path.clone(),
                step: SyncStep::Move(path.split()?.0.child(name)),
            });
        }
        if own.content != other.content {
            return Some(self.settle(key, sides));
        }
        if other.is_shared && !other.is_file() && self.is_unrelated(key, sides) {
            let step = SyncStep::Move(sides.spare(&own.path));
            return Some(SyncAction { side: Local, path: own.path.clone(), step });
        }
        let agreed = self.items.entry(key.to_owned()).or_default();
        agreed.update(own.id, other);
        let Some((side, change)) = Attributes::adjustment(items, agreed.seen) else {
            agreed.seen = items.map(Attributes::of);
            return None;
        };
        Some(SyncAction { side, path: items[side].path.clone(), step: SyncStep::Adjust(change) })
    }

    /// Whether a local folder with files has only its name in common with that of the drive.
    fn is_unrelated(&self, key: &str, sides: Sides<'_>) -> bool {
        let [local, remote] = sides.trees;
        let mut files = local.range(subtree(key)).filter(|it| it.1.size > 0).peekable();
        self.items.range(subtree(key)).next().is_none()
            && files.peek().is_some()
            && files.all(|(key, own)| remote.get(key).is_none_or(|it| it.content != own.content))
    }

    /// The action for a key at which the contents differ.
    fn settle(&mut self, key: &str, sides: Sides<'_>) -> SyncAction {
        let items = sides.trees.map(|it| it.get(key));
        let side = match (sides.trees.map(|it| self.has_changed(it, key, sides.excluded)), items) {
            ([true, false], _) | ([true, true], [_, None]) => Remote,
            ([true, true], [Some(own), Some(other)]) if !self.has_copy(own, sides) => {
                if own.is_file() && other.is_file() {
                    let agreed = self.items.entry(key.to_owned());
                    agreed.or_insert_with(|| Agreed::disputed(own, other)).seen[Local].mode =
                        own.mode;
                }
                let step = SyncStep::Move(sides.spare(&own.path));
                return SyncAction { side: Local, path: own.path.clone(), step };
            }
            _ => Local,
        };
        let (target, source) = (items[side], items[side.other()]);
        let step = match (source.map(Item::is_file), target.map(Item::is_file)) {
            (Some(true), None | Some(true)) => {
                let agreed = self.items.get(key).filter(|it| it.content.is_some());
                SyncStep::Write(Attributes::written(
                    side,
                    items,
                    agreed.map_or_default(|it| it.seen),
                ))
            }
            (Some(false), None) => SyncStep::MakeFolder,
            _ => SyncStep::Delete,
        };
        let path = &target.or(source).expect("the sides differ").path;
        SyncAction { side, path: sides.spell(side, path), step }
    }

    /// Whether an item is new, gone or edited. A folder has changed if anything in it is new or edited.
    fn has_changed(&self, tree: &Tree, key: &str, excluded: &Excluded) -> bool {
        let differs = |key: &str| {
            tree.get(key).map(|it| it.content) != self.items.get(key).map(|it| it.content)
                && !covers(&excluded.expendable, key)
        };
        differs(key) || tree.range(subtree(key)).any(|(key, _)| differs(key))
    }

    /// Whether the drive has a local file as a conflicted copy already, of any day, which the device is going to keep.
    fn has_copy(&self, own: &Item, sides: Sides<'_>) -> bool {
        let ([local, remote], copy) = (sides.trees, key(&sides.spare(&own.path)));
        let stem = copy.rfind(" copy ").map_or(&*copy, |at| &copy[..at]);
        let mut copies = remote.range(stem.to_owned()..).take_while(|it| it.0.starts_with(stem));
        own.is_file()
            && copies.any(|(key, it)| {
                (it.content, it.special_mode()) == (own.content, own.special_mode())
                    && !self.has_changed(local, key, sides.excluded)
                    && !sides.excluded.covers(key)
            })
    }
}
