//! Notes which blobs are read, so that they stay out of cold storage: seldom, and many with one command.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use entity::Time;
use files::objects::api::{BlobId, LISTED_MAX, NoteReads, StorageId};
use runtime::calls::call;
use tasks::Shared;
use tokio::time::sleep;

use crate::client::ObjectClient;

/// Interval for reporting reads. Few blobs are read that were not noted before.
const PERIOD: Duration = Duration::from_secs(5);

/// A blob is noted again when such a part of the time has passed after which it would be cold.
const NOTED_PART: u32 = 7;

/// Most blobs that a node remembers as noted: about 10 MB. Reads of others are not noted until there is room.
const NOTED_MAX: usize = 100_000;

/// Reads that are to be noted. Clones share state.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadLog(Arc<Shared<ReadTracker>>);

#[derive(Default)]
struct ReadTracker {
    /// When blobs were noted.
    noted: BTreeMap<(StorageId, BlobId), Time>,
    /// Those among them that are not sent yet.
    waiting: BTreeMap<StorageId, Vec<BlobId>>,
}

impl ReadLog {
    /// Notes that a blob is read. `cold_after` is when it would be cold.
    fn note(&self, owner: StorageId, blob: BlobId, now: Time, cold_after: Duration) {
        let period = cold_after / NOTED_PART;
        self.0.with(|ReadTracker { noted, waiting }| {
            let is_noted = noted.get(&(owner, blob)).is_some_and(|it| now.since(*it) < period);
            if !is_noted && noted.len() < NOTED_MAX {
                noted.insert((owner, blob), now);
                waiting.entry(owner).or_default().push(blob);
            }
        });
    }

    /// What is to be sent.
    fn take(&self) -> BTreeMap<StorageId, Vec<BlobId>> {
        self.0.with(|ReadTracker { noted, waiting }| {
            if noted.len() >= NOTED_MAX {
                noted.clear();
            }
            take(waiting)
        })
    }
}

impl ObjectClient {
    /// Notes that a blob is read, if there is cold storage.
    pub(crate) fn note_read(&self, owner: StorageId, blob: BlobId) {
        if let Some(cold) = self.store.cold() {
            self.reads.note(owner, blob, self.client.now(), cold.after);
        }
    }
}

/// Reports to storages which blobs were read, for as long as the node runs. A lost report makes a blob cold
/// too early, which only makes it slower.
pub async fn note_reads(objects: ObjectClient) {
    while objects.store.cold().is_some() {
        sleep(PERIOD).await;
        for (owner, blobs) in objects.reads.take() {
            for blobs in blobs.chunks(LISTED_MAX as usize) {
                let note = NoteReads { blobs: blobs.to_vec() };
                if let Err(failure) = call(&objects.client, &owner, &note).await {
                    let problem = failure.problem().detail;
                    tracing::debug!(problem, "noting reads of blobs failed");
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use base::accounts::api::UserId;
    use entity::Id;

    use super::*;

    #[test]
    fn a_blob_is_noted_once_in_a_while() {
        const DAY: Duration = Duration::from_hours(24);
        let (log, owner) = (ReadLog::default(), StorageId(UserId(Id(1))));
        let read = |blob, day: u32| {
            log.note(owner, BlobId(Id(blob)), Time::default() + DAY * day, DAY * 14);
            log.take().remove(&owner).unwrap_or_default().len()
        };
        let cases = [(1, 0, 1), (1, 1, 0), (2, 1, 1), (1, 2, 1), (1, 3, 0), (2, 3, 1)];
        for (blob, day, expected) in cases {
            assert_eq!(read(blob, day), expected, "blob {blob} on day {day}");
        }
    }
}
