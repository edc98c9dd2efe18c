//! Edits of the simulated users in the folders of their devices.

use workload::Rng;

use crate::drive::content::BlockHash;
use crate::drive::path::DrivePath;
use crate::drive::reconcile::trees::{SyncItem, key, take};
use crate::drive::workload::{SharedDriveModel, SimulatedSyncDevice};

/// Few names, so that devices collide.
const NAMES: [&str; 4] = ["a", "A", "b", "c.txt"];

/// Prefix of the folders of customers. Users only swap those, and add files to them.
const CUSTOMER: &str = "/customer";

impl SimulatedSyncDevice {
    pub(super) fn add_customers(&mut self, world: &mut SharedDriveModel, chance: &mut Rng) {
        for customer in 0..3 {
            let folder = format!("{CUSTOMER} {customer}").parse().expect("it is a path");
            self.deliver(&folder, customer, world, chance);
        }
    }

    fn deliver(
        &mut self,
        folder: &DrivePath,
        customer: usize,
        world: &mut SharedDriveModel,
        chance: &mut Rng,
    ) {
        let content = world.content(chance);
        world.customers.insert(content, customer);
        self.put(&folder.child(&world.ids.to_string()), Some(content), world);
    }

    /// The user adds a file for a customer, or swaps the folders of two.
    fn serve_customers(&mut self, world: &mut SharedDriveModel, chance: &mut Rng) {
        let of = |it: &SyncItem| Some((it.path.split()?.0, *world.customers.get(&it.content?)?));
        let folders: Vec<_> = self.local.values().filter_map(of).collect();
        if folders.is_empty() {
            return;
        }
        let ((one, customer), (other, _)) = (chance.pick(&folders), chance.pick(&folders));
        if one == other {
            self.deliver(one, *customer, world, chance);
        } else {
            self.swap(one, other, world);
        }
    }

    fn swap(&mut self, one: &DrivePath, other: &DrivePath, world: &mut SharedDriveModel) {
        let spare = &DrivePath::default().child("spare");
        for (from, to) in [(one, spare), (other, one), (spare, other)] {
            self.relocate(from, to, world);
        }
    }

    /// The user writes, deletes or moves something.
    pub(super) fn edit(&mut self, world: &mut SharedDriveModel, chance: &mut Rng) {
        let all: Vec<_> =
            self.local.values().filter(|it| !it.path.as_str().starts_with(CUSTOMER)).collect();
        let mut folders: Vec<_> =
            all.iter().filter(|it| it.content.is_none()).map(|it| it.path.clone()).collect();
        folders.push(DrivePath::default());
        let path = chance.pick(&folders).child(NAMES[chance.index(NAMES.len())]);
        let old = self.local.get(&key(&path)).cloned();
        let some = (!all.is_empty()).then(|| all[chance.index(all.len())].clone());
        let mut dropped = Vec::new();
        match (chance.below(10), old, some) {
            (8 | 9, ..) => self.serve_customers(world, chance),
            (0, _, Some(it)) => dropped = take(&mut self.local, &key(&it.path)),
            (1 | 2, None, Some(it)) if path.within(&it.path).is_none() => {
                self.relocate(&it.path, &path, world);
            }
            (1, Some(it), _) => self.relocate(&it.path, &path, world),
            (2, Some(old), Some(it))
                if path.within(&it.path).or(it.path.within(&path)).is_none() =>
            {
                self.swap(&old.path, &it.path, world);
            }
            (3, None, _) => self.put(&path, None, world),
            (_, old, _) if old.as_ref().is_none_or(|it| it.content.is_some()) => {
                dropped.extend(old.clone().map(|it| (String::new(), it)));
                self.put(&old.map_or(path, |it| it.path), Some(world.content(chance)), world);
            }
            _ => {}
        }
        for content in dropped.into_iter().filter_map(|(_, it)| it.content) {
            world.precious.remove(&content);
        }
    }

    /// Writes a file, or creates a folder, with the folders above it.
    pub(super) fn put(
        &mut self,
        path: &DrivePath,
        content: Option<BlockHash>,
        world: &mut SharedDriveModel,
    ) {
        let Some((folder, _)) = path.split() else { return };
        if !self.local.contains_key(&key(&folder)) {
            self.put(&folder, None, world);
        }
        let new = SyncItem { path: path.clone(), id: Some(world.id()), ..SyncItem::default() };
        self.local.entry(key(path)).or_insert(new).content = content;
    }

    pub(super) fn relocate(
        &mut self,
        from: &DrivePath,
        to: &DrivePath,
        world: &mut SharedDriveModel,
    ) {
        let moved = take(&mut self.local, &key(from));
        self.put(to, None, world);
        for (_, it) in moved {
            let path =
                to.concat(&it.path.within(from).expect("it was below")).expect("paths are short");
            self.local.insert(key(&path), SyncItem { path, ..it });
        }
    }
}
