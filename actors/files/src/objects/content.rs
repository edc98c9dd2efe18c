//! References to stored bytes. Blobs that nothing refers to are removed after a grace period.
//!
//! The order is what keeps referenced bytes: a blob is written before the command that refers to it, and removed after the
//! command that forgot it. An id is never used for other bytes again, so a new upload of the same bytes is a new blob.

use std::time::Duration;

use base::jobs::api::{JobId, NewJob, QueueId};
use entity::{Answer, Handle, Never, Time, data};

use crate::objects::api::{
    Blob, BlobId, Content, LISTED_MAX, NewBody, StorageId, StoredBlob, UploadId,
};
use crate::objects::kinds::BlobKind;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{BlobRow, Blobs, Hashes, Inline, InlineBytes, Joined, Unreferenced};

/// For how long the bytes of a blob stay when nothing refers to it: longer than a download takes that has begun before.
pub const GRACE: Duration = Duration::from_hours(1);

/// The queue of jobs that remove bytes.
pub const COLLECT_QUEUE: &str = "objects.collect";

/// What a job of [`COLLECT_QUEUE`] is about.
#[data]
#[derive(Copy)]
pub struct CollectJob {
    /// Whose blobs.
    pub storage: StorageId,
}

/// Gives back a blob that was written, and that no command has taken.
#[data]
#[derive(Copy)]
pub struct Discard {
    /// Which one.
    pub blob: BlobId,
}

/// Has the bytes of unreferenced blobs removed.
#[data]
#[derive(Copy)]
pub struct CollectBlobs {}

/// Asks for blobs that nothing refers to.
#[data]
#[derive(Copy)]
pub struct ListGarbage {
    /// Since before this time. Choose it [`GRACE`] ago: what is read has begun before.
    pub before: Time,
}

/// Blobs that nothing refers to.
#[data]
pub struct Garbage {
    /// At most 1,000.
    pub blobs: Vec<BlobId>,
}

/// Notes that the bytes of blobs are removed.
#[data]
pub struct RemovedBlobs {
    /// Which ones, at most 1,000.
    pub blobs: Vec<BlobId>,
}

/// Asks which blobs are known: bytes of others were written for commands that never came.
#[data]
pub struct AreKnown {
    /// At most 1,000.
    pub blobs: Vec<BlobId>,
}

/// What is known of blobs.
#[data]
pub struct KnownBlobs {
    /// In the order of the question.
    pub blobs: Vec<KnownBlob>,
}

/// What is known of a blob.
#[data]
#[derive(Copy)]
pub enum KnownBlob {
    /// Nothing.
    Unknown,
    /// Nothing refers to it any more.
    Unreferenced,
    /// Objects or parts refer to it.
    Referenced(StoredBlob),
}

impl Storage {
    /// Refers to new content.
    pub(super) fn take(&mut self, body: NewBody, kind: BlobKind, cx: &mut Cx<'_>) -> Content {
        match body {
            NewBody::Inline(bytes) => {
                let id = BlobId(cx.id());
                self.used_bytes += bytes.len() as u64;
                cx.put::<Inline>(&id, &InlineBytes(bytes));
                Content::Inline(id)
            }
            NewBody::Stored(stored) => Content::Blob(self.take_blob(stored, kind, cx)),
        }
    }

    /// Refers to a new blob, or to an equal one that is there: the new one is removed then.
    pub(super) fn take_blob(
        &mut self,
        stored: StoredBlob,
        kind: BlobKind,
        cx: &mut Cx<'_>,
    ) -> Blob {
        let StoredBlob { blob, hash } = stored;
        if let Some(equal) = cx.get::<Hashes>(&hash) {
            if equal != blob.id {
                self.forget(blob.id, cx);
            }
            return Self::refer(equal, cx);
        }
        let Blob { id, size, form } = blob;
        self.used_bytes += size;
        cx.put::<Hashes>(&hash, &id);
        cx.put::<Blobs>(&id, &BlobRow { size, form, hash, references: 1 });
        kind.note(id, cx);
        // It may have been discarded by a client that had no answer to this command.
        cx.remove::<Unreferenced>(&id);
        blob
    }

    /// Refers to a blob once more.
    fn refer(id: BlobId, cx: &mut Cx<'_>) -> Blob {
        let mut row = cx.get::<Blobs>(&id).expect("hashes name blobs that are there");
        row.references += u64::from(!probe::mutant!(ReferenceUncounted));
        cx.put::<Blobs>(&id, &row);
        find_blob(id, cx)
    }

