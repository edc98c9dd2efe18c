//! Multipart uploads of a storage, from beginning to completion.

use entity::builtin::prelude::*;

use crate::objects::storage::{
    Abandoned, AccountStorage, BlobKind, Cx, Joined, MultipartUploadRow, ObjectKey, Objects,
    OverQuota, PartKey, PartRow, Parts, Uploads, find_blob, find_bucket, upload_ttl,
};
use crate::objects::types::{
    BlobRef, BucketError, ChecksumKind, CompleteUploadError, ContentChecksum, JOINED_MAX,
    JoinUploadError, LISTED_MAX, ObjectContent, ObjectHeaders, ObjectNotes, ObjectPlace,
    ObjectPrecondition, ObjectPut, PARTS_MAX, PartError, StoredBlob, TextPair, UPLOADS_MAX,
    UploadError, UploadId,
};
use crate::objects::versions::{NewObject, are_notes, is_key};

/// Most parts that an upload may leave out when it is completed: they are removed at once.
const LEFT_OUT_MAX: usize = 500;

/// Most parts removed by one command.
const PAGE: usize = 250;

/// Name of metadata that belongs to an upload alone: its object does not get it. No client can give this name.
pub const UPLOAD_NOTE: &str = "";

/// The content of a part.
#[data(json)]
pub struct UploadPartContent {
    /// Its bytes.
    pub stored: StoredBlob,
    /// The MD5 of the part's bytes.
    pub md5: [u8; 16],
    /// A checksum that the client has sent.
    pub checksum: Option<ContentChecksum>,
}

/// A part that was appended.
#[data]
#[derive(Copy)]
pub struct AppendedPart {
    /// The offset of the next part.
    pub offset: u64,
}

/// Parts that follow each other.
#[data]
#[derive(Copy)]
pub struct PartNumbers {
    pub first: u16,
    pub last: u16,
}

/// All uploads under way.
#[data]
pub struct UploadList {
    /// By key, the oldest first, at most 1,000.
    pub uploads: Vec<UploadView>,
}

/// An upload under way.
#[data]
pub struct UploadView {
    pub upload: UploadId,
    pub place: ObjectPlace,
    pub begun_at: Time,
    /// When it is aborted unless parts come.
    pub expires_at: Time,
    /// The size of its parts so far, in bytes.
    pub offset: u64,
    /// Its final size in bytes, if the client knows it.
    pub length: Option<u64>,
    /// Counts how often it was taken over.
    pub turn: u32,
    /// Counts its changes.
    pub changes: u32,
    /// User metadata, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
    /// The checksum algorithm of its parts.
    pub checksum: Option<ChecksumKind>,
}

#[data]
pub struct PartList {
    /// In order, at most 1,000.
    pub parts: Vec<PartView>,
    pub has_more: bool,
}

#[data]
pub struct PartView {
    /// From 1 to [`PARTS_MAX`].
    pub number: u16,
    pub blob: BlobRef,
    pub md5: [u8; 16],
    /// A checksum that the client has sent.
    pub checksum: Option<ContentChecksum>,
    pub at: Time,
}

