//! Snapshot transfer between members: a beginning, rows in chunks, an end.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use engine::{Engine, GroupId};
use entity::Release;
use futures::StreamExt;
use futures::stream::FuturesOrdered;
use openraft::errors::StreamingError;
use openraft::raft::SnapshotResponse;
use tokio::sync::Mutex;

use crate::machine::AppliedState;
use crate::network::{MemberClient, strange};
use crate::type_config::{OpenraftTypes, Snapshot, Vote};
use crate::wire::{RaftRequest, RaftResponse};
use tasks::Offload;

/// Rows of one part, in bytes.
const PART_BYTES: usize = 256 * 1024;

/// Timeout for a member to accept the start of a snapshot, which needs no disk I/O.
const BEGIN_TIMEOUT: Duration = Duration::from_millis(500);

/// Attempts to send a part before the transfer restarts.
const ATTEMPTS_MAX: u32 = 3;

/// Most parts in flight: 4 MiB, which is 28 MB/s at a round trip of 150 ms.
const WINDOW_PARTS_MAX: usize = 16;

/// How long a part may queue, beyond a round trip, before the window shrinks. Calls between nodes share that queue.
const QUEUEING_MAX: Duration = Duration::from_millis(50);

/// The rows of a snapshot.
pub enum SnapshotRows {
    /// In our engine, at one moment.
    Here(Box<dyn engine::Snapshot>),
    /// In a generation of our engine that readers do not see yet.
    Received {
        /// The generation.
        install: Box<dyn engine::Install>,
        /// The detail for its mark.
        detail: Bytes,
    },
}

/// Sends a snapshot. Returns the vote that the member has after it.
pub(crate) async fn send(
    client: &MemberClient,
    vote: Vote,
    snapshot: Snapshot,
    limit: Duration,
) -> Result<SnapshotResponse<OpenraftTypes>, StreamingError<OpenraftTypes>> {
    let SnapshotRows::Here(mut rows) = snapshot.snapshot else {
        unreachable!("what is sent was taken from our engine")
    };
    let transfer = client.context().seed();
    let begin = RaftRequest::Begin { transfer, vote, detail: rows.mark().detail.clone() };
    // A member that is down, or has just begun, is asked again soon: openraft waits between two attempts.
    vote_of(&client.ask(&begin, limit.min(BEGIN_TIMEOUT)).await?)?;
    let parts = send_parts(client, transfer, &mut *rows, limit).await?;
    Ok(SnapshotResponse::new(ask(client, &RaftRequest::End { transfer, parts }, limit).await?))
}

/// Sends all rows, with a window of parts in flight. After a failure it goes back to the first part that is not
/// acknowledged. Returns the number of parts.
async fn send_parts(
    client: &MemberClient,
    transfer: u64,
    rows: &mut dyn engine::Snapshot,
    limit: Duration,
) -> Result<u64, StreamingError<OpenraftTypes>> {
    let mut window = SnapshotWindow::new(client.release());
    let (mut unacknowledged, mut in_flight) = (VecDeque::new(), FuturesOrdered::new());
    let (mut parts, mut attempt, mut has_more) = (0, 1, true);
    loop {
        while has_more && unacknowledged.len() < window.parts {
            let chunk = rows.next_chunk(probe::knob!(PartBytes, PART_BYTES));
            if let Some(rows) = chunk.map_err(|error| storage(&error))? {
                unacknowledged.push_back(Arc::new(RaftRequest::Rows {
                    transfer,
                    number: parts,
                    rows,
                }));
                parts += 1;
            } else {
                has_more = false;
            }
        }
        for part in unacknowledged.iter().take(window.parts).skip(in_flight.len()) {
            in_flight.push_back(send_part(client, Arc::clone(part), limit));
        }
        match in_flight.next().await {
            None => return Ok(parts),
            Some(Ok(took)) => {
                unacknowledged.pop_front();
                attempt = 1;
                window.adapt(took);
            }
            Some(Err(_)) if attempt < probe::knob!(PartAttempts, ATTEMPTS_MAX) => {
                (in_flight, window.parts) = (FuturesOrdered::new(), 1);
                attempt += 1;
            }
            Some(Err(error)) => return Err(error),
        }
    }
}

/// Returns how long the answer took.
async fn send_part(
    client: &MemberClient,
    part: Arc<RaftRequest>,
    limit: Duration,
) -> Result<Duration, StreamingError<OpenraftTypes>> {
    let began = client.context().now();
    if probe::buggify!(PartTwice) {
        client.ask(&part, limit).await?;
    }
    vote_of(&client.ask(&part, limit).await?)?;
    Ok(client.context().now() - began)
}

/// How many parts may be in flight: enough to fill the link, and too few to build a long queue before it.
struct SnapshotWindow {
    parts: usize,
    parts_max: usize,
    fastest: Duration,
}

impl SnapshotWindow {
    fn new(release: Release) -> Self {
        // Members of the previous release take no part while they store the one before.
        let parts_max = if release.is_finalized() { WINDOW_PARTS_MAX } else { 1 };
        Self { parts: 1, parts_max, fastest: Duration::MAX }
    }

