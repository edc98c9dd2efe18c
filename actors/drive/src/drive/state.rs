//! Drive entity: its head, and the tables of its tree.

use entity::registry::{Items, Rows};
use entity::{Context, Entity, Id, Offset, Table, Time, data};

use crate::drive::api::{ChangeLog, Drives, EntryId, FileMode, Revision};
use crate::drive::blocks::{Blocks, Packs, Unused};
use crate::drive::guarded::Properties;
use crate::drive::history::Marks;
use crate::drive::links::Links;
use crate::drive::locks::Locks;
use crate::drive::old_layouts::EntryV1;
use crate::drive::pins::{Pins, Replaced};
use crate::drive::revisions::Revisions;
use crate::drive::searchable::Labelled;
use crate::drive::sharing::{Members, Shares};
use crate::drive::trash::Trash;

/// What handlers of a drive get.
pub(super) type Cx<'a> = Context<'a, Drive>;

/// The root folder. It has no row.
pub(super) const ROOT: EntryId = EntryId(Id::MIN);

/// A drive.
#[data]
#[derive(Default)]
pub(super) struct Drive {
    /// When the first unused block is due, if there is any.
    pub(super) sweeps_at: Option<Time>,
    /// Unused blocks that would be kept until this time go at once.
    pub(super) discarded_until: Time,
    /// When the last lock ends.
    pub(super) locked_until: Time,
}

impl Entity for Drive {
    type Kind = Drives;
    type Tables = (
        Rows<Entries>,
        Rows<Names>,
        Rows<Revisions>,
        Rows<Blocks>,
        Rows<Unused>,
        Rows<Packs>,
        Rows<Trash>,
        Rows<Members>,
        Rows<Shares>,
        Rows<Links>,
        Rows<Locks>,
        Rows<Properties>,
        Items<ChangeLog>,
        Rows<Marks>,
        Rows<Labelled>,
        Rows<Pins>,
        Rows<Replaced>,
    );
}

/// Files and folders, also those in the trash.
pub(super) enum Entries {}

impl Table for Entries {
    const NAME: &'static str = "entries";
    const TAG: u8 = 1;
    type Key = EntryId;
    type Row = Entry;
}

/// A file or folder.
#[data(version = 2, previous = EntryV1)]
#[derive(Default)]
pub(super) struct Entry {
    /// None for the root, and for an item of the trash.
    pub(super) parent: Option<EntryId>,
    pub(super) name: String,
    pub(super) file: Option<Revision>,
    /// The change that put it at its place, or into the trash.
    pub(super) placed: Offset,
    /// Most names of any path that there ever was below it. With `below_bytes` it lets a move check the limits of paths.
    pub(super) below_names: u64,
    /// Most bytes of such a path.
    pub(super) below_bytes: u64,
    pub(super) is_shared: bool,
    pub(super) has_properties: bool,
    /// Set if a file has got its name by a rename of `WebDAV`.
    pub(super) renamed: Option<Renamed>,
    pub(super) mode: Option<FileMode>,
    /// Its labels for search: the entries with members on its path, the outermost first.
    pub(super) shares: Vec<EntryId>,
}

/// The last rename of a file.
#[data]
pub(super) struct Renamed {
    /// Its name before.
    pub(super) from: String,
    pub(super) at: Time,
}

/// The entries of each folder, by their folded names. A move changes one row of it.
pub(super) enum Names {}

impl Table for Names {
    const NAME: &'static str = "names";
    const TAG: u8 = 2;
    type Key = (EntryId, String);
    type Row = EntryId;
}
