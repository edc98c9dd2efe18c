//! Storage entity: buckets.

use entity::{Answer, Handle, Never};

use crate::objects::api::{
    BUCKETS_MAX, BucketError, BucketList, BucketRules, BucketView, CreateBucket, CreateBucketError,
    DeleteBucket, DeleteBucketError, DeleteBucketWithUploads, ListBuckets, ReadBucket, UPLOADS_MAX,
    is_service_bucket,
};
use crate::objects::options::remove_bucket;
use crate::objects::storage::{Cx, Storage};
use crate::objects::tables::{Bucket, Buckets, ObjectKey, Objects, Uploads, VersionKey, Versions};

/// Most characters of a bucket name, and fewest. Source: S3.
const NAME_CHARS: std::ops::RangeInclusive<usize> = 3..=63;

impl Storage {
    /// A bucket by its name. Those of services exist once something is put into them.
    pub(super) fn open_bucket(&mut self, name: &str, cx: &mut Cx<'_>) -> Option<Bucket> {
        let found = cx.get::<Buckets>(&name.to_owned());
        if found.is_some() || !is_service_bucket(name) {
            return found;
        }
        Some(self.add_bucket(name, cx))
    }

    fn add_bucket(&mut self, name: &str, cx: &mut Cx<'_>) -> Bucket {
        self.buckets += 1;
        let rules = BucketRules::default();
        let bucket = Bucket { number: self.buckets, created_at: cx.now(), rules };
        cx.put::<Buckets>(&name.to_owned(), &bucket);
        bucket
    }
}

/// Finds a bucket.
pub(super) fn find_bucket(name: &str, cx: &Cx<'_>) -> Option<Bucket> {
    cx.get::<Buckets>(&name.to_owned())
}

/// Whether a name follows the rules of S3, which make it a part of a host name.
pub fn is_name(name: &str) -> bool {
    let is_edge =
        |it: Option<char>| it.is_some_and(|it| it.is_ascii_lowercase() || it.is_ascii_digit());
    let is_inner = |it: char| is_edge(Some(it)) || it == '.' || it == '-';
    NAME_CHARS.contains(&name.len())
        && name.chars().all(is_inner)
        && is_edge(name.chars().next())
        && is_edge(name.chars().last())
        && !name.contains("..")
}

/// Checks that a bucket of a name can be added.
pub(super) fn check_new_bucket(name: &str, cx: &Cx<'_>) -> Result<(), CreateBucketError> {
    if !is_name(name) {
        return Err(CreateBucketError::Name);
    }
    if find_bucket(name, cx).is_some() {
        return Err(CreateBucketError::Exists);
    }
    if cx.scan_all::<Buckets>(BUCKETS_MAX).len() == BUCKETS_MAX {
        return Err(CreateBucketError::Full);
    }
    Ok(())
}

impl Handle<CreateBucket> for Storage {
    fn handle(&mut self, new: CreateBucket, cx: &mut Cx<'_>) -> Result<(), CreateBucketError> {
        check_new_bucket(&new.bucket, cx)?;

        self.add_bucket(&new.bucket, cx);
        Ok(())
    }
}

impl Handle<DeleteBucket> for Storage {
    fn handle(&mut self, delete: DeleteBucket, cx: &mut Cx<'_>) -> Result<(), DeleteBucketError> {
        let bucket = find_bucket(&delete.bucket, cx).ok_or(DeleteBucketError::Unknown)?;
        let first = ObjectKey { bucket: bucket.number, key: String::new() };
        let is_here = |key: &ObjectKey| key.bucket == bucket.number;
        let has_objects = cx.scan::<Objects>(&first, 1).iter().any(|(key, _)| is_here(key));
        let versions = cx.scan::<Versions>(&VersionKey::first(first), 1);
        let has_versions = versions.iter().any(|(key, _)| is_here(&key.object));
        let uploads = cx.scan_all::<Uploads>(UPLOADS_MAX);
        let has_uploads = uploads.iter().any(|(_, it)| it.place.bucket == delete.bucket);
        if has_objects || has_versions || has_uploads {
            return Err(DeleteBucketError::NotEmpty);
        }

        remove_bucket(&delete.bucket, cx);
        Ok(())
    }
}

impl Handle<DeleteBucketWithUploads> for Storage {
    fn handle(
        &mut self,
        DeleteBucketWithUploads(delete): DeleteBucketWithUploads,
        cx: &mut Cx<'_>,
    ) -> Result<(), DeleteBucketError> {
        for (upload, row) in cx.scan_all::<Uploads>(UPLOADS_MAX) {
            if row.place.bucket == delete.bucket {
                self.abort(upload, cx);
            }
        }
        self.handle(delete, cx)
    }
}

impl Answer<ListBuckets> for Storage {
    fn answer(&self, _: ListBuckets, view: &Cx<'_>) -> Result<BucketList, Never> {
        let mut buckets = view.scan_all::<Buckets>(BUCKETS_MAX);
        buckets.retain(|(name, _)| !is_service_bucket(name));
        Ok(BucketList { buckets: buckets.into_iter().map(|(name, it)| it.view(name)).collect() })
    }
}

impl Answer<ReadBucket> for Storage {
    fn answer(&self, read: ReadBucket, view: &Cx<'_>) -> Result<BucketView, BucketError> {
        let bucket = find_bucket(&read.bucket, view).ok_or(BucketError::Unknown)?;
        Ok(bucket.view(read.bucket))
    }
}

impl Bucket {
    fn view(self, name: String) -> BucketView {
        BucketView { name, created_at: self.created_at, rules: self.rules }
    }
}
