//! Simulation workload: devices that edit offline, and synchronize by the rules of `roost sync`.
//!
//! It checks that devices converge and then equal the drive, that no content is lost unless a user has replaced or
//! deleted it, that the storage knows every blob of every file (which is what the daily check verifies), and that in
//! the end it holds no other. A folder of the drive, and so a link to it, never has files of two customers, however
//! users swap the names. A cursor with a foreign mark is refused, and the device starts anew.

mod edits;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use base::accounts::api::UserId;
use entity::setting::SettingValues;
use entity::{Data, Id, Time};
use files::objects::api::{
    AreKnown, BlobForm, BlobId, BlobRef, BlobReferenceState, HoldBlobs, NewPack, PackedBlock,
    ReadUsage, StorageId, StoredBlob,
};
use workload::{Call, CallOutcome, Probability, Rng, SettledWorld, Violation, Workload, holds};

use crate::drive::blocks::{AddDriveLists, LocateContent};
use crate::drive::changes::{ChangeCursor, DriveChanges, ListDriveChanges};
use crate::drive::content::{BLOCK_BYTES_MIN, BlockHash, content_of};
use crate::drive::path::DrivePath;
use crate::drive::reconcile::agreed::SyncBaseline;
use crate::drive::reconcile::plan::{SyncAction, SyncStep};
use crate::drive::reconcile::trees::{
    ExcludedKeys, SyncItem, SyncSide, SyncTree, apply, key, take,
};
use crate::drive::trash::{DeleteDriveEntry, EmptyDriveTrash};
use crate::drive::tree::{
    CommitDriveFiles, CommitFilesResult, CreateDriveFolder, DriveEntries, ListDriveEntries,
    MoveDriveEntry, NewFile,
};
use crate::drive::types::{DriveEntry, DriveError, DriveId, EntryId, HISTORY_KEPT};

const OWNER: DriveId = DriveId(UserId(Id(31_000_000)));

/// The first id of this workload.
const IDS_FROM: u128 = 31_100_000;

/// Most plans with actions that a device makes after the last edit and the last lost answer.
const PASSES_MAX: u32 = 60;

/// The workload of the drive.
pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let device = |_| SimulatedSyncDevice {
        edits: chance.magnitude(1..=40),
        ..SimulatedSyncDevice::default()
    };
    let mut devices: Vec<_> = (0..3).map(device).collect();
    let mut world = SharedDriveModel::default();
    // A file may be refused for any time, while its blocks are in flight. A folder has to be stored.
    devices[0].put(&DrivePath::default().child("first"), None, &mut world);
    devices[0].add_customers(&mut world, chance);
    Box::new(DriveSyncWorkload { devices, world })
}

#[derive(Debug)]
struct DriveSyncWorkload {
    devices: Vec<SimulatedSyncDevice>,
    world: SharedDriveModel,
}

/// State of the model that all simulated devices share.
#[derive(Debug, Default)]
struct SharedDriveModel {
    ids: u128,
    /// The blocks of each content.
    blocks: BTreeMap<BlockHash, Vec<BlockHash>>,
    /// Contents that no user has replaced or deleted.
    precious: BTreeSet<BlockHash>,
    /// The customer of each content that has one.
    customers: BTreeMap<BlockHash, usize>,
    /// The customer whose files each folder of the drive has had.
    served: BTreeMap<Option<Id>, usize>,
    passes: u32,
}

#[derive(Debug, Default)]
struct SimulatedSyncDevice {
    /// Edits that its user has yet to make.
    edits: u64,
    local: SyncTree,
    remote: SyncTree,
    base: SyncBaseline,
    cursor: Option<ChangeCursor>,
    /// The cursor from before its last acknowledged file or folder: the changes of the drive must go beyond it.
    outdated: Option<ChangeCursor>,
    /// The remaining tasks; the first is in flight.
    tasks: VecDeque<DeviceTask>,
    /// Whether `remote` has been read since the last actions.
    is_fresh: bool,
    /// Whether the drive has disowned its last cursor.
    is_lost: bool,
    /// Plans in a row without actions.
    idle: u32,
}

#[derive(Clone, Debug)]
enum DeviceTask {
    /// Lists a page of a folder. In the first listing, the last field is the cursor at which the changes resume.
    List(DrivePath, Option<DrivePath>, Option<ChangeCursor>),
    Pull(ChangeCursor),
    /// Requests changes with a cursor of another history.
    PullLost(ChangeCursor),
    /// A call whose outcome does not matter to the device.
    Send(Call),
    Act(SyncAction, Call),
}

