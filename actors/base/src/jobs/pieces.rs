//! Long payloads of the queues of accounts, in pieces.
//!
//! The sender stores the pieces in a partition, then enqueues a job there whose payload refers to them. They stay in that
//! partition when the job moves to another queue, and are removed when the job ends, or if it is never enqueued.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::jobs::partition::{Cx, Jobs, Partition};
use crate::jobs::queue::{PartitionId, QueueId};
use crate::jobs::types::{JobError, JobId, PieceError};

/// Longest piece, in bytes of UTF-8. It fits into a command.
pub const PIECE_BYTES_MAX: usize = 60_000;

/// Most pieces of a payload: enough for 1 MiB of text in which JSON doubles every character.
pub const PIECES_MAX: u32 = 36;

/// For how long pieces wait for their job: much longer than the request that sends both may take.
const UNCLAIMED_TTL: Duration = Duration::from_hours(1);

/// Begins a payload that is a reference: ASCII's end of text.
const REFERENCE: char = '\u{3}';

/// Reference to the pieces of a job's payload.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LongPayload {
    /// The partition that has them.
    pub partition: PartitionId,
    /// How many there are: at most [`PIECES_MAX`].
    pub count: u32,
}

impl LongPayload {
    /// The payload that `job` is enqueued with.
    pub fn reference(&self, job: JobId) -> String {
        format!("{REFERENCE}{job} {} {}", self.count, self.partition)
    }

    /// Reads the payload of a job of `queue`; none if it is no reference. One that names another job or another
    /// account is none: schedules let accounts enqueue any text.
    pub fn read(payload: &str, job: JobId, queue: &QueueId) -> Option<Self> {
        let rest = payload.strip_prefix(REFERENCE)?.strip_prefix(&format!("{job} "))?;
        let (count, partition) = rest.split_once(' ')?;
        let it = Self { partition: partition.parse().ok()?, count: count.parse().ok()? };
        let is_own = it.partition.queue().account()? == queue.account()?;
        (is_own && it.count <= PIECES_MAX).then_some(it)
    }
}

tables! {
    /// Pieces, by job and number.
    13: pub Pieces "pieces": (JobId, u32) => String;
    /// Jobs that have pieces and are not enqueued yet, with the count of their pieces.
    14: pub Unclaimed "unclaimed": JobId => u32;
}

#[handlers(pieces)]
impl Partition {
    /// Stores a piece of the payload of a job that is about to be enqueued. A repeat replaces it.
    #[command(15)]
    fn store_piece(
        &mut self,
        cx: &mut Context,
        job: JobId,
        /// Which piece, from 0: below [`PIECES_MAX`].
        number: u32,
        /// At most [`PIECE_BYTES_MAX`].
        text: String,
    ) -> Result<(), PieceError> {
        if !self.is_created {
            return Err(PieceError::Unknown);
        }
        if number >= PIECES_MAX || text.len() > PIECE_BYTES_MAX {
            return Err(PieceError::Size);
        }
        let before = cx.get::<Unclaimed>(&job);
        if before.is_none() && cx.get::<Jobs>(&job).is_some() {
            return Err(PieceError::Enqueued);
        }

        cx.put::<Pieces>(&(job, number), &text);
        cx.put::<Unclaimed>(&job, &before.unwrap_or(0).max(number + 1));
        if before.is_none() {
            cx.wake_at(cx.now() + UNCLAIMED_TTL, &ExpirePieces { job });
        }
        Ok(())
    }

    /// Removes the pieces of a job that has ended. The partition in which it ended sends this.
    #[command(16, frees_space)]
    #[derive(Copy)]
    fn remove_pieces(
        &mut self,
        cx: &mut Context,
        job: JobId,
        /// How many it has.
        count: u32,
    ) {
        for number in 0..count.min(PIECES_MAX) {
            cx.remove::<Pieces>(&(job, number));
        }
    }

    /// Removes the pieces of a job unless it was enqueued. A partition tells itself so.
    #[command(17, frees_space)]
    #[derive(Copy)]
    fn expire_pieces(&mut self, cx: &mut Context, job: JobId) -> Result<(), Never> {
        let Some(count) = cx.get::<Unclaimed>(&job) else { return Ok(()) };
        cx.remove::<Unclaimed>(&job);
        self.handle(RemovePieces { job, count }, cx)
    }

    /// Asks for a piece. It is unknown once its job has ended.
    #[query(4)]
    #[derive(Copy)]
    fn read_piece(
        &self,
        cx: &Context,
        job: JobId,
        /// Which piece, from 0.
        number: u32,
    ) -> Result<String, JobError> {
        cx.get::<Pieces>(&(job, number)).ok_or(JobError::Unknown)
    }
}

/// The reference that the payload of a job of this partition is, if it is one.
pub(super) fn long_payload(id: JobId, payload: &str, cx: &Cx<'_>) -> Option<LongPayload> {
    // Decoding the key costs more than this test, which nearly every job fails.
    if !payload.starts_with(REFERENCE) {
        return None;
    }
    LongPayload::read(payload, id, cx.key().queue())
}

/// Keeps the pieces of a job that is being enqueued.
pub(super) fn claim_pieces(id: JobId, payload: &str, cx: &mut Cx<'_>) {
    if long_payload(id, payload, cx).is_some_and(|it| it.partition == cx.key()) {
        cx.remove::<Unclaimed>(&id);
    }
}

/// Has the pieces of a job removed that has ended.
pub(super) fn release_pieces(id: JobId, payload: &str, cx: &mut Cx<'_>) {
    if let Some(LongPayload { partition, count }) = long_payload(id, payload, cx) {
        cx.send(&partition, &RemovePieces { job: id, count });
    }
}