#[handlers(uploads)]
impl AccountStorage {
    /// Begins an upload in parts. A repeat changes nothing.
    #[command(8)]
    fn begin_upload(
        &mut self,
        cx: &mut Context,
        upload: UploadId,
        place: ObjectPlace,
        headers: ObjectHeaders,
        /// User metadata, at most 2,048 bytes.
        metadata: Vec<TextPair>,
        /// At most 10, each with a name of its own.
        tags: Vec<TextPair>,
        /// The checksum algorithm of its parts.
        checksum: Option<ChecksumKind>,
        /// Its final size in bytes, if the client knows it.
        length: Option<u64>,
    ) -> Result<(), UploadError> {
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
        let row = MultipartUploadRow {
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

    /// Takes an upload over, which fences earlier requests: their parts are refused from now on.
    #[command(10)]
    #[derive(Copy)]
    fn take_over(&mut self, cx: &mut Context, upload: UploadId) -> Result<UploadView, PartError> {
        let mut row = cx.get::<Uploads>(&upload).ok_or(PartError::Unknown)?;

        row.turn += 1;
        cx.put::<Uploads>(&upload, &row);
        Ok(row.view(upload, cx))
    }

    /// Says how long an upload will be that began without a length. A repeat changes nothing.
    #[command(28)]
    #[derive(Copy)]
    fn set_length(
        &mut self,
        cx: &mut Context,
        upload: UploadId,
        /// In bytes, at least as many as it has.
        length: u64,
    ) -> Result<(), PartError> {
        let row = cx.get::<Uploads>(&upload).ok_or(PartError::Unknown)?;
        if let Some(bytes) = row.length.filter(|it| *it != length) {
            return Err(PartError::Length { bytes });
        }
        let rest = length.checked_sub(row.offset);
        let rest = rest.ok_or(PartError::Offset { offset: row.offset })?;
        let over = |it: OverQuota| PartError::Quota { quota_mib: it.quota_mib };
        self.check_room(rest, cx).map_err(over)?;

        cx.put::<Uploads>(&upload, &MultipartUploadRow { length: Some(length), ..row });
        Ok(())
    }

    /// Aborts an upload, and removes its parts.
    #[command(13, frees_space)]
    #[derive(Copy)]
    fn abort_upload(&mut self, cx: &mut Context, upload: UploadId) -> Result<(), PartError> {
        cx.get::<Uploads>(&upload).ok_or(PartError::Unknown)?;
        self.abort(upload, cx);
        Ok(())
    }

    /// Makes an object of parts.
    #[command(12)]
    fn complete_upload(
        &mut self,
        cx: &mut Context,
        upload: UploadId,
        /// [`UploadView::changes`] when the parts were listed: a later part is not left out unseen.
        changes: u32,
        /// The parts, as ranges of their numbers in order: at most 5,000. None: all of them.
        parts: Vec<PartNumbers>,
        /// `Object::etag`, at most 40 characters.
        etag: String,
        /// The checksum of the object.
        checksum: Option<ContentChecksum>,
        /// The precondition on the existing object.
        condition: ObjectPrecondition,
    ) -> Result<ObjectPut, CompleteUploadError> {
        let row = cx.get::<Uploads>(&upload).ok_or(CompleteUploadError::Unknown)?;
        if row.changes != changes {
            return Err(CompleteUploadError::Changed);
        }
        let (kept, left_out): (Vec<_>, Vec<_>) =
            parts_of(upload, cx).into_iter().partition(|(key, _)| is_named(key.number, &parts));
        let counts = parts.iter().map(|it| usize::from(it.last.saturating_sub(it.first)) + 1);
        let are_all_here = parts.is_empty() || kept.len() == counts.sum::<usize>();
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
            // A single part becomes an ordinary blob: the object takes over its reference.
            cx.remove::<Parts>(key);
            ObjectContent::Blob(find_blob(part.blob, cx))
        } else {
            cx.put::<Joined>(&upload, &1);
            ObjectContent::Parts(upload)
        };
        let metadata = row.metadata.into_iter().filter(|it| it.name != UPLOAD_NOTE).collect();
        let notes = ObjectNotes { headers: row.headers, metadata };
        let new = NewObject { content, size, etag, notes, tags: row.tags, checksum };
        Ok(self.replace(&bucket, &key, new, cx))
    }

    /// Reads an upload.
    #[query(7)]
    #[derive(Copy)]
    fn find_upload(&self, cx: &Context, upload: UploadId) -> Result<UploadView, PartError> {
        let row = cx.get::<Uploads>(&upload).ok_or(PartError::Unknown)?;
        Ok(row.view(upload, cx))
    }

    /// Reads the uploads under way, by key.
    #[query(6)]
    fn list_uploads(
        &self,
        cx: &Context,
        /// The bucket, at most 63 characters.
        bucket: String,
        /// The prefix of their keys, at most 1,024 bytes.
        prefix: String,
    ) -> Result<UploadList, BucketError> {
        find_bucket(&bucket, cx).ok_or(BucketError::Unknown)?;
        let mut uploads = cx.scan_all::<Uploads>(UPLOADS_MAX);
        uploads.retain(|(_, it)| it.place.bucket == bucket && it.place.key.starts_with(&prefix));
        uploads.sort_by(|(one, a), (other, b)| (&a.place.key, one).cmp(&(&b.place.key, other)));
        Ok(UploadList { uploads: uploads.into_iter().map(|(id, it)| it.view(id, cx)).collect() })
    }

    /// Adds a part. One with the same number is replaced.
    #[command(9)]
    fn put_part(
        &mut self,
        cx: &mut Context,
        upload: UploadId,
        /// From 1 to [`PARTS_MAX`].
        number: u16,
        part: UploadPartContent,
    ) -> Result<(), PartError> {
        let mut row = cx.get::<Uploads>(&upload).ok_or(PartError::Unknown)?;
        if !(1..=PARTS_MAX).contains(&number) {
            return Err(PartError::Number);
        }
        self.store_part(PartKey { upload, number }, &mut row, part, cx)
    }

    /// Adds the next part of an upload that comes in one stream.
    #[command(11)]
    fn append_part(
        &mut self,
        cx: &mut Context,
        upload: UploadId,
        /// [`UploadView::turn`] of the request that has taken the upload over.
        turn: u32,
        /// Its offset in the upload.
        offset: u64,
        part: UploadPartContent,
    ) -> Result<AppendedPart, PartError> {
        let mut row = cx.get::<Uploads>(&upload).ok_or(PartError::Unknown)?;
        if row.turn != turn && !probe::mutant!(UploadUnfenced) {
            return Err(PartError::TakenOver);
        }
        if row.offset != offset {
            return Err(PartError::Offset { offset: row.offset });
        }
        if let Some(bytes) = row.length.filter(|it| offset + part.stored.blob.size > *it) {
            return Err(PartError::Length { bytes });
        }
        let number = next_number(upload, cx);
        if number > PARTS_MAX {
            return Err(PartError::Number);
        }

        self.store_part(PartKey { upload, number }, &mut row, part, cx)?;
        Ok(AppendedPart { offset: row.offset })
    }

    /// Replaces the last parts of an upload that comes in one stream by one part with the same bytes.
    #[command(29)]
    fn merge_parts(
        &mut self,
        cx: &mut Context,
        upload: UploadId,
        /// [`UploadView::changes`] when the parts were listed.
        changes: u32,
        /// The number of the first one. At most 250 parts are merged.
        first: u16,
        part: UploadPartContent,
    ) -> Result<(), PartError> {
        let mut row = cx.get::<Uploads>(&upload).ok_or(PartError::Unknown)?;
        if row.changes != changes {
            return Err(PartError::TakenOver);
        }
        let mut parts = cx.scan::<Parts>(&PartKey { upload, number: first }, PAGE + 1);
        parts.retain(|(key, _)| key.upload == upload);
        let size: u64 = parts.iter().map(|(_, it)| it.size).sum();
        if !(1..=PAGE).contains(&parts.len()) || size != part.stored.blob.size {
            return Err(PartError::Number);
        }

        // The quota is not checked: an upload that fills it may still be completed.
        let UploadPartContent { stored, md5, checksum } = part;
        let blob = self.take_blob(stored, BlobKind::of(&row.place), cx).id;
        for (key, part) in parts {
            cx.remove::<Parts>(&key);
            self.release_blob(part.blob, cx);
        }
        let merged = PartRow { blob, size, md5, checksum, at: cx.now() };
        cx.put::<Parts>(&PartKey { upload, number: first }, &merged);
        row.changes += 1;
        cx.put::<Uploads>(&upload, &row);
        Ok(())
    }

    /// Adds all parts of an upload behind those of another one, and ends it.
    #[command(22)]
    #[derive(Copy)]
    fn join_upload(
        &mut self,
        cx: &mut Context,
        /// The upload that gets the parts.
        upload: UploadId,
        /// The upload that has them: at most [`JOINED_MAX`].
        from: UploadId,
    ) -> Result<(), JoinUploadError> {
        let mut row = cx.get::<Uploads>(&upload).ok_or(JoinUploadError::Unknown)?;
        let joined = cx.get::<Uploads>(&from).ok_or(JoinUploadError::Unknown)?;
        let parts = parts_of(from, cx);
        if upload == from || parts.len() > JOINED_MAX {
            return Err(JoinUploadError::Size);
        }
        let next = next_number(upload, cx);
        if usize::from(next) + parts.len() > usize::from(PARTS_MAX) + 1 {
            return Err(JoinUploadError::Number);
        }

        for (number, (key, part)) in (next..).zip(parts) {
            cx.remove::<Parts>(&key);
            cx.put::<Parts>(&PartKey { upload, number }, &part);
        }
        cx.remove::<Uploads>(&from);
        row.offset += joined.offset;
        row.changes += 1;
        row.changed_at = cx.now();
        cx.put::<Uploads>(&upload, &row);
        Ok(())
    }

    /// Removes parts that nothing refers to any more, page by page.
    #[command(19, frees_space)]
    #[derive(Copy)]
    fn remove_parts(&mut self, cx: &mut Context) {
        let Some((upload, ())) = cx.scan_all::<Abandoned>(1).pop() else {
            self.removes_parts = false;
            return;
        };
        let mut parts = cx.scan::<Parts>(&PartKey::first(upload), PAGE);
        parts.retain(|(key, _)| key.upload == upload);
        for (key, part) in &parts {
            cx.remove::<Parts>(key);
            self.release_blob(part.blob, cx);
        }
        if parts.len() < PAGE {
            cx.remove::<Abandoned>(&upload);
        }
        cx.wake_at(cx.now(), &RemoveParts {});
    }

    /// Reads the parts of an upload, or of an object that was uploaded so.
    #[query(8)]
    #[derive(Copy)]
    fn list_parts(
        &self,
        cx: &Context,
        upload: UploadId,
        /// Lists the parts after this part number.
        after: u16,
        /// Most parts, at most [`LISTED_MAX`].
        limit: u32,
    ) -> Result<PartList, PartError> {
        if cx.get::<Uploads>(&upload).is_none() && cx.get::<Joined>(&upload).is_none() {
            return Err(PartError::Unknown);
        }
        let limit = limit.clamp(1, LISTED_MAX - 1) as usize;
        let from = PartKey { upload, number: after.saturating_add(1) };
        let mut rows = cx.scan::<Parts>(&from, limit + 1);
        rows.retain(|(key, _)| key.upload == upload);
        let has_more = rows.len() > limit;
        rows.truncate(limit);
        let part = |(key, row): (PartKey, PartRow)| {
            let PartRow { blob, md5, checksum, at, .. } = row;
            PartView { number: key.number, blob: find_blob(blob, cx), md5, checksum, at }
        };
        Ok(PartList { parts: rows.into_iter().map(part).collect(), has_more })
    }
}

impl AccountStorage {
    /// Ends an upload, and has its parts removed.
    pub(super) fn abort(&mut self, upload: UploadId, cx: &mut Cx<'_>) {
        cx.remove::<Uploads>(&upload);
        self.abandon(upload, cx);
    }

