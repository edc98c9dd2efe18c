//! Worker that removes bytes that nothing refers to.

use base::jobs::api::QueueId;
use blobs::client::ObjectClient;
use blobs::store::BlobName;
use entity::Time;
use files::objects::api::{COLLECT_QUEUE, CollectJob, GRACE, ListGarbage, RemovedBlobs};
use job_runner::{Failure, Job, Worker};

use crate::tiering::forget_reads;

/// Storages whose blobs are removed at once by a node.
const AT_ONCE: u32 = 2;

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
        let before = Time(objects.client().now().0.saturating_sub(micros()));
        let asked = objects.ask(storage, &ListGarbage { before }).await;
        let blobs = asked.map_err(|it| Failure::retry(it.detail))?.blobs;
        if blobs.is_empty() {
            return Ok(());
        }
        let names = blobs.iter().map(|it| BlobName { owner: storage.0.0, blob: it.0 });
        objects.store().remove(names.collect()).await?;
        forget_reads(objects, storage, blobs.clone()).await?;
        let noted = objects.call(storage, &RemovedBlobs { blobs }).await;
        noted.map_err(|it| Failure::retry(it.detail))?;
    }
}

fn micros() -> u64 {
    GRACE.as_micros().try_into().expect("an hour")
}
