//! Long payloads of the queues of accounts, in pieces.
//!
//! The sender stores the pieces in a partition, then enqueues a job there whose payload refers to them. They stay in that
//! partition when the job moves to another queue, and are removed when the job ends, or if it is never enqueued.

use std::time::Duration;

use entity::{Answer, Handle, Never, Table, data};

use crate::jobs::api::{JobError, JobId, PartitionId, PieceError, QueueId};
use crate::jobs::partition::{Cx, Jobs, Partition};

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

/// Stores a piece of the payload of a job that is about to be enqueued. A repeat replaces it.
#[data]
pub struct StorePiece {
    /// Of which job.
    pub job: JobId,
    /// Which piece, from 0: below [`PIECES_MAX`].
    pub number: u32,
    /// At most [`PIECE_BYTES_MAX`].
    pub text: String,
}

/// Asks for a piece. It is unknown once its job has ended.
#[data]
#[derive(Copy)]
pub struct ReadPiece {
    /// Of which job.
    pub job: JobId,
    /// Which piece, from 0.
    pub number: u32,
}

/// Removes the pieces of a job that has ended. The partition in which it ended sends this.
#[data]
#[derive(Copy)]
pub struct RemovePieces {
    /// Of which job.
    pub job: JobId,
    /// How many it has.
    pub count: u32,
}

/// Removes the pieces of a job unless it was enqueued. A partition tells itself so.
#[data]
#[derive(Copy)]
pub struct ExpirePieces {
    /// Of which job.
    pub job: JobId,
}

/// Pieces, by job and number.
pub enum Pieces {}

impl Table for Pieces {
    const NAME: &'static str = "pieces";
    const TAG: u8 = 13;
    type Key = (JobId, u32);
    type Row = String;
}

/// Jobs that have pieces and are not enqueued yet, with the count of their pieces.
pub enum Unclaimed {}

impl Table for Unclaimed {
    const NAME: &'static str = "unclaimed";
    const TAG: u8 = 14;
    type Key = JobId;
    type Row = u32;
}

impl Handle<StorePiece> for Partition {
    fn handle(&mut self, piece: StorePiece, cx: &mut Cx<'_>) -> Result<(), PieceError> {
        let StorePiece { job, number, text } = piece;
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
}

impl Handle<RemovePieces> for Partition {
    fn handle(&mut self, remove: RemovePieces, cx: &mut Cx<'_>) -> Result<(), Never> {
        for number in 0..remove.count.min(PIECES_MAX) {
            cx.remove::<Pieces>(&(remove.job, number));
        }
        Ok(())
    }
}

impl Handle<ExpirePieces> for Partition {
    fn handle(&mut self, ExpirePieces { job }: ExpirePieces, cx: &mut Cx<'_>) -> Result<(), Never> {
        let Some(count) = cx.get::<Unclaimed>(&job) else { return Ok(()) };
        cx.remove::<Unclaimed>(&job);
        self.handle(RemovePieces { job, count }, cx)
    }
}

impl Answer<ReadPiece> for Partition {
    fn answer(&self, read: ReadPiece, view: &Cx<'_>) -> Result<String, JobError> {
        view.get::<Pieces>(&(read.job, read.number)).ok_or(JobError::Unknown)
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
