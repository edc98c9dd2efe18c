//! Tests of whole plans, which are carried out on two trees in memory.

use entity::{Id, Time};

use drive::drive::api::{BlockHash, DrivePath, FileMode, RevisionId};
use drive::drive::reconcile::SyncSide::{Local, Remote};
use drive::drive::reconcile::{
    ExcludedKeys, SyncAction, SyncBaseline, SyncItem, SyncSide, SyncStep, SyncTree, key, take,
};

/// Items as `PATH#ID` for a folder or `PATH=DIGIT#ID` for a file, each perhaps with `:MODE`. A `!` marks a conflicted
/// copy. The digit is content and revision, and the id 1 is shared, as are those with a `+`.
fn tree(text: &str) -> SyncTree {
    let item = |text: &str| {
        let (text, mode) = text.split_once(':').unwrap_or((text, ""));
        let (text, id) = text.split_once('#').expect("it has an id");
        let (path, digit) = text.split_once('=').unwrap_or((text, ""));
        let item = SyncItem {
            path: format!("/{}", path.replace('!', COPY)).parse().expect("it is a path"),
            content: (!digit.is_empty()).then(|| BlockHash::of(digit.as_bytes())),
            id: id.parse().ok().map(Id),
            revision: digit.parse().ok().map(|it| RevisionId(Id(it))),
            size: digit.parse().unwrap_or(0),
            mode: u32::from_str_radix(mode, 8).ok().map(FileMode::new),
            is_shared: id == "1" || id.starts_with('+'),
            ..SyncItem::default()
        };
        (key(&item.path), item)
    };
    text.split_whitespace().map(item).collect()
}

const COPY: &str = " (conflicted copy 1970-01-01)";

/// The first id of the items that actions create. It is not shown.
const NEW: u128 = 100;

fn show(tree: &SyncTree) -> String {
    let items = tree.values().map(|it| {
        let path = Some(it.path.as_str()[1..].replace(COPY, "!"));
        let id = it.id.filter(|it| it.0 < NEW).map(|it| format!("#{}", it.0));
        let mode = it.mode.map(|it| format!(":{:o}", it.bits()));
        [path, it.content.map(|_| format!("={}", it.size)), id, mode]
            .map(Option::unwrap_or_default)
            .concat()
    });
    items.collect::<Vec<_>>().join(" ")
}

fn act(SyncAction { side, path, step }: SyncAction, trees: &mut [SyncTree; 2], new: Id) {
    let source = trees[if side == Local { Remote } else { Local }]
        .get(&key(&path))
        .cloned()
        .unwrap_or_default();
    let (tree, at) = (&mut trees[side], key(&path));
    let new = SyncItem { path: path.clone(), id: Some(new), ..SyncItem::default() };
    match step {
        SyncStep::MakeFolder => assert_eq!(tree.insert(at, new), None),
        SyncStep::Write(to) | SyncStep::Adjust(to) => {
            let it = tree.entry(at).or_insert(new);
            (it.content, it.size, it.mode) = (source.content, source.size, to.mode.or(it.mode));
        }
        SyncStep::Delete => drop(take(tree, &at)),
        SyncStep::Move(to) => {
            for (_, it) in take(tree, &at) {
                let path = to.concat(&it.path.within(&path).expect("below")).expect("short");
                assert_eq!(tree.insert(key(&path), SyncItem { path, ..it }), None);
            }
        }
    }
}

/// Carries out up to `most` actions of each plan, and returns whether the plans come to an end. `watch` sees each state
/// of the drive.
fn run(
    base: &mut SyncBaseline,
    trees: &mut [SyncTree; 2],
    most: usize,
    watch: impl Fn(&SyncTree),
) -> bool {
    let excluded = ExcludedKeys { held: ["\0held".to_owned()].into(), ..ExcludedKeys::default() };
    run_beside(&excluded, NEW, base, trees, most, watch)
}

