//! Three-way reconciliation of a device's folder with the drive. `roost sync` and the simulation run these rules.
//!
//! A device compares both trees with the base, which is what they last agreed on. No clock takes part. It carries out the
//! actions, reads both trees again, and goes on until there are none. An edit wins over a deletion; of two edits the one in
//! the drive keeps the name.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use entity::{Id, Time, data};
use unicode_normalization::UnicodeNormalization;

use crate::drive::api::{BlockHash, DrivePath, RevisionId, fold};

/// Files and folders by their [`key`].
pub type Tree = BTreeMap<String, Item>;

/// A file or folder on one side.
#[data]
#[derive(Default)]
pub struct Item {
    /// Where it is below the synchronized folder, as this side spells it.
    pub path: DrivePath,
    /// The content of a file; none for a folder.
    pub content: Option<BlockHash>,
    /// What it keeps when it is moved, if this side has such a thing.
    pub id: Option<Id>,
    /// The revision of a file in the drive.
    pub revision: Option<RevisionId>,
    /// The size of a file, in bytes.
    pub size: u64,
    /// When a file was changed. It is only passed on.
    pub modified_at: Time,
}

/// What both sides last agreed on.
#[data]
#[derive(Default)]
pub struct Base {
    items: BTreeMap<String, Agreed>,
    /// The uploads of the last plan. A device that is killed does not learn whether they have arrived.
    sent: BTreeMap<String, Agreed>,
}

#[data]
struct Agreed {
    name: String,
    content: Option<BlockHash>,
    /// By [`Side`].
    ids: [Option<Id>; 2],
}

/// Where an action takes place.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Side {
    /// In the folder of the device.
    Local,
    /// In the drive.
    Remote,
}

/// What has to be done at a path of one side.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Action {
    /// The side.
    pub side: Side,
    /// The path, as that side spells it.
    pub path: DrivePath,
    /// What.
    pub step: Step,
}

/// What an action does.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Step {
    /// Creates a folder.
    MakeFolder,
    /// Copies the file from the other side. Then call [`Base::agree`].
    Write,
    /// Deletes what is there, with all below it. Then call [`Base::forget`].
    Delete,
    /// Moves it, and creates missing folders. Then call [`Base::rename`].
    Move(DrivePath),
    /// Renames it to a conflicted copy.
    SetAside,
}

/// The key of a path: its folded names. All that is below a folder follows it without a gap.
pub fn key(path: &DrivePath) -> String {
    path.names().flat_map(|it| ["\0".to_owned(), fold(it)]).collect()
}

/// The keys of a folder and of all that is below it.
pub fn subtree(key: &str) -> Range<String> {
    key.to_owned()..format!("{key}\u{1}")
}

/// Applies a change of the drive to a copy of its tree.
pub fn apply(tree: &mut Tree, path: &DrivePath, item: Option<Item>, is_tree: bool) {
    let key = key(path);
    if is_tree || item.as_ref().is_none_or(|it| it.content.is_some()) {
        take(tree, &key);
    }
    tree.extend(item.filter(|_| !path.is_root()).map(|it| (key, it)));
}

/// Removes a subtree, and yields it.
pub fn take<T>(tree: &mut BTreeMap<String, T>, key: &str) -> Vec<(String, T)> {
    tree.extract_if(subtree(key), |_, _| true).collect()
}

impl Agreed {
    fn on(item: &Item, ids: [Option<Id>; 2]) -> Self {
        Self { name: name(item), content: item.content, ids }
    }
}

impl Base {
    /// How many files there are.
    pub fn files(&self) -> usize {
        self.items.values().filter(|it| it.content.is_some()).count()
    }

    /// Notes that both sides have an item.
    pub fn agree(&mut self, item: &Item, local: Option<Id>, remote: Option<Id>) {
        self.items.insert(key(&item.path), Agreed::on(item, [local, remote]));
    }

    /// Notes that both sides have nothing at a path, and says whether they had anything.
    pub fn forget(&mut self, path: &DrivePath) -> bool {
        !take(&mut self.items, &key(path)).is_empty()
    }

    /// Notes that both sides have moved an item.
    pub fn rename(&mut self, from: &DrivePath, to: &DrivePath) {
        let (old, new) = (key(from), key(to));
        for (key, mut agreed) in take(&mut self.items, &old) {
            if key == old {
                agreed.name = to.names().next_back().unwrap_or_default().nfc().collect();
            }
            self.items.insert(format!("{new}{}", &key[old.len()..]), agreed);
        }
    }

