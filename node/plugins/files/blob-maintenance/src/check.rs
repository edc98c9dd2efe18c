//! Check of the blob store and of cold storage: removes what no command has taken, compares bytes with their hashes, and
//! adds up what the space is taken for.
//!
//! Every node requests one each hour. The queue takes one a day, so one node does it for all.

use std::io;
use std::pin::pin;
use std::time::Duration;

use base::accounts::api::UserId;
use base::jobs::api::{DeduplicationKey, Enqueue, JobId, NewJob, Priority, QueueId};
use blobs::client::ObjectClient;
use blobs::reader;
use blobs::store::{BlobName, FoundBlob};
use files::objects::api::{
    AreKnown, BlobId, BlobKind, BlobReferenceState, BlobStoreId, CheckReport, DAMAGED_MAX,
    DamagedBlob, NoteCheck, NoteSpace, ReadKinds, StorageId, StoreSpace, StoredBlob,
};
use futures::TryStreamExt;
use gateway::job_runner::{Failure, Worker, run_bulk};
use tokio::time::sleep;

use crate::pages::pages;
use crate::tiering;

const QUEUE: &str = "objects.check";

/// Interval at which a node requests a check and moves to cold storage; the first time is soon after its start.
const ASKED_EVERY: Duration = Duration::from_hours(1);

/// Delay before the first request.
const ASKED_FIRST: Duration = Duration::from_mins(1);

/// Interval between checks, in seconds: a bit less than a day.
const CHECKED_EVERY_SECONDS: u32 = 23 * 60 * 60;

/// Age below which an unknown blob is kept: its command may still be in flight.
const YOUNG: Duration = Duration::from_hours(24);

/// Each check compares one in this many blobs with its hash.
const COMPARED_ONE_OF: u64 = 30;

/// Each check compares one in this many cold blobs, since reading them may cost money: each once a
/// year.
const COLD_COMPARED_ONE_OF: u64 = 365;

/// Requests checks, and moves to cold storage, for as long as the node runs.
pub(crate) async fn ask_for_checks(objects: ObjectClient) {
    let mut pause = ASKED_FIRST;
    loop {
        sleep(pause).await;
        pause = ASKED_EVERY;
        ask_for(QUEUE, &objects).await;
        if objects.store().cold().is_some() {
            ask_for(tiering::QUEUE, &objects).await;
        }
    }
}

async fn ask_for(queue: &'static str, objects: &ObjectClient) {
    let job = NewJob::of_text(JobId(objects.id()), String::new());
    let unique = DeduplicationKey { key: queue.to_owned(), seconds: CHECKED_EVERY_SECONDS };
    let job = NewJob { unique: Some(unique), priority: Priority::Low, ..job };
    let partition = job.partition(&QueueId::system(queue));
    let enqueue = Enqueue { jobs: vec![job] };
    if let Err(problem) = objects.client().context().try_call(&partition, &enqueue).await {
        tracing::debug!(
            queue,
            problem = problem.detail,
            "asking for work on the blob store failed"
        );
    }
}

pub(crate) fn worker(objects: ObjectClient) -> Worker {
    let run = move |_, _| {
        let objects = objects.clone();
        async move { check(&objects).await }
    };
    let mut worker = Worker::new(QueueId::system(QUEUE), run);
    (worker.at_once, worker.timeout) = (1, Duration::from_hours(12));
    worker
}

/// A check that is under way.
struct BlobCheck<'a> {
    objects: &'a ObjectClient,
    /// The number of the day, which selects the blobs to verify.
    round: u64,
    report: CheckReport,
    space: StoreSpace,
}

async fn check(objects: &ObjectClient) -> Result<(), Failure> {
    let now = Duration::from_micros(objects.client().now().0);
    let round = now.as_secs() / YOUNG.as_secs();
    let (report, space) = Default::default();
    let mut check = BlobCheck { objects, round, report, space };
    let mut found = pin!(pages(objects.store().list(now)));
    while let Some(page) = found.try_next().await? {
        check.check_page(page, COMPARED_ONE_OF).await?;
    }
    if let Some(cold) = objects.store().cold() {
        let hot_bytes = check.report.bytes;
        let mut found = pin!(pages(cold.store.list(now)));
        while let Some(page) = found.try_next().await? {
            check.check_page(page, COLD_COMPARED_ONE_OF).await?;
        }
        check.space.cold_bytes = check.report.bytes - hot_bytes;
    }
    check.end().await
}

