//! Drive entity: its state, its tables, and the primitives that edit its tree. Every edit is appended to the change log.

use base::accounts::api::{PasswordHash, UserId};
use entity::builtin::prelude::*;
use entity::digest::sha256;
use entity::sealing::CredentialVisitor;
use entity::transaction::ScanOrder;
use files::objects::api::{BlobId, BlobRef};

use crate::drive::content::BlockHash;
use crate::drive::old_layouts::{EntryV1, NameChangeV1};
use crate::drive::path::{DEPTH_MAX, DrivePath, PATH_BYTES_MAX, fold};
use crate::drive::types::{
    CHANGES_MAX, DavLock, DriveError, DriveId, EntryId, EntryProperties, FileMode, MARKS_MAX,
    Revision, Role, ScanVerdict, ShareKey, TrashItem,
};

/// A drive.
#[data(json)]
#[derive(Default)]
pub struct Drive {
    /// When the first unused block is due, if there is any.
    pub(super) sweeps_at: Option<Time>,
    /// Unused blocks that would be kept until this time go at once.
    pub(super) discarded_until: Time,
    /// When the last lock ends.
    pub(super) locked_until: Time,
}

pub(super) type Cx<'a> = Context<'a, Drive>;

/// The root folder. It has no row.
pub(super) const ROOT: EntryId = EntryId(Id::MIN);

tables! {
    /// Files and folders, also those in the trash.
    1: pub Entries "entries": EntryId => DriveEntryRow;
    /// The entries of each folder, by their folded names. A move changes one row of it.
    2: pub Names "names": (EntryId, String) => EntryId;
    /// The revisions of each file, with the current one.
    3: pub Revisions "revisions": (EntryId, Id) => StoredRevision;
    /// Blocks and lists by their hash.
    4: pub Blocks "blocks": BlockHash => BlockRow;
    /// Blocks without references, by the time at which they go.
    5: pub Unused "unused": (Time, BlockHash) => ();
    /// How many blocks each blob has left. The drive has one reference to it in the storage.
    6: pub Packs "packs": BlobId => u64;
    /// Deleted entries, oldest first.
    7: pub Trash "trash": Id => TrashItem;
    /// The members of each shared folder.
    8: pub Members "members": (EntryId, Id) => DriveMemberRow;
    /// The folders of others that the owner of this drive is a member of, each with its owner.
    9: pub Shares "shares": EntryId => UserId;
    /// Locks by their token, with paths from the root of the drive.
    11: pub Locks "locks": Id => DavLock;
    /// The properties of the entries that have any.
    12: pub Properties "properties": EntryId => EntryProperties;
    /// The marks of changes that have left the log, by the offset before the first of them.
    14: pub Marks "marks": u64 => ChangeMarks;
    /// Has a row once [`LabelShares`] has run.
    15: pub Labelled "labelled": () => ();
    /// The pinned revisions of each file, by the id of a member or the digest of a link. Each has a reference to its content.
    16: pub Pins "pins": (EntryId, Id) => Revision;
    /// The files whose next content may be another document.
    17: pub Replaced "replaced": EntryId => ();
}

streams! {
    /// The places that have changed lately.
    13: pub ChangeLog "changes": [NameChange; CHANGES_MAX];
}

#[actor(
    "drive.drive", key = DriveId, tables(Entries, Names, Revisions, Blocks, Unused, Packs, Trash,
    Members, Shares, Links, Locks, Properties, Marks, Labelled, Pins, Replaced), streams(ChangeLog),
    handlers(blocks, changes, revisions, searchable, sharing, trash, tree, webdav)
)]
impl Drive {}

/// A file or folder.
#[data(json, version = 2, previous = EntryV1)]
#[derive(Default)]
pub struct DriveEntryRow {
    /// None for the root, and for an item of the trash.
    pub(super) parent: Option<EntryId>,
    pub(super) name: String,
    pub(super) file: Option<Revision>,
    /// The change that put it at its place, or into the trash.
    pub(super) placed: Offset,
    /// The greatest depth, in names, of any path that was ever below it. With `below_bytes` it lets a move check the path limits.
    pub(super) below_names: u64,
    /// The greatest length of such a path, in bytes.
    pub(super) below_bytes: u64,
    pub(super) is_shared: bool,
    pub(super) has_properties: bool,
    /// Set if a file has got its name by a rename of `WebDAV`.
    pub(super) renamed: Option<LastRename>,
    pub(super) mode: Option<FileMode>,
    /// Its labels for search: the entries with members on its path, the outermost first.
    pub(super) shares: Vec<EntryId>,
}

