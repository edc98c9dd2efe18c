//! Holds: the paths that a run leaves out while it goes on with the rest. The summary names each with its reason.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use drive::drive::api::DrivePath;
use drive::drive::reconcile::{Action, Excluded, Side, Step, key, subtree};
use tokio::time::{Instant, sleep};

use crate::command::warn;
use crate::in_use::database_of;
use crate::patterns::{GIT, is_litter};
use crate::scan::Scan;
use crate::{Device, SyncError};

/// Fewest deleted files that need a confirmation, if they are more than half of all.
const DELETES_MIN: usize = 5;

/// Most actions of a run at one path. A log that keeps growing reaches it.
const ACTIONS_MAX: u8 = 6;

/// How long a watch waits for a shared file or for patterns that are gone. An editor may be about to put the new file there.
pub(crate) const SAVE_GAP_MAX: Duration = Duration::from_secs(10);

/// Pause between the scans of a watch that waits for the end of a save.
const RESCAN_PAUSE: Duration = Duration::from_millis(500);

/// What a run remembers from pass to pass.
#[derive(Debug, Default)]
pub(crate) struct Holds {
    /// The keys at which an action has failed or is held.
    pub(crate) failed: Excluded,
    /// The keys of the deletions that wait for a confirmation.
    pub(crate) deletes: BTreeSet<String>,
    /// Since when each shared file has been missing from its name, by key.
    pub(crate) vanished: BTreeMap<String, Instant>,
    /// The user's answer about those.
    is_confirmed: Option<bool>,
    /// The keys of what was moved to a place that is left out.
    strayed: Excluded,
    /// How many actions were planned at each key.
    planned: BTreeMap<String, u8>,
}

impl Holds {
    /// Counts an upload, so that a run sends a file at most twice.
    pub(crate) fn note_upload(&mut self, path: &DrivePath) {
        *self.planned.entry(key(path)).or_default() += ACTIONS_MAX / 2;
    }
}

impl Device {
    /// Leaves a path out for the rest of the run.
    pub(crate) fn leave_out(&mut self, path: &DrivePath, why: &SyncError) {
        self.holds.failed.held.insert(key(path));
        self.summary.is_waiting |= why.is_transient();
        self.summary.failed.insert(path.to_string(), why.to_string());
    }

    /// Adds what else the next plan has to leave alone to the exclusions of a scan.
    pub(crate) fn exclude(&mut self, scan: &mut Scan) {
        let is_strayed = |key: &String, id| {
            scan.strays.contains(&id)
                && !scan.excluded.covers(key)
                && scan.tree.get(key).is_none_or(|it| it.id != Some(id))
        };
        let strayed =
            self.state.base.local_ids().filter(|it| it.1.is_some_and(|id| is_strayed(it.0, id)));
        self.holds.strayed.held = strayed.map(|it| it.0.clone()).collect();
        for item in self.holds.strayed.held.iter().filter_map(|it| self.state.remote.get(it)) {
            scan.failed.insert(item.path.to_string(), SyncError::Strayed);
        }
        scan.excluded.held.extend(self.holds.strayed.held.union(&self.holds.failed.held).cloned());
        let mut scanned = scan.tree.iter().peekable();
        for (key, item) in &self.state.remote {
            // What the scan has taken has passed the patterns already.
            while scanned.next_if(|it| it.0 < key).is_some() {}
            if scanned
                .next_if(|it| it.1.path == item.path && it.1.is_file() == item.is_file())
                .is_some()
            {
                continue;
            }
            if scan.patterns.is_ignored(&item.path, !item.is_file()) {
                scan.excluded.ignored.insert(key.clone());
                let name = item.path.names().next_back().filter(|it| *it == GIT || is_litter(it));
                scan.excluded.expendable.extend(name.map(|_| key.clone()));
            } else if scan.patterns.is_undecided(&item.path) {
                scan.excluded.held.insert(key.clone());
            }
        }
    }

