//! Worker that moves blobs to cold storage which were not read for long. One node does it each day.

use std::pin::pin;
use std::time::Duration;

use base::accounts::api::UserId;
use base::jobs::api::QueueId;
use blobs::client::ObjectClient;
use blobs::cold::ColdAgreement;
use blobs::store::FoundBlob;
use files::objects::api::{
    AreKnown, BlobId, BlobReferenceState, FindReads, ForgetReads, StorageId,
};
use futures::TryStreamExt;
use gateway::job_runner::{Failure, Worker};

use crate::pages::pages;

pub(crate) const QUEUE: &str = "objects.tier";

pub(crate) fn worker(objects: ObjectClient) -> Worker {
    let run = move |_, _| {
        let objects = objects.clone();
        async move { tier(&objects).await }
    };
    let mut worker = Worker::new(QueueId::system(QUEUE), run);
    (worker.at_once, worker.timeout) = (1, Duration::from_hours(12));
    worker
}

async fn tier(objects: &ObjectClient) -> Result<(), Failure> {
    let Some(cold) = objects.store().cold() else { return Ok(()) };
    if objects.store().agree_on_cold(&|| objects.id()).await? != ColdAgreement::Same {
        return Err(Failure::retry("the cold storage of this node is not that of its cluster"));
    }
    let now = Duration::from_micros(objects.client().now().0);
    // Reads have only been recorded since cold storage was added.
    let Some(since) = objects.store().cold_since().await? else { return Ok(()) };
    if now.saturating_sub(since) < cold.after {
        return Ok(());
    }
    let (mut pages, mut moved) = (pin!(pages(objects.store().list(now))), 0);
    while let Some(mut page) = pages.try_next().await? {
        page.retain(|it| it.age >= cold.after);
        moved += tier_page(objects, &page, cold.after).await?;
    }
    tracing::info!(moved, "moved unread blobs to cold storage");
    Ok(())
}

/// Moves an account's referenced blobs that have not been read for the configured time. Returns how many.
async fn tier_page(
    objects: &ObjectClient,
    page: &[FoundBlob],
    after: Duration,
) -> Result<usize, Failure> {
    let Some(owner) = page.first().map(|it| it.name.owner) else { return Ok(0) };
    let storage = StorageId(UserId(owner));
    let blobs: Vec<_> = page.iter().map(|it| BlobId(it.name.blob)).collect();
    let cx = objects.client().context();
    let found = cx.ask(&storage, &FindReads { blobs: blobs.clone() }).await?;
    let known = cx.ask(&storage, &AreKnown { blobs }).await?.blobs;
    let now = objects.client().now();
    let mut moved = Vec::new();
    for ((blob, known), read_at) in page.iter().zip(known).zip(found.read_at) {
        // Unreferenced blobs are about to be removed.
        let is_referenced = matches!(known, BlobReferenceState::Referenced(_));
        if is_referenced && read_at.is_none_or(|it| now.since(it) >= after) {
            objects.store().cool(blob.name).await?;
            moved.push(BlobId(blob.name.blob));
        }
    }
    let count = moved.len();
    forget_reads(objects, storage, moved).await?;
    Ok(count)
}

/// Forgets when blobs were read that are removed or cold.
pub(crate) async fn forget_reads(
    objects: &ObjectClient,
    storage: StorageId,
    blobs: Vec<BlobId>,
) -> Result<(), Failure> {
    if blobs.is_empty() || objects.store().cold().is_none() {
        return Ok(());
    }
    Ok(objects.client().context().call(&storage, &ForgetReads { blobs }).await?)
}
