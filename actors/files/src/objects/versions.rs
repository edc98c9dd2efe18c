//! Storage entity: versions of objects, and deletion.

use std::collections::BTreeMap;

use entity::{Answer, Handle};

use crate::objects::api::{
    BucketError, DELETED_MAX, DeleteObjects, DeletedKey, DeletedObject, DeletedObjects, LISTED_MAX,
    ListVersions, ListedObject, ListedVersion, Object, VersionList, VersionName, Versioning,
};
use crate::objects::buckets::find_bucket;
use crate::objects::listing::first_key;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{Bucket, ObjectKey, Objects, Version, VersionKey, Versions};

/// Most earlier versions of one object that are looked through for the one called `null`.
const LOOKED_THROUGH: usize = 1_000;

/// A version that was found.
pub(super) enum Found {
    /// It is what a client gets that names none.
    Present(Object),
    /// It is an earlier one, or a delete marker.
    Earlier { key: VersionKey, version: Version },
}

impl Found {
    /// The object, if it is one.
    pub(super) fn into_object(self) -> Option<Object> {
        match self {
            Self::Present(object) | Self::Earlier { version: Version::Object(object), .. } => {
                Some(object)
            }
            Self::Earlier { version: Version::Marker(_), .. } => None,
        }
    }
}

impl Object {
    /// What clients call this version.
    pub fn version_name(&self) -> VersionName {
        if self.is_versioned { VersionName::Id(self.version) } else { VersionName::Null }
    }
}

/// Earlier versions of an object, the latest first.
fn earlier(key: &ObjectKey, limit: usize, cx: &Cx<'_>) -> Vec<(VersionKey, Version)> {
    let mut found = cx.scan::<Versions>(&VersionKey::first(key.clone()), limit);
    found.retain(|(it, _)| it.object == *key);
    found
}

/// Finds a version; without a name the present one, or the marker that says that there is none.
pub(super) fn find_version(
    key: &ObjectKey,
    name: Option<VersionName>,
    cx: &Cx<'_>,
) -> Option<Found> {
    let present = cx.get::<Objects>(key);
    let is_wanted = |it: &Object| name.is_none_or(|name| it.version_name() == name);
    if let Some(object) = present.filter(is_wanted) {
        return Some(Found::Present(object));
    }
    let found = match name {
        None => earlier(key, 1, cx).pop(),
        Some(VersionName::Id(id)) => {
            let key = VersionKey::new(key.clone(), id);
            cx.get::<Versions>(&key).map(|version| (key, version))
        }
        Some(VersionName::Null) => find_null(key, cx),
    };
    found.map(|(key, version)| Found::Earlier { key, version })
}

fn find_null(key: &ObjectKey, cx: &Cx<'_>) -> Option<(VersionKey, Version)> {
    let is_null = |it: &Version| matches!(it, Version::Object(it) if !it.is_versioned);
    earlier(key, LOOKED_THROUGH, cx).into_iter().find(|(_, it)| is_null(it))
}

/// Makes the present object an earlier version, or forgets it if the bucket keeps none.
pub(super) fn archive(
    storage: &mut Storage,
    bucket: &Bucket,
    key: &ObjectKey,
    object: Object,
    cx: &mut Cx<'_>,
) {
    if object.is_versioned || bucket.rules.versioning == Versioning::On {
        let key = VersionKey::new(key.clone(), object.version);
        cx.put::<Versions>(&key, &Version::Object(object));
    } else {
        storage.release(object.content, cx);
    }
}

/// Removes the version called `null`: another one takes its name.
pub(super) fn drop_null(storage: &mut Storage, key: &ObjectKey, cx: &mut Cx<'_>) {
    if let Some((key, Version::Object(object))) = find_null(key, cx) {
        storage.release(object.content, cx);
        cx.remove::<Versions>(&key);
    }
}