fn item(entry: DriveEntry) -> SyncItem {
    let (content, revision) = (entry.file.map(|it| it.content), entry.file.map(|it| it.revision));
    SyncItem { path: entry.path, content, id: Some(entry.entry.0), revision, ..SyncItem::default() }
}

fn contents(tree: &SyncTree) -> Vec<(&str, Option<BlockHash>)> {
    tree.values().map(|it| (it.path.as_str(), it.content)).collect()
}

impl SharedDriveModel {
    fn id(&mut self) -> Id {
        self.ids += 1;
        Id(IDS_FROM + self.ids)
    }

    /// New content. Half of all begin with the same block.
    fn content(&mut self, chance: &mut Rng) -> BlockHash {
        let own = BlockHash::of(&self.id().0.to_be_bytes());
        let blocks = if chance.flips() { vec![BlockHash::of(b"common"), own] } else { vec![own] };
        let content = content_of(&blocks).0;
        self.blocks.insert(content, blocks);
        self.precious.insert(content);
        content
    }

    fn check_customers(&mut self, drive: &SyncTree) -> Result<(), String> {
        for file in drive.values() {
            let Some(customer) = file.content.and_then(|it| self.customers.get(&it)) else {
                continue;
            };
            let folder = file.path.split().and_then(|it| drive.get(&key(&it.0))?.id);
            holds(*self.served.entry(folder).or_insert(*customer) == *customer, || {
                format!("{} is in the folder of another customer: {drive:?}", file.path)
            })?;
        }
        Ok(())
    }

    /// Sends the blocks of some content, as one blob or as several, and its lists.
    fn upload(&mut self, content: BlockHash, chance: &mut Rng) -> [DeviceTask; 2] {
        let (blocks, size) =
            (self.blocks[&content].clone(), u32::try_from(BLOCK_BYTES_MIN).expect("small"));
        let pack = |hashes: &[BlockHash]| {
            let id = BlobId(self.id());
            let blob =
                BlobRef { id, size: u64::from(size) * hashes.len() as u64, form: BlobForm::Plain };
            let blocks = hashes.iter().map(|it| PackedBlock { hash: it.0, size }).collect();
            NewPack { stored: StoredBlob { blob, hash: BlockHash::of_list(hashes).0 }, blocks }
        };
        let packs = blocks.chunks(1 + chance.index(2)).map(pack).collect();
        let lists = AddDriveLists { lists: content_of(&blocks).1 };
        [Call::command(&StorageId(OWNER.0), &HoldBlobs { packs }), Call::command(&OWNER, &lists)]
            .map(DeviceTask::Send)
    }
}

impl SimulatedSyncDevice {
    fn act_locally(
        &mut self,
        SyncAction { path, step, .. }: &SyncAction,
        world: &mut SharedDriveModel,
    ) {
        match step {
            SyncStep::MakeFolder | SyncStep::Write(_) => {
                // Between moves the drive may have something else at the path of a new folder.
                let is_file = *step != SyncStep::MakeFolder;
                let theirs =
                    self.remote.get(&key(path)).filter(|it| it.is_file() == is_file).cloned();
                self.put(path, theirs.as_ref().and_then(|it| it.content), world);
                if let Some(theirs) = theirs {
                    self.base.accept(&self.local[&key(path)], &theirs);
                }
            }
            SyncStep::Delete => {
                take(&mut self.local, &key(path));
                self.base.forget(path);
            }
            SyncStep::Move(to) => self.relocate(path, to, world),
            SyncStep::Adjust(_) => unreachable!("devices have no modes and times"),
        }
    }

