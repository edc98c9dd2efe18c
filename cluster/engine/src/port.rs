//! Storage engine port.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use entity::transaction::Range;

/// A Raft group.
pub type EngineGroupId = u32;

/// A row: key and value.
pub type EngineRow = (Bytes, Bytes);

/// The log position that the rows of a group correspond to.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct AppliedMark {
    /// Identifies the set of rows. Installing a snapshot starts a new generation; none is reused on
    /// a node, and 0 is never used.
    pub generation: u32,
    /// Index of the last entry applied. It never falls within a generation.
    pub applied: u64,
    /// Metadata of that entry, opaque to the engine. At most [`crate::limits::DETAIL_BYTES_MAX`]
    /// bytes.
    pub detail: Bytes,
}

/// A change of one row.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RowChange {
    /// Never empty. At most [`crate::limits::KEY_BYTES_MAX`] bytes.
    pub key: Bytes,
    /// The new value; `None` removes the row. At most [`crate::limits::VALUE_BYTES_MAX`] bytes.
    pub value: Option<Bytes>,
}

/// The effect of log entries on a group: ordered changes, and the resulting mark.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ApplyBatch {
    /// Later changes of a key replace earlier ones.
    pub changes: Vec<RowChange>,
    /// See [`AppliedMark::applied`]. At least that of the group's mark.
    pub applied: u64,
    /// See [`AppliedMark::detail`].
    pub detail: Bytes,
}

/// State of a group in the engine.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum EngineGroupState {
    /// The rows match the mark, except for later changes that a replay repeats.
    Sound(AppliedMark),
    /// Its rows cannot be trusted, for this reason. Install a snapshot of it, or remove it. A group that was removed
    /// before a crash can reappear in this state: remove it again.
    Damaged(String),
}

/// Back-pressure of an engine: how far its background work has fallen behind.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum EngineBackPressure {
    /// Applies do not wait.
    None,
    /// Background work is falling behind: admit no new commands.
    Rising,
    /// The next [`Engine::apply`] or [`Engine::snapshot`] may sleep until the background has caught up.
    Full,
}

/// Why an engine call failed. Nothing was changed, unless stated.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum EngineError {
    /// The rows of a group cannot be trusted. Other groups are not affected.
    Damaged { group: EngineGroupId, what: String },
    /// The disk is full. An apply that only removes rows still succeeds while there is space for it.
    Full,
    /// Nothing of the folder can be trusted. Set it aside, and install every group anew.
    Unreadable { what: String },
    /// The engine has stopped, and its last writes may be lost. Open it again.
    Failed { what: String },
}

/// The applied state of all groups of a node.
pub trait Engine: Send + Sync {
    /// All groups, in order.
    fn groups(&self) -> Vec<(EngineGroupId, EngineGroupState)>;

    /// The state of a group; none when nothing was ever applied to it.
    fn state(&self, group: EngineGroupId) -> Option<EngineGroupState>;

    /// Applies changes to several groups with one write. Rows and mark of each group change atomically. On return they
    /// are visible, but not durable. A missing group is created.
    ///
    /// # Errors
    ///
    /// `Damaged`, if one of the groups is: apply the others without it. `Full`. `Failed`.
    ///
    /// # Panics
    ///
    /// If a mark would decrease, a group occurs twice, or a key is empty.
    fn apply(&self, batch: Vec<(EngineGroupId, ApplyBatch)>) -> Result<(), EngineError>;

    /// Reads one row. A group that is not there has none.
    ///
    /// # Errors
    /// `Damaged`. `Failed`.
    fn get(&self, group: EngineGroupId, key: &[u8]) -> Result<Option<Bytes>, EngineError>;

    /// Reads the rows of a range as they are at one moment, at most as many as its limit and
    /// [`crate::limits::SCAN_ROWS_MAX`].
    ///
    /// # Errors
    /// `Damaged`. `Failed`.
    fn scan(&self, group: EngineGroupId, range: &Range) -> Result<Vec<EngineRow>, EngineError>;

    /// Flushes all that was applied before the call, and blocks on the disk. Returns the durable index of each intact
    /// group: the log may be purged up to there.
    ///
    /// # Errors
    ///
    /// `Full`. `Failed`.
    fn flush(&self) -> Result<BTreeMap<EngineGroupId, u64>, EngineError>;

    /// A view of a group at one moment. A group that is not there has the mark
    /// [`AppliedMark::default`] and no rows. Old rows are kept as long as the view lives. Waits for a write
    /// under way.
    ///
    /// # Errors
    /// `Damaged`. `Failed`.
    fn snapshot(&self, group: EngineGroupId) -> Result<Box<dyn EngineSnapshot>, EngineError>;

    /// Begins a new generation of a group, which readers do not see yet. A damaged group may have one.
    ///
    /// # Errors
    /// `Full`. `Failed`.
    fn install(&self, group: EngineGroupId) -> Result<Box<dyn SnapshotInstall>, EngineError>;

    /// Forgets a group and its damage. One that is not there may be removed. Durable before it
    /// returns; the rows leave the disk in the background.
    ///
    /// # Errors
    /// `Failed`.
    fn remove(&self, group: EngineGroupId) -> Result<(), EngineError>;

    /// The fatal error that has stopped the engine, if any. The node has to open it again.
    fn failure(&self) -> Option<String>;

    /// Whether applying is about to become slow. Costs a microsecond: call it before each batch.
    fn pressure(&self) -> EngineBackPressure;

    /// Sets whether the disk is nearly full. The space of removed rows is freed in the background after they are
    /// flushed; on a full disk without throttling, and also where little is gained.
    fn set_disk_full(&self, _is_full: bool) {}

    /// Bytes in each of its caches and buffers, by name.
    fn memory_bytes(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }
}

/// A view of a group at one moment, read once from the first row to the last.
pub trait EngineSnapshot: Send {
    /// The mark of that moment.
    fn mark(&self) -> &AppliedMark;

    /// The next rows in the order of keys, at most `bytes_max` bytes of them but at least one; none at the end. A chunk
    /// never exceeds [`crate::limits::CHUNK_BYTES_MAX`] bytes.
    ///
    /// # Errors
    ///
    /// `Damaged`. `Failed`.
    fn next_chunk(&mut self, bytes_max: usize) -> Result<Option<Vec<EngineRow>>, EngineError>;
}

/// A new generation that is being installed. Dropping it leaves nothing visible.
pub trait SnapshotInstall: Send {
    /// Adds rows. They may come in any order; a later row replaces an earlier one.
    ///
    /// # Errors
    /// `Full`. `Failed`.
    fn put(&mut self, rows: Vec<EngineRow>) -> Result<(), EngineError>;

    /// Makes the rows the group's, in place of all it had; durable before it returns. The mark may
    /// be older than the one before. The old rows leave the disk in the background.
    ///
    /// # Errors
    /// `Full`, `Failed`: the group is as it was before, or the new one after the next open.
    fn finish(self: Box<Self>, applied: u64, detail: Bytes) -> Result<(), EngineError>;
}

impl fmt::Display for EngineError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Damaged { group, what } => {
                write!(f, "group {group} is damaged ({what}): install a snapshot of it")
            }
            Self::Full => write!(f, "the disk is full: free space, then try again"),
            Self::Unreadable { what } => {
                write!(
                    f,
                    "the folder is unreadable ({what}): set it aside, then install all groups"
                )
            }
            Self::Failed { what } => {
                write!(f, "the engine has failed ({what}): open it again, then replay the log")
            }
        }
    }
}

impl std::error::Error for EngineError {}
