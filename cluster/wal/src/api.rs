//! Types of the log's interface: writes, options, and the result of recovery.

use std::collections::BTreeMap;
use std::{fmt, io};

use bytes::Bytes;

pub type WalGroupId = u32;

/// Sentinel id for groups whose records were all lost to corruption. It is marked as damaged once any damage is found,
/// and stays so across restarts. Nothing else is written to it.
pub const LOST: WalGroupId = WalGroupId::MAX - 1;

/// Longest entry, vote or mark, in bytes: room for the longest record of a shard.
pub const ENTRY_BYTES_MAX: usize = 4 << 20;

/// A write to the log of one group.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum WalWrite {
    /// Appends entries. In an empty log that was never purged they may start at any index.
    Append {
        /// Index of the first.
        first: u64,
        /// Each at most [`ENTRY_BYTES_MAX`].
        entries: Vec<Bytes>,
    },
    /// Replaces the vote.
    Vote(Bytes),
    /// Replaces the label, which identifies the owner of the group's log.
    Label(Bytes),
    /// Replaces the committed marker. It never survives a crash without the entries before it.
    Committed(Bytes),
    /// Removes the entries after an index, or all of them.
    Truncate {
        /// The last one that stays.
        after: Option<u64>,
    },
    /// Removes the entries up to an index. If none is left, the next append starts after it.
    Purge {
        /// Inclusive.
        upto: u64,
        /// Opaque data about that entry.
        mark: Bytes,
    },
    /// Marks the group as having lost data: it counts as damaged from now on.
    Condemn,
    /// Forgets everything about the group, and that it is damaged.
    Reset,
}

/// Called once: when a submission is durable, or when the log has failed.
pub type DurableCallback = Box<dyn FnOnce(io::Result<()>) + Send>;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct WalOptions {
    /// Size above which a segment is closed, in bytes.
    pub segment_bytes: u64,
    /// Approximate limit on the bytes of entries cached in memory, for all groups together.
    pub tail_bytes: usize,
    /// Random for each start. An attacker who knew it could write an entry that passes for a part of the log
    /// after a crash.
    pub salt: u32,
}

impl WalOptions {
    /// The defaults of a node, salted from a random number.
    pub fn new(chance: u64) -> Self {
        let salt = u32::try_from(chance >> 32).expect("half of it");
        Self { segment_bytes: 16 << 20, tail_bytes: 64 << 20, salt }
    }
}

/// The result of recovery.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct WalRecoveryReport {
    /// Groups that have lost data, or may have. They cannot be read or written until a
    /// [`WalWrite::Reset`].
    pub damaged: BTreeMap<WalGroupId, WalCorruption>,
    /// All damage found, in any group.
    pub damage: Vec<WalCorruption>,
    /// Bytes at the end that were cut: they were never acknowledged as durable.
    pub cut_bytes: u64,
    /// Segments read.
    pub segments: usize,
    pub bytes: u64,
    /// Records read.
    pub records: u64,
}

impl WalRecoveryReport {
    /// Whether this log has ever been damaged. If so, a missing group may have lost all its records.
    pub fn may_lack_groups(&self) -> bool {
        self.damaged.contains_key(&LOST)
    }
}

/// Location and description of corrupt data.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct WalCorruption {
    /// The segment.
    pub file: String,
    /// Byte offset in the segment.
    pub offset: u64,
    pub what: String,
}

/// Why a log cannot be opened.
#[derive(Debug)]
pub enum LogError {
    Io(io::Error),
    /// A later release has written it.
    Newer {
        /// The segment.
        file: String,
        /// The version of its format.
        version: u32,
    },
    /// A file is no segment of this log, though it is named like one.
    Foreign(String),
}

impl WalWrite {
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Append { entries, .. } => entries.iter().map(Bytes::len).sum(),
            Self::Vote(bytes)
            | Self::Label(bytes)
            | Self::Committed(bytes)
            | Self::Purge { mark: bytes, .. } => bytes.len(),
            Self::Truncate { .. } | Self::Condemn | Self::Reset => 0,
        }
    }
}

impl From<io::Error> for LogError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl fmt::Display for WalCorruption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at byte {}: {}", self.file, self.offset, self.what)
    }
}

impl fmt::Display for LogError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => write!(f, "the log cannot be read: {error}"),
            Self::Newer { file, version } => write!(
                f,
                "{file} has format {version}, of a later release: start that release, or an older copy"
            ),
            Self::Foreign(file) => {
                write!(f, "{file} is not a segment of this log: move it away")
            }
        }
    }
}

impl std::error::Error for LogError {}
