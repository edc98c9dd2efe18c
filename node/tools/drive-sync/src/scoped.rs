//! Scoped passes of a watch. They scan, plan and save only the paths that events, the drive or the last run have named.
//!
//! Each path is scanned before anything is done to it, so a lost event delays a change and destroys nothing. If a decision
//! depends on the rest of the tree, the pass is given up, and the run goes on with whole scans.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::{replace, take};

use drive::drive::api::DrivePath;
use drive::drive::reconcile::{Item, Scope, Side, SyncAction, SyncStep, key};
use tokio::sync::watch;

use crate::device::Rename;
use crate::holds::DELETES_MIN;
use crate::marks::is_marked;
use crate::patterns::is_patterns;
use crate::scan::LocalScan;
use crate::{SyncError, SyncedFolder};

/// Largest new file that is downloaded without looking for its blocks in the whole folder.
const NEW_BYTES_MAX: u64 = 16 << 20;

/// What the file system has reported since a run began.
#[derive(Debug, Default)]
pub(crate) struct WatchEvents {
    pub(crate) scope: Scope,
    /// Whether some folder cannot be watched.
    pub(crate) has_gaps: bool,
}

/// What scoped passes know about the rest of the tree.
#[derive(Debug, Default)]
pub(crate) struct UnscannedTree {
    pub(crate) events: Option<watch::Receiver<WatchEvents>>,
    /// What the last run has left unsettled.
    pub(crate) unsettled: Scope,
    skipped: BTreeMap<String, String>,
    conflicts: Vec<String>,
}

impl SyncedFolder {
    /// Scans and plans the scope. If that needs the whole tree, it yields none and leaves the base as it was.
    pub(crate) fn compare_scope(
        &mut self,
        renames: &[Rename],
    ) -> Result<Option<(LocalScan, Vec<SyncAction>)>, SyncError> {
        if let Some(events) = &self.outside.events {
            self.scope.include(&events.borrow().scope);
        }
        if self.scope.is_whole() || self.scope.roots().any(|it| is_patterns(name_of(it))) {
            return Ok(None);
        }
        let patterns = self.patterns.with_given(&self.options.ignored)?;
        let mut scan =
            LocalScan::of(self.scope.clone(), &self.options.folder, patterns, &self.state)?;
        self.store.check()?;
        self.is_dirty |= scan.has_read;
        self.state.hashed.extend(scan.files.values().map(|it| (it.stamp.inode, it.clone())));
        if scan.patterns.is_changed
            || !scan.mounts.is_subset(&self.state.remembered.mounts)
            || self.is_known_outside(&scan)
        {
            return Ok(None);
        }

        let parts = (self.state.base.part(&self.scope), self.scope.part(&self.state.remote));
        let base = replace(&mut self.state.base, parts.0);
        let remote = replace(&mut self.state.remote, parts.1);
        self.follow(renames, &scan);
        self.exclude(&mut scan);
        let actions = self.is_self_contained(&scan).then(|| self.plan(&mut scan));
        let part = replace(&mut self.state.base, base);
        self.state.remote = remote;
        let Some(actions) = actions.filter(|it| !self.needs_whole_tree(it, &scan)) else {
            return Ok(None);
        };

        self.state.base.replace(&self.scope, part);
        Ok(Some((scan, actions)))
    }

    /// Whether the base has a scanned item outside of the scope: it has a hard link there, or was moved from there.
    fn is_known_outside(&mut self, scan: &LocalScan) -> bool {
        let ids: BTreeSet<_> = scan.tree.values().map(|it| it.id).collect();
        self.state.base.local_ids().any(|(key, id)| ids.contains(&*id) && !scan.scope.touches(key))
    }

    /// Whether no link depends on what has happened outside of the scope.
    fn is_self_contained(&self, scan: &LocalScan) -> bool {
        let remote = &self.state.remote;
        let is_doubtful = |(key, own): (&String, &Item)| {
            remote.get(key).is_some_and(|it| it.is_shared) && !is_marked(own, scan, &self.state)
        };
        self.state.base.is_anchored(&self.scope, [&scan.tree, remote], &scan.excluded)
            && !scan.tree.iter().any(is_doubtful)
    }

    /// Conflicted copies need a free name, patterns may concern any file, and any file may have the blocks of a new one.
    fn needs_whole_tree(&self, actions: &[SyncAction], scan: &LocalScan) -> bool {
        let reaches_out = |SyncAction { side, path, step }: &SyncAction| {
            let key = key(path);
            let is_large = self.state.remote.get(&key).is_some_and(|it| it.size > NEW_BYTES_MAX);
            // A pattern may no longer fit a folder whose letter case changes.
            let is_folder = scan.tree.get(&key).is_some_and(|it| !it.is_file());
            step.destination().is_some_and(|it| is_folder || it.is_conflicted())
                || path
                    .names()
                    .chain(step.destination().into_iter().flat_map(DrivePath::names))
                    .any(is_patterns)
                || (*side == Side::Local && is_large && !scan.tree.contains_key(&key))
        };
        // Events may have named only a part of a mass deletion, and its hold has to count all of it.
        let deletes =
            actions.iter().filter(|it| it.side == Side::Remote && it.step == SyncStep::Delete);
        deletes.count() >= DELETES_MIN
            || actions.iter().any(reaches_out)
            || (actions.is_empty() && self.has_written_trash())
    }

    /// Completes the summary with the notes about the rest of the tree, and keeps what the next run has to look at again.
    pub(crate) fn carry_over(&mut self, mut unsettled: Scope) {
        let Self { outside, summary, scope, .. } = self;
        let key_of = |path: &str| path.parse::<DrivePath>().map_or_default(|it| key(&it));
        let is_outside = |path: &str| !scope.touches(&key_of(path));
        summary
            .skipped
            .extend(take(&mut outside.skipped).into_iter().filter(|it| is_outside(&it.0)));
        summary
            .conflicts
            .extend(take(&mut outside.conflicts).into_iter().filter(|it| is_outside(it)));
        summary.conflicts.sort();
        summary.conflicts.dedup();
        outside.skipped.clone_from(&summary.skipped);
        outside.conflicts.clone_from(&summary.conflicts);
        for path in summary.failed.keys() {
            unsettled.add(&key_of(path));
        }
        if summary.has_held_deletes {
            unsettled.widen();
        }
        outside.unsettled = unsettled;
    }
}

fn name_of(key: &str) -> &str {
    key.rsplit('\0').next().unwrap_or_default()
}