fn run_beside(
    excluded: &ExcludedKeys,
    first_id: u128,
    base: &mut SyncBaseline,
    trees: &mut [SyncTree; 2],
    most: usize,
    watch: impl Fn(&SyncTree),
) -> bool {
    let mut ids = (first_id..).map(Id);
    (0..60).any(|_| {
        let actions = base.plan(&trees[Local], &trees[Remote], excluded, Time(0));
        for (action, id) in actions.iter().take(most).zip(&mut ids) {
            act(action.clone(), trees, id);
            watch(&trees[Remote]);
        }
        actions.is_empty()
    })
}

fn agreed_on(tree: &SyncTree) -> SyncBaseline {
    let mut base = SyncBaseline::default();
    base.plan(tree, tree, &ExcludedKeys::default(), Time(0));
    base
}

/// Checks rows of base, device, drive, and the drive in the end. The device never learns how an action has ended, and
/// in a second round it is killed after each one.
fn check(rows: &[&str], prepare: impl Fn(&mut SyncBaseline, &[SyncTree; 2])) {
    for (row, most) in rows.iter().flat_map(|it| [(it, usize::MAX), (it, 1)]) {
        let texts: Vec<_> = row.split('|').map(str::trim).collect();
        let (mut base, mut trees) = (agreed_on(&tree(texts[0])), [tree(texts[1]), tree(texts[2])]);
        prepare(&mut base, &trees);
        let is_at_rest = run(&mut base, &mut trees, most, |_| {});
        assert_eq!((is_at_rest, &*show(&trees[Remote])), (true, texts[3]), "{row}");
        let [own, other] =
            trees.each_ref().map(|it| it.iter().map(|(key, it)| (key, it.content, it.mode)));
        assert!(row.contains("held") || own.eq(other), "{row}: {}", show(&trees[Local]));
    }
}

#[test]
fn only_changed_items_are_compared() {
    let base = agreed_on(&tree("a=1#1 b=1#2 c=1#3 d=1#4 e=1#5:644"));
    let local = tree("b=1#2 c=2#3 d=1#4 e=1#5:600 f=1#6");
    let remote = tree("a=1#1 b=1#2 c=1#3 d=1#4 e=1#5:644 g=1#7");
    let keys: String = base.changed_keys(&local, &remote).iter().map(|it| &it[1..]).collect();
    assert_eq!(keys, "acefg");
}

#[test]
fn edits_are_kept() {
    let rows = [
        "a=1#1 | a=2#1 | a=1#1 | a=2#1",
        "a=1#1 | a=2#1 | a=2#1 | a=2#1",
        "a=1#1 | a=2#1 | a=3#1 | a=3#1 a!=2",
        "a=1#1 | a=2#1 | a=3#1 a!=2#2 | a=3#1 a!=2#2",
        "a=1#1 a!=2#2 | a=2#1 | a=3#1 a!=2#2 | a=3#1 a (conflicted copy 1970-01-01 2)=2",
        "| a=2#2 | a=3#1 | a=3#1 a!=2",
        "| a#2 a/b=1#3 | a=1#1 | a=1#1 a! a!/b=1",
        "a=1#1 | | a=2#1 | a=2#1",
        "d#1 d/a=1#2 | d#1 d/a=1#2 | |",
        "d#1 d/a=1#2 | d#1 d/a=1#2 d/b=2#3 | | d d/b=2",
        "d#1 d/a=1#2 | | d#1 d/a=1#2 d/b=2#3 | d#1 d/b=2#3",
        "a=1#1 | a#2 a/b=1#3 | a=1#1 | a a/b=1",
        "a=1#1 | A=1#1 | a=1#1 | A=1#1",
        "| A=1#2 | a=1#1 | a=1#1",
        "| e\u{301}#3 | é#1 é/a=1#2 | é#1 é/a=1#2",
        "held=1#1 a=2#2 | | held=1#1 a=2#2 | held=1#1",
    ];
    check(&rows, |_, _| {});
}

