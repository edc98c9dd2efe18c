//! Marks of shared folders on file systems without times of creation, such as NFS 3.
//!
//! There a new folder may get the inode of a deleted one, and nothing in its metadata tells them apart. So a shared folder
//! gets an empty file `.roost`, which is deleted with it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::mem::take;

use drive::drive::reconcile::{Item, subtree};
use entity::Id;

use crate::scan::{LocalScan, identity};
use crate::state::{FOLDER, SyncState};

/// Marks the shared folders, and makes those that are in doubt count as deleted. Says whether the marks have changed.
pub(crate) fn check_marks(scan: &LocalScan, state: &mut SyncState) -> bool {
    if !scan.has_reused_ids {
        return false;
    }
    let folders = scan.tree.iter().filter(|it| needs_mark(it.1));
    let folders: BTreeMap<_, _> = folders.filter_map(|it| Some((it.1.id?, it))).collect();
    let keys: BTreeMap<_, _> = state.base.local_ids().map(|it| (*it.1, it.0.clone())).collect();
    let before = take(&mut state.marks);
    for (key, agreed) in state.base.shared_local_ids(&state.remote) {
        let Some(id) = *agreed else { continue };
        let Some(&(at, folder)) = folders.get(&id) else {
            state.marks.extend(before.get_key_value(&id));
            continue;
        };
        // Until a folder has its mark, one of its files has to vouch for it.
        let vouches = |(below, own): (&String, &Item)| {
            let theirs = state.remote.get(&[key.as_str(), &below[at.len()..]].concat());
            keys.get(&own.id).is_some_and(|it| subtree(key).contains(it))
                || theirs.is_some_and(|it| it.size > 0 && it.content == own.content)
        };
        let mut files = scan.tree.range(subtree(at)).filter(|it| it.1.is_file()).peekable();
        let is_same = match before.get(&id) {
            Some(mark) => scan.excluded.covers(at) || mark_of(folder, scan) == Some(*mark),
            None => files.peek().is_none() || files.any(vouches),
        };
        if is_same {
            let create = || {
                // A folder that cannot be written stays without a mark.
                File::create_new(scan.file(&folder.path).join(FOLDER))
                    .and_then(|it| it.sync_all())
                    .ok();
                mark_of(folder, scan)
            };
            state.marks.extend(before.get(&id).copied().or_else(create).map(|it| (id, it)));
        } else {
            // No file has the inode 0.
            *agreed = Some(Id(0));
        }
    }
    state.marks != before
}

/// Whether a local item has its mark, or needs none.
pub(crate) fn is_marked(item: &Item, scan: &LocalScan, state: &SyncState) -> bool {
    let known = item.id.and_then(|it| state.marks.get(&it));
    !needs_mark(item) || known.is_some_and(|it| mark_of(item, scan) == Some(*it))
}

fn needs_mark(item: &Item) -> bool {
    item.is_id_reused && !item.is_file()
}

fn mark_of(folder: &Item, scan: &LocalScan) -> Option<Id> {
    fs::symlink_metadata(scan.file(&folder.path).join(FOLDER)).ok().as_ref().map(identity)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use drive::drive::reconcile::{Scope, SyncStep};
    use entity::Time;

    use super::*;
    use crate::patterns::IgnorePatterns;

    #[test]
    fn a_new_folder_with_the_inode_of_a_shared_one_ends_its_link() {
        let root = std::env::temp_dir().join(format!("roost-marks-{}", std::process::id()));
        fs::create_dir_all(&root).unwrap();
        let scan_after = |line: &str| {
            let status = Command::new("sh").args(["-ec", line]).current_dir(&root).status();
            assert!(status.unwrap().success());
            let mut scan = LocalScan::of(
                Scope::default(),
                &root,
                IgnorePatterns::accepting(),
                &SyncState::default(),
            )
            .unwrap();
            let folder = scan.tree.get_mut("\0d").unwrap();
            (folder.id, folder.is_id_reused, scan.has_reused_ids) = (Some(Id(7)), true, true);
            scan
        };
        let rows = [
            (true, "sed -i s/1/2/ d/x", false),
            (true, "rm d/*; echo 2 >d/y", false),
            (true, "rm -r d; mkdir d; echo 2 >d/x", true),
            (true, "cp d/x .; rm -r d; mkdir d; mv x d; echo 2 >d/y", true),
            (false, "echo 2 >d/y", false),
            (false, "rm -r d; mkdir d; echo 2 >d/x", true),
        ];
        for (has_mark, edits, expected) in rows {
            let scan = scan_after("rm -rf d; mkdir d; echo 1 >d/x");
            let mut state = SyncState { remote: scan.tree.clone(), ..SyncState::default() };
            state.remote.get_mut("\0d").unwrap().is_shared = true;
            state.base.plan(&scan.tree, &state.remote, &scan.excluded, Time(0));
            assert!(!has_mark || check_marks(&scan, &mut state));
            let scan = scan_after(edits);
            check_marks(&scan, &mut state);
            let actions = state.base.plan(&scan.tree, &state.remote, &scan.excluded, Time(0));
            let ends =
                actions.iter().any(|it| it.path.as_str() == "/d" && it.step == SyncStep::Delete);
            assert_eq!(ends, expected, "{edits}");
        }
        fs::remove_dir_all(&root).unwrap();
    }
}
