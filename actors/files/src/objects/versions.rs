//! Objects of a storage and their versions: put, copy, read, list and delete.

use std::mem::take;
use std::time::Duration;

use entity::builtin::prelude::*;
use entity::digest::{hex, sha256};

use crate::objects::storage::{
    AccountStorage, BlobKind, BucketRow, Cx, Inline, ObjectKey, Objects, OverQuota,
    StoredObjectVersion, VersionKey, Versions, find_bucket,
};
use crate::objects::types::{
    BucketError, ContentChecksum, CopyObjectError, DELETED_MAX, DeleteIfError, KEY_BYTES_MAX,
    LISTED_MAX, METADATA_BYTES_MAX, NewBody, Object, ObjectContent, ObjectHeaders, ObjectNotes,
    ObjectPlace, ObjectPrecondition, ObjectPut, ReadObjectError, SERVICE_METADATA_BYTES_MAX,
    StoreError, TAGS_MAX, TextPair, VersionName, Versioning, is_service_bucket,
};

/// Versions that the first scan for the one called `null` reads, and each further one. Most objects have few.
const SCANNED: [usize; 2] = [16, 1_000];

/// Stores an object. One with the same key is replaced, or becomes an earlier version.
#[data]
pub struct PutObject {
    pub place: ObjectPlace,
    pub body: NewBody,
    /// [`Object::etag`], at most 40 characters.
    pub etag: String,
    pub headers: ObjectHeaders,
    /// User metadata, at most 2,048 bytes.
    pub metadata: Vec<TextPair>,
    /// At most 10, each with a name of its own.
    pub tags: Vec<TextPair>,
    /// A checksum that its client has sent.
    pub checksum: Option<ContentChecksum>,
    /// The precondition on the existing object.
    pub condition: ObjectPrecondition,
}

/// An object that is to be deleted.
#[data]
pub struct DeletedKey {
    /// Its key, at most 1,024 bytes.
    pub key: String,
    /// The version that is removed for ever; the object as a whole when not given.
    pub version: Option<VersionName>,
}

/// The results of a deletion.
#[data]
pub struct DeletedObjects {
    /// In the order of the command, at most [`DELETED_MAX`].
    pub objects: Vec<DeletedObject>,
}

/// An object that was deleted.
#[data]
#[derive(Copy)]
pub struct DeletedObject {
    /// The delete marker that was added, or removed.
    pub marker: Option<VersionName>,
}

/// An object, with its bytes if they are in a row.
#[data]
pub struct FoundObject {
    pub object: Object,
    /// Its bytes, at most [`crate::objects::api::INLINE_BYTES_MAX`].
    pub bytes: Option<Vec<u8>>,
}

/// Reads the objects of a bucket, by key.
#[data]
pub struct ListObjects {
    /// The bucket, at most 63 characters.
    pub bucket: String,
    /// The prefix of their keys, at most 1,024 bytes.
    pub prefix: String,
    /// The end of a folder's name, at most 1,024 bytes: objects behind it are listed as one entry.
    pub delimiter: Option<String>,
    /// Lists the entries after this key or folder, at most 1,024 bytes.
    pub after: Option<String>,
    /// Most entries, at most [`crate::objects::api::LISTED_MAX`].
    pub limit: u32,
}

/// Some objects of a bucket.
#[data]
pub struct ObjectList {
    /// By key, at most [`LISTED_MAX`]. There may be fewer than wanted although more follow.
    pub objects: Vec<ListedObject>,
    /// Common beginnings of keys, up to the delimiter, at most 1,000.
    pub folders: Vec<String>,
    /// The cursor of the next page, if there is one: at most 1,024 bytes.
    pub next: Option<String>,
}

/// An object in a list.
#[data(json)]
pub struct ListedObject {
    /// Its key, at most 1,024 bytes.
    pub key: String,
    /// [`Object::size`]
    pub size: u64,
    /// [`Object::etag`], at most 40 characters.
    pub etag: String,
    /// [`Object::modified_at`]
    pub modified_at: Time,
}

/// Reads the versions of objects: by key, the latest first.
#[data]
pub struct ListVersions {
    /// The bucket, at most 63 characters.
    pub bucket: String,
    /// The prefix of their keys, at most 1,024 bytes.
    pub prefix: String,
    /// Lists the entries after this key, at most 1,024 bytes.
    pub after: Option<String>,
    /// Most keys.
    pub limit: u32,
}