#[test]
fn entries_follow_their_items() {
    let rows = [
        "a=1#1 | a=2#1 | b=1#1 | b=2#1",
        "a=1#1 | b=1#1 | c=1#1 | c=1#1",
        "a=1#1 | b=1#1 | | b=1",
        "d#1 d/a=1#2 | d#1 a=2#2 | d#1 d/b=1#2 | a=2#2 d#1",
        "d#1 d/a=1#2 | e#1 e/a=2#3 | d#1 d/a=1#2 | e#1 e/a=2#2",
        "d#1 d/a=1#2 | d#1 d/b=1#2 | e#1 e/a=2#2 | e#1 e/b=2#2",
        "d#1 d/a=1#2 | d#3 d/a=2#4 e#1 e/a=1#2 | d#1 d/a=1#2 | d d/a=2 e#1 e/a=1#2",
        "d#1 | d#1 d/a=1#3 | d#2 e#1 | d#2 e#1 e/a=1",
        "d#1 a=1#2 | d#3 d/a=1#2 e#1 | d#1 a=1#2 | d d/a=1#2 e#1",
        "a=1#1 b=2#2 | a=2#2 b=1#1 | a=3#1 b=2#2 | a=2#2 b=3#1",
        "a=1#1 b=2#2 | a=3#1 b=2#2 | a=2#2 b=1#1 | a=2#2 b=3#1",
        "a=1#1 b=2#2 | c=1#1 b=2#2 | a=1#1 c=2#2 | c=2#2 c!=1#1",
        "a=1#1 b=2#2 | a=2#2 | a=1#1 b=2#2 | a=2#2",
        "a=1#1 b=2#2 | a=2#2 | a=3#1 b=2#2 | a=2#2 a!=3#1",
        "d#1 | d#2 d/e#1 | d#1 | d d/e#1",
        "d#1 d/e#2 d/a=1#3 | d#2 | d#1 d/e#2 d/a=1#3 | d#2",
        "d#1 d/e#2 | e#2 e/d#1 | d#1 d/e#2 | e#2 e/d#1",
        "d#1 e#2 | e#2 e/d#1 | d#1 d/e#2 | d#1 d/e#2",
        "a=1#1 | held=1#1 a=2#2 | a=1#1 | a=1#1",
        // Editors.
        "a=1#1 | a=2#2 a~=1#1 | a=1#1 | a=2#1 a~=1",
        "a=1#1 a.tmp=2#2 | a=2#2 | a=1#1 a.tmp=2#2 | a=2#1",
        "a=1#1 | b=2#2 | a=1#1 | b=2",
        // A new folder in the place of a deleted one.
        "d#1 d/a=1#2 | d#3 d/a=1#4 d/b=2#5 | d#1 d/a=1#2 | d d/a=1 d/b=2",
        "d#1 d/a=1#2 | d#3 d/a=1#4 | d#1 d/a=1#2 | d#1 d/a=1#2",
        "d#2 | d#3 d/a=1#4 | d#2 | d#2 d/a=1",
        "a=1#3 | d#2 d/a=1#3 d/b=2#4 | d#1 d/a=1#3 | d#1 d/a=1#3 d/b=2",
        "| d#2 d/a=1#3 | d#1 | d#1 d! d!/a=1",
        "a=1#3 | d#2 d/a=1#3 | a=1#3 d#1 d/b=2#4 | d#1 d/b=2#4 d! d!/a=1#3",
        "d#2 | d#2 d/a=1#3 | d#1 | d#1 d! d!/a=1",
    ];
    check(&rows, |_, _| {});
}

