//! Reads a group snapshot.

use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use bytes::Bytes;
use engine::keyspace::Span;
use engine::limits::CHUNK_BYTES_MAX;
use engine::{EngineError, GroupId, Mark, Row, Snapshot};
use entity::transaction::Order;

use crate::buffer::{Memtable, newest};
use crate::fault::guarded;
use crate::recent::copied;
use crate::shared::{EngineGroup, FjallState};
use crate::store::{Generation, GenerationRange};

/// The rows of a group as they were when it was made.
struct FjallSnapshot {
    shared: Arc<FjallState>,
    group: GroupId,
    mark: Mark,
    /// The unflushed buffers, the newest first.
    newer: Vec<Arc<Memtable>>,
    older: Arc<fjall::Snapshot>,
    /// The last key that was yielded.
    last: Bytes,
}

/// A view of a group that is there or not.
pub(crate) fn snapshot(
    shared: &Arc<FjallState>,
    group: GroupId,
) -> Result<Box<dyn Snapshot>, EngineError> {
    shared.check()?;
    let mut visible = shared.visible_mut();
    visible.sound(group)?;
    let older = Arc::clone(&visible.view);
    let Some(EngineGroup::Sound(sound)) = visible.groups.get_mut(&group) else {
        return Ok(Box::new(EmptySnapshot(Mark::default())));
    };
    let (mark, newer) = (sound.mark.clone(), sound.recent.seal().to_vec());
    let (shared, last) = (Arc::clone(shared), Bytes::new());
    Ok(Box::new(FjallSnapshot { shared, group, mark, newer, older, last }))
}

impl Snapshot for FjallSnapshot {
    fn mark(&self) -> &Mark {
        &self.mark
    }

    fn next_chunk(&mut self, bytes_max: usize) -> Result<Option<Vec<Row>>, EngineError> {
        let bytes_max = bytes_max.min(CHUNK_BYTES_MAX);
        let chunk = guarded(|| self.chunk(bytes_max));
        let chunk =
            chunk.map_err(|error| self.shared.damage(self.group, self.mark.generation, &error))?;
        if let Some((last, _)) = chunk.last() {
            self.last = last.clone();
        }
        Ok((!chunk.is_empty()).then_some(chunk))
    }
}

impl FjallSnapshot {
    fn chunk(&self, bytes_max: usize) -> fjall::Result<Vec<Row>> {
        let (keyspaces, within) = (Span::Both.keyspaces(), (Excluded(&self.last[..]), Unbounded));
        let newer = newest(self.newer.iter().map(|it| &**it), keyspaces, within, Order::Up);
        let newer = newer.map(|(key, row)| (copied(key), row.map(copied)));
        let older = Generation { view: &self.older, number: self.mark.generation };
        let part = GenerationRange { keyspaces, within, order: Order::Up };
        let mut bytes = 0;
        let mut chunk = Vec::new();
        for row in self.shared.store.rows(older, part, newer) {
            let (key, value) = row?;
            bytes += key.len() + value.len();
            if bytes > bytes_max && !chunk.is_empty() {
                break;
            }
            chunk.push((key, value));
        }
        Ok(chunk)
    }
}

/// The snapshot of a group that does not exist.
struct EmptySnapshot(Mark);

impl Snapshot for EmptySnapshot {
    fn mark(&self) -> &Mark {
        &self.0
    }

    fn next_chunk(&mut self, _: usize) -> Result<Option<Vec<Row>>, EngineError> {
        Ok(None)
    }
}
