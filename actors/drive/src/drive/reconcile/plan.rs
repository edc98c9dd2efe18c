//! Plans: moves first, then contents. An edit wins over a deletion; of two edits the one in the drive keeps the name.

use std::collections::BTreeSet;

use entity::Time;

use crate::drive::path::DrivePath;
use crate::drive::reconcile::SyncSide::{Local, Remote};
use crate::drive::reconcile::agreed::{BaselineItem, SyncAttributes, SyncBaseline};
use crate::drive::reconcile::identity::{AgreedPair, ItemMatching};
use crate::drive::reconcile::trees::{
    ExcludedKeys, SyncItem, SyncPlanInput, SyncSide, SyncTree, above, covers, key, split, subtree,
    take,
};

/// One step of a plan, at a path of one side.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SyncAction {
    pub side: SyncSide,
    /// The path, as that side spells it.
    pub path: DrivePath,
    pub step: SyncStep,
}

/// Kind of an action, with its arguments.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum SyncStep {
    MakeFolder,
    /// Copies the file from the other side. Then call [`SyncBaseline::agree`].
    Write(SyncAttributes),
    /// Sets the mode or the time. On the device, then call [`SyncBaseline::accept`].
    Adjust(SyncAttributes),
    /// Deletes the item with its subtree. Then call [`SyncBaseline::forget`].
    Delete,
    /// Moves it to a free path, or gives it another spelling.
    Move(DrivePath),
}

impl SyncStep {
    /// The destination of a move.
    pub fn destination(&self) -> Option<&DrivePath> {
        if let Self::Move(to) = self { Some(to) } else { None }
    }
}

