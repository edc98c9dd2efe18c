//! Storage entity: versions of objects, and deletion.

use entity::{Handle, Time};

use crate::objects::api::{
    BucketError, DELETED_MAX, DeleteObjects, DeletedKey, DeletedObject, DeletedObjects, Object,
    VersionName, Versioning,
};
use crate::objects::buckets::find_bucket;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{Bucket, ObjectKey, Objects, Version, VersionKey, Versions};

/// Versions that the first scan for the one called `null` reads, and each further one. Most objects have few.
const SCANNED: [usize; 2] = [16, 1_000];

/// A version that was found.
pub(super) enum ResolvedVersion {
    /// It is what a client gets that names none.
    Present(Object),
    /// It is an earlier one, or a delete marker.
    Earlier { key: VersionKey, version: Version },
}

impl ResolvedVersion {
    /// The object, if it is one.
    pub(super) fn into_object(self) -> Option<Object> {
        match self {
            Self::Present(object) | Self::Earlier { version: Version::Object(object), .. } => {
                Some(object)
            }
            Self::Earlier { .. } => None,
        }
    }
}

impl Object {
    /// The name of this version for clients.
    pub fn version_name(&self) -> VersionName {
        if self.is_versioned { VersionName::Id(self.version) } else { VersionName::Null }
    }
}

impl Version {
    /// The name of a version for clients.
    pub(super) fn name(&self, key: &VersionKey) -> VersionName {
        match self {
            Self::Object(object) => object.version_name(),
            Self::Marker(_) => VersionName::Id(key.version()),
            Self::NullMarker(_) => VersionName::Null,
        }
    }

    /// When it was stored.
    pub(super) fn modified_at(&self) -> Time {
        match self {
            Self::Object(object) => object.modified_at,
            Self::Marker(at) | Self::NullMarker(at) => *at,
        }
    }
}

/// Earlier versions of an object, the latest first.
pub(super) fn earlier(key: &ObjectKey, limit: usize, cx: &Cx<'_>) -> Vec<(VersionKey, Version)> {
    let mut found = cx.scan::<Versions>(&VersionKey::first(key.clone()), limit);
    found.retain(|(it, _)| it.object == *key);
    found
}

/// Finds a version; without a name the present one, or the marker that says that there is none.
pub(super) fn find_version(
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

fn find_null(key: &ObjectKey, cx: &Cx<'_>) -> Option<(VersionKey, Version)> {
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
    if let Some((key, version)) = find_null(key, cx) {
        storage.remove_version(&key, &version, cx);
    }
}

impl Storage {
    /// Removes an earlier version or a delete marker.
    pub(super) fn remove_version(&mut self, key: &VersionKey, version: &Version, cx: &mut Cx<'_>) {
        cx.remove::<Versions>(key);
        if let Version::Object(object) = version {
            self.release(object.content, cx);
        }
    }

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
        if let Some(object) = present {
            cx.remove::<Objects>(&key);
            self.objects -= 1;
            archive(self, bucket, &key, object, cx);
        }
        let marker = match bucket.rules.versioning {
            Versioning::Off => return DeletedObject { marker: None },
            Versioning::Suspended => {
                drop_null(self, &key, cx);
                Version::NullMarker(cx.now())
            }
            Versioning::On => Version::Marker(cx.now()),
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
                marker = (!matches!(version, Version::Object(_))).then_some(name);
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
