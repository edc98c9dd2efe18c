//! Storage of files: objects in the bucket `.media` of their owner.

use std::io;
use std::ops::Range;

use base::accounts::api::UserId;
use bytes::Bytes;
use entity::{Id, Problem, Refusal};
use files::media::api::{BUCKET, FileId, FileObject};
use files::objects::api::{
    DELETED_MAX, DeleteObjects, DeletedKey, FindObject, FoundObject, ListObjects, ObjectHeaders,
    ObjectPlace, ObjectPrecondition, PutObject, ReadUsage, StorageId, StoreError,
};
use futures::Stream;

use crate::{ByteStream, ObjectClient, StoredContent};

/// Stores and reads the objects of files. Clones share state.
#[derive(Clone, Debug)]
pub struct FileStorage {
    objects: ObjectClient,
}

/// Names a file among those of all users.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FileName {
    pub owner: UserId,
    pub file: FileId,
}

#[derive(Clone, Debug)]
pub struct ResolvedObject {
    owner: StorageId,
    object: FoundObject,
}

/// Whether a problem is that an account has no room left.
pub fn is_quota(problem: &Problem) -> bool {
    problem.class == StoreError::Quota { quota_mib: 0 }.problem().class
}

impl ResolvedObject {
    /// How long it is, in bytes.
    pub fn size(&self) -> u64 {
        self.object.object.size
    }

    /// Names its content: another content has another one.
    pub fn version(&self) -> String {
        self.object.object.version.to_string()
    }
}

impl FileStorage {
    pub fn new(objects: ObjectClient) -> Self {
        Self { objects }
    }

    /// Draws an id, for the key of a new object.
    pub fn id(&self) -> Id {
        self.objects.id()
    }

    /// Refuses bytes for which an account has no room.
    pub async fn check_room(&self, owner: UserId, bytes: u64) -> Result<(), Problem> {
        let usage = self.objects.ask_recent(StorageId(owner), ReadUsage {}).await?;
        if usage.used_bytes.saturating_add(bytes) <= usage.quota_bytes {
            return Ok(());
        }
        Err(StoreError::Quota { quota_mib: usage.quota_bytes >> 20 }.problem())
    }

    /// Finds an object by its key. None if it is not there.
    pub async fn find(
        &self,
        owner: UserId,
        key: String,
    ) -> Result<Option<ResolvedObject>, Problem> {
        let place = ObjectPlace { bucket: BUCKET.to_owned(), key };
        let owner = StorageId(owner);
        match self.objects.ask(owner, &FindObject { place, version: None }).await {
            Ok(object) => Ok(Some(ResolvedObject { owner, object })),
            Err(problem) if problem.class.status == 404 => Ok(None),
            Err(problem) => Err(problem),
        }
    }

    /// Reads a range of an object.
    pub fn read(&self, found: &ResolvedObject, range: Range<u64>) -> ByteStream {
        self.objects.read(found.owner, &found.object, range)
    }

    /// Stores an object as its bytes come, and returns their number.
    ///
    /// # Errors
    ///
    /// The bytes end too early, there is no room for them, or the storage does not answer. Nothing is left.
    pub async fn write(
        &self,
        of: FileName,
        stored: FileObject,
        bytes: &mut (impl Stream<Item = io::Result<Bytes>> + Unpin + Send),
    ) -> Result<u64, Problem> {
        self.write_object(of.owner, stored.key(of.file), bytes).await
    }

    /// Stores an object under any key, as [`FileStorage::write`] does.
    pub async fn write_object(
        &self,
        owner: UserId,
        key: String,
        bytes: &mut (impl Stream<Item = io::Result<Bytes>> + Unpin + Send),
    ) -> Result<u64, Problem> {
        let owner = StorageId(owner);
        let StoredContent { body, size } = self.objects.receive(owner, bytes, &mut |_| {}).await?;
        let put = PutObject {
            place: ObjectPlace { bucket: BUCKET.to_owned(), key },
            body,
            // No `ETag` is needed: the version identifies the content, and no S3 client sees the object.
            etag: String::new(),
            headers: ObjectHeaders::default(),
            metadata: Vec::new(),
            tags: Vec::new(),
            checksum: None,
            condition: ObjectPrecondition::Any,
        };
        self.objects.put(owner, &put).await?;
        Ok(size)
    }

    /// Deletes objects of a file, if they exist.
    pub async fn delete(
        &self,
        of: FileName,
        stored: impl IntoIterator<Item = FileObject>,
    ) -> Result<(), Problem> {
        self.delete_objects(of.owner, stored.into_iter().map(|it| it.key(of.file))).await
    }

    /// Deletes at most [`DELETED_MAX`] objects by their keys, if they exist.
    pub async fn delete_objects(
        &self,
        owner: UserId,
        keys: impl IntoIterator<Item = String>,
    ) -> Result<(), Problem> {
        let objects = keys.into_iter().map(|key| DeletedKey { key, version: None }).collect();
        let delete = DeleteObjects { bucket: BUCKET.to_owned(), objects };
        match self.objects.call(StorageId(owner), &delete).await {
            Err(problem) if problem.class.status != 404 => Err(problem),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Deletes all objects with a key prefix, page by page: with `before`, only those that sort before this key.
    pub async fn delete_prefix(
        &self,
        owner: UserId,
        prefix: &str,
        before: Option<&str>,
    ) -> Result<(), Problem> {
        let mut after = None;
        loop {
            let list = ListObjects {
                bucket: BUCKET.to_owned(),
                prefix: prefix.to_owned(),
                delimiter: None,
                after,
                limit: u32::try_from(DELETED_MAX).expect("a few"),
            };
            let mut page = match self.objects.ask(StorageId(owner), &list).await {
                // Without a bucket there are no objects.
                Err(problem) if problem.class.status == 404 => return Ok(()),
                page => page?,
            };
            page.objects.retain(|it| before.is_none_or(|before| *it.key < *before));
            if !page.objects.is_empty() {
                self.delete_objects(owner, page.objects.into_iter().map(|it| it.key)).await?;
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }
}