impl Storage {
    /// Deletes an object, or one of its versions.
    pub(super) fn delete(
        &mut self,
        bucket: &Bucket,
        delete: DeletedKey,
        cx: &mut Cx<'_>,
    ) -> DeletedObject {
        let key = ObjectKey { bucket: bucket.number, key: delete.key };
        if let Some(name) = delete.version {
            return self.delete_version(&key, name, cx);
        }
        let present = cx.get::<Objects>(&key);
        let is_kept = bucket.rules.versioning != Versioning::Off;
        if let Some(object) = present {
            cx.remove::<Objects>(&key);
            self.objects -= 1;
            archive(self, bucket, &key, object, cx);
        }
        let marker = is_kept.then(|| cx.id());
        if let Some(version) = marker {
            let marker = Version::Marker(cx.now());
            cx.put::<Versions>(&VersionKey::new(key, version), &marker);
        }
        DeletedObject { marker: marker.map(VersionName::Id) }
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
            Some(Found::Present(object)) => {
                cx.remove::<Objects>(key);
                self.objects -= 1;
                self.release(object.content, cx);
            }
            Some(Found::Earlier { key, version }) => {
                cx.remove::<Versions>(&key);
                match version {
                    Version::Object(object) => self.release(object.content, cx),
                    Version::Marker(_) => marker = Some(name),
                }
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
        if let Some((version, Version::Object(object))) = earlier(key, 1, cx).pop() {
            cx.remove::<Versions>(&version);
            cx.put::<Objects>(key, &object);
            self.objects += 1;
        }
    }
}

impl Handle<DeleteObjects> for Storage {
    fn handle(
        &mut self,
        delete: DeleteObjects,
        cx: &mut Cx<'_>,
    ) -> Result<DeletedObjects, BucketError> {
        let bucket = find_bucket(&delete.bucket, cx).ok_or(BucketError::Unknown)?;
        let wanted = delete.objects.into_iter().take(DELETED_MAX);
        let objects = wanted.map(|it| self.delete(&bucket, it, cx)).collect();
        Ok(DeletedObjects { objects })
    }
}

impl Answer<ListVersions> for Storage {
    fn answer(&self, list: ListVersions, view: &Cx<'_>) -> Result<VersionList, BucketError> {
        let bucket = find_bucket(&list.bucket, view).ok_or(BucketError::Unknown)?;
        let limit = list.limit.clamp(1, LISTED_MAX) as usize;
        let from = first_key(bucket.number, &list.prefix, list.after.as_deref());
        let present = view.scan::<Objects>(&from, limit);
        let earlier = view.scan::<Versions>(&VersionKey::first(from), limit);
        // All versions are known of keys before this one.
        let cut = [
            present.last().filter(|_| present.len() == limit).map(|(key, _)| key.clone()),
            earlier.last().filter(|_| earlier.len() == limit).map(|(key, _)| key.object.clone()),
        ];
        let cut = cut.into_iter().flatten().min();

        let mut versions = merge(present, earlier);
        versions.retain(|(key, _)| {
            key.object.bucket == bucket.number && key.object.key.starts_with(&list.prefix)
        });
        let is_whole = |key: &VersionKey| cut.as_ref().is_none_or(|it| key.object < *it);
        if versions.first().is_some_and(|(key, _)| is_whole(key)) {
            versions.retain(|(key, _)| is_whole(key));
        } else if let Some((first, _)) = versions.first() {
            // The page ends within its first key: it has all versions of that one, and no other key.
            let only = first.object.clone();
            let earlier =
                view.scan::<Versions>(&VersionKey::first(only.clone()), LISTED_MAX as usize);
            versions = merge(view.scan::<Objects>(&only, 1), earlier);
            versions.retain(|(key, _)| key.object == only);
        }
        let reached = versions.last().map(|(key, _)| key.object.key.clone());
        let next = reached.filter(|_| cut.is_some());
        Ok(VersionList { versions: versions.into_iter().map(|(_, it)| it).collect(), next })
    }
}

/// All versions by key, the latest first.
fn merge(
    present: Vec<(ObjectKey, Object)>,
    earlier: Vec<(VersionKey, Version)>,
) -> Vec<(VersionKey, ListedVersion)> {
    let mut versions = BTreeMap::new();
    for (key, object) in present {
        let listed = list_object(&key, &object);
        versions.insert(VersionKey::new(key, object.version), listed);
    }
    for (key, version) in earlier {
        let listed = match version {
            Version::Object(object) => list_object(&key.object, &object),
            Version::Marker(modified_at) => {
                let key_text = key.object.key.clone();
                let object =
                    ListedObject { key: key_text, size: 0, etag: String::new(), modified_at };
                let version = VersionName::Id(key.version());
                ListedVersion { object, version, is_latest: false, is_marker: true }
            }
        };
        versions.insert(key, listed);
    }
    let mut listed: Vec<(VersionKey, ListedVersion)> = versions.into_iter().collect();
    let mut before: Option<ObjectKey> = None;
    for (key, version) in &mut listed {
        version.is_latest = before.as_ref() != Some(&key.object);
        before = Some(key.object.clone());
    }
    listed
}

fn list_object(key: &ObjectKey, object: &Object) -> ListedVersion {
    let version = object.version_name();
    let object = ListedObject::new(key.key.clone(), object);
    ListedVersion { object, version, is_latest: false, is_marker: false }
}