#[data]
pub struct VersionList {
    /// By key, the latest first, at most 1,000 and those of the last key.
    pub versions: Vec<ListedVersion>,
    /// The cursor of the next page, if there is one: at most 1,024 bytes.
    pub next: Option<String>,
}

/// A version in a list.
#[data]
pub struct ListedVersion {
    pub object: ListedObject,
    pub version: VersionName,
    /// Whether it is the current version, which a client gets if it names none.
    pub is_latest: bool,
    /// Whether it is a delete marker.
    pub is_marker: bool,
}

/// A version that was found.
pub(super) enum ResolvedVersion {
    /// The current version of the object.
    Present(Object),
    /// It is an earlier one, or a delete marker.
    Earlier { key: VersionKey, version: StoredObjectVersion },
}

impl ResolvedVersion {
    /// The object, if it is one.
    fn into_object(self) -> Option<Object> {
        match self {
            Self::Present(object)
            | Self::Earlier { version: StoredObjectVersion::Object(object), .. } => Some(object),
            Self::Earlier { .. } => None,
        }
    }
}

impl StoredObjectVersion {
    /// The name of a version for clients.
    pub(super) fn name(&self, key: &VersionKey) -> VersionName {
        match self {
            Self::Object(object) => object.version_name(),
            Self::Marker(_) => VersionName::Id(key.version()),
            Self::NullMarker(_) => VersionName::Null,
        }
    }

    pub(super) fn modified_at(&self) -> Time {
        match self {
            Self::Object(object) => object.modified_at,
            Self::Marker(at) | Self::NullMarker(at) => *at,
        }
    }
}

/// Earlier versions of an object, the latest first.
pub(super) fn earlier(
    key: &ObjectKey,
    limit: usize,
    cx: &Cx<'_>,
) -> Vec<(VersionKey, StoredObjectVersion)> {
    let mut found = cx.scan::<Versions>(&VersionKey::first(key.clone()), limit);
    found.retain(|(it, _)| it.object == *key);
    found
}

/// Finds a version; without a name the current one, or the delete marker.
fn find_version(
    key: &ObjectKey,
    name: Option<VersionName>,
    cx: &Cx<'_>,
) -> Option<ResolvedVersion> {
    let present = cx.get::<Objects>(key);
    let is_wanted = |it: &Object| name.is_none_or(|name| it.version_name() == name);
    if let Some(object) = present.filter(is_wanted) {
        return Some(ResolvedVersion::Present(object));
    }
    let found = match name {
        None => earlier(key, 1, cx).pop(),
        Some(VersionName::Id(id)) => {
            let key = VersionKey::new(key.clone(), id);
            cx.get::<Versions>(&key).map(|version| (key, version))
        }
        Some(VersionName::Null) => find_null(key, cx),
    };
    found.map(|(key, version)| ResolvedVersion::Earlier { key, version })
}

fn find_null(key: &ObjectKey, cx: &Cx<'_>) -> Option<(VersionKey, StoredObjectVersion)> {
    let [mut limit, further] = SCANNED;
    let mut from = VersionKey::first(key.clone());
    loop {
        let mut rows = cx.scan::<Versions>(&from, limit);
        rows.retain(|(it, _)| it.object == *key);
        if let Some(at) = rows.iter().position(|(key, it)| it.name(key) == VersionName::Null) {
            return Some(rows.swap_remove(at));
        }
        let (last, _) = rows.get(limit - 1)?;
        (from, limit) = (VersionKey::behind(key.clone(), last.version()), further);
    }
}

/// Makes the present object an earlier version, or forgets it if the bucket keeps none.
fn archive(
    storage: &mut AccountStorage,
    bucket: &BucketRow,
    key: &ObjectKey,
    object: Object,
    cx: &mut Cx<'_>,
) {
    if object.is_versioned || bucket.rules.versioning == Versioning::On {
        let key = VersionKey::new(key.clone(), object.version);
        cx.put::<Versions>(&key, &StoredObjectVersion::Object(object));
    } else {
        storage.release(object.content, cx);
    }
}

/// Removes the version called `null`: another one takes its name.
fn drop_null(storage: &mut AccountStorage, key: &ObjectKey, cx: &mut Cx<'_>) {
    if let Some((key, version)) = find_null(key, cx) {
        storage.remove_version(&key, &version, cx);
    }
}