    fn plan(&mut self, world: &mut SharedDriveModel, chance: &mut Rng) {
        if std::mem::take(&mut self.is_lost) {
            self.base.rebase(&self.remote);
        }
        let actions = self.base.plan(&self.local, &self.remote, &ExcludedKeys::default(), Time(0));
        self.idle = if actions.is_empty() { self.idle + 1 } else { 0 };
        world.passes += u32::from(!actions.is_empty());
        for action in actions {
            let (path, share) = (action.path.clone(), None);
            let theirs = self.remote.get(&key(&path));
            let base = theirs.and_then(|it| it.revision);
            let above = action.step.destination().unwrap_or(&path).split().unwrap_or_default().0;
            let folder = self.remote.get(&key(&above)).and_then(|it| it.id).map(EntryId);
            let call = match &action.step {
                _ if action.side == SyncSide::Local => {
                    self.act_locally(&action, world);
                    continue;
                }
                // The next plan knows the new folder.
                _ if folder.is_none() && !above.is_root() => continue,
                SyncStep::MakeFolder => {
                    Call::command(&OWNER, &CreateDriveFolder { share, path, mode: None, folder })
                }
                SyncStep::Write(_) => {
                    let content = self.local[&key(&path)].content.expect("it is a file");
                    self.tasks.extend(world.upload(content, chance));
                    let files = vec![NewFile {
                        path,
                        content,
                        base,
                        modified_at: None,
                        mode: None,
                        folder,
                    }];
                    Call::command(&OWNER, &CommitDriveFiles { files })
                }
                SyncStep::Delete => {
                    let since = self.cursor.filter(|_| base.is_none());
                    Call::command(&OWNER, &DeleteDriveEntry { share, path, base, since })
                }
                SyncStep::Move(to) => {
                    let entry = theirs.and_then(|it| it.id).map(EntryId);
                    Call::command(
                        &OWNER,
                        &MoveDriveEntry { share, from: path, to: to.clone(), entry, folder },
                    )
                }
                SyncStep::Adjust(_) => unreachable!("devices have no modes and times"),
            };
            self.tasks.push_back(DeviceTask::Act(action, call));
        }
    }

    /// Takes in the reply to a task.
    fn learn(&mut self, task: DeviceTask, done: &CallOutcome) {
        if matches!(
            task,
            DeviceTask::Act(SyncAction { step: SyncStep::Write(_) | SyncStep::MakeFolder, .. }, _)
        ) {
            self.outdated = self.cursor;
        }
        match task {
            DeviceTask::List(path, _, first) => {
                let page: DriveEntries = done.reply().expect("it is a reply");
                self.remote.extend(page.entries.into_iter().map(|it| (key(&it.path), item(it))));
                let first = first.or(page.changes);
                match page.next {
                    Some(next) => self.tasks.push_front(DeviceTask::List(path, Some(next), first)),
                    None => self.cursor = self.cursor.or(first),
                }
            }
            DeviceTask::Pull(_) => {
                let page: DriveChanges = done.reply().expect("it is a reply");
                for change in page.changes {
                    self.idle = 0;
                    apply(&mut self.remote, &change.path, change.entry.map(item), change.is_tree);
                    self.tasks.extend(change.is_tree.then_some(DeviceTask::List(
                        change.path,
                        None,
                        None,
                    )));
                }
                (self.cursor, self.is_fresh) =
                    (Some(page.next), !page.has_more && self.tasks.is_empty());
            }
            DeviceTask::Send(_) | DeviceTask::PullLost(_) => {}
            DeviceTask::Act(SyncAction { path, step, .. }, _) => match step {
                SyncStep::Write(_) => {
                    let file =
                        done.reply::<CommitFilesResult>().expect("it is a reply").files.remove(0);
                    let own = self.local[&key(&path)].clone();
                    // A device that is killed here has the conflicted copy twice.
                    if file.conflicted_name.is_none() {
                        let (id, revision) = (Some(file.entry.0), Some(file.revision));
                        self.base.agree(&own, &SyncItem { id, revision, ..own.clone() });
                    }
                }
                SyncStep::Delete => self.base.forget(&path),
                SyncStep::MakeFolder | SyncStep::Move(_) | SyncStep::Adjust(_) => {}
            },
        }
    }
}

fn list(path: DrivePath, cursor: Option<DrivePath>, limit: Option<u16>) -> ListDriveEntries {
    ListDriveEntries { share: None, path, is_recursive: true, cursor, limit }
}

