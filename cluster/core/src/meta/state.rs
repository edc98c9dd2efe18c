//! State of the meta entity, and the tables and checks that all its handlers share.

use entity::limits::SCAN_ROWS_MAX;
use entity::{Caller, Context, Table, data, tables};

use super::api::{ClusterRecord, MoveError, NodeDrain, NodeRecord, ReplicaAssignment};

/// State of the meta entity. Nodes and assignments are in its tables.
#[data]
#[derive(Default)]
pub struct MetaEntity {
    pub cluster: ClusterRecord,
    pub(super) last_node: u32,
    pub(super) last_life: u32,
    pub(super) last_incarnation: u64,
}

impl MetaEntity {
    /// Allocates a replica generation.
    pub(super) fn life(&mut self) -> u32 {
        self.last_life += 1;
        self.last_life
    }
}

tables! {
    /// The nodes, by number.
    1: pub Nodes "nodes": u32 => NodeRecord;
    /// The assignment of each Raft group, by its number.
    2: pub Assignments "assignments": u32 => ReplicaAssignment;
    /// The nodes that are drained, by number.
    5: pub Drains "drains": u32 => NodeDrain;
}

/// Whether the caller is a node. Nodes call as the operator, and no other caller reaches the meta group.
pub(super) fn is_node(cx: &Context<'_, MetaEntity>) -> bool {
    *cx.caller() == Caller::Operator
}

pub(super) fn check_move(cx: &Context<'_, MetaEntity>) -> Result<(), MoveError> {
    if is_node(cx) { Ok(()) } else { Err(MoveError::Forbidden) }
}

/// All rows of a table, which may be more than one scan reads.
pub(super) fn all<T: Table<Key = u32>>(cx: &Context<'_, MetaEntity>) -> Vec<(u32, T::Row)> {
    let (mut rows, mut from) = (Vec::new(), Some(0));
    while let Some(first) = from {
        let page = cx.scan::<T>(&first, SCAN_ROWS_MAX);
        from = page.get(SCAN_ROWS_MAX - 1).and_then(|it| it.0.checked_add(1));
        rows.extend(page);
    }
    rows
}