#[test]
fn a_folder_takes_its_items_out_of_a_shared_one() {
    let rows = [
        "d#1 d/e#2 d/e/a=1#3 | d#1 e#2 e/a=2#3 | d#1 d/e#2 d/b=1#3 | d#1 e#2 e/a=2#3",
        "d#1 d/e#2 d/e/a=1#3 | d#1 d/e#2 d/b=1#3 | d#1 e#2 e/a=2#3 | d#1 e#2 e/a=2#3",
        // The other folder is left behind, or each side has moved a folder into the other one.
        "d#1 d/e#2 d/e/a=1#3 d/e/f#4 | d#1 d/e#2 d/e/f#4 d/e/f/a=1#3 | d#1 d/f#4 e#2 e/a=2#3 | d#1 d/f#4 e#2 e/a=2#3",
        "d#1 d/e#2 d/e/f#3 d/g#4 | d#1 e#2 e/f#3 e/f/g#4 | d#1 d/e#2 d/g#4 d/g/f#3 | d#1 e#2 e/f#3 e/f/g#4",
        // The destination of the move has been moved into the shared folder.
        "d#1 d/e#2 f#3 | d#1 f#3 f/e#2 | d#1 d/e#2 d/e/f#3 | d#1 d/e#2 d/e/f#3",
        // Other moves still count: within that folder, elsewhere, and of what was never in the shared one.
        "d#1 d/e#2 d/e/a=1#3 | d#1 e#2 e/a=2#3 | d#1 d/e#2 d/e/b=1#3 | d#1 e#2 e/b=2#3",
        "d#1 d/e#2 d/e/a=1#3 | d#1 e#2 e/a=2#3 | b=1#3 d#1 d/e#2 | b=2#3 d#1 e#2",
        "d#1 e#2 e/a=1#3 | d#1 f#2 f/a=2#3 | d#1 d/a=1#3 e#2 | d#1 d/a=2#3 f#2",
    ];
    check(&rows, |_, _| {});
}

#[test]
fn shared_folders_may_be_new_nested_or_moved() {
    let rows = [
        "p#2 p/a=1#3 | p#2 p/b=1#3 | d#1 d/p#2 d/p/a=1#3 | d#1 d/p#2 d/p/b=1#3",
        "d#1 d/e#2 d/e/a=1#3 | e#2 e/d#1 e/d/a=1#3 | d#1 d/e#2 d/e/a=1#3 | e#2 e/d#1 e/d/a=1#3",
        // If the sides take a file out of different shared folders, the side with an edit wins.
        "d#1 d/e#+2 d/e/a=1#3 | d#1 d/a=2#3 d/e#2 | d#1 e#+2 e/a=1#3 | d#1 d/a=2#3 e#2",
        "d#1 d/e#+2 d/e/a=1#3 | d#1 d/a=1#3 d/e#2 | d#1 e#+2 e/a=2#3 | d#1 e#2 e/a=2#3",
        "d#1 d/a=1#3 e#+2 | d#1 d/b=2#3 e#2 | d#1 e#+2 e/a=1#3 | d#1 d/b=2#3 e#2",
        // A deleted folder stays until the move out of it is made.
        "d#1 e#2 e/f#3 e/f/a=1#4 | d#1 d/f#3 | d#1 e#2 e/f#3 e/f/a=1#4 | d#1 d/f#3",
        // Another item takes the name of a folder that waits for a deletion.
        "a=1#4 d#1 e#2 e/a=3#3 | d#1 d/e#2 e=2#4 | a=1#4 d#1 e#2 e/a=3#3 | d#1 d/e#2 e=2#4",
        // An item whose move is held keeps its folder from entering, but not from leaving.
        "d#1 e#2 e/a=1#3 | d#1 d/e#2 held=1#3 | d#1 e#2 e/a=1#3 | d#1 e#2 e/a=1#3",
        "d#1 d/e#2 d/e/a=1#3 | d#1 e#2 held=1#3 | d#1 d/e#2 d/e/a=1#3 | d#1 e#2 e/a=1#3",
    ];
    check(&rows, |_, _| {});
}

#[test]
fn an_edited_file_enters_a_shared_folder_without_its_old_text() {
    let rows = [
        ("a=1#2 d#1", "d#1 d/a=2#2", "d#1 d/a=2"),
        ("d#1 p#2 p/a=1#3 p/b=4#4", "d#1 d/p#2 d/p/a=2#3 d/p/b=4#4", "d#1 d/p#2 d/p/a=2 d/p/b=4#4"),
        ("d#1 p#2 p/a=1#3", "d#1 d/p#2 d/p/a=2#5", "d#1 d/p#2 d/p/a=2"),
    ];
    for ((first, own, expected), most) in rows.iter().flat_map(|it| [(it, usize::MAX), (it, 1)]) {
        let mut trees = [tree(own), tree(first)];
        assert!(run(&mut agreed_on(&tree(first)), &mut trees, most, |drive| {
            assert!(drive.values().all(|it| it.size != 1 || !is_exposed(&it.path)), "{own}");
        }));
        assert_eq!(show(&trees[Remote]), *expected);
    }
}