impl AccountStorage {
    /// Removes an earlier version or a delete marker.
    pub(super) fn remove_version(
        &mut self,
        key: &VersionKey,
        version: &StoredObjectVersion,
        cx: &mut Cx<'_>,
    ) {
        cx.remove::<Versions>(key);
        if let StoredObjectVersion::Object(object) = version {
            self.release(object.content, cx);
        }
    }

    /// Deletes an object, or one of its versions.
    pub(super) fn delete(
        &mut self,
        bucket: &BucketRow,
        delete: DeletedKey,
        cx: &mut Cx<'_>,
    ) -> DeletedObject {
        let key = ObjectKey { bucket: bucket.number, key: delete.key };
        if let Some(name) = delete.version {
            return self.delete_version(&key, name, cx);
        }
        let present = cx.get::<Objects>(&key);
        if let Some(object) = present {
            cx.remove::<Objects>(&key);
            self.objects -= 1;
            archive(self, bucket, &key, object, cx);
        }
        let marker = match bucket.rules.versioning {
            Versioning::Off => return DeletedObject { marker: None },
            Versioning::Suspended => {
                drop_null(self, &key, cx);
                StoredObjectVersion::NullMarker(cx.now())
            }
            Versioning::On => StoredObjectVersion::Marker(cx.now()),
        };
        let key = VersionKey::new(key, cx.id());
        cx.put::<Versions>(&key, &marker);
        DeletedObject { marker: Some(marker.name(&key)) }
    }

    fn delete_version(
        &mut self,
        key: &ObjectKey,
        name: VersionName,
        cx: &mut Cx<'_>,
    ) -> DeletedObject {
        let mut marker = None;
        match find_version(key, Some(name), cx) {
            None => return DeletedObject { marker },
            Some(ResolvedVersion::Present(object)) => {
                cx.remove::<Objects>(key);
                self.objects -= 1;
                self.release(object.content, cx);
            }
            Some(ResolvedVersion::Earlier { key, version }) => {
                self.remove_version(&key, &version, cx);
                marker = (!matches!(version, StoredObjectVersion::Object(_))).then_some(name);
            }
        }
        self.promote(key, cx);
        DeletedObject { marker }
    }

    /// Makes the latest version the present object, if there is none and it is no delete marker.
    fn promote(&mut self, key: &ObjectKey, cx: &mut Cx<'_>) {
        if cx.get::<Objects>(key).is_some() {
            return;
        }
        if let Some((version, StoredObjectVersion::Object(object))) = earlier(key, 1, cx).pop() {
            cx.remove::<Versions>(&version);
            cx.put::<Objects>(key, &object);
            self.objects += 1;
        }
    }
}

#[handlers(versions)]
impl AccountStorage {
    /// Deletes objects. Those that do not exist count as deleted.
    #[command(6, frees_space)]
    fn delete_objects(
        &mut self,
        cx: &mut Context,
        /// The bucket, at most 63 characters.
        bucket: String,
        /// At most [`DELETED_MAX`].
        objects: Vec<DeletedKey>,
    ) -> Result<DeletedObjects, BucketError> {
        let bucket = find_bucket(&bucket, cx).ok_or(BucketError::Unknown)?;
        let wanted = objects.into_iter().take(DELETED_MAX);
        let objects = wanted.map(|it| self.delete(&bucket, it, cx)).collect();
        Ok(DeletedObjects { objects })
    }