    /// Notes what both sides agree on, and yields the next actions, folders before their contents. Nothing is done at or
    /// below the keys that are `held`. Save the base before uploading.
    pub fn plan(&mut self, local: &Tree, remote: &Tree, held: &BTreeSet<String>) -> Vec<Action> {
        for (key, mut sent) in std::mem::take(&mut self.sent) {
            if let Some(arrived) = remote.get(&key).filter(|it| it.content == sent.content) {
                sent.ids[Side::Remote as usize] = arrived.id;
                self.items.insert(key, sent);
            }
        }
        let sides = Sides { trees: [local, remote], held };
        let mut actions = self.moves(sides);
        if !actions.is_empty() {
            return actions;
        }
        let keys: BTreeSet<String> =
            local.keys().chain(remote.keys()).chain(self.items.keys()).cloned().collect();
        let mut done = String::new()..String::new();
        for key in keys.iter().filter(|it| !sides.is_held(it)) {
            match (local.get(key), remote.get(key)) {
                _ if done.contains(key) => {}
                (None, None) => drop(self.items.remove(key)),
                (Some(own), Some(other)) if own.content == other.content => {
                    self.agree(other, own.id, other.id);
                }
                _ => {
                    let action = self.settle(key, sides);
                    if action.step != Step::MakeFolder {
                        done = subtree(key);
                    }
                    if (action.side, &action.step) == (Side::Remote, &Step::Write) {
                        self.sent
                            .insert(key.clone(), Agreed::on(&local[key], [local[key].id, None]));
                    }
                    actions.push(action);
                }
            }
        }
        actions
    }

    /// The action for a key at which the sides differ.
    fn settle(&self, key: &str, sides: Sides<'_>) -> Action {
        let [local, remote] = sides.trees.map(|it| it.get(key));
        let side = match (sides.trees.map(|it| self.has_changed(it, key)), local, remote) {
            ([true, false], ..) | ([true, true], _, None) => Side::Remote,
            ([false, _], ..) | (_, None, _) => Side::Local,
            (_, Some(own), Some(_)) => {
                return Action { side: Side::Local, path: own.path.clone(), step: Step::SetAside };
            }
        };
        let (target, source) = if side == Side::Local { (local, remote) } else { (remote, local) };
        let is_file = |it: &Item| it.content.is_some();
        let step = match (source.map(is_file), target.map(is_file)) {
            (Some(true), None | Some(true)) => Step::Write,
            (Some(false), None) => Step::MakeFolder,
            _ => Step::Delete,
        };
        let path = &target.or(source).expect("the sides differ").path;
        Action { side, path: sides.spell(side, path), step }
    }

    /// Whether an item is new, gone or edited. A folder has changed if anything in it is new or edited.
    fn has_changed(&self, tree: &Tree, key: &str) -> bool {
        let differs = |key: &str| {
            tree.get(key).map(|it| it.content) != self.items.get(key).map(|it| it.content)
        };
        differs(key) || tree.range(subtree(key)).any(|(key, _)| differs(key))
    }

    /// Moves and new spellings of one side that the other can follow. They come first, so that edits go along.
    fn moves(&self, sides: Sides<'_>) -> Vec<Action> {
        let (mut actions, mut busy) = (Vec::new(), BTreeSet::new());
        for (moved, side) in [(Side::Remote, Side::Local), (Side::Local, Side::Remote)] {
            let (tree, other) = (sides.trees[moved as usize], sides.trees[side as usize]);
            let gone = self.items.iter().filter(|(key, _)| !tree.contains_key(*key));
            let gone: BTreeMap<_, _> =
                gone.filter_map(|(key, it)| Some((it.ids[moved as usize]?, key))).collect();
            for (to, item) in tree {
                let from = match (other.get(to), self.items.get(to)) {
                    (Some(old), _) if old.path == item.path || name(old) == name(item) => None,
                    (Some(_), agreed) => {
                        agreed.is_none_or(|it| it.name != name(item)).then_some(to)
                    }
                    // What was set aside has left its name to the other side.
                    (None, None) if item.path.is_conflicted() => None,
                    (None, None) => item.id.and_then(|it| gone.get(&it).copied()),
                    (None, Some(_)) => None,
                };
                let Some((from, old)) = from.and_then(|it| other.get_key_value(it)) else {
                    continue;
                };
                let is_busy = |key: &str| {
                    above(key).any(|it| busy.contains(it))
                        || busy.range::<String, _>(subtree(key)).next().is_some()
                };
                let is_free = old.content.is_some() == item.content.is_some()
                    && above(to)
                        .skip(1)
                        .all(|it| other.get(it).is_none_or(|it| it.content.is_none()))
                    && [from, to].iter().all(|it| !sides.is_held(it) && !is_busy(it));
                if is_free {
                    busy.extend([from.clone(), to.clone()]);
                    let (folder, name) = item.path.split().expect("a tree has no root");
                    let step = Step::Move(sides.spell(side, &folder).child(name));
                    actions.push(Action { side, path: old.path.clone(), step });
                }
            }
        }
        actions
    }
}

