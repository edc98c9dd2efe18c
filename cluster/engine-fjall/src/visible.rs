//! Read views: all groups with a consistent view of their rows.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::{EngineError, GroupId, Mark, State};
use fjall::Snapshot;

use crate::gaps::EmptyIntervals;
use crate::recent::UnflushedChanges;

/// Every group, and a view of the tables.
pub(crate) struct ReadView {
    pub(crate) groups: BTreeMap<GroupId, EngineGroup>,
    pub(crate) view: Arc<Snapshot>,
}

/// A group while the engine is open.
#[derive(Debug)]
pub(crate) enum EngineGroup {
    Sound(IntactGroup),
    Damaged {
        what: String,
        /// The generation to sweep once it is replaced, if there is one.
        generation: Option<u32>,
    },
}

/// A group whose rows can be trusted.
#[derive(Debug)]
pub(crate) struct IntactGroup {
    pub(crate) mark: Mark,
    /// The highest index that is known to be durable.
    pub(crate) durable: u64,
    /// What is newer than the view.
    pub(crate) recent: UnflushedChanges,
    /// Intervals without a row, in memory or in tables.
    pub(crate) gaps: EmptyIntervals,
    /// Intervals without a row in tables.
    pub(crate) table_gaps: Arc<EmptyIntervals>,
    /// Intervals without a key in the tables of the state. Apart, so that many small ones evict no gap of a scan.
    pub(crate) absent: EmptyIntervals,
}

/// What a reader sees of a group.
pub(crate) struct GroupReadView<T> {
    pub(crate) mark: Mark,
    /// What was found in memory.
    pub(crate) newer: T,
    /// All that is not in memory.
    pub(crate) older: Arc<Snapshot>,
}

impl ReadView {
    /// How much of all groups is in memory, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        let recent = |live: &EngineGroup| match live {
            EngineGroup::Sound(sound) => sound.recent.bytes() as u64,
            EngineGroup::Damaged { .. } => 0,
        };
        self.groups.values().map(recent).sum()
    }

    /// A group that can be trusted; none if it is not there.
    pub(crate) fn sound(&self, group: GroupId) -> Result<Option<&IntactGroup>, EngineError> {
        match self.groups.get(&group) {
            None => Ok(None),
            Some(EngineGroup::Sound(sound)) => Ok(Some(sound)),
            Some(EngineGroup::Damaged { what, .. }) => {
                Err(EngineError::Damaged { group, what: what.clone() })
            }
        }
    }
}

impl EngineGroup {
    pub(crate) fn sound(mark: Mark, durable: u64) -> Self {
        let (recent, gaps, table_gaps, absent) = Default::default();
        Self::Sound(IntactGroup { mark, durable, recent, gaps, table_gaps, absent })
    }

    pub(crate) fn state(&self) -> State {
        match self {
            Self::Sound(sound) => State::Sound(sound.mark.clone()),
            Self::Damaged { what, .. } => State::Damaged(what.clone()),
        }
    }

    pub(crate) fn generation(&self) -> Option<u32> {
        match self {
            Self::Sound(sound) => Some(sound.mark.generation),
            Self::Damaged { generation, .. } => *generation,
        }
    }
}