    fn adapt(&mut self, took: Duration) {
        self.fastest = self.fastest.min(took);
        let is_queueing = took > 2 * self.fastest + QUEUEING_MAX;
        let parts = if is_queueing { self.parts - 1 } else { self.parts + 1 };
        self.parts = parts.clamp(1, self.parts_max);
    }
}

fn storage(error: &engine::EngineError) -> StreamingError<OpenraftTypes> {
    // What cannot be read here cannot be sent: openraft tries again later, and our supervisor sees it.
    let text = format!("reading the snapshot: {error}");
    StreamingError::Unreachable(openraft::errors::Unreachable::from_string(text))
}

async fn ask(
    client: &MemberClient,
    question: &RaftRequest,
    limit: Duration,
) -> Result<Vote, StreamingError<OpenraftTypes>> {
    let mut attempt = 1;
    loop {
        match client.ask(question, limit).await {
            Ok(answer) => return vote_of(&answer),
            Err(_) if attempt < probe::knob!(PartAttempts, ATTEMPTS_MAX) => attempt += 1,
            Err(error) => return Err(error.into()),
        }
    }
}

fn vote_of(answer: &RaftResponse) -> Result<Vote, StreamingError<OpenraftTypes>> {
    let RaftResponse::Snapshot(vote) = answer else { return Err(strange().into()) };
    Ok(*vote)
}

/// The snapshot that a member is receiving: at most one, the newest.
pub(crate) struct SnapshotReceiver {
    group: GroupId,
    engine: Arc<dyn Engine>,
    offload: Offload,
    /// The lock is fair, so parts are stored in the order in which they arrive.
    current: Mutex<Option<SnapshotTransfer>>,
}

struct SnapshotTransfer {
    id: u64,
    vote: Vote,
    detail: Bytes,
    parts: u64,
    install: Box<dyn engine::Install>,
}

impl SnapshotReceiver {
    pub(crate) fn new(group: GroupId, engine: Arc<dyn Engine>, offload: Offload) -> Self {
        Self { group, engine, offload, current: Mutex::default() }
    }

    /// Starts to receive a snapshot, and drops an unfinished earlier one.
    pub(crate) async fn begin(&self, id: u64, vote: Vote, detail: Bytes) -> io::Result<()> {
        let mut current = self.current.lock().await;
        if current.as_ref().is_none_or(|it| it.id != id) {
            let mut install = self.engine.install(self.group).map_err(io::Error::other)?;
            if probe::mutant!(FormerRowsStay)
                && let Ok(mut former) = self.engine.snapshot(self.group)
            {
                while let Some(rows) = former.next_chunk(PART_BYTES).map_err(io::Error::other)? {
                    install.put(rows).map_err(io::Error::other)?;
                }
            }
            let transfer = SnapshotTransfer { id, vote, detail, parts: 0, install };
            let before = current.replace(transfer);
            probe::sometimes!(SnapshotInterrupted, before.is_some());
        }
        Ok(())
    }

    /// Stores the next part. Duplicates are ignored.
    pub(crate) async fn rows(
        &self,
        id: u64,
        number: u64,
        rows: Vec<(Bytes, Bytes)>,
    ) -> io::Result<Vote> {
        let mut current = self.current.lock().await;
        let mut transfer = take(&mut current, id)?;
        if probe::buggify!(SnapshotDropped) {
            return Err(io::Error::other("dropped"));
        }
        let (vote, is_early) = (transfer.vote, number > transfer.parts);
        if number == transfer.parts {
            transfer = self
                .offload
                .run(move || -> io::Result<_> {
                    transfer.install.put(rows).map_err(io::Error::other)?;
                    transfer.parts += 1;
                    Ok(transfer)
                })
                .await??;
        }
        *current = Some(transfer);
        if is_early {
            Err(io::Error::other("a chunk of the snapshot is missing"))
        } else {
            Ok(vote)
        }
    }

    /// Completes the transfer, and returns the snapshot for openraft to install.
    pub(crate) async fn end(&self, id: u64, parts: u64) -> io::Result<(Vote, Snapshot)> {
        let transfer = take(&mut *self.current.lock().await, id)?;
        if parts != transfer.parts {
            return Err(io::Error::other("the snapshot was cut short"));
        }
        let (install, detail) = (transfer.install, transfer.detail);
        let meta = AppliedState::decode(detail.clone())?.meta();
        Ok((transfer.vote, Snapshot { meta, snapshot: SnapshotRows::Received { install, detail } }))
    }
}

fn take(current: &mut Option<SnapshotTransfer>, id: u64) -> io::Result<SnapshotTransfer> {
    current.take_if(|it| it.id == id).ok_or_else(|| io::Error::other("unknown snapshot transfer"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_grows_until_parts_queue() {
        let mut window = SnapshotWindow::new(Release::NEWEST);
        let mut after = |count, millis| {
            (0..count).for_each(|_| window.adapt(Duration::from_millis(millis)));
            window.parts
        };
        let sizes = [after(3, 100), after(20, 250), after(2, 251), after(20, 1_000)];
        assert_eq!(sizes, [4, WINDOW_PARTS_MAX, WINDOW_PARTS_MAX - 2, 1]);
    }
}