/// The last rename of a file.
#[data(json)]
pub(super) struct LastRename {
    /// Its name before.
    pub(super) from: String,
    pub(super) at: Time,
}

/// A revision, and for how long it was the current one.
#[data(version = 2, release = 5, previous = Revision)]
#[derive(Copy)]
pub struct StoredRevision {
    pub(super) file: Revision,
    /// The change that replaced it. None for the current one, and if that was before release 5.
    pub(super) replaced: Option<Offset>,
}

impl Upgrade<Revision> for StoredRevision {
    fn up(file: Revision) -> Self {
        Self { file, replaced: None }
    }

    fn down(&self) -> Revision {
        self.file
    }
}

/// A block or a list.
#[data(json)]
pub struct BlockRow {
    pub(super) size: u64,
    pub(super) body: BlockPayload,
    /// Revisions and lists that name it.
    pub(super) references: u64,
    /// Until when the block is kept while it has no references.
    pub(super) until: Time,
    pub(super) verdict: Option<ScanVerdict>,
}

#[data(json)]
pub(super) enum BlockPayload {
    Bytes { blob: BlobRef, offset: u64 },
    List { height: u8, children: Vec<(BlockHash, u64)> },
}

#[data(json)]
#[derive(Copy)]
pub struct DriveMemberRow {
    pub(super) role: Role,
    /// The last change before they joined.
    pub(super) since: Offset,
}

/// The links of each entry, by the digest of their secret.
pub enum Links {}

impl Table for Links {
    const NAME: &'static str = "links";
    const TAG: u8 = 10;
    type Key = (EntryId, Id);
    type Row = StoredLink;
    const CREDENTIALS: CredentialVisitor<StoredLink> = Some(|row, visit| {
        if let Some(link) = &mut row.link {
            visit("drive link", link);
        }
        visit("its proof of the password", &mut row.proof);
    });

    fn conceal_key((entry, key): (EntryId, Id), row: &mut StoredLink) -> (EntryId, Id) {
        if row.link.is_some() {
            return (entry, key);
        }
        row.link = Some(key.to_string());
        (entry, digest_of(key))
    }
}

/// A link with its [`LinkSecrets`]. Its ids are texts, which do not parse while they are locked.
#[data(secret, version = 2, previous = LinkSecrets)]
pub struct StoredLink {
    /// Its secret. Older rows lack it: there it is in the key.
    pub(super) link: Option<String>,
    pub(super) password: Option<PasswordHash>,
    pub(super) proof: String,
    pub(super) expires_at: Option<Time>,
}

/// The password and expiry of a link.
#[data(secret)]
pub struct LinkSecrets {
    /// The hash of its password, if it has one.
    pub password: Option<PasswordHash>,
    /// The secret that a visitor gets for the password.
    pub proof: Id,
    /// When it stops working, if ever.
    pub expires_at: Option<Time>,
}

impl StoredLink {
    /// A locked link has its digest, which opens nothing, but is enough to delete it.
    pub(super) fn key(&self, (entry, id): (EntryId, Id), cx: &Cx<'_>) -> ShareKey {
        let link = self.link.as_ref().and_then(|it| it.parse().ok()).unwrap_or(id);
        ShareKey { link: Some(link), ..ShareKey::of(cx.key().0, entry) }
    }

    /// None if they are locked.
    pub(super) fn secrets(self) -> Option<LinkSecrets> {
        let Self { password, proof, expires_at, .. } = self;
        Some(LinkSecrets { password, proof: proof.parse().ok()?, expires_at })
    }
}

impl From<LinkSecrets> for StoredLink {
    fn from(LinkSecrets { password, proof, expires_at }: LinkSecrets) -> Self {
        Self { link: None, password, proof: proof.to_string(), expires_at }
    }
}

pub(super) fn digest_of(secret: Id) -> Id {
    Id(u128::from_be_bytes(sha256(&secret.0.to_be_bytes()).as_chunks().0[0]))
}

/// A name in a folder has changed.
#[data(json, version = 2, previous = NameChangeV1)]
pub struct NameChange {
    /// The folder; all zeros for the root.
    pub folder: EntryId,
    /// The name, at most 255 characters.
    pub name: String,
    /// Whether a folder has come or gone with all that is below it.
    pub is_tree: bool,
    /// When.
    pub at: Time,
    /// A random number, which tells this change from one that a restored cluster has lost.
    pub mark: u64,
}

/// Marks in one row.
pub(super) const ROW_MARKS: u16 = 500;

/// Bits of a mark: the precision of a JavaScript number.
const MARK_BITS: u32 = 53;

#[data]
pub struct ChangeMarks(pub(super) Vec<u64>);