    /// Refers to content once more.
    pub(super) fn share(&mut self, content: Content, cx: &mut Cx<'_>) -> Content {
        match content {
            Content::Inline(id) => {
                let InlineBytes(bytes) = cx.get::<Inline>(&id).expect("objects have their bytes");
                self.take(NewBody::Inline(bytes), BlobKind::default(), cx)
            }
            Content::Blob(blob) => Content::Blob(Self::refer(blob.id, cx)),
            Content::Parts(upload) => {
                let references = cx.get::<Joined>(&upload).expect("objects have their parts");
                cx.put::<Joined>(&upload, &(references + 1));
                content
            }
        }
    }

    /// Refers to content no longer.
    pub(super) fn release(&mut self, content: Content, cx: &mut Cx<'_>) {
        match content {
            Content::Inline(id) => {
                let InlineBytes(bytes) = cx.get::<Inline>(&id).expect("objects have their bytes");
                self.used_bytes -= bytes.len() as u64;
                cx.remove::<Inline>(&id);
            }
            Content::Blob(blob) => self.release_blob(blob.id, cx),
            Content::Parts(upload) => self.release_parts(upload, cx),
        }
    }

    pub(super) fn release_blob(&mut self, id: BlobId, cx: &mut Cx<'_>) {
        let mut row = cx.get::<Blobs>(&id).expect("it was referred to");
        row.references -= 1;
        if row.references > 0 {
            return cx.put::<Blobs>(&id, &row);
        }
        self.used_bytes -= row.size;
        cx.remove::<Blobs>(&id);
        cx.remove::<Hashes>(&row.hash);
        BlobKind::forget(id, cx);
        self.forget(id, cx);
    }

    fn release_parts(&mut self, upload: UploadId, cx: &mut Cx<'_>) {
        let references = cx.get::<Joined>(&upload).expect("objects have their parts");
        if references > 1 {
            return cx.put::<Joined>(&upload, &(references - 1));
        }
        cx.remove::<Joined>(&upload);
        self.abandon(upload, cx);
    }

    /// Has the bytes of a blob removed after [`GRACE`].
    fn forget(&mut self, id: BlobId, cx: &mut Cx<'_>) {
        cx.put::<Unreferenced>(&id, &cx.now());
        self.forgotten_at = cx.now();
        if !self.collects {
            self.collects = true;
            cx.wake_at(cx.now() + GRACE, &CollectBlobs {});
        }
    }
}

/// A blob that is referred to.
pub(super) fn find_blob(id: BlobId, cx: &Cx<'_>) -> Blob {
    let row = cx.get::<Blobs>(&id).expect("it is referred to");
    Blob { id, size: row.size, form: row.form }
}

impl Handle<Discard> for Storage {
    fn handle(&mut self, discard: Discard, cx: &mut Cx<'_>) -> Result<(), Never> {
        // The command may have taken it after all, although its answer did not arrive.
        if cx.get::<Blobs>(&discard.blob).is_none() {
            self.forget(discard.blob, cx);
        }
        Ok(())
    }
}

impl Handle<CollectBlobs> for Storage {
    fn handle(&mut self, _: CollectBlobs, cx: &mut Cx<'_>) -> Result<(), Never> {
        let storage = cx.key();
        let job = NewJob::new(JobId(cx.id()), &CollectJob { storage });
        job.enqueue(cx, &QueueId::system(COLLECT_QUEUE));

        // What was forgotten meanwhile has its own hour.
        let due_at = self.forgotten_at + GRACE;
        self.collects = due_at > cx.now();
        if self.collects {
            cx.wake_at(due_at, &CollectBlobs {});
        }
        Ok(())
    }
}

impl Handle<RemovedBlobs> for Storage {
    fn handle(&mut self, removed: RemovedBlobs, cx: &mut Cx<'_>) -> Result<(), Never> {
        for blob in removed.blobs {
            cx.remove::<Unreferenced>(&blob);
        }
        Ok(())
    }
}

impl Answer<ListGarbage> for Storage {
    fn answer(&self, list: ListGarbage, view: &Cx<'_>) -> Result<Garbage, Never> {
        let rows = view.scan_all::<Unreferenced>(LISTED_MAX as usize);
        let over = rows.into_iter().filter(|(_, since)| *since < list.before);
        Ok(Garbage { blobs: over.map(|(blob, _)| blob).collect() })
    }
}

impl Answer<AreKnown> for Storage {
    fn answer(&self, asked: AreKnown, view: &Cx<'_>) -> Result<KnownBlobs, Never> {
        let known = |id: &BlobId| match view.get::<Blobs>(id) {
            Some(row) => KnownBlob::Referenced(row.stored(*id)),
            None if view.get::<Unreferenced>(id).is_some() => KnownBlob::Unreferenced,
            None => KnownBlob::Unknown,
        };
        Ok(KnownBlobs { blobs: asked.blobs.iter().map(known).collect() })
    }
}
