//! Search for names, by the owner of a drive and by members.
//!
//! The index sees one row at a time, so each entry is labelled with the shares that it lies in. Labels follow a move or a
//! new share page by page. They only narrow hits and counts: [`FindEntry`] decides who sees a hit.

use entity::Gather;
use entity::builtin::prelude::*;
use entity::search::{Document, DocumentReaders, RelatedRows};

use crate::drive::access::DriveScope;
use crate::drive::tables::{
    Cx, Drive, DriveEntryRow, DriveNode, Labelled, Members, Shares, children, locate, rows_of,
};
use crate::drive::types::{
    DriveEntry, DriveError, DriveId, EntryId, LISTED_MAX, Role, STEP_ENTRIES, ShareKey,
};

/// An entry as the caller reaches it.
#[data(version = 2)]
pub struct FoundEntry {
    pub entry: DriveEntry,
    /// The share at which its path begins; none for its owner.
    pub share: Option<ShareKey>,
}

/// The entries that others share with an account.
#[data]
#[derive(Default)]
pub struct ShareIds {
    /// At most 1,000.
    pub shares: Vec<EntryId>,
    /// Whether [`LabelShares`] is due.
    pub needs_labels: bool,
}

/// Maps an entry to its search document. Entries below a folder in the trash stay in the index, and [`FindEntry`] hides them.
pub(super) fn document(
    DriveId(owner): DriveId,
    id: EntryId,
    entry: DriveEntryRow,
    _: &RelatedRows,
) -> Option<Document> {
    entry.parent?;
    let members = entry.shares.iter().map(|it| DocumentReaders::MembersOf(it.0));
    Some(Document {
        kind: "drive",
        at: entry.file.map_or(id.0.time(), |it| it.created_at),
        author: Some(owner.0),
        audience: Some(members.chain([DocumentReaders::Account(owner.0)]).collect()),
        text: entry.name,
        ..Document::default()
    })
}

#[handlers(searchable)]
impl Drive {
    /// Reads an entry that is not in the trash, as its owner or as a member.
    #[query(17)]
    #[derive(Copy)]
    pub(super) fn find_entry(
        &self,
        cx: &Context,
        entry: EntryId,
    ) -> Result<FoundEntry, DriveError> {
        let node = DriveNode::get(entry, cx).ok_or(DriveError::Unknown)?;
        let shares = node.entry.shares.iter().map(|it| Some(ShareKey::of(cx.key().0, *it)));
        let found = [None].into_iter().chain(shares).find_map(|share| {
            let scope = DriveScope::open(share, Role::Viewer, cx).ok()?;
            let path = locate(node.id, scope.root.id, cx)?.path;
            let node = if path.is_root() { &scope.root } else { &node };
            Some(FoundEntry { entry: scope.show_at(node, path), share })
        });
        found.ok_or(DriveError::Unknown)
    }

    /// Lists the shares that others have given to the owner of this drive.
    #[query(20)]
    fn readable_shares(&self, cx: &Context) -> ShareIds {
        let shares: Vec<_> = cx.scan_all::<Shares>(LISTED_MAX).iter().map(|it| it.0).collect();
        let needs_labels = !shares.is_empty() && cx.get::<Labelled>(&()).is_none();
        ShareIds { shares, needs_labels }
    }

    /// Requests labels for every share that the owner of this drive is a member of: older entries lack them.
    #[command(32)]
    fn label_shares(&mut self, cx: &mut Context) {
        for (entry, owner) in cx.scan_all::<Shares>(LISTED_MAX) {
            cx.put::<Labelled>(&(), &());
            cx.send(&DriveId(owner), &LabelEntries { entry, after: None });
        }
    }

    /// Renews the labels of an entry and of all below it.
    #[command(31)]
    fn label_entries(
        &mut self,
        cx: &mut Context,
        entry: EntryId,
        /// The last child name that is relabelled, at most 255 characters; none to begin with the entry itself.
        after: Option<String>,
    ) {
        let nodes = match after {
            Some(after) => children(entry, &after, STEP_ENTRIES, cx),
            None => DriveNode::get(entry, cx).into_iter().collect(),
        };
        if let Some(last) = nodes.get(STEP_ENTRIES - 1) {
            cx.wake_at(cx.now(), &LabelEntries { entry, after: Some(last.entry.name.clone()) });
        }
        for mut node in nodes {
            node.relabel(cx);
        }
    }
}

impl Gather for LabelShares {
    fn gather(&mut self, _: Self) {}
}

impl DriveNode {
    /// The labels that it should have: those of its folder, and its own id if it has members.
    pub(super) fn labels(&self, cx: &Cx<'_>) -> Vec<EntryId> {
        let Some(folder) = self.entry.parent else { return Vec::new() };
        let mut shares = Self::get(folder, cx).map_or_default(|it| it.entry.shares);
        if self.entry.is_shared && !rows_of::<Members>(self.id, 1, cx).is_empty() {
            shares.push(self.id);
        }
        shares
    }

    /// Renews its labels now, and those below it soon.
    pub(super) fn relabel(&mut self, cx: &mut Cx<'_>) {
        let shares = self.labels(cx);
        if shares != self.entry.shares {
            self.entry.shares = shares;
            self.save(cx);
            if self.is_folder() {
                cx.wake_at(cx.now(), &LabelEntries { entry: self.id, after: Some(String::new()) });
            }
        }
    }
}
