//! Storage entity: import of a bucket from a backup.
//!
//! Its objects are stored under a number that no bucket has, and one command names that. The importer renews a lease
//! meanwhile; when that ends, the objects are removed.

use std::time::Duration;

use entity::{Handle, Id, Table, Time, data};

use crate::objects::api::{
    Blob, BlobKind, BucketOptions, BucketRules, Content, CreateBucketError, GRACE,
    ImportBucketError, NewBody, StoredBlob,
};
use crate::objects::buckets::{check_new_bucket, find_bucket};
use crate::objects::options::Options;
use crate::objects::storage::{Cx, OverQuota, Storage};
use crate::objects::tables::{
    Bucket, Buckets, Hashes, Joined, ObjectKey, Objects, PartKey, PartRow, Parts, Unreferenced,
    Version, VersionKey, Versions,
};

/// Most objects, and most versions, that one command removes.
const REMOVAL_PAGE: usize = 100;

/// Imports under way.
pub enum Imports {}

impl Table for Imports {
    const NAME: &'static str = "imports";
    const TAG: u8 = 20;
    type Key = Id;
    type Row = BucketImport;
}

/// An import under way.
#[data]
#[derive(Copy)]
pub struct BucketImport {
    /// The number of its bucket.
    number: u32,
    /// When its lease ends.
    until: Time,
}

/// Takes a step in the import of a bucket. Each step can be repeated.
#[data]
pub struct ImportBucket {
    /// Names the import. The blobs that are written for it have later ids.
    pub id: Id,
    /// The name that the bucket is to get, at most 63 characters.
    pub bucket: String,
    /// What is done.
    pub step: BucketImportStep,
}

/// A step in the import of a bucket.
#[data]
pub enum BucketImportStep {
    /// Checks the name, and takes a lease for so many seconds.
    Begin(u32),
    /// Has the lease end in so many seconds.
    Renew(u32),
    /// Adds items, at most as many as fit into a command.
    Add(Vec<ImportedItem>),
    /// Gives the bucket its name.
    End(BucketRules, BucketOptions),
    /// Removes objects and versions from this key on, page by page, if the lease has ended.
    Expire(String),
}

/// A row of an imported bucket.
#[data]
pub enum ImportedItem {
    /// An object, an earlier version, or a delete marker.
    Version(Box<ImportedVersion>),
    /// A part of an object that was added before.
    Part(PartKey, PartRow, StoredBlob),
}

/// An object, an earlier version, or a delete marker of an imported bucket.
#[data]
pub struct ImportedVersion {
    /// The key of the object, at most 1,024 bytes.
    pub key: String,
    /// Its id, unless it is the present object.
    pub earlier: Option<Id>,
    /// What the backup has. Content in parts names a new upload.
    pub version: Version,
    /// Its content, unless that is in parts.
    pub body: Option<NewBody>,
}

impl Handle<ImportBucket> for Storage {
    fn handle(&mut self, import: ImportBucket, cx: &mut Cx<'_>) -> Result<(), ImportBucketError> {
        let ImportBucket { id, bucket, step } = import;
        let expire = |from| ImportBucket {
            id,
            bucket: bucket.clone(),
            step: BucketImportStep::Expire(from),
        };
        let lease = |number, seconds: u32, cx: &mut Cx<'_>| {
            let until = cx.now() + Duration::from_secs(seconds.into());
            cx.put::<Imports>(&id, &BucketImport { number, until });
            cx.wake_at(until, &expire(String::new()));
        };
        match (step, cx.get::<Imports>(&id).map(|it| (it.number, it.until > cx.now()))) {
            (BucketImportStep::Begin(seconds), None) => {
                check_new_bucket(&bucket, cx)?;
                self.buckets += 1;
                lease(self.buckets, seconds, cx);
            }
            (BucketImportStep::Renew(seconds), Some((number, true))) => lease(number, seconds, cx),
            (BucketImportStep::Add(items), Some((number, true))) => {
                let before = self.used_bytes;
                items.into_iter().try_for_each(|it| self.import(id, number, it, cx))?;
                if self.used_bytes > before {
                    let over = |it: OverQuota| ImportBucketError::Quota { quota_mib: it.quota_mib };
                    self.check_room(0, cx).map_err(over)?;
                }
            }
            (BucketImportStep::End(rules, options), Some((number, true))) => {
                check_new_bucket(&bucket, cx)?;
                cx.put::<Buckets>(&bucket, &Bucket { number, created_at: id.time(), rules });
                cx.put::<Options>(&bucket, &options);
                cx.remove::<Imports>(&id);
            }
            (BucketImportStep::Expire(key), Some((number, false))) => {
                match self.remove_imported(ObjectKey { bucket: number, key }, cx) {
                    Some(next) => cx.wake_at(cx.now(), &expire(next)),
                    None => cx.remove::<Imports>(&id),
                }
            }
            (BucketImportStep::Begin(_) | BucketImportStep::Expire(_), _) => {}
            _ => {
                let named = find_bucket(&bucket, cx).filter(|it| it.created_at == id.time());
                named.ok_or(ImportBucketError::Ended)?;
            }
        }
        Ok(())
    }
}