impl SyncBaseline {
    /// Notes what both sides agree on, and returns the next actions, folders before their contents. Save the base before any
    /// action but a download.
    pub fn plan(
        &mut self,
        local: &SyncTree,
        remote: &SyncTree,
        excluded: &ExcludedKeys,
        now: Time,
    ) -> Vec<SyncAction> {
        let (sides, mut waiting) =
            (SyncPlanInput { trees: [local, remote], excluded, now }, BTreeSet::new());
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
        // These deletions are planned with all others, so that a device can count them together.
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
    pub fn changed_keys<'a>(&self, local: &'a SyncTree, remote: &'a SyncTree) -> Vec<&'a String> {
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
        sides: SyncPlanInput<'_>,
        waiting: &mut BTreeSet<String>,
    ) -> (Vec<SyncAction>, BTreeSet<String>) {
        let is_in_place = |side: SyncSide| {
            let mut tree = sides.trees[side].iter();
            self.items.iter().all(|(key, agreed)| {
                tree.find(|it| it.0 == key).is_some_and(|it| agreed.is(side, it.1))
            })
        };
        if is_in_place(Local) && is_in_place(Remote) {
            return Default::default();
        }
        let old = std::mem::take(&mut self.items);
        let matching = ItemMatching::of(&old, sides);
        let IndependentMoves { actions, recreated, replaced, deleted, .. } =
            IndependentMoves::of(&matching);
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
    fn expect(&mut self, key: &str, SyncAction { side, step, .. }: &SyncAction, local: &SyncTree) {
        if (*side, step) == (Local, &SyncStep::MakeFolder) {
            self.expect_folder(*side, key);
        }
        if *side == Remote && matches!(step, SyncStep::MakeFolder | SyncStep::Write(_)) {
            self.sent.entry(key.to_owned()).or_default().update(local[key].id, &local[key]);
        }
    }

    /// A deleted folder that the device itself creates again is the same folder.
    fn expect_folder(&mut self, side: SyncSide, key: &str) {
        if let Some(agreed) = self.items.get_mut(key) {
            (agreed.ids[side], agreed.local_key) = (None, None);
        }
    }

    fn compare(&mut self, key: &str, sides: SyncPlanInput<'_>) -> Option<SyncAction> {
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
        let Some((side, change)) = SyncAttributes::adjustment(items, agreed.seen) else {
            agreed.seen = items.map(SyncAttributes::of);
            return None;
        };
        Some(SyncAction { side, path: items[side].path.clone(), step: SyncStep::Adjust(change) })
    }

    /// Whether a local folder with files has only its name in common with that of the drive.
    fn is_unrelated(&self, key: &str, sides: SyncPlanInput<'_>) -> bool {
        let [local, remote] = sides.trees;
        let mut files = local.range(subtree(key)).filter(|it| it.1.size > 0).peekable();
        self.items.range(subtree(key)).next().is_none()
            && files.peek().is_some()
            && files.all(|(key, own)| remote.get(key).is_none_or(|it| it.content != own.content))
    }

    /// The action for a key at which the contents differ.
    fn settle(&mut self, key: &str, sides: SyncPlanInput<'_>) -> SyncAction {
        let items = sides.trees.map(|it| it.get(key));
        let side = match (sides.trees.map(|it| self.has_changed(it, key, sides.excluded)), items) {
            ([true, false], _) | ([true, true], [_, None]) => Remote,
            ([true, true], [Some(own), Some(other)]) if !self.has_copy(own, sides) => {
                if own.is_file() && other.is_file() {
                    let agreed = self.items.entry(key.to_owned());
                    agreed.or_insert_with(|| BaselineItem::disputed(own, other)).seen[Local].mode =
                        own.mode;
                }
                let step = SyncStep::Move(sides.spare(&own.path));
                return SyncAction { side: Local, path: own.path.clone(), step };
            }
            _ => Local,
        };
        let (target, source) = (items[side], items[side.other()]);
        let step = match (source.map(SyncItem::is_file), target.map(SyncItem::is_file)) {
            (Some(true), None | Some(true)) => {
                let agreed = self.items.get(key).filter(|it| it.content.is_some());
                SyncStep::Write(SyncAttributes::written(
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
    fn has_changed(&self, tree: &SyncTree, key: &str, excluded: &ExcludedKeys) -> bool {
        let differs = |key: &str| {
            tree.get(key).map(|it| it.content) != self.items.get(key).map(|it| it.content)
                && !covers(&excluded.expendable, key)
        };
        differs(key) || tree.range(subtree(key)).any(|(key, _)| differs(key))
    }

    /// Whether the drive has a local file as a conflicted copy already, of any day, which the device is going to keep.
    fn has_copy(&self, own: &SyncItem, sides: SyncPlanInput<'_>) -> bool {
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

// Moves that bring each item to the same path on both sides. They come before all else, so that edits go along.
//
// An item that blocks a move gets the name of a conflicted copy. It keeps that only if it has no other place to go,
// which is how names are swapped. Moves are not recorded, because the next plan derives their progress from the ids.

/// The next moves. None of them depends on another.
pub(super) struct IndependentMoves<'a> {
    matching: &'a ItemMatching<'a>,
    pub(super) actions: Vec<SyncAction>,
    /// The keys in the base of the deleted folders that a side creates again.
    pub(super) recreated: Vec<(SyncSide, &'a str)>,
    /// The keys of replaced items, which must not be compared with their successors.
    pub(super) replaced: Vec<&'a str>,
    /// The keys that the drive has to delete before their folder enters a shared one. Some may be held.
    pub(super) deleted: BTreeSet<String>,
    /// The keys of each side that the actions touch.
    busy: [BTreeSet<String>; 2],
    /// Whether an action waits for those deletions, or for something that is excluded.
    is_held: bool,
}

/// The rules for moves. Each pass is tried only if the one before it finds nothing to do, and no move is held.
#[derive(Clone, Copy, PartialEq)]
enum MovePass {
    /// A folder enters or leaves a shared one only after the items that do not go with it have moved.
    Ordered,
    /// Those items in turn wait for the folder, so the folder moves first.
    Unordered,
    /// Each side has moved a folder into the other one. The device's moves are undone, except those out of shared folders.
    Undo,
    /// Moves out of shared folders are undone too, since the drive has moved their destination into the shared folder.
    UndoAll,
}

impl<'a> IndependentMoves<'a> {
    pub(super) fn of(matching: &'a ItemMatching<'a>) -> Self {
        let (actions, recreated, replaced, deleted, busy, is_held) = Default::default();
        let mut moves = Self { matching, actions, recreated, replaced, deleted, busy, is_held };
        matching.pairs.iter().for_each(|it| moves.evict_if_replaced(it));
        for pass in [MovePass::Ordered, MovePass::Unordered, MovePass::Undo, MovePass::UndoAll] {
            let mut obstacles = Vec::new();
            for pair in &matching.pairs {
                let Some(leader) = moves.leader(pair) else { continue };
                let leader = match pass {
                    MovePass::Ordered | MovePass::Unordered => leader,
                    MovePass::Undo if moves.shares_left(Local, pair).next().is_some() => Local,
                    MovePass::Undo | MovePass::UndoAll => Remote,
                };
                obstacles.extend(moves.follow(pair, leader, pass));
            }
            // A folder that waits for deletions keeps its name.
            moves.busy[Remote].extend(moves.deleted.iter().cloned());
            for (side, key) in obstacles {
                moves.evict(side, key);
            }
            if moves.is_held || !moves.actions.is_empty() {
                break;
            }
        }
        moves
    }

    /// The side whose place counts, if an item that both have has moved: that which keeps it out of a shared folder, or else
    /// that which has moved it. Between equals, the drive counts.
    fn leader(&self, pair: &AgreedPair<'a>) -> Option<SyncSide> {
        let at = pair.is_moved.contains(&true).then_some([pair.at[Local]?, pair.at[Remote]?])?;
        let is_aside = |side: SyncSide| self.matching.aside(side, pair).is_some();
        let withdrawn = [Local, Remote].map(|it| self.is_withdrawn(it, pair));
        let has_private_edits = |it: SyncSide| withdrawn[it] && self.is_edited(it, at[it]);
        Some(match (pair.is_moved, withdrawn) {
            _ if has_private_edits(Local) => Local,
            _ if has_private_edits(Remote) => Remote,
            ([true, true], _) if !is_aside(Local) && self.would_expose(at) => Local,
            ([true, false], _) if self.would_expose(at) => Local,
            (_, [false, true]) => Remote,
            ([true, true], _) if !is_aside(Local) && is_aside(Remote) => Local,
            (_, [true, false]) | ([_, false], _) => Local,
            _ => Remote,
        })
    }

    /// Whether a side has anything new or edited at or below a key.
    fn is_edited(&self, side: SyncSide, key: &str) -> bool {
        self.matching.sides.trees[side].range(subtree(key)).any(|(key, item)| {
            item.content != self.matching.pair_at(side, key).and_then(|it| it.agreed.content)
        })
    }

    /// Whether the drive has an item in a shared folder, and the device has it outside of that.
    fn would_expose(&self, at: [&str; 2]) -> bool {
        let remote = self.matching.sides.trees[Remote];
        above(at[Remote]).filter(|it| remote.get(*it).is_some_and(|it| it.is_shared)).any(|it| {
            self.matching.pair_at(Remote, it).is_none_or(|it| !it.contains(Local, at[Local]))
        })
    }

    /// Whether a side has taken an item out of a shared folder, but not the folder in which the other side has it.
    fn is_withdrawn(&self, side: SyncSide, pair: &AgreedPair<'a>) -> bool {
        let mut folders = pair.at[side.other()].into_iter().flat_map(above).skip(1);
        let folder = folders.find_map(|it| self.matching.pair_at(side.other(), it));
        self.shares_left(side, pair).any(|share| folder.is_none_or(|it| !it.has_left(side, share)))
    }

    /// The shared folders that an item has left on one side only, by its own move or by that of a folder.
    fn shares_left(
        &self,
        side: SyncSide,
        pair: &AgreedPair<'a>,
    ) -> impl Iterator<Item = &AgreedPair<'a>> {
        let shares = pair.at[side.other()]
            .into_iter()
            .flat_map(move |it| self.matching.shares(side.other(), it));
        shares.filter(move |it| pair.has_left(side, it))
    }

    /// Whether the move of `from` into `folder` would take items into or out of a shared folder against the other side's
    /// will. It notes those that the device has deleted.
    fn waits_for_items(&mut self, side: SyncSide, from: &str, folder: &str) -> bool {
        let (matching, leader) = (self.matching, side.other());
        let excluded = matching.sides.excluded;
        let shares = |at, not_at| {
            matching.shares(side, at).filter(|it| !it.contains(side, not_at)).collect::<Vec<_>>()
        };
        let (entered, left) = (shares(folder, from), shares(split(from).0, folder));
        let (publishes, mut waits) = (side == Remote && !entered.is_empty(), false);
        for (key, _) in matching.sides.trees[side].range(subtree(from)).skip(1) {
            let Some(pair) = matching.pair_at(side, key) else { continue };
            if let Some(goal) = pair.at[leader] {
                waits |= entered.iter().any(|it| !it.contains(leader, goal))
                    || (left.iter().any(|it| it.contains(leader, goal)) && !excluded.covers(goal));
            } else if publishes {
                let own = matching.vacated_key(Local, pair);
                let is_deleted = !excluded.covers(&own)
                    && !excluded.is_within(&own)
                    && !excluded.covers(key)
                    && self.is_deleted(side, key);
                if is_deleted || covers(&excluded.held, key) {
                    self.deleted.insert(key.clone());
                    (waits, self.is_held) = (true, true);
                }
            }
        }
        waits
    }

    /// Takes the next step of a move, or returns the item that is in its way.
    fn follow(
        &mut self,
        pair: &AgreedPair<'a>,
        leader: SyncSide,
        pass: MovePass,
    ) -> Option<(SyncSide, &'a str)> {
        let (matching, side) = (self.matching, leader.other());
        let (goal, from, tree) = (pair.at[leader]?, pair.at[side]?, matching.sides.trees[side]);
        // The way begins at the nearest folder that both sides have.
        let common = |it| Some((it, matching.pair_at(leader, it)?.at[side]?));
        let (start, mut folder) = above(goal).skip(1).find_map(common).unwrap_or_default();
        // A folder that is about to leave a shared one does so before it gets items from outside.
        let is_leaving = matching
            .shares(side, folder)
            .any(|it| !it.contains(leader, goal) && !it.contains(side, from));
        if is_leaving
            || pair.contains(side, folder)
            || (pass == MovePass::Ordered && self.waits_for_items(side, from, folder))
        {
            return None;
        }
        let way: Vec<_> = above(goal).take_while(|it| *it != start).collect();
        for next in way.into_iter().rev() {
            let wanted = [folder, split(next).1].concat();
            let Some((key, item)) = tree.get_key_value(&wanted) else {
                let to =
                    self.path(side, folder).child(self.path(leader, next).names().next_back()?);
                if next == goal {
                    self.push(side, self.path(side, from), SyncStep::Move(to), pair.at);
                } else if self.push(side, to, SyncStep::MakeFolder, pair.at) {
                    let deleted = matching.pair_at(leader, next).filter(|it| !it.is_moved[leader]);
                    self.recreated.extend(deleted.map(|it| (side, it.key)));
                }
                return None;
            };
            let other = matching.pair_at(side, key);
            // Two new folders of one name are merged, unless one is shared and the other has files of its own.
            let is_shared = item.is_shared || matching.sides.trees[leader][next].is_shared;
            let is_new = |file| {
                above(file)
                    .take_while(|it| it != key)
                    .all(|it| matching.pair_at(side, it).is_none())
            };
            let has_own = || {
                above(from).all(|it| it != key)
                    && tree.range(subtree(key)).any(|it| it.1.is_file() && is_new(it.0.as_str()))
            };
            if next == goal || item.is_file() || other.is_some() || (is_shared && has_own()) {
                // Of two items that want one name, that of the drive gets it.
                let yields = side == Local
                    || other
                        .is_some_and(|it| it.at[Local].is_none() || self.leader(it) == Some(Local));
                let obstacle = if yields { (side, &**key) } else { (Local, next) };
                let is_done = next == goal && key == from;
                return (!is_done && self.is_free(pair.at)).then_some(obstacle);
            }
            folder = key;
        }
        None
    }

    /// Keeps an item that one side has deleted apart from a new one of the same name.
    fn evict_if_replaced(&mut self, pair: &AgreedPair<'a>) {
        if let Some((side, at)) = pair.survivor().filter(|it| !pair.is_moved[it.0])
            && let Some((key, item)) = self.matching.namesake(side.other(), pair)
            && item.is_file() == pair.agreed.content.is_some()
            && self.matching.pair_at(side.other(), key).is_none()
        {
            self.evict(side, at);
            self.replaced.push(at);
            self.busy[side.other()].insert(key.to_owned());
        }
    }

    /// Frees a name: deletes what the other side has deleted, and sets anything else aside.
    fn evict(&mut self, side: SyncSide, key: &str) {
        let (matching, sides) = (self.matching, self.matching.sides);
        let path = self.path(side, key);
        let step = if self.is_deleted(side, key) {
            SyncStep::Delete
        } else {
            SyncStep::Move(sides.spare(&path))
        };
        let spare = step.destination().map(self::key);
        if self.push(side, path, step, matching.pair_at(side, key).map_or([None; 2], |it| it.at)) {
            self.busy[side.other()].extend(spare);
        }
    }

    /// Whether the other side has deleted an item, and this side has changed nothing in it.
    fn is_deleted(&self, side: SyncSide, key: &str) -> bool {
        let (matching, sides) = (self.matching, self.matching.sides);
        !sides.excluded.is_within(key)
            && sides.trees[side].range(subtree(key)).all(|(key, item)| {
                let pair = matching.pair_at(side, key);
                pair.is_some_and(|it| it.survivor().is_some() && it.agreed.content == item.content)
            })
    }

    /// Adds an action for the item at some keys, and returns true, unless it has to wait.
    fn push(
        &mut self,
        side: SyncSide,
        path: DrivePath,
        step: SyncStep,
        at: [Option<&str>; 2],
    ) -> bool {
        let keys = [Some(key(&path)), step.destination().map(key)];
        let busy = &self.busy[side];
        let is_busy = |it: &String| covers(busy, it) || busy.range(subtree(it)).next().is_some();
        let is_ready = !keys.iter().flatten().any(is_busy)
            && self.is_free(at)
            && self.is_free(keys.each_ref().map(Option::as_deref));
        if is_ready {
            self.busy[side].extend(keys.into_iter().flatten());
            self.actions.push(SyncAction { side, path, step });
        }
        is_ready
    }

    fn is_free(&mut self, keys: [Option<&str>; 2]) -> bool {
        let is_held = keys.into_iter().flatten().any(|it| self.matching.sides.excluded.covers(it));
        self.is_held |= is_held;
        !is_held
    }

    /// The path of a key that a side has, or of the root.
    fn path(&self, side: SyncSide, key: &str) -> DrivePath {
        self.matching.sides.trees[side].get(key).map_or_default(|it| it.path.clone())
    }
}
