//! Renditions that are being made: which chunks are missing, and whether all are of one encoder.

use entity::{Table, data};

use crate::videos::api::{Made, Outcome, TaskId, TaskState};
use crate::videos::plan::CHUNKS_MAX;
use crate::videos::video::{Cx, Details, Results, Tasks, Waiting};

/// Chunks of another encoder version after which a rendition is made anew with that version, unless one has fitted
/// meanwhile: no node has the old one any more. Below the attempts of a job, so that one missing chunk is enough.
const MISFITS_MAX: u8 = 8;

/// How far a rendition is.
#[data]
pub struct Rendering {
    /// Chunks that are not there.
    pub(super) missing: u16,
    /// Digest of the header that all chunks have, once there is one.
    header: Option<[u8; 16]>,
    /// Chunks with another header since the last one that fitted.
    misfits: u8,
}

impl Rendering {
    pub(super) fn new(chunks: u16) -> Self {
        Self { missing: chunks, header: None, misfits: 0 }
    }

    pub(super) fn is_whole(&self) -> bool {
        self.missing == 0
    }
}

impl Details {
    /// Whether players can go on from the other chunks of a rendition to the one that was made. All else fits always.
    pub(super) fn fits(&mut self, task: TaskId, outcome: &Outcome, cx: &mut Cx<'_>) -> bool {
        let (TaskId::Encode(rendition, _), Outcome::Made(Made::Track(track))) = (task, outcome)
        else {
            return true;
        };
        let rendering = &mut self.renditions[usize::from(rendition)];
        if rendering.header.is_some_and(|it| it != track.header_digest) {
            rendering.misfits += 1;
            if rendering.misfits < MISFITS_MAX {
                return false;
            }
            self.make_anew(rendition, cx);
        }
        let rendering = &mut self.renditions[usize::from(rendition)];
        (rendering.header, rendering.misfits) = (Some(track.header_digest), 0);
        true
    }

    /// Forgets the chunks of a rendition that are there, and has them wait for their turn.
    pub(super) fn make_anew(&mut self, rendition: u8, cx: &mut Cx<'_>) {
        let chunks = chunks::<Tasks>(rendition, cx);
        let rendering = &mut self.renditions[usize::from(rendition)];
        for (task, _) in chunks.into_iter().filter(|(_, it)| it.state == TaskState::Done) {
            cx.remove::<Tasks>(&task);
            cx.remove::<Results>(&task);
            cx.put::<Waiting>(&task, &());
            self.tasks_done -= 1;
            rendering.missing += 1;
        }
        rendering.header = None;
        self.round = self.round.wrapping_add(1);
    }

    /// Makes nothing more of a rendition. Its chunks stay, for another try.
    pub(super) fn give_up_rendition(&mut self, rendition: u8, cx: &mut Cx<'_>) {
        for (task, ()) in chunks::<Waiting>(rendition, cx) {
            cx.remove::<Waiting>(&task);
        }
        let begun = chunks::<Tasks>(rendition, cx).into_iter();
        for (task, _) in begun.filter(|(_, it)| it.state == TaskState::Enqueued) {
            cx.remove::<Tasks>(&task);
            self.tasks_enqueued -= 1;
        }
    }
}

/// The rows of the chunks of a rendition.
fn chunks<T: Table<Key = TaskId>>(rendition: u8, cx: &Cx<'_>) -> Vec<(TaskId, T::Row)> {
    let mut rows = cx.scan::<T>(&TaskId::Encode(rendition, 0), CHUNKS_MAX.into());
    rows.retain(|(task, _)| matches!(task, TaskId::Encode(it, _) if *it == rendition));
    rows
}