#[derive(Clone, Copy)]
struct Sides<'a> {
    trees: [&'a Tree; 2],
    held: &'a BTreeSet<String>,
}

impl Sides<'_> {
    fn is_held(self, key: &str) -> bool {
        above(key).any(|it| self.held.contains(it))
    }

    /// A path with the names that a side has for it already.
    fn spell(self, side: Side, path: &DrivePath) -> DrivePath {
        match (self.trees[side as usize].get(&key(path)), path.split()) {
            (Some(item), _) => item.path.clone(),
            (None, Some((folder, name))) => self.spell(side, &folder).child(name),
            (None, None) => DrivePath::default(),
        }
    }
}

/// A key, and those of the folders above it.
fn above(key: &str) -> impl Iterator<Item = &str> {
    [key].into_iter().chain(key.rmatch_indices('\0').map(|(at, _)| &key[..at]))
}

/// The last name, composed: a system that decomposes names has not renamed anything.
fn name(item: &Item) -> String {
    item.path.names().next_back().unwrap_or_default().nfc().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Items as `PATH` for a folder or `PATH=CONTENT` for a file, each perhaps with `#ID`. A `~` is a space.
    fn tree(text: &str) -> Tree {
        let item = |text: &str| {
            let (text, id) =
                text.split_once('#').map_or((text, None), |(it, id)| (it, id.parse().ok()));
            let (path, content) =
                text.split_once('=').map_or((text, None), |(it, is)| (it, Some(is)));
            let (path, content) = (
                format!("/{}", path.replace('~', " ")).parse().unwrap(),
                content.map(|it| BlockHash::of(it.as_bytes())),
            );
            (key(&path), Item { path, content, id: id.map(Id), ..Item::default() })
        };
        text.split_whitespace().map(item).collect()
    }

    #[test]
    fn an_upload_that_has_arrived_unseen_is_agreed_on() {
        let cases = [
            ("a=2", "a=1", Side::Remote, Step::Write),
            ("", "a=1", Side::Remote, Step::Delete),
            ("a=2", "a=3", Side::Local, Step::SetAside),
        ];
        for (local, remote, side, step) in cases {
            let (mut base, held) = (Base::default(), BTreeSet::new());
            base.plan(&tree("a=1"), &tree(""), &held);
            let expected = Action { side, path: "/a".parse().unwrap(), step };
            assert_eq!(base.plan(&tree(local), &tree(remote), &held), [expected]);
        }
    }

    #[test]
    fn differences_become_actions() {
        let cases = [
            ("a=1", "a=2", "a=1", "Remote Write /a"),
            ("a=1", "a=2", "a=2", ""),
            ("a=1", "a=2", "a=3", "Local SetAside /a"),
            ("", "a a/b=1", "a=1", "Local SetAside /a"),
            ("a=1", "", "a=2", "Local Write /a"),
            ("d d/a=1", "d d/a=1", "", "Local Delete /d"),
            (
                "d d/a=1",
                "d d/a=1 d/b=2",
                "",
                "Remote MakeFolder /d, Local Delete /d/a, Remote Write /d/b",
            ),
            ("a=1", "a a/b=1", "a=1", "Remote Delete /a"),
            ("a=1#1", "a=2#1", "b=1#1", "Local Move(/b) /a"),
            ("d#1 d/a=1#2", "e#1 e/a=1#2", "d#1 d/a=2#2", "Remote Move(/e) /d"),
            ("a=1", "A=1", "a=1", "Remote Move(/A) /a"),
            ("", "A=1", "a=1", "Local Move(/a) /A"),
            ("", "e\u{301}", "é é/a=1", "Local Write /e\u{301}/a"),
            (
                "a=1#1",
                "a~(conflicted~copy~1)=2#1",
                "a=3#1",
                "Local Write /a, Remote Write /a (conflicted copy 1)",
            ),
            ("held=1", "", "held=1", ""),
        ];
        for (base, local, remote, expected) in cases {
            let (mut agreed, held) = (Base::default(), BTreeSet::from(["\0held".to_owned()]));
            agreed.plan(&tree(base), &tree(base), &BTreeSet::new());
            let show = |Action { side, path, step }| match step {
                Step::Move(to) => format!("{side:?} Move({to}) {path}"),
                Step::MakeFolder | Step::Write | Step::Delete | Step::SetAside => {
                    format!("{side:?} {step:?} {path}")
                }
            };
            let actions: Vec<_> =
                agreed.plan(&tree(local), &tree(remote), &held).into_iter().map(show).collect();
            assert_eq!(actions.join(", "), expected, "{base} | {local} | {remote}");
        }
    }
}