impl Storage {
    fn import(
        &mut self,
        id: Id,
        bucket: u32,
        item: ImportedItem,
        cx: &mut Cx<'_>,
    ) -> Result<(), ImportBucketError> {
        let (key, earlier, mut version, body) = match item {
            ImportedItem::Version(imported) => {
                let ImportedVersion { key, earlier, version, body } = *imported;
                (ObjectKey { bucket, key }, earlier, version, body)
            }
            ImportedItem::Part(key, row, stored) => {
                if cx.get::<Parts>(&key).is_none() {
                    let blob = self.import_blob(id, stored, cx)?.id;
                    cx.put::<Parts>(&key, &PartRow { blob, ..row });
                }
                return Ok(());
            }
        };
        let earlier = earlier.map(|it| VersionKey::new(key.clone(), it));
        let is_there = match &earlier {
            Some(earlier) => cx.get::<Versions>(earlier).is_some(),
            None => cx.get::<Objects>(&key).is_some(),
        };
        if is_there {
            return Ok(());
        }
        if let Version::Object(object) = &mut version {
            object.content = match body {
                Some(NewBody::Stored(stored)) => Content::Blob(self.import_blob(id, stored, cx)?),
                Some(inline) => self.take(inline, BlobKind::Object, cx),
                None => object.content,
            };
            if let Content::Parts(upload) = object.content {
                cx.put::<Joined>(&upload, &1);
            }
            if earlier.is_none() {
                self.objects += 1;
                cx.put::<Objects>(&key, object);
            }
        }
        if let Some(earlier) = earlier {
            cx.put::<Versions>(&earlier, &version);
        }
        Ok(())
    }

    /// Refers to a blob that was written for an import, or that was in use when the importer looked.
    fn import_blob(
        &mut self,
        import: Id,
        stored: StoredBlob,
        cx: &mut Cx<'_>,
    ) -> Result<Blob, ImportBucketError> {
        let id = stored.blob.id;
        let has_bytes = id.0.time() >= import.time()
            || cx.get::<Hashes>(&stored.hash).is_some()
            || cx.get::<Unreferenced>(&id).is_some_and(|it| cx.now().since(it) < GRACE / 2);
        if !has_bytes {
            return Err(ImportBucketError::Ended);
        }
        Ok(self.take_blob(stored, BlobKind::Object, cx))
    }

    /// Removes a page of objects and one of versions, and returns the key from which more may be left.
    fn remove_imported(&mut self, from: ObjectKey, cx: &mut Cx<'_>) -> Option<String> {
        let (bucket, mut objects) = (from.bucket, cx.scan::<Objects>(&from, REMOVAL_PAGE));
        objects.retain(|(key, _)| key.bucket == bucket);
        for (key, object) in &objects {
            cx.remove::<Objects>(key);
            self.objects -= 1;
            self.release(object.content, cx);
        }
        let mut versions = cx.scan::<Versions>(&VersionKey::first(from), REMOVAL_PAGE);
        versions.retain(|(key, _)| key.object.bucket == bucket);
        for (key, version) in &versions {
            self.remove_version(key, version, cx);
        }
        let lasts = [objects.pop().map(|it| it.0), versions.pop().map(|it| it.0.object)];
        lasts.into_iter().flatten().map(|it| it.key).min()
    }
}

impl From<CreateBucketError> for ImportBucketError {
    fn from(error: CreateBucketError) -> Self {
        match error {
            CreateBucketError::Name => Self::Name,
            CreateBucketError::Exists => Self::Exists,
            CreateBucketError::Full => Self::Full,
        }
    }
}
