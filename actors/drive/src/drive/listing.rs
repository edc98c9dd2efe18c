//! Queries of the tree: one entry, pages of a folder, and pages of all entries.

use base::page::{PageLimit, page};
use entity::{Answer, Id, Never, data};

use crate::drive::access::DriveScope;
use crate::drive::api::{
    ChangeCursor, DriveEntry, DriveError, DrivePath, EntryId, FindEntry, LISTED_MAX, Role, ShareKey,
};
use crate::drive::state::{Cx, Drive, Entries};
use crate::drive::tree::{DriveNode, child, children};

/// Bytes of paths after which a page ends early, so that it fits into an answer.
pub(super) const PAGE_PATH_BYTES: usize = 300_000;

/// Entries of a folder that a recursive listing reads at once. What is below the first of them may fill the page.
const SIBLINGS_AHEAD: usize = 128;

/// Asks for a file or folder.
#[data]
pub struct ReadDriveEntry {
    /// A shared folder or link, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// Where it is; the root when not given.
    #[serde(default)]
    pub path: DrivePath,
}

/// Lists a folder in the order of the names, without regard to their case.
#[data]
pub struct ListDriveEntries {
    /// A shared folder or link, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// The folder; the root when not given.
    #[serde(default)]
    pub path: DrivePath,
    /// Whether each folder is followed by all that is below it.
    #[serde(default)]
    pub is_recursive: bool,
    /// The `next` of the page before.
    pub cursor: Option<DrivePath>,
    /// Most entries wanted: 1 to 1,000, all of these when not given.
    #[schemars(range(min = 1, max = LISTED_MAX))]
    pub limit: Option<u16>,
}

/// A page of a folder.
#[data(version = 2)]
pub struct DriveEntries {
    /// At most as many as wanted.
    #[serde(rename = "items")]
    pub entries: Vec<DriveEntry>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<DrivePath>,
    /// What the caller may do here.
    pub role: Role,
    /// Where the changes behind this page begin. Keep that of the first page; visitors of a link get none.
    pub changes: Option<ChangeCursor>,
}

/// Asks for the entries of one's own drive that are not in the trash, the oldest first.
#[data]
#[derive(Copy)]
pub struct PageEntries {
    /// The `next` of the page before.
    pub after: Option<EntryId>,
    /// Most entries wanted.
    pub limit: PageLimit,
}

/// Some entries.
#[data(version = 2)]
pub struct EntryPage {
    /// At most as many as wanted.
    pub entries: Vec<DriveEntry>,
    /// Where to go on, when there are more.
    pub next: Option<EntryId>,
}

impl Answer<ReadDriveEntry> for Drive {
    fn answer(&self, read: ReadDriveEntry, cx: &Cx<'_>) -> Result<DriveEntry, DriveError> {
        let scope = DriveScope::open(read.share, Role::Visitor, cx)?;
        Ok(scope.show(&scope.find(&read.path, cx)?, cx))
    }
}

impl Answer<ListDriveEntries> for Drive {
    fn answer(&self, list: ListDriveEntries, cx: &Cx<'_>) -> Result<DriveEntries, DriveError> {
        let scope = DriveScope::open(list.share, Role::Visitor, cx)?;
        let folder = scope.find(&list.path, cx)?;
        if !folder.is_folder() {
            return Err(DriveError::NotFolder);
        }
        let after = list.cursor.unwrap_or_default();
        let mut walk = ListingWalk {
            scope: &scope,
            is_recursive: list.is_recursive,
            entries: Vec::new(),
            left: page_size(list.limit)?,
            bytes: 0,
        };
        let path = scope.show(&folder, cx).path;
        walk.folder(folder.id, &path, &after.names().collect::<Vec<_>>(), cx);

        let end = walk.entries.last().filter(|_| walk.left == 0);
        Ok(DriveEntries {
            next: end.and_then(|it| it.path.within(&path)),
            entries: walk.entries,
            role: scope.role,
            changes: (scope.role >= Role::Viewer).then(|| ChangeCursor::latest(cx)),
        })
    }
}

/// A page that is being filled, depth first.
struct ListingWalk<'a> {
    scope: &'a DriveScope,
    is_recursive: bool,
    entries: Vec<DriveEntry>,
    left: usize,
    bytes: usize,
}

impl ListingWalk<'_> {
    /// Adds what a folder has behind the path with the names `after`.
    fn folder(&mut self, folder: EntryId, path: &DrivePath, after: &[&str], cx: &Cx<'_>) {
        let (name, below) = after.split_first().map_or(("", after), |(name, rest)| (name, rest));
        if self.is_recursive
            && !name.is_empty()
            && let Some(node) = child(folder, name, cx).filter(DriveNode::is_folder)
        {
            self.folder(node.id, &path.child(&node.entry.name), below, cx);
        }
        let mut after = name.to_owned();
        while self.left > 0 {
            let wanted = if self.is_recursive { self.left.min(SIBLINGS_AHEAD) } else { self.left };
            let nodes = children(folder, &after, wanted, cx);
            for node in &nodes {
                self.add(node, path, cx);
            }
            let Some(last) = nodes.into_iter().nth(wanted - 1) else { return };
            after = last.entry.name;
        }
    }

    /// Adds an entry of the folder at `above`, unless the page is full.
    fn add(&mut self, node: &DriveNode, above: &DrivePath, cx: &Cx<'_>) {
        if self.left == 0 {
            return;
        }
        let path = above.child(&node.entry.name);
        self.bytes += path.as_str().len();
        self.left = if self.bytes > PAGE_PATH_BYTES { 0 } else { self.left - 1 };
        self.entries.push(self.scope.show_at(node, path.clone()));
        if self.is_recursive && node.is_folder() {
            self.folder(node.id, &path, &[], cx);
        }
    }
}

impl Answer<PageEntries> for Drive {
    fn answer(&self, list: PageEntries, cx: &Cx<'_>) -> Result<EntryPage, Never> {
        let from = EntryId(Id(list.after.map_or(0, |it| it.0.0.saturating_add(1))));
        let (rows, next) =
            page(cx.scan::<Entries>(&from, list.limit.items() + 1), list.limit.items());
        let entries = rows.into_iter().flat_map(|(entry, _)| self.answer(FindEntry { entry }, cx));
        Ok(EntryPage { entries: entries.map(|it| it.entry).collect(), next })
    }
}

/// The items of a page that a client asks for.
pub(super) fn page_size(limit: Option<u16>) -> Result<usize, DriveError> {
    let size = limit.map_or(LISTED_MAX, usize::from);
    (1..=LISTED_MAX).contains(&size).then_some(size).ok_or(DriveError::Limit)
}