#[test]
fn a_replaced_file_stays_known_until_its_content_is_agreed_on() {
    let rows = [("a=2#1", false), ("a=2#2", true), ("a=2#2 a~=1#1", true), ("a=1#2", false)];
    for (own, expected) in rows {
        let (first, excluded) = (tree("a=1#1"), ExcludedKeys::default());
        let mut base = agreed_on(&first);
        for _ in 0..2 {
            base.plan(&tree(own), &first, &excluded, Time(0));
            assert_eq!(base.is_replaced("\0a"), expected, "{own}");
        }
    }
}

#[test]
fn the_device_may_change_its_mind_while_a_folder_waits() {
    let first = "d#1 p#2 p/a=1#3 p/h=4#4 p/s#6 p/s/a=7#7 y=5#5";
    // The device's files in and beside `d/p` while `h` is held, and afterwards.
    let rows = [
        ("d/p/b=1#3", ""),
        ("d/p/b=1#3", "d/p/c=1#3"),
        ("d/p/y=5#5", "y=6#5"),
        ("d/p/t#6 d/p/t/a=7#7", "d/p/t#6"),
        ("d/p/n#8 d/p/n/y=5#5", "d/p/n#8 y=6#5"),
        ("p=5#5", ""),
        ("p=5#5 d/p/b=1#3", "p=5#5"),
    ];
    for (before, after) in rows {
        let mut base = agreed_on(&tree(first));
        let mut trees = [tree(&format!("d#1 d/p#2 held=4#4 {before}")), tree(first)];
        assert!(run(&mut base, &mut trees, usize::MAX, |_| {}));
        assert_eq!(trees.each_ref().map(|it| it.contains_key("\0d\0p")), [true, false], "{before}");
        let wanted = tree(&format!("d#1 d/p#2 h=4#4 {after}"));
        trees[Local] = wanted.clone();
        assert!(run(&mut base, &mut trees, usize::MAX, |_| {}));
        let [expected, found] =
            [&wanted, &trees[Remote]].map(|it| it.iter().map(|(key, it)| (key, it.size)));
        assert!(expected.eq(found), "{before} | {after} ends as {}", show(&trees[Remote]));
    }
}

#[test]
fn a_file_that_takes_an_old_name_in_a_waiting_folder_is_no_save() {
    let mut base = agreed_on(&tree("b=5#5 d#1 p#2 p/a=1#3 p/h=4#4"));
    let mut trees = ["d#1 d/p#2 d/p/a=5#5 held=4#4", "b=5#5 d#1 p#2 p/c=1#3 p/h=4#4"].map(tree);
    assert!((0..2).all(|_| run(&mut base, &mut trees, usize::MAX, |_| {})));
    take(&mut trees[Local], "\0held");
    trees[Local].extend(tree("h=4#4"));
    assert!(run(&mut base, &mut trees, usize::MAX, |_| {}));
    assert_eq!(show(&trees[Remote]), "d#1 d/p#2 d/p/a=5#5 d/p/c=1#3 h=4#4");
}

/// The base of random histories.
const FIRST: &str =
    "a#8 a/a#9 a/a/a=1#10 a/a/b=2#11 d#1 d/a#2 d/a/a=3#3 d/a/b#4 d/a/b/a=5#5 d/b#6 d/b/a=7#7";

/// Histories of each property.
const SEEDS: usize = 1_000;

