//! Storage entity: puts, copies, tags, and reads single objects.

use entity::{Answer, Handle};

use crate::objects::api::{
    Condition, Content, CopyObject, CopyObjectError, FindObject, FoundObject, KEY_BYTES_MAX,
    METADATA_BYTES_MAX, NewBody, Object, ObjectNotes, ObjectPlace, ObjectPut, PutObject,
    ReadObjectError, SERVICE_METADATA_BYTES_MAX, StoreError, TAGS_MAX, TagObject, TextPair,
    Versioning, is_service_bucket,
};
use crate::objects::buckets::find_bucket;
use crate::objects::kinds::BlobKind;
use crate::objects::storage::{Cx, OverQuota, Storage};
use crate::objects::superseding::find_superseded;
use crate::objects::tables::{Bucket, Inline, ObjectKey, Objects, Version, Versions};
use crate::objects::versions::{ResolvedVersion, archive, drop_null, find_version};

/// Whether a key can name an object.
pub(super) fn is_key(key: &str) -> bool {
    (1..=KEY_BYTES_MAX).contains(&key.len()) && !key.contains('\0')
}

/// Whether notes of a client are within their limits.
pub(super) fn are_notes(place: &ObjectPlace, metadata: &[TextPair], tags: &[TextPair]) -> bool {
    let bytes: usize = metadata.iter().map(|it| it.name.len() + it.text.len()).sum();
    let is_service = is_service_bucket(&place.bucket);
    let bytes_max = if is_service { SERVICE_METADATA_BYTES_MAX } else { METADATA_BYTES_MAX };
    bytes <= bytes_max && tags.len() <= TAGS_MAX
}

impl Condition {
    /// Whether an object is so.
    pub(super) fn holds(&self, object: Option<&Object>) -> bool {
        match self {
            Self::Any => true,
            Self::Absent => object.is_none(),
            Self::Present => object.is_some(),
            Self::Matches(etag) => object.is_some_and(|it| it.etag == *etag),
            Self::Differs(etag) => object.is_none_or(|it| it.etag != *etag),
        }
    }
}

impl NewBody {
    /// How many bytes it has.
    pub fn size(&self) -> u64 {
        match self {
            Self::Inline(bytes) => bytes.len() as u64,
            Self::Stored(stored) => stored.blob.size,
        }
    }
}

/// An object that takes its place in a bucket.
pub(super) struct NewObject {
    pub(super) content: Content,
    pub(super) size: u64,
    pub(super) etag: String,
    pub(super) notes: ObjectNotes,
    pub(super) tags: Vec<TextPair>,
    pub(super) checksum: Option<crate::objects::api::Checksum>,
}

impl Storage {
    /// Puts an object in the place of the one that is there, which may become an earlier version.
    pub(super) fn replace(
        &mut self,
        bucket: &Bucket,
        key: &ObjectKey,
        new: NewObject,
        cx: &mut Cx<'_>,
    ) -> ObjectPut {
        match cx.get::<Objects>(key) {
            Some(before) => archive(self, bucket, key, before, cx),
            None => self.objects += 1,
        }
        if bucket.rules.versioning == Versioning::Suspended {
            drop_null(self, key, cx);
        }
        let NewObject { content, size, etag, notes, tags, checksum } = new;
        let (version, modified_at) = (cx.id(), cx.now());
        let is_versioned = bucket.rules.versioning == Versioning::On;
        let ObjectNotes { headers, metadata } = notes;
        let object = Object {
            version,
            is_versioned,
            modified_at,
            size,
            etag,
            content,
            headers,
            metadata,
            tags,
            checksum,
        };
        cx.put::<Objects>(key, &object);
        ObjectPut { version: is_versioned.then_some(version), modified_at }
    }
}

impl Handle<PutObject> for Storage {
    fn handle(&mut self, put: PutObject, cx: &mut Cx<'_>) -> Result<ObjectPut, StoreError> {
        let PutObject { place, body, etag, headers, metadata, tags, checksum, condition } = put;
        if !is_key(&place.key) {
            return Err(StoreError::Key);
        }
        if !are_notes(&place, &metadata, &tags) {
            return Err(StoreError::Metadata);
        }
        let bucket = self.open_bucket(&place.bucket, cx).ok_or(StoreError::UnknownBucket)?;
        let kind = BlobKind::of(&place);
        let key = ObjectKey { bucket: bucket.number, key: place.key };
        let is_free = matches!(condition, Condition::Any);
        if !is_free && !condition.holds(cx.get::<Objects>(&key).as_ref()) {
            return Err(StoreError::Condition);
        }
        let size = body.size();
        let over = |it: OverQuota| StoreError::Quota { quota_mib: it.quota_mib };
        self.check_room(size, cx).map_err(over)?;

        let content = self.take(body, kind, cx);
        let notes = ObjectNotes { headers, metadata };
        let new = NewObject { content, size, etag, notes, tags, checksum };
        Ok(self.replace(&bucket, &key, new, cx))
    }
}

