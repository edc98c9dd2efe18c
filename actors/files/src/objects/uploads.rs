//! Storage entity: uploads in parts, from beginning to completion.

use entity::{Answer, Handle};

use crate::objects::api::{
    AbortUpload, BeginUpload, BucketError, CompleteUpload, CompleteUploadError, Content,
    FindUpload, ListUploads, ObjectNotes, ObjectPut, PartError, PartNumbers, SetLength, TakeOver,
    UPLOAD_NOTE, UPLOADS_MAX, UploadError, UploadId, UploadList, UploadView,
};
use crate::objects::buckets::find_bucket;
use crate::objects::content::find_blob;
use crate::objects::expiry::upload_ttl;
use crate::objects::parts::parts_of;
use crate::objects::storage::{Cx, OverQuota, Storage};
use crate::objects::tables::{Joined, ObjectKey, Objects, PartKey, Parts, Upload, Uploads};
use crate::objects::writing::{NewObject, are_notes, is_key};

/// Most parts that an upload may leave out when it is completed: they are removed at once.
const LEFT_OUT_MAX: usize = 500;

impl Handle<BeginUpload> for Storage {
    fn handle(&mut self, begin: BeginUpload, cx: &mut Cx<'_>) -> Result<(), UploadError> {
        let BeginUpload { upload, place, headers, metadata, tags, checksum, length } = begin;
        if cx.get::<Uploads>(&upload).is_some() {
            return Ok(());
        }
        if !is_key(&place.key) {
            return Err(UploadError::Key);
        }
        if !are_notes(&place, &metadata, &tags) {
            return Err(UploadError::Metadata);
        }
        let over = |it: OverQuota| UploadError::Quota { quota_mib: it.quota_mib };
        self.check_room(length.unwrap_or(0), cx).map_err(over)?;
        if cx.scan_all::<Uploads>(UPLOADS_MAX).len() == UPLOADS_MAX {
            return Err(UploadError::Full);
        }
        self.open_bucket(&place.bucket, cx).ok_or(UploadError::UnknownBucket)?;

        let (begun_at, changed_at) = (cx.now(), cx.now());
        let (offset, turn, changes) = (0, 0, 0);
        let row = Upload {
            place,
            headers,
            metadata,
            tags,
            checksum,
            length,
            begun_at,
            changed_at,
            offset,
            turn,
            changes,
        };
        cx.put::<Uploads>(&upload, &row);
        self.expire_at(cx.now() + upload_ttl(cx), cx);
        Ok(())
    }
}

impl Handle<TakeOver> for Storage {
    fn handle(&mut self, take: TakeOver, cx: &mut Cx<'_>) -> Result<UploadView, PartError> {
        let mut row = cx.get::<Uploads>(&take.upload).ok_or(PartError::Unknown)?;

        row.turn += 1;
        cx.put::<Uploads>(&take.upload, &row);
        Ok(row.view(take.upload, cx))
    }
}

impl Handle<SetLength> for Storage {
    fn handle(&mut self, set: SetLength, cx: &mut Cx<'_>) -> Result<(), PartError> {
        let row = cx.get::<Uploads>(&set.upload).ok_or(PartError::Unknown)?;
        if let Some(bytes) = row.length.filter(|it| *it != set.length) {
            return Err(PartError::Length { bytes });
        }
        let rest = set.length.checked_sub(row.offset);
        let rest = rest.ok_or(PartError::Offset { offset: row.offset })?;
        let over = |it: OverQuota| PartError::Quota { quota_mib: it.quota_mib };
        self.check_room(rest, cx).map_err(over)?;

        cx.put::<Uploads>(&set.upload, &Upload { length: Some(set.length), ..row });
        Ok(())
    }
}

impl Handle<AbortUpload> for Storage {
    fn handle(&mut self, abort: AbortUpload, cx: &mut Cx<'_>) -> Result<(), PartError> {
        cx.get::<Uploads>(&abort.upload).ok_or(PartError::Unknown)?;
        self.abort(abort.upload, cx);
        Ok(())
    }
}

impl Storage {
    /// Ends an upload, and has its parts removed.
    pub(super) fn abort(&mut self, upload: UploadId, cx: &mut Cx<'_>) {
        cx.remove::<Uploads>(&upload);
        self.abandon(upload, cx);
    }
}

