//! Holds: the paths that a run leaves out while it goes on with the rest. The summary names each with its reason.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use drive::drive::api::DrivePath;
use drive::drive::reconcile::{Excluded, Item, Side, SyncAction, SyncStep, key, subtree};
use tokio::time::Instant;

use crate::in_use::database_of;
use crate::patterns::{GIT, is_litter, is_state};
use crate::scan::LocalScan;
use crate::{SyncError, SyncedFolder};

/// Fewest deleted files that need a confirmation, if they are more than half of all.
pub(crate) const DELETES_MIN: usize = 5;

/// Most actions of a run at one path. A log that keeps growing reaches it.
const ACTIONS_MAX: u8 = 6;

/// How long a watch waits for a shared file that is gone. An editor may be about to put the new file there.
pub(crate) const SAVE_GAP_MAX: Duration = Duration::from_secs(10);

/// Time without a write after which a new folder counts as complete.
pub(crate) const FILLING_PAUSE: Duration = Duration::from_millis(200);

/// Age from which it does so in any case, as beside a log that keeps growing.
const FILLING_MAX: Duration = Duration::from_mins(10);

/// What a run remembers from pass to pass.
#[derive(Debug, Default)]
pub(crate) struct HeldPaths {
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

impl HeldPaths {
    /// Counts an upload, so that a run sends a file at most twice.
    pub(crate) fn note_upload(&mut self, path: &DrivePath) {
        *self.planned.entry(key(path)).or_default() += ACTIONS_MAX / 2;
    }
}

impl SyncedFolder {
    /// Leaves a path out for the rest of the run.
    pub(crate) fn leave_out(&mut self, path: &DrivePath, why: &SyncError) {
        self.holds.failed.held.insert(key(path));
        self.summary.is_waiting |= why.is_transient();
        self.summary.failed.insert(path.to_string(), why.to_string());
    }

    /// Adds what else the next plan has to leave alone to the exclusions of a scan.
    pub(crate) fn exclude(&mut self, scan: &mut LocalScan) {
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
            let verdict = scan.patterns.verdict(&item.path, !item.is_file());
            if verdict.is_ignored() || is_state(&item.path) {
                let note = verdict.note().filter(|_| !scan.excluded.covers(key));
                scan.skipped.extend(note.map(|it| (item.path.to_string(), it)));
                scan.excluded.ignored.insert(key.clone());
                let name = item.path.names().next_back().filter(|it| *it == GIT || is_litter(it));
                scan.excluded.expendable.extend(name.map(|_| key.clone()));
            } else if scan.patterns.is_undecided(&item.path) {
                scan.excluded.held.insert(key.clone());
            }
        }
    }

    /// Removes the actions that have to wait.
    pub(crate) fn hold(&mut self, actions: &mut Vec<SyncAction>, scan: &LocalScan) {
        self.hold_deletes(actions, scan);
        for path in filling_folders(actions, scan) {
            self.leave_out(path, &SyncError::Changing);
        }
        actions.retain(|action @ SyncAction { side, path, step }| {
            let (key, deletes) = (key(path), (*side, step) == (Side::Remote, &SyncStep::Delete));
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
            } else if matches!((side, step), (Side::Local, SyncStep::Write(_)))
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
    fn may_be_saving(
        &mut self,
        SyncAction { side, path, step }: &SyncAction,
        scan: &LocalScan,
    ) -> bool {
        let ends =
            *step == SyncStep::Delete || step.destination().is_some_and(DrivePath::is_temporary);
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
    fn hold_deletes(&mut self, actions: &[SyncAction], scan: &LocalScan) {
        let before = Excluded { held: self.state.held_deletes.clone(), ..Excluded::default() };
        let (old, new): (Vec<_>, Vec<_>) = actions
            .iter()
            .filter(|it| it.step == SyncStep::Delete)
            .partition(|it| before.covers(&key(&it.path)) || before.is_within(&key(&it.path)));
        if old.is_empty() && new.is_empty() {
            return;
        }
        // Programs such as git move a file by writing it anew, which loses nothing.
        let trees = [&scan.tree, &self.state.remote];
        let written = actions.iter().filter(|it| matches!(it.step, SyncStep::Write(_)));
        let sources = written.filter_map(|it| [trees[1], trees[0]][it.side].get(&key(&it.path)));
        let mut copies = BTreeMap::<_, usize>::new();
        sources.filter(|it| it.size > 0).for_each(|it| *copies.entry(it.content).or_default() += 1);
        let files = |actions: &[&SyncAction]| {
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
        for SyncAction { path, .. } in held {
            self.leave_out(path, &SyncError::Deletes(deleted, all));
            self.holds.deletes.insert(key(path));
            self.is_dirty |= self.state.held_deletes.insert(key(path));
        }
    }
}

/// The new folders that a program is still filling, as by a copy. Their `.roostignore` may come last.
pub(crate) fn filling_folders<'a>(
    actions: &'a [SyncAction],
    scan: &LocalScan,
) -> Vec<&'a DrivePath> {
    let created = |it: &Item| {
        let nanos = it.id.filter(|_| !it.is_id_reused).map_or(0, |it| it.0 >> u64::BITS);
        Duration::from_nanos(u64::try_from(nanos).expect("it is the upper half"))
    };
    let is_recent = |at: Duration| at + FILLING_PAUSE > scan.began && at < scan.began + FILLING_MAX;
    let is_filling = |path: &&DrivePath| {
        let (own, below) = (key(path), format!("{path}/"));
        let mut failed =
            scan.failed.range(below.clone()..).take_while(|it| it.0.starts_with(&below));
        scan.tree.get(&own).is_some_and(|it| created(it).abs_diff(scan.began) < FILLING_MAX)
            && (scan.tree.range(subtree(&own)).any(|it| is_recent(created(it.1)))
                || scan.files.range(subtree(&own)).any(|it| is_recent(it.1.stamp.changed_at()))
                || failed.any(|it| matches!(it.1, SyncError::Changing)))
    };
    let new =
        actions.iter().filter(|it| (it.side, &it.step) == (Side::Remote, &SyncStep::MakeFolder));
    new.map(|it| &it.path).filter(is_filling).collect()
}