impl Handle<CopyObject> for Storage {
    fn handle(&mut self, copy: CopyObject, cx: &mut Cx<'_>) -> Result<ObjectPut, CopyObjectError> {
        let CopyObject { from, version, to, replaced, tags, etag } = copy;
        if !is_key(&to.key) {
            return Err(CopyObjectError::Key);
        }
        let source = find_bucket(&from.bucket, cx).ok_or(CopyObjectError::UnknownBucket)?;
        let source = ObjectKey { bucket: source.number, key: from.key };
        let superseded = || find_superseded(&source, cx).filter(|_| version.is_none());
        let found = find_version(&source, version, cx)
            .or_else(superseded)
            .and_then(ResolvedVersion::into_object);
        let object = found.ok_or(CopyObjectError::Unknown)?;
        if etag.is_some_and(|it| it != object.etag) {
            return Err(CopyObjectError::Changed);
        }
        let notes = ObjectNotes { headers: object.headers, metadata: object.metadata };
        let (notes, tags) = (replaced.unwrap_or(notes), tags.unwrap_or(object.tags));
        if !are_notes(&to, &notes.metadata, &tags) {
            return Err(CopyObjectError::Metadata);
        }
        let bucket = self.open_bucket(&to.bucket, cx).ok_or(CopyObjectError::UnknownBucket)?;
        if matches!(object.content, Content::Inline(_)) {
            let over = |it: OverQuota| CopyObjectError::Quota { quota_mib: it.quota_mib };
            self.check_room(object.size, cx).map_err(over)?;
        }

        // First the copy, then what was there: it may be the same object.
        let content = self.share(object.content, cx);
        let Object { size, etag, checksum, .. } = object;
        let new = NewObject { content, size, etag, notes, tags, checksum };
        Ok(self.replace(&bucket, &ObjectKey { bucket: bucket.number, key: to.key }, new, cx))
    }
}

impl Handle<TagObject> for Storage {
    fn handle(&mut self, tag: TagObject, cx: &mut Cx<'_>) -> Result<(), ReadObjectError> {
        let TagObject { place, version, tags } = tag;
        let bucket = find_bucket(&place.bucket, cx).ok_or(ReadObjectError::UnknownBucket)?;
        let key = ObjectKey { bucket: bucket.number, key: place.key };
        if tags.len() > TAGS_MAX {
            return Err(ReadObjectError::Tags);
        }
        match find_version(&key, version, cx).ok_or(ReadObjectError::Unknown)? {
            ResolvedVersion::Present(object) => cx.put::<Objects>(&key, &Object { tags, ..object }),
            ResolvedVersion::Earlier { key, version: Version::Object(object) } => {
                cx.put::<Versions>(&key, &Version::Object(Object { tags, ..object }));
            }
            ResolvedVersion::Earlier { .. } => {
                return Err(ReadObjectError::IsMarker);
            }
        }
        Ok(())
    }
}

impl Answer<FindObject> for Storage {
    fn answer(&self, find: FindObject, view: &Cx<'_>) -> Result<FoundObject, ReadObjectError> {
        let FindObject { place, version } = find;
        let bucket = find_bucket(&place.bucket, view).ok_or(ReadObjectError::UnknownBucket)?;
        let key = ObjectKey { bucket: bucket.number, key: place.key };
        let superseded = || find_superseded(&key, view).filter(|_| version.is_none());
        let found = find_version(&key, version, view).or_else(superseded);
        let found = found.ok_or(ReadObjectError::Unknown)?;
        let marker =
            if version.is_none() { ReadObjectError::Deleted } else { ReadObjectError::IsMarker };
        let object = found.into_object().ok_or(marker)?;
        let bytes = match object.content {
            Content::Inline(id) => view.get::<Inline>(&id).map(|it| it.0),
            Content::Blob(_) | Content::Parts(_) => None,
        };
        Ok(FoundObject { object, bytes })
    }
}