/// Whether a part is among those that were named.
fn is_named(number: u16, ranges: &[PartNumbers]) -> bool {
    ranges.is_empty() || ranges.iter().any(|it| (it.first..=it.last).contains(&number))
}

impl Handle<CompleteUpload> for Storage {
    fn handle(
        &mut self,
        complete: CompleteUpload,
        cx: &mut Cx<'_>,
    ) -> Result<ObjectPut, CompleteUploadError> {
        let CompleteUpload { upload, changes, parts: named, etag, checksum, condition } = complete;
        let row = cx.get::<Uploads>(&upload).ok_or(CompleteUploadError::Unknown)?;
        if row.changes != changes {
            return Err(CompleteUploadError::Changed);
        }
        let parts = parts_of(upload, cx);
        let (kept, left_out): (Vec<_>, Vec<_>) =
            parts.into_iter().partition(|(key, _)| is_named(key.number, &named));
        let counts = named.iter().map(|it| usize::from(it.last.saturating_sub(it.first)) + 1);
        let are_all_here = named.is_empty() || kept.len() == counts.sum::<usize>();
        if kept.is_empty() || !are_all_here || left_out.len() > LEFT_OUT_MAX {
            return Err(CompleteUploadError::NoParts);
        }
        let bucket = self.open_bucket(&row.place.bucket, cx);
        let bucket = bucket.ok_or(CompleteUploadError::UnknownBucket)?;
        let key = ObjectKey { bucket: bucket.number, key: row.place.key };
        if !condition.holds(cx.get::<Objects>(&key).as_ref()) {
            return Err(CompleteUploadError::Condition);
        }

        cx.remove::<Uploads>(&upload);
        for (key, part) in left_out {
            cx.remove::<Parts>(&key);
            self.release_blob(part.blob, cx);
        }
        let size = kept.iter().map(|(_, part)| part.size).sum();
        let content = if let [(key, part)] = &kept[..] {
            // One part is a blob like others: the object takes over the reference.
            cx.remove::<Parts>(key);
            Content::Blob(find_blob(part.blob, cx))
        } else {
            cx.put::<Joined>(&upload, &1);
            Content::Parts(upload)
        };
        let metadata = row.metadata.into_iter().filter(|it| it.name != UPLOAD_NOTE).collect();
        let notes = ObjectNotes { headers: row.headers, metadata };
        let new = NewObject { content, size, etag, notes, tags: row.tags, checksum };
        Ok(self.replace(&bucket, &key, new, cx))
    }
}

impl Answer<FindUpload> for Storage {
    fn answer(&self, find: FindUpload, view: &Cx<'_>) -> Result<UploadView, PartError> {
        let row = view.get::<Uploads>(&find.upload).ok_or(PartError::Unknown)?;
        Ok(row.view(find.upload, view))
    }
}

impl Answer<ListUploads> for Storage {
    fn answer(&self, list: ListUploads, view: &Cx<'_>) -> Result<UploadList, BucketError> {
        find_bucket(&list.bucket, view).ok_or(BucketError::Unknown)?;
        let mut uploads = view.scan_all::<Uploads>(UPLOADS_MAX);
        uploads.retain(|(_, it)| {
            it.place.bucket == list.bucket && it.place.key.starts_with(&list.prefix)
        });
        uploads.sort_by(|(one, a), (other, b)| (&a.place.key, one).cmp(&(&b.place.key, other)));
        Ok(UploadList { uploads: uploads.into_iter().map(|(id, it)| it.view(id, view)).collect() })
    }
}

impl Upload {
    fn view(self, upload: UploadId, cx: &Cx<'_>) -> UploadView {
        let Self { place, metadata, checksum, length, begun_at, offset, turn, changes, .. } = self;
        let expires_at = self.changed_at + upload_ttl(cx);
        UploadView {
            upload,
            place,
            begun_at,
            expires_at,
            offset,
            length,
            turn,
            changes,
            metadata,
            checksum,
        }
    }
}

impl PartKey {
    /// Before all parts of an upload.
    pub(super) fn first(upload: UploadId) -> Self {
        Self { upload, number: 0 }
    }
}