/// Appends a change to the log, and saves the marks of those that will leave it next.
pub(super) fn record(folder: EntryId, name: String, is_tree: bool, cx: &mut Cx<'_>) -> Offset {
    let (at, mark) = (cx.now(), cx.entropy() >> (u64::BITS - MARK_BITS));
    let offset = cx.append::<ChangeLog>(&NameChange { folder, name, is_tree, at, mark });
    let leaving = (offset.0 + u64::from(ROW_MARKS)).checked_sub(CHANGES_MAX);
    if let Some(before) = leaving.filter(|it| it.is_multiple_of(ROW_MARKS.into())) {
        let changes = cx.read::<ChangeLog>(Offset(before + 1), ROW_MARKS.into());
        cx.put::<Marks>(&before, &ChangeMarks(changes.iter().map(|it| it.1.mark).collect()));
        if let Some(oldest) = before.checked_sub(MARKS_MAX) {
            cx.remove::<Marks>(&oldest);
        }
    }
    offset
}

/// An entry with its id.
#[derive(Clone, Debug)]
pub(super) struct DriveNode {
    pub(super) id: EntryId,
    pub(super) entry: DriveEntryRow,
}

impl DriveNode {
    pub(super) fn root() -> Self {
        Self { id: ROOT, entry: DriveEntryRow::default() }
    }

    pub(super) fn get(id: EntryId, cx: &Cx<'_>) -> Option<Self> {
        cx.get::<Entries>(&id).map(|entry| Self { id, entry })
    }

    pub(super) fn is_folder(&self) -> bool {
        self.entry.file.is_none()
    }

    pub(super) fn find(&self, path: &DrivePath, cx: &Cx<'_>) -> Option<Self> {
        path.names().try_fold(self.clone(), |node, name| child(node.id, name, cx))
    }

    pub(super) fn save(&self, cx: &mut Cx<'_>) {
        cx.put::<Entries>(&self.id, &self.entry);
    }

    /// Saves a change that devices have to learn of.
    pub(super) fn publish(&self, cx: &mut Cx<'_>) {
        self.save(cx);
        self.touch(false, cx);
    }

    /// Adds a new entry to a folder.
    pub(super) fn create(
        folder: EntryId,
        name: &str,
        entry: DriveEntryRow,
        cx: &mut Cx<'_>,
    ) -> Result<Self, DriveError> {
        let mut node = Self { id: EntryId(cx.id()), entry };
        node.place(folder, name, cx)?;
        node.entry.shares = node.labels(cx);
        node.entry.placed = node.touch(false, cx);
        node.save(cx);
        Ok(node)
    }

    /// Adds a detached entry to a folder, with all that is below it.
    pub(super) fn attach(
        &mut self,
        folder: EntryId,
        name: &str,
        cx: &mut Cx<'_>,
    ) -> Result<(), DriveError> {
        self.place(folder, name, cx)?;
        self.entry.placed = self.touch(self.is_folder(), cx);
        self.save(cx);
        self.relabel(cx);
        Ok(())
    }

    /// Takes it out of its folder.
    pub(super) fn detach(&mut self, cx: &mut Cx<'_>) {
        self.entry.placed = self.touch(self.is_folder(), cx);
        let folder = self.entry.parent.take().expect("it was found in a folder");
        cx.remove::<Names>(&(folder, fold(&self.entry.name)));
        self.save(cx);
    }

    /// The folder at a path, which is created with those above it as far as they are missing.
    pub(super) fn make_folders(
        &self,
        path: &DrivePath,
        cx: &mut Cx<'_>,
    ) -> Result<Self, DriveError> {
        let mut node = self.clone();
        for name in path.names() {
            if !node.is_folder() {
                break;
            }
            node = match child(node.id, name, cx) {
                Some(found) => found,
                None => Self::create(node.id, name, DriveEntryRow::default(), cx)?,
            };
        }
        node.is_folder().then_some(node).ok_or(DriveError::NotFolder)
    }

    fn touch(&self, is_tree: bool, cx: &mut Cx<'_>) -> Offset {
        record(self.entry.parent.unwrap_or(ROOT), self.entry.name.clone(), is_tree, cx)
    }