impl BlobCheck<'_> {
    /// Checks some blobs of one account.
    async fn check_page(&mut self, page: Vec<FoundBlob>, one_of: u64) -> Result<(), Failure> {
        let Self { objects, round, report, space } = self;
        let Some(owner) = page.first().map(|it| it.name.owner) else { return Ok(()) };
        let storage = StorageId(UserId(owner));
        let blobs: Vec<_> = page.iter().map(|it| BlobId(it.name.blob)).collect();
        let kinds = objects.ask(storage, &ReadKinds { blobs: blobs.clone() }).await?.kinds;
        let known = objects.ask(storage, &AreKnown { blobs }).await?.blobs;
        let mut removed = Vec::new();
        for ((found, known), kind) in page.into_iter().zip(known).zip(kinds) {
            report.blobs += 1;
            report.bytes += found.bytes;
            *match kind {
                BlobKind::Object => &mut space.object_bytes,
                BlobKind::Picture => &mut space.picture_bytes,
                BlobKind::File => &mut space.file_bytes,
            } += found.bytes;
            match known {
                BlobReferenceState::Unknown if found.age > YOUNG => removed.push(found.name),
                BlobReferenceState::Referenced(stored) if is_due(found.name, *round, one_of) => {
                    report.compared += 1;
                    if !is_whole(objects, found.name, stored).await {
                        report.damaged += 1;
                        if report.damaged_blobs.len() < DAMAGED_MAX {
                            let blob = stored.blob.id;
                            report.damaged_blobs.push(DamagedBlob { owner: storage.0, blob });
                        }
                    }
                }
                BlobReferenceState::Unknown
                | BlobReferenceState::Unreferenced
                | BlobReferenceState::Referenced(_) => {}
            }
        }
        report.removed += removed.len() as u64;
        Ok(objects.store().remove(removed).await?)
    }

    /// Records the results in the blob store's entity.
    async fn end(self) -> Result<(), Failure> {
        let Self { objects, mut report, space, .. } = self;
        report.ended_at = objects.client().now();
        if report.damaged > 0 {
            tracing::error!(damaged = report.damaged, blobs = ?report.damaged_blobs, "blobs are damaged");
        }
        let cx = objects.client().context();
        cx.call(&BlobStoreId::ONLY, &NoteSpace { space }).await?;
        Ok(cx.call(&BlobStoreId::ONLY, &NoteCheck { report }).await?)
    }
}

/// Whether it is the turn of a blob to be read.
fn is_due(name: BlobName, round: u64, one_of: u64) -> bool {
    // The time of an id says little, its random bits are at the end.
    let bits = u64::try_from(name.blob.0 & u128::from(u64::MAX)).expect("cut to size");
    (bits ^ (bits >> 32)).wrapping_add(round) % one_of == 0
}

/// Whether the bytes of a blob are those that were stored. One that cannot be read is not.
async fn is_whole(objects: &ObjectClient, name: BlobName, stored: StoredBlob) -> bool {
    let StoredBlob { blob, hash } = stored;
    let mut bytes = reader::read(objects.store().clone(), name.owner, blob, 0..blob.size);
    let read: io::Result<blake3::Hash> = async {
        let mut hasher = Box::new(blake3::Hasher::new());
        while let Some(piece) = bytes.try_next().await? {
            let update = move || {
                hasher.update(&piece);
                hasher
            };
            hasher = run_bulk(objects.client(), update).await?;
        }
        Ok(hasher.finalize())
    }
    .await;
    read.is_ok_and(|it| *it.as_bytes() == hash.0)
}

#[cfg(test)]
mod tests {
    use entity::Id;

    use super::*;

    #[test]
    fn every_blob_has_its_turn_once_a_month() {
        for blob in [0, 7, u128::MAX, 0x1234_5678_9abc_def0_1234] {
            let name = BlobName { owner: Id(1), blob: Id(blob) };
            let turns = (1_000..1_000 + COMPARED_ONE_OF)
                .filter(|round| is_due(name, *round, COMPARED_ONE_OF));
            assert_eq!(turns.count(), 1, "{blob}");
        }
    }
}