/// Both trees after each of `sides` has moved, deleted or created a random item. Items enter `d` only if they `may_enter`.
fn rearranged(seed: usize, sides: &[SyncSide], may_enter: bool) -> [SyncTree; 2] {
    let (mut trees, root) = ([tree(FIRST), tree(FIRST)], SyncItem::default());
    let chance = blake3::hash(&seed.to_le_bytes()).as_bytes().map(usize::from);
    for (([kind, item, folder, name], &side), id) in
        chance.as_chunks().0.iter().zip(sides).zip(20..)
    {
        let tree = &trees[side];
        let Some(from) = tree.values().filter(|it| !it.is_shared).cycle().nth(*item) else {
            continue;
        };
        let folders: Vec<_> = tree.values().filter(|it| !it.is_file()).chain([&root]).collect();
        let (from, to) = (
            from.path.clone(),
            folders[folder % folders.len()].path.join(["a", "b", "c"][name % 3]).expect("a name"),
        );
        let (path, step) = match kind % 8 {
            0 => (from, SyncStep::Delete),
            _ if tree.contains_key(&key(&to)) => continue,
            1 => (to, SyncStep::MakeFolder),
            _ if to.within(&from).is_some()
                || (is_exposed(&to) && !is_exposed(&from) && !may_enter) =>
            {
                continue;
            }
            _ => (from, SyncStep::Move(to)),
        };
        act(SyncAction { side, path, step }, &mut trees, Id(id));
    }
    trees
}

fn is_exposed(path: &DrivePath) -> bool {
    path.names().next() == Some("d")
}

/// Makes the trees of a history equal, while the drive shows no `private` size in `d`. With an even seed, the device is killed
/// after each action.
fn converge(seed: usize, mut trees: [SyncTree; 2], private: &[u64]) -> SyncTree {
    let row = trees.each_ref().map(show).join(" | ");
    let is_at_rest =
        run(&mut agreed_on(&tree(FIRST)), &mut trees, [1, usize::MAX][seed % 2], |drive| {
            let is_leak =
                drive.values().any(|it| is_exposed(&it.path) && private.contains(&it.size));
            assert!(!is_leak, "{row} shows {}", show(drive));
        });
    let [own, other] = trees;
    assert!(
        is_at_rest && own.keys().eq(other.keys()),
        "{row} ends as {} | {}",
        show(&own),
        show(&other)
    );
    other
}

#[test]
fn moves_of_one_side_arrive_as_they_were_made() {
    for (seed, side) in (0..SEEDS).flat_map(|it| [(it, Local), (it, Remote)]) {
        let trees = rearranged(seed, &[side; 5], true);
        let wanted = trees[side].clone();
        let is_kept_outside = wanted.values().all(|it| it.size != 1 || !is_exposed(&it.path));
        let drive = converge(seed, trees, is_kept_outside.then_some(1).as_slice());
        let [expected, found] =
            [&wanted, &drive].map(|it| it.iter().map(|(key, it)| (key, it.size)));
        assert!(expected.eq(found), "{side:?} {} ends as {}", show(&wanted), show(&drive));
    }
}