    /// Removes the actions that have to wait.
    pub(crate) fn hold(&mut self, actions: &mut Vec<Action>, scan: &Scan) {
        self.hold_deletes(actions, scan);
        actions.retain(|action @ Action { side, path, step }| {
            let (key, deletes) = (key(path), (*side, step) == (Side::Remote, &Step::Delete));
            let count =
                *self.holds.planned.entry(key.clone()).and_modify(|it| *it += 1).or_insert(1);
            if count > ACTIONS_MAX {
                self.leave_out(path, &SyncError::Changing);
            } else if deletes && self.holds.strayed.is_within(&key) {
                self.leave_out(path, &SyncError::Strayed);
            } else if self.may_be_saving(action, scan) {
                let why = "it has just gone, perhaps in the middle of a save; the drive follows in some seconds";
                self.summary.skipped.insert(path.to_string(), why.to_owned());
                self.summary.is_waiting = true;
                self.holds.failed.held.insert(key.clone());
            } else if matches!((side, step), (Side::Local, Step::Write(_)))
                && path.split().is_some_and(|it| database_of(&scan.file(&it.0), it.1).is_some())
            {
                let why = "the log of another device's database, which would damage this one";
                self.summary.skipped.insert(path.to_string(), why.to_owned());
                self.holds.failed.held.insert(key.clone());
            }
            // A scan misses what is moved or saved meanwhile, so a second one has to confirm a deletion.
            !(self.holds.failed.covers(&key) || (deletes && count == 1))
        });
    }

    /// Whether an action of a watch would end the links of a file between the two steps of a save by renaming.
    fn may_be_saving(&mut self, Action { side, path, step }: &Action, scan: &Scan) -> bool {
        let ends = *step == Step::Delete || step.destination().is_some_and(DrivePath::is_temporary);
        if self.renames.is_none() || *side != Side::Remote || !ends {
            return false;
        }
        let key = key(path);
        let is_shared = self.state.remote.get(&key).is_some_and(|it| it.is_shared && it.is_file());
        if !is_shared || scan.tree.contains_key(&key) {
            return false;
        }
        let since = self.vanished.get(&key).copied().unwrap_or_else(Instant::now);
        self.holds.vanished.entry(key).or_insert(since).elapsed() < SAVE_GAP_MAX
    }

    /// The time left of the first wait for the second step of a save that ends after `since`.
    pub(crate) fn save_gap_left(&self, since: Instant) -> Option<Duration> {
        let ends = self.vanished.values().map(|it| *it + SAVE_GAP_MAX);
        Some(ends.filter(|it| *it > since).min()?.saturating_duration_since(Instant::now()))
    }

    /// Holds the deletion of most files. It stays held however many files are added later, and later deletions go on.
    fn hold_deletes(&mut self, actions: &[Action], scan: &Scan) {
        let before = Excluded { held: self.state.held_deletes.clone(), ..Excluded::default() };
        let (old, new): (Vec<_>, Vec<_>) = actions
            .iter()
            .filter(|it| it.step == Step::Delete)
            .partition(|it| before.covers(&key(&it.path)) || before.is_within(&key(&it.path)));
        if old.is_empty() && new.is_empty() {
            return;
        }
        // Programs such as git move a file by writing it anew, which loses nothing.
        let trees = [&scan.tree, &self.state.remote];
        let written = actions.iter().filter(|it| matches!(it.step, Step::Write(_)));
        let sources = written.filter_map(|it| [trees[1], trees[0]][it.side].get(&key(&it.path)));
        let mut copies = BTreeMap::<_, usize>::new();
        sources.filter(|it| it.size > 0).for_each(|it| *copies.entry(it.content).or_default() += 1);
        let files = |actions: &[&Action]| {
            let mut counts = BTreeMap::<_, usize>::new();
            let items = actions.iter().flat_map(|it| trees[it.side].range(subtree(&key(&it.path))));
            items
                .filter(|it| it.1.is_file())
                .for_each(|it| *counts.entry(it.1.content).or_default() += 1);
            counts
                .iter()
                .map(|(it, count)| count.saturating_sub(*copies.get(it).unwrap_or(&0)))
                .sum::<usize>()
        };
        let all = self.state.base.files();
        let is_most =
            files(&new) >= DELETES_MIN && files(&new) > all.saturating_sub(files(&old)) / 2;
        let held = if is_most { [old, new].concat() } else { old };
        let deleted = files(&held);
        let ask = || self.remote.progress.suspend(|| (self.options.confirm)(deleted, all));
        if deleted == 0 || *self.holds.is_confirmed.get_or_insert_with(ask) {
            return;
        }
        for Action { path, .. } in held {
            self.leave_out(path, &SyncError::Deletes(deleted, all));
            self.holds.deletes.insert(key(path));
            self.is_dirty |= self.state.held_deletes.insert(key(path));
        }
    }
}