    /// Gives it a name in a folder, unless a path to it or below it would be too long.
    fn place(&mut self, folder: EntryId, name: &str, cx: &mut Cx<'_>) -> Result<(), DriveError> {
        (self.entry.parent, self.entry.name) = (Some(folder), name.to_owned());
        self.entry.renamed = None;
        cx.put::<Names>(&(folder, fold(name)), &self.id);

        let mut names = self.entry.below_names + 1;
        let mut bytes = self.entry.below_bytes + 1 + name.len() as u64;
        let mut above = Self::get(folder, cx);
        while names <= DEPTH_MAX as u64 && bytes <= PATH_BYTES_MAX as u64 {
            let Some(mut node) = above else { return Ok(()) };
            if node.entry.below_names < names || node.entry.below_bytes < bytes {
                node.entry.below_names = node.entry.below_names.max(names);
                node.entry.below_bytes = node.entry.below_bytes.max(bytes);
                node.save(cx);
            }
            (names, bytes) = (names + 1, bytes + 1 + node.entry.name.len() as u64);
            above = node.entry.parent.and_then(|it| Self::get(it, cx));
        }
        Err(DriveError::PathSize)
    }

    /// Sets the attributes that are given.
    pub(super) fn set_attributes(
        &mut self,
        mode: Option<FileMode>,
        modified_at: Option<Time>,
        cx: &mut Cx<'_>,
    ) -> Result<(), DriveError> {
        let before = (self.entry.mode, self.entry.file);
        self.entry.mode = mode.or(self.entry.mode);
        if let Some(at) = modified_at {
            self.entry.file.as_mut().ok_or(DriveError::NotFile)?.modified_at = at;
        }
        if (self.entry.mode, self.entry.file) != before {
            if let Some(file) = self.entry.file {
                put_current(self.id, file, cx);
            }
            self.publish(cx);
        }
        Ok(())
    }
}

/// Position of an entry relative to an ancestor.
#[derive(Clone, Debug, Default)]
pub(super) struct RelativeLocation {
    pub(super) path: DrivePath,
    /// The last change that put it, or a folder on the way, at its place.
    pub(super) placed: Offset,
}

pub(super) fn child(folder: EntryId, name: &str, cx: &Cx<'_>) -> Option<DriveNode> {
    DriveNode::get(cx.get::<Names>(&(folder, fold(name)))?, cx)
}

/// The entries of a folder in the order of their folded names, behind a name.
pub(super) fn children(folder: EntryId, after: &str, limit: usize, cx: &Cx<'_>) -> Vec<DriveNode> {
    let from = (folder, format!("{}\0", fold(after)));
    let to = (EntryId(Id(folder.0.0.saturating_add(1))), String::new());
    let rows = cx.scan_range::<Names>((&from, &to), ScanOrder::Up, limit);
    cx.prefetch::<Entries>(rows.iter().map(|it| it.1));
    rows.into_iter().map(|(_, id)| DriveNode::get(id, cx).expect("a name has its entry")).collect()
}

/// The rows that a table has for one entry, by the id behind that of the entry.
pub(super) fn rows_of<T: Table<Key = (EntryId, Id)>>(
    entry: EntryId,
    limit: usize,
    cx: &Cx<'_>,
) -> Vec<(Id, T::Row)> {
    let rows = cx.scan_range::<T>((&(entry, Id::MIN), &(entry, Id::MAX)), ScanOrder::Up, limit);
    rows.into_iter().map(|((_, key), row)| (key, row)).collect()
}

/// The location of an entry below `root`; none if it is elsewhere, or in the trash.
pub(super) fn locate(mut id: EntryId, root: EntryId, cx: &Cx<'_>) -> Option<RelativeLocation> {
    let (mut names, mut placed) = (Vec::new(), Offset(0));
    while id != root {
        let entry = cx.get::<Entries>(&id)?;
        (id, placed) = (entry.parent?, placed.max(entry.placed));
        names.push(entry.name);
    }
    let path = names.iter().rev().fold(DrivePath::default(), |path, name| path.child(name));
    Some(RelativeLocation { path, placed })
}

/// Most conflicted copies of one name on one day.
const COPIES_MAX: u32 = 1_000;

/// The first path for a conflicted copy that is free, or has an entry that `fits`.
pub(super) fn free_copy(
    folder: EntryId,
    path: &DrivePath,
    fits: impl Fn(&DriveNode) -> bool,
    cx: &Cx<'_>,
) -> Result<DrivePath, DriveError> {
    for number in 1..=COPIES_MAX {
        let copy = path.conflicted(cx.now(), number).or(Err(DriveError::PathSize))?;
        if copy.split().and_then(|(_, name)| child(folder, name, cx)).is_none_or(|it| fits(&it)) {
            return Ok(copy);
        }
    }
    Err(DriveError::Exists)
}

pub(super) fn put_current(entry: EntryId, file: Revision, cx: &mut Cx<'_>) {
    cx.put::<Revisions>(&(entry, file.revision.0), &StoredRevision { file, replaced: None });
}