#[test]
fn moves_that_were_held_arrive_as_they_were_made() {
    let mut wrong = Vec::new();
    for (seed, side) in (0..SEEDS).flat_map(|it| [(it, Local), (it, Remote)]) {
        let (mut base, mut trees) = (agreed_on(&tree(FIRST)), rearranged(seed, &[side; 3], true));
        let wanted = trees[side].clone();
        let keys: Vec<_> = trees.iter().flat_map(SyncTree::keys).collect();
        let held = keys[seed % keys.len()].clone();
        let excluded = ExcludedKeys { held: [held.clone()].into(), ..ExcludedKeys::default() };
        assert!(run_beside(&excluded, 1_000, &mut base, &mut trees, usize::MAX, |_| {}));
        assert!(run(&mut base, &mut trees, usize::MAX, |_| {}));
        let [expected, found] =
            [&wanted, &trees[Remote]].map(|it| it.iter().map(|(key, it)| (key, it.size)));
        if !expected.eq(found) {
            let (wanted, found) = (show(&wanted), show(&trees[Remote]));
            wrong.push(format!("{side:?} {wanted} with {held:?} held ends as {found}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn edits_outside_of_a_shared_folder_are_kept_and_enter_it_only_by_a_move() {
    for (seed, may_enter) in (0..SEEDS).flat_map(|it| [(it, false), (it, true)]) {
        let (mut trees, mut edits) =
            (rearranged(seed, &[Local, Remote].repeat(4), may_enter), Vec::new());
        let files = trees.iter_mut().flat_map(SyncTree::values_mut).filter(|it| it.is_file());
        for (file, size) in files.filter(|it| !is_exposed(&it.path)).zip(10_u64..) {
            (file.size, file.content) = (size, Some(BlockHash::of(&size.to_le_bytes())));
            edits.push(size);
        }
        let drive = converge(seed, trees, if may_enter { &[] } else { &edits });
        edits.retain(|size| drive.values().all(|it| it.size != *size));
        assert!(edits.is_empty(), "seed {seed} loses {edits:?}, and ends as {}", show(&drive));
    }
}

#[test]
fn modes_travel_and_the_stricter_one_wins() {
    let rows = [
        "a=1#1:600 | a=1#1:755 | a=2#1:600 | a=2#1:755",
        "a=1#1:644 | a=2#1:644 | a=1#1:600 | a=2#1:600",
        "a=1#1:644 | a=1#1:600 | a=1#1:755 | a=1#1:700",
        "| a=1#1:644 | a=1#1:755 | a=1#1:755",
        "| a=1#1:600 d#2:700 | a=1#1 d#2 | a=1#1:600 d#2:700",
        "| a=1#2:600 | a=2#1:644 | a=2#1:600 a!=1:600",
    ];
    check(&rows, |_, _| {});
}

#[test]
fn a_lost_history_takes_nothing_from_the_device() {
    let rows = [
        "a=2#1 b=3#2 | a=2#1 b=3#2 | a=1#1 | a=2#1 b=3",
        "a=2#1 | a=2#1 | a=3#1 | a=3#1 a!=2",
        "a=2#2 b=1#1 | a=2#2 b=3#3 | a=1#1 | a=2 b=3#1",
        "d#1 d/a=1#2 | d#1 d/a=1#2 | a=2#2 d#1 | a=2#2 d#1 d/a=1",
        "a=2#2 | a=2#2 | a=1#1 | a=1#1 a!=2",
        "d#2 d/a=2#3 e#1 | d#2 d/a=2#3 e#1 | d#1 | d d/a=2 e#1",
        "d#2 d/a=2#3 | d#2 d/a=2#3 | d#1 | d#1 d! d!/a=2",
    ];
    check(&rows, |base, trees| drop(base.rebase(&trees[Remote])));
}

#[test]
fn an_agreement_outlasts_a_pattern_but_not_a_lost_history() {
    let ignore = |base: &mut SyncBaseline| {
        let excluded =
            ExcludedKeys { ignored: ["\0a".to_owned()].into(), ..ExcludedKeys::default() };
        assert_eq!(base.plan(&tree(""), &tree("a=1#2"), &excluded, Time(0)), []);
    };
    let rows = [
        "a=1#2 | a=2#2 | a=1#2 | a=2#2",
        "a=1#2 | a=2#3 | a=1#2 | a=2#2",
        "a=1#2 | a=1#2 | a=2#2 | a=2#2",
        "a=1#2 | | a=1#2 | a=1#2",
        "a=1#2 | a=1#2 | | a=1",
    ];
    check(&rows, |base, _| ignore(base));
    check(&["a=1#2 | a=1#2 | | a=1", "a=1#2 | a=1#2 | a=2#2 | a=2#2 a!=1"], |base, trees| {
        ignore(base);
        base.rebase(&trees[Remote]);
    });
}

#[test]
fn an_upload_that_has_arrived_unseen_is_agreed_on() {
    let rows = ["| a=2#1 | a=1#1 | a=2#1", "| | a=1#1 |", "| a=2#1 | a=3#1 | a=3#1 a!=2"];
    check(&rows, |base, _| {
        drop(base.plan(&tree("a=1#1"), &tree(""), &ExcludedKeys::default(), Time(0)));
    });
}