/// Scans until all that is released has been so for [`SAVE_GAP_MAX`]. A watch may have come between the two steps in which
/// an editor or git replaces a file of patterns.
pub(crate) async fn scan_between_saves(
    mut read: impl FnMut() -> Result<Scan, SyncError>,
) -> Result<Scan, SyncError> {
    // The patterns of all these scans count, so one that is added meanwhile outlasts the next save too.
    let (mut seen, mut gone_since) = (BTreeSet::new(), BTreeMap::new());
    loop {
        let (now, is_first) = (Instant::now(), gone_since.is_empty());
        let scan = read()?;
        seen.retain(|it: &String| {
            it.split_once(' ').is_none_or(|(folder, _)| scan.seen.contains(folder))
        });
        let gone = scan.released.iter().chain(seen.difference(&scan.patterns.placed));
        let since = |it: &String| gone_since.get(it).copied().unwrap_or_else(Instant::now);
        gone_since = gone.map(|it| (it.clone(), since(it))).collect();
        if gone_since.values().all(|it| now - *it >= SAVE_GAP_MAX) {
            return Ok(scan);
        }
        if is_first {
            warn(&"a pattern or a skipped file is gone; waiting for the end of a save");
        }
        seen.extend(scan.patterns.placed);
        sleep(RESCAN_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How long a watch that knows the patterns `old` and `kept` waits, if `at` yields those of each second.
    async fn seconds_of_wait(at: impl Fn(u64) -> Vec<String>) -> u64 {
        let (began, known) = (Instant::now(), BTreeSet::from(["old", "kept"].map(String::from)));
        let read = || {
            let mut scan = Scan::default();
            scan.patterns.placed.extend(at(began.elapsed().as_secs()));
            scan.released = &known - &scan.patterns.placed;
            Ok(scan)
        };
        scan_between_saves(read).await.unwrap();
        began.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn the_wait_for_a_removed_pattern_does_not_end_within_the_next_save() {
        for saved in ["kept", "added"] {
            let at = |second| {
                let is_there = |it: &&str| *it != saved || !(9..12).contains(&second);
                ["kept", "added"].into_iter().filter(is_there).map(String::from).collect()
            };
            assert_eq!(seconds_of_wait(at).await, 12, "{saved}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn patterns_that_are_added_do_not_prolong_the_wait() {
        let at = |second: u64| (0..second.min(99)).map(|it| it.to_string()).collect();
        assert_eq!(seconds_of_wait(at).await, 10);
    }

    #[test]
    fn comments_and_exceptions_are_not_waited_for() {
        let mut patterns = crate::patterns::Patterns::default();
        patterns
            .read((&DrivePath::default(), "7"), &["# built at noon", " ", "!a", "b"], &[])
            .unwrap();
        assert_eq!(Vec::from_iter(patterns.placed), ["7 b"]);
    }
}