impl Workload for DriveSyncWorkload {
    fn clients(&self) -> usize {
        self.devices.len()
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        if self.devices.iter().all(|it| it.edits == 0 && it.idle > 2) {
            return None;
        }
        let (device, world) = (&mut self.devices[client], &mut self.world);
        if device.tasks.is_empty() {
            while device.edits > 0 && chance.hits(Probability(400_000)) {
                device.edit(world, chance);
                (device.edits, device.idle, world.passes) = (device.edits - 1, 0, 0);
            }
            if std::mem::take(&mut device.is_fresh) {
                device.plan(world, chance);
            }
            if chance.hits(Probability(30_000)) {
                device
                    .tasks
                    .push_back(DeviceTask::Send(Call::command(&OWNER, &EmptyDriveTrash {})));
            }
            device.tasks.push_back(match device.cursor {
                None => DeviceTask::List(DrivePath::default(), None, None),
                Some(it) if device.edits > 0 && chance.hits(Probability(30_000)) => {
                    DeviceTask::PullLost(ChangeCursor { mark: it.mark + 1, ..it })
                }
                Some(it) => DeviceTask::Pull(it),
            });
        }
        let limit = Some(1 + u16::try_from(chance.below(8)).expect("a few"));
        Some(match device.tasks[0].clone() {
            DeviceTask::List(path, cursor, _) => Call::query(&OWNER, &list(path, cursor, limit)),
            DeviceTask::Pull(cursor) | DeviceTask::PullLost(cursor) => Call::query(
                &OWNER,
                &ListDriveChanges { share: None, path: DrivePath::default(), cursor, limit },
            ),
            DeviceTask::Send(call) | DeviceTask::Act(_, call) => call,
        })
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let device = &mut self.devices[client];
        let task = device.tasks.pop_front().expect("a client learns of what it did");
        match (done, &task) {
            (CallOutcome::Reply(_), DeviceTask::PullLost(it)) => {
                return Err(format!("the lost cursor {it} is taken"));
            }
            (_, DeviceTask::PullLost(_)) => {
                (device.remote, device.cursor, device.idle) = Default::default();
                device.is_lost = true;
            }
            (CallOutcome::Reply(_), _) => device.learn(task, done),
            (CallOutcome::Unknown, DeviceTask::List(..) | DeviceTask::Pull(_)) => {
                device.tasks.push_front(task);
            }
            (CallOutcome::Unknown, DeviceTask::Send(_) | DeviceTask::Act(..)) => {
                self.world.passes = 0;
            }
            (CallOutcome::Refusal(refusal), DeviceTask::Pull(_)) => {
                return Err(format!("{:?}", DriveError::decode(refusal)));
            }
            // Blocks reach the drive by a message, and that may take any time.
            (CallOutcome::Refusal(refusal), _)
                if DriveError::decode(refusal) == Ok(DriveError::BlocksMissing) =>
            {
                self.world.passes = 0;
            }
            (CallOutcome::Refusal(_), _) => {}
        }
        if device.is_fresh {
            self.world.check_customers(&device.remote)?;
        }
        holds(self.world.passes < PASSES_MAX, || format!("device {client} does not come to rest"))
    }

    fn retention(&self) -> Duration {
        // Revisions are thinned once a day.
        HISTORY_KEPT + Duration::from_hours(24)
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let page = view.ask(&OWNER, &list(DrivePath::default(), None, None))?;
        let drive: SyncTree =
            page.entries.into_iter().map(|it| (key(&it.path), item(it))).collect();
        for (at, it) in self.devices.iter().enumerate() {
            holds(it.outdated != page.changes, || {
                format!("an acknowledged change of device {at} is lost: {it:?} {drive:?}")
            })?;
            let is_current = it.cursor == page.changes
                && !matches!(it.tasks.front(), Some(DeviceTask::List(..)));
            holds(!is_current || it.remote == drive, || {
                format!("device {at} has missed a change: {it:?} {drive:?}")
            })?;
            let is_equal = !is_current || it.idle == 0 || contents(&it.local) == contents(&drive);
            holds(is_equal, || format!("device {at} differs from the drive: {it:?} {drive:?}"))?;
        }
        let trees = self.devices.iter().map(|it| &it.local).chain([&drive]);
        let kept: BTreeSet<_> =
            trees.flat_map(SyncTree::values).filter_map(|it| it.content).collect();
        let lost: Vec<_> = self.world.precious.difference(&kept).collect();
        holds(lost.is_empty(), || format!("content is lost: {lost:?}"))?;

        let mut used = BTreeMap::new();
        for content in drive.values().filter_map(|it| it.content) {
            let pieces =
                view.ask(&OWNER, &LocateContent { content, from: 0, to: u64::MAX })?.pieces;
            holds(pieces.len() == self.world.blocks[&content].len(), || {
                format!("{content} has {pieces:?}")
            })?;
            used.extend(pieces.into_iter().map(|it| (it.blob.id, it.blob.size)));
        }
        let (storage, blobs) = (StorageId(OWNER.0), used.keys().copied().collect());
        let known = view.ask(&storage, &AreKnown { blobs })?.blobs;
        let is_known = known.iter().all(|it| matches!(it, BlobReferenceState::Referenced(_)));
        holds(is_known, || format!("the daily check would remove some of {used:?}: {known:?}"))?;
        let held = view.ask(&storage, &ReadUsage {})?.used_bytes;
        let is_exact = !view.is_at_rest() || held == used.values().sum::<u64>();
        Ok(holds(is_exact, || format!("the storage holds {held} bytes for {used:?}"))?)
    }
}