    #[command(4)]
    fn put_object(&mut self, put: PutObject, cx: &mut Context) -> Result<ObjectPut, StoreError> {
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
        let is_free = matches!(condition, ObjectPrecondition::Any);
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

    /// Copies an object. The bytes are not copied.
    #[command(5)]
    fn copy_object(
        &mut self,
        cx: &mut Context,
        from: ObjectPlace,
        /// The present version when not given.
        version: Option<VersionName>,
        to: ObjectPlace,
        /// Headers and metadata in the place of those that it has.
        replaced: Option<ObjectNotes>,
        /// Tags in the place of those that it has, at most 10.
        tags: Option<Vec<TextPair>>,
        /// The `ETag` that it has to have, at most 40 characters.
        etag: Option<String>,
    ) -> Result<ObjectPut, CopyObjectError> {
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
        if matches!(object.content, ObjectContent::Inline(_)) {
            let over = |it: OverQuota| CopyObjectError::Quota { quota_mib: it.quota_mib };
            self.check_room(object.size, cx).map_err(over)?;
        }

        // Reference the copy before the old content is released: it may be the same object.
        let content = self.share(object.content, cx);
        let Object { size, etag, checksum, .. } = object;
        let new = NewObject { content, size, etag, notes, tags, checksum };
        Ok(self.replace(&bucket, &ObjectKey { bucket: bucket.number, key: to.key }, new, cx))
    }

    /// Replaces the tags of an object.
    #[command(7)]
    fn tag_object(
        &mut self,
        cx: &mut Context,
        place: ObjectPlace,
        /// The present version when not given.
        version: Option<VersionName>,
        /// At most 10, each with a name of its own.
        tags: Vec<TextPair>,
    ) -> Result<(), ReadObjectError> {
        let bucket = find_bucket(&place.bucket, cx).ok_or(ReadObjectError::UnknownBucket)?;
        let key = ObjectKey { bucket: bucket.number, key: place.key };
        if tags.len() > TAGS_MAX {
            return Err(ReadObjectError::Tags);
        }
        match find_version(&key, version, cx).ok_or(ReadObjectError::Unknown)? {
            ResolvedVersion::Present(object) => cx.put::<Objects>(&key, &Object { tags, ..object }),
            ResolvedVersion::Earlier { key, version: StoredObjectVersion::Object(object) } => {
                cx.put::<Versions>(&key, &StoredObjectVersion::Object(Object { tags, ..object }));
            }
            ResolvedVersion::Earlier { .. } => {
                return Err(ReadObjectError::IsMarker);
            }
        }
        Ok(())
    }

    /// Reads an object.
    #[query(3)]
    fn find_object(
        &self,
        cx: &Context,
        place: ObjectPlace,
        /// The present version when not given.
        version: Option<VersionName>,
    ) -> Result<FoundObject, ReadObjectError> {
        let bucket = find_bucket(&place.bucket, cx).ok_or(ReadObjectError::UnknownBucket)?;
        let key = ObjectKey { bucket: bucket.number, key: place.key };
        let superseded = || find_superseded(&key, cx).filter(|_| version.is_none());
        let found = find_version(&key, version, cx).or_else(superseded);
        let found = found.ok_or(ReadObjectError::Unknown)?;
        let marker =
            if version.is_none() { ReadObjectError::Deleted } else { ReadObjectError::IsMarker };
        let object = found.into_object().ok_or(marker)?;
        let bytes = match object.content {
            ObjectContent::Inline(id) => cx.get::<Inline>(&id).map(|it| it.0),
            ObjectContent::Blob(_) | ObjectContent::Parts(_) => None,
        };
        Ok(FoundObject { object, bytes })
    }

    /// Deletes an object or a version, if it is still the one that was read.
    #[command(25, frees_space)]
    fn delete_if_unchanged(
        &mut self,
        cx: &mut Context,
        /// The bucket, at most 63 characters.
        bucket: String,
        object: DeletedKey,
        /// Its [`crate::objects::api::Object::version`] when it was read.
        read: Id,
    ) -> Result<DeletedObject, DeleteIfError> {
        let bucket = find_bucket(&bucket, cx).ok_or(DeleteIfError::UnknownBucket)?;
        let key = ObjectKey { bucket: bucket.number, key: object.key.clone() };
        let found = find_version(&key, object.version, cx).and_then(ResolvedVersion::into_object);
        if found.is_none_or(|it| it.version != read) {
            return Err(DeleteIfError::Changed);
        }

        Ok(self.delete(&bucket, object, cx))
    }

    /// Copies an object, if its destination meets a condition.
    #[command(26)]
    fn copy_if(
        &mut self,
        cx: &mut Context,
        copy: CopyObject,
        /// The precondition on the destination.
        condition: ObjectPrecondition,
    ) -> Result<ObjectPut, CopyObjectError> {
        let bucket = find_bucket(&copy.to.bucket, cx).ok_or(CopyObjectError::UnknownBucket)?;
        let key = ObjectKey { bucket: bucket.number, key: copy.to.key.clone() };
        if !condition.holds(cx.get::<Objects>(&key).as_ref()) {
            return Err(CopyObjectError::Condition);
        }

        let CopyObject { from, version, to, replaced, tags, etag } = copy;
        self.copy_object(cx, from, version, to, replaced, tags, etag)
    }

    /// Stores an object under a key that was never used, and unlists another one of its bucket.
    #[command(32)]
    fn supersede_object(
        &mut self,
        cx: &mut Context,
        /// The new object. Its condition applies to the old one.
        put: PutObject,
        /// The key of the old one, if there is one: at most 1,024 bytes.
        old: Option<String>,
        /// A prefix within which the new key has to be the last, at most 1,024 bytes. It fences writers that number their objects.
        last_in: Option<String>,
        /// For how long the old one can still be read by its key.
        kept_seconds: u32,
    ) -> Result<ObjectPut, StoreError> {
        let bucket = find_bucket(&put.place.bucket, cx).ok_or(StoreError::UnknownBucket)?.number;
        let old = old.map(|key| ObjectKey { bucket, key });
        let object = old.as_ref().and_then(|it| cx.get::<Objects>(it));
        let is_overtaken = last_in.is_some_and(|prefix| {
            let later = cx.scan::<Objects>(&ObjectKey { bucket, key: put.place.key.clone() }, 1);
            later.iter().any(|(it, _)| it.bucket == bucket && it.key.starts_with(&prefix))
        });
        if is_overtaken || !put.condition.holds(object.as_ref()) {
            return Err(StoreError::Condition);
        }

        let stored =
            self.put_object(PutObject { condition: ObjectPrecondition::Absent, ..put }, cx)?;
        let Some((old, object)) = old.zip(object) else { return Ok(stored) };
        let waiting = self.open_bucket(BUCKET, cx).expect("it is a service's").number;
        let key = waiting_key(&old);
        cx.remove::<Objects>(&old);
        let objects = vec![DeletedKey { key: key.clone(), version: None }];
        let delete = DeleteObjects { bucket: BUCKET.to_owned(), objects };
        // The owner may have used the old key a second time.
        self.delete_objects(cx, delete.bucket.clone(), delete.objects.clone())
            .expect("the bucket was just opened");
        cx.put::<Objects>(&ObjectKey { bucket: waiting, key }, &object);

        let has_room = self.check_room(object.size * SPARE_OBJECTS, cx).is_ok();
        let kept = Duration::from_secs(if has_room { kept_seconds.into() } else { 0 });
        cx.wake_at(cx.now() + kept, &delete);
        Ok(stored)
    }

    #[query(4)]
    fn list_objects(&self, list: ListObjects, cx: &Context) -> Result<ObjectList, BucketError> {
        let bucket = find_bucket(&list.bucket, cx).ok_or(BucketError::Unknown)?;
        let empty = ObjectList { objects: Vec::new(), folders: Vec::new(), next: None };
        let left = list.limit.clamp(1, LISTED_MAX) as usize;
        let mut page = ObjectPageBuilder { list: empty, left, bytes: 0, last: None };
        let mut from = Some(first_key(bucket.number, &list.prefix, list.after.as_deref()));
        // A page that resumes after a folder skips the contents of that folder.
        let listed = list.after.as_deref().filter(|it| it.starts_with(&list.prefix));
        if let Some(folder) = listed.and_then(|it| folder(it, &list).filter(|found| *found == it)) {
            from = above(folder).map(|key| ObjectKey { bucket: bucket.number, key });
        }
        for _ in 0..SCANS_MAX {
            let Some(key) = take(&mut from) else { break };
            from = fill(&mut page, &list, &key, cx);
            if page.is_full() {
                break;
            }
        }
        // An empty page could give no cursor. A page that is cut short has skipped only folders that it lists, so it is not
        // empty.
        page.list.next = page.last.filter(|_| from.is_some());
        Ok(page.list)
    }

    #[query(16)]
    fn page_versions(&self, page: PageVersions, cx: &Context) -> Result<VersionList, BucketError> {
        let bucket = find_bucket(&page.list.bucket, cx).ok_or(BucketError::Unknown)?.number;
        let limit = page.list.limit.clamp(1, PAGE_MAX) as usize;
        let from = page.start(bucket, cx);
        let present = cx.scan::<Objects>(&from.object, limit + 2).into_iter();
        let present = present.map(|(key, it)| (VersionKey::new(key, it.version), it));
        let present = present.map(|(key, it)| (key, StoredObjectVersion::Object(it), true));
        let earlier = cx.scan::<Versions>(&from, limit + 1).into_iter();
        let mut rows: Vec<_> = present.chain(earlier.map(|(key, it)| (key, it, false))).collect();
        rows.retain(|(key, ..)| {
            let object = &key.object;
            *key >= from && object.bucket == bucket && object.key.starts_with(&page.list.prefix)
        });
        rows.sort_by(|one, other| one.0.cmp(&other.0));
        let has_more = rows.len() > limit;

        let mut versions: Vec<ListedVersion> = Vec::new();
        for (key, version, is_present) in rows.into_iter().take(limit) {
            let is_latest = match versions.last() {
                Some(before) => before.object.key != key.object.key,
                None => is_present || is_latest_marker(&key, cx),
            };
            versions.push(listed(key, &version, is_latest));
        }
        let next = versions.last().filter(|_| has_more).map(|it| it.object.key.clone());
        Ok(VersionList { versions, next })
    }
}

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

/// An object that takes its place in a bucket.
pub(super) struct NewObject {
    pub(super) content: ObjectContent,
    pub(super) size: u64,
    pub(super) etag: String,
    pub(super) notes: ObjectNotes,
    pub(super) tags: Vec<TextPair>,
    pub(super) checksum: Option<ContentChecksum>,
}

impl AccountStorage {
    /// Replaces the current object, which may become an earlier version.
    pub(super) fn replace(
        &mut self,
        bucket: &BucketRow,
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

// Replaces an object by one with another key, while the old key stays readable for a time.
//
// Engines list a folder and read its files later. Every listing has one of the two objects, and each key keeps its bytes.

/// The bucket in which superseded objects wait for their deletion.
const BUCKET: &str = ".superseded";

/// A superseded object is kept only if the quota has room for this many more of its size.
const SPARE_OBJECTS: u64 = 4;

/// Finds an object that was superseded and is still kept.
fn find_superseded(key: &ObjectKey, cx: &Cx<'_>) -> Option<ResolvedVersion> {
    let bucket = find_bucket(BUCKET, cx)?.number;
    cx.get::<Objects>(&ObjectKey { bucket, key: waiting_key(key) }).map(ResolvedVersion::Present)
}

/// A digest, because a prefix could make the key too long.
fn waiting_key(of: &ObjectKey) -> String {
    format!("{}/{}", of.bucket, hex(&sha256(of.key.as_bytes())))
}

/// Most scans for one page. Each folder that has more objects than a scan reads costs one.
const SCANS_MAX: usize = 16;

/// Rows of a scan when there are folders: most of them may be skipped.
const FOLDER_ROWS: usize = 200;

/// Most bytes of keys in one page: an answer has to hold them, whatever they consist of.
const PAGE_BYTES_MAX: usize = 500_000;

impl ListedObject {
    pub(super) fn new(key: String, object: &Object) -> Self {
        let Object { size, modified_at, .. } = *object;
        Self { key, size, etag: object.etag.clone(), modified_at }
    }
}

/// Where a list begins: with the first key that has the prefix, or behind `after`.
fn first_key(bucket: u32, prefix: &str, after: Option<&str>) -> ObjectKey {
    // No key is between a text and the same with a zero byte behind it.
    let behind = after.filter(|it| *it >= prefix).map(|it| format!("{it}\0"));
    ObjectKey { bucket, key: behind.unwrap_or_else(|| prefix.to_owned()) }
}

/// The smallest text above all that begin with `folder`; `None` if there is none.
pub fn above(folder: &str) -> Option<String> {
    let mut text = folder.to_owned();
    while let Some(last) = text.pop() {
        let next = (last..=char::MAX).nth(1);
        if let Some(next) = next {
            text.push(next);
            return Some(text);
        }
    }
    None
}

/// The folder that a key belongs to: up to the first delimiter behind the prefix.
pub fn folder<'a>(key: &'a str, list: &ListObjects) -> Option<&'a str> {
    let delimiter = list.delimiter.as_deref().filter(|it| !it.is_empty())?;
    let found = key[list.prefix.len()..].find(delimiter)?;
    Some(&key[..list.prefix.len() + found + delimiter.len()])
}

/// A page as it fills.
struct ObjectPageBuilder {
    list: ObjectList,
    left: usize,
    bytes: usize,
    /// The last entry.
    last: Option<String>,
}

impl ObjectPageBuilder {
    fn is_full(&self) -> bool {
        self.left == 0 || self.bytes >= PAGE_BYTES_MAX
    }

