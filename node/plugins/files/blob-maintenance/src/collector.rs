//! Removes bytes that nothing refers to: a worker after an hour, and a node whose disk is nearly full within seconds.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use base::accounts::api::UserId;
use base::jobs::api::QueueId;
use blobs::client::ObjectClient;
use blobs::store::BlobName;
use entity::Time;
use files::objects::api::{
    AreKnown, BlobId, COLLECT_QUEUE, CollectJob, GRACE, KnownBlob, ListGarbage, RemovedBlobs,
    StorageId,
};
use futures::TryStreamExt;
use gateway::job_runner::{Failure, Job, Worker};
use tokio::time::{Instant, sleep};

use crate::stores::NodeBlobStores;
use crate::tiering::forget_reads;

/// Storages whose blobs are removed at once by a node.
const AT_ONCE: u32 = 2;

/// Takes the place of [`GRACE`] on a nearly full disk. A command that names a blob which its client has given up is not on
/// its way for so long; a download of a deleted file may break off.
const GRACE_WHEN_FULL: Duration = Duration::from_secs(15);

/// Shortest pause between two looks for garbage on a nearly full disk.
const ROOM_PERIOD: Duration = Duration::from_secs(2);

/// The worker of [`COLLECT_QUEUE`].
pub(crate) fn worker(objects: ObjectClient) -> Worker {
    let run = move |job, _| {
        let objects = objects.clone();
        async move { collect(&objects, &job).await }
    };
    let mut worker = Worker::new(QueueId::system(COLLECT_QUEUE), run);
    worker.at_once = AT_ONCE;
    worker
}

async fn collect(objects: &ObjectClient, job: &Job) -> Result<(), Failure> {
    let CollectJob { storage } = job.read()?;
    loop {
        let blobs = garbage(objects, storage, GRACE).await?;
        if blobs.is_empty() {
            return Ok(());
        }
        objects.store().remove(names(storage, &blobs)).await?;
        forget_reads(objects, storage, blobs.clone()).await?;
        let noted = objects.call(storage, &RemovedBlobs { blobs }).await;
        noted.map_err(|it| Failure::retry(it.detail))?;
    }
}

/// The blobs of a storage that nothing has referred to for so long, or a page of them.
async fn garbage(
    objects: &ObjectClient,
    storage: StorageId,
    grace: Duration,
) -> Result<Vec<BlobId>, Failure> {
    let micros = grace.as_micros().try_into().expect("an hour at most");
    let before = Time(objects.client().now().0.saturating_sub(micros));
    let asked = objects.ask(storage, &ListGarbage { before }).await;
    Ok(asked.map_err(|it| Failure::retry(it.detail))?.blobs)
}

fn names(storage: StorageId, blobs: &[BlobId]) -> Vec<BlobName> {
    blobs.iter().map(|it| BlobName { owner: storage.0.0, blob: it.0 }).collect()
}

/// Collects early while the disk of this node is nearly full, for as long as the node runs.
pub(crate) async fn make_room(stores: &NodeBlobStores) {
    let mut forgotten = None;
    loop {
        let began = Instant::now();
        if let Err(failure) = collect_held(stores, &mut forgotten).await {
            tracing::warn!(?failure, "removing deleted blobs from a full disk failed; retrying");
        }
        sleep(ROOM_PERIOD.max(began.elapsed().min(GRACE_WHEN_FULL))).await;
    }
}

/// Blobs that their storage was told to forget, and whose bytes are still there.
type Forgotten = Option<(StorageId, Vec<BlobId>)>;

/// Collects for the accounts that have copies here, until there is room.
async fn collect_held(stores: &NodeBlobStores, forgotten: &mut Forgotten) -> Result<(), Failure> {
    let (objects, client) = (&stores.objects, stores.client());
    remove_forgotten(objects, forgotten).await?;
    // A backup may still have to copy a blob that was deleted after its cut.
    let is_due = || {
        let lease = client.router().roster().backups.and_then(|it| it.lease);
        client.node().disk().is_full() && lease.is_none_or(|(_, until)| until < client.now())
    };
    let (mut held, mut asked_at) = (pin!(stores.replicas.held()), BTreeMap::new());
    while is_due()
        && let Some(path) = held.try_next().await?
    {
        let Some(BlobName { owner, .. }) = BlobName::of(&path) else { continue };
        // An account with many blobs comes up again and again, so it does not wait for the end of a long list.
        if asked_at.get(&owner).is_some_and(|it: &Instant| it.elapsed() < GRACE_WHEN_FULL) {
            continue;
        }
        asked_at.insert(owner, Instant::now());
        let storage = StorageId(UserId(owner));
        while is_due() {
            let blobs = garbage(objects, storage, GRACE_WHEN_FULL).await?;
            if blobs.is_empty() {
                break;
            }
            *forgotten = Some((storage, blobs));
            remove_forgotten(objects, forgotten).await?;
        }
    }
    Ok(())
}

/// The rows go before the bytes here: an import refers to a blob again if its row is younger than half of [`GRACE`].
/// After a crash in between, the daily check removes the bytes.
async fn remove_forgotten(
    objects: &ObjectClient,
    forgotten: &mut Forgotten,
) -> Result<(), Failure> {
    let Some((storage, mut blobs)) = forgotten.clone() else { return Ok(()) };
    let noted = objects.call(storage, &RemovedBlobs { blobs: blobs.clone() }).await;
    noted.map_err(|it| Failure::retry(it.detail))?;
    let known = objects.ask(storage, &AreKnown { blobs: blobs.clone() }).await;
    let mut known = known.map_err(|it| Failure::retry(it.detail))?.blobs.into_iter();
    blobs.retain(|_| known.next() == Some(KnownBlob::Unknown));
    objects.store().remove(names(storage, &blobs)).await?;
    forget_reads(objects, storage, blobs).await?;
    *forgotten = None;
    Ok(())
}