    /// Adds a part to an upload, in the place of one with the same number.
    fn store_part(
        &mut self,
        key: PartKey,
        row: &mut MultipartUploadRow,
        UploadPartContent { stored, md5, checksum }: UploadPartContent,
        cx: &mut Cx<'_>,
    ) -> Result<(), PartError> {
        let size = stored.blob.size;
        let over = |it: OverQuota| PartError::Quota { quota_mib: it.quota_mib };
        self.check_room(size, cx).map_err(over)?;

        if let Some(before) = cx.get::<Parts>(&key) {
            row.offset -= before.size;
            self.release_blob(before.blob, cx);
        }
        let blob = self.take_blob(stored, BlobKind::of(&row.place), cx).id;
        cx.put::<Parts>(&key, &PartRow { blob, size, md5, checksum, at: cx.now() });
        row.offset += size;
        row.changes += 1;
        row.changed_at = cx.now();
        cx.put::<Uploads>(&key.upload, row);
        Ok(())
    }

    /// Schedules the removal of parts that neither their upload nor an object needs any more.
    pub(super) fn abandon(&mut self, upload: UploadId, cx: &mut Cx<'_>) {
        cx.put::<Abandoned>(&upload, &());
        if !self.removes_parts {
            self.removes_parts = true;
            cx.wake_at(cx.now(), &RemoveParts {});
        }
    }
}

/// Whether a part is among those that were named.
fn is_named(number: u16, ranges: &[PartNumbers]) -> bool {
    ranges.is_empty() || ranges.iter().any(|it| (it.first..=it.last).contains(&number))
}

impl MultipartUploadRow {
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
    /// The key that sorts before all parts of an upload.
    pub(super) fn first(upload: UploadId) -> Self {
        Self { upload, number: 0 }
    }
}

/// All parts of an upload in their order.
fn parts_of(upload: UploadId, cx: &Cx<'_>) -> Vec<(PartKey, PartRow)> {
    let (mut parts, mut from) = (Vec::new(), PartKey::first(upload));
    loop {
        let mut rows = cx.scan::<Parts>(&from, LISTED_MAX as usize);
        rows.retain(|(key, _)| key.upload == upload);
        let read = rows.len();
        parts.extend(rows);
        let Some((last, _)) = parts.last().filter(|_| read == LISTED_MAX as usize) else {
            return parts;
        };
        from = PartKey { upload, number: last.number + 1 };
    }
}

/// The number of the part behind the last one.
fn next_number(upload: UploadId, cx: &Cx<'_>) -> u16 {
    let last = cx.scan_back::<Parts>(&PartKey { upload, number: u16::MAX }, 1).pop();
    let last = last.filter(|(key, _)| key.upload == upload);
    last.map_or(1, |(key, _)| key.number + 1)
}