    fn count(&mut self, entry: &str) {
        self.left -= 1;
        self.bytes += entry.len();
        self.last = Some(entry.to_owned());
    }
}

/// Adds the rows of one scan to a page, and returns the key at which the next scan begins.
fn fill(
    page: &mut ObjectPageBuilder,
    list: &ListObjects,
    from: &ObjectKey,
    cx: &Cx<'_>,
) -> Option<ObjectKey> {
    let limit = if list.delimiter.is_some() { FOLDER_ROWS } else { page.left + 1 };
    let rows = cx.scan::<Objects>(from, limit);
    let (is_end, mut skipped) = (rows.len() < limit.min(LISTED_MAX as usize), None::<String>);
    let mut reached = None;
    for (key, object) in rows {
        if key.bucket != from.bucket || !key.key.starts_with(&list.prefix) {
            return None;
        }
        if skipped.as_ref().is_some_and(|it| key.key.starts_with(it)) {
            reached = Some(key);
            continue;
        }
        if page.is_full() {
            return Some(key);
        }
        skipped = folder(&key.key, list).map(str::to_owned);
        if let Some(folder) = &skipped {
            page.count(folder);
            page.list.folders.push(folder.clone());
        } else {
            page.count(&key.key);
            page.list.objects.push(ListedObject::new(key.key.clone(), &object));
        }
        reached = Some(key);
    }
    if is_end {
        return None;
    }
    let ObjectKey { bucket, key } = reached?;
    // The rest of a folder that has begun is not read.
    let key = match skipped.filter(|it| key.starts_with(it)) {
        Some(folder) => above(&folder)?,
        None => format!("{key}\0"),
    };
    Some(ObjectKey { bucket, key })
}

/// Most versions in one answer: it has to hold them with the longest keys.
const PAGE_MAX: u32 = 750;

/// Reads versions and delete markers: by key, the latest first. A page may end within the versions of a key.
#[data]
pub struct PageVersions {
    /// Its limit counts versions.
    pub list: ListVersions,
    /// Lists the versions of the key [`ListVersions::after`] too, those before this one.
    pub after_version: Option<VersionName>,
}

impl PageVersions {
    /// The first version that may be listed.
    fn start(&self, bucket: u32, cx: &Cx<'_>) -> VersionKey {
        let ListVersions { prefix, after, .. } = &self.list;
        let within = after.clone().filter(|it| it >= prefix).zip(self.after_version);
        let Some((key, name)) = within else {
            return VersionKey::first(first_key(bucket, prefix, after.as_deref()));
        };
        let object = ObjectKey { bucket, key };
        match name {
            VersionName::Id(id) => VersionKey::behind(object, id),
            VersionName::Null => match find_version(&object, Some(name), cx) {
                Some(ResolvedVersion::Present(it)) => VersionKey::behind(object, it.version),
                Some(ResolvedVersion::Earlier { key, .. }) => {
                    VersionKey::behind(object, key.version())
                }
                // The cursor's version was deleted, so its position is unknown. Repeating a version is better than omitting one.
                None => VersionKey::first(object),
            },
        }
    }
}

/// Whether a row of [`Versions`] is the delete marker that is its object's current version.
pub(super) fn is_latest_marker(marker: &VersionKey, cx: &Cx<'_>) -> bool {
    let latest = find_version(&marker.object, None, cx);
    matches!(latest, Some(ResolvedVersion::Earlier { key, .. }) if key == *marker)
}

fn listed(key: VersionKey, version: &StoredObjectVersion, is_latest: bool) -> ListedVersion {
    let (name, key) = (version.name(&key), key.object.key);
    let (object, is_marker) = match *version {
        StoredObjectVersion::Object(ref object) => (ListedObject::new(key, object), false),
        StoredObjectVersion::Marker(modified_at) | StoredObjectVersion::NullMarker(modified_at) => {
            (ListedObject { key, size: 0, etag: String::new(), modified_at }, true)
        }
    };
    ListedVersion { object, version: name, is_latest, is_marker }
}
