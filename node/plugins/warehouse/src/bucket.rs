//! The files of the warehouse as objects of a bucket, and their copies on this node, which are named by their `ETag`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use blobs::{ObjectClient, StoredContent};
use bytes::Bytes;
use entity::Problem;
use entity::digest::hex;
use files::objects::api::{
    DELETED_MAX, DeleteObjects, DeletedKey, FindObject, FoundObject, LISTED_MAX, ListObjects,
    ListedObject, NewBody, ObjectList, ObjectPlace, ObjectPrecondition, PutObject, ReadBucket,
    StorageId, SupersedeObject, TextPair, Versioning,
};
use futures::{TryStreamExt, stream};
use gateway::job_runner::run_bulk;
use md5::{Digest, Md5};
use tasks::ThreadPriority;
use warehouse::warehouse::api::{BATCH_BUCKET, Day, WarehouseSettings, WarehouseView};

use crate::parquet_io::{ParquetCell, ParquetRow, ParquetTable};
use crate::part::{TaskSchedule, WarehouseNode, failed, offload};

/// The memory that the rows of a file take when it is full, in bytes: about 150,000 small events.
pub(crate) const FULL_BYTES: usize = 64 << 20;

/// The folder of the copies, within that of the warehouse.
const COPIES: &str = "copies";

/// Number of loads for which a superseded file stays readable, clamped to the two durations below.
const KEPT_LOADS: u32 = 60;
const KEPT_SECONDS_MIN: u32 = 300;
const KEPT_SECONDS_MAX: u32 = 3_600;

/// A bucket of the owner.
pub(crate) struct WarehouseBucket<'a> {
    warehouse: &'a WarehouseNode,
    objects: &'a ObjectClient,
    owner: StorageId,
    name: &'a str,
    /// Priority of the computations on the bucket's tables.
    priority: ThreadPriority,
    /// Time for which superseded files stay readable.
    kept_seconds: u32,
}

/// A file of a day.
#[derive(Clone)]
pub(crate) struct DayFile {
    pub(crate) day: Day,
    pub(crate) object: ListedObject,
}

/// A folder that is removed when this is dropped.
pub(crate) struct WarehouseScratchDir(pub(crate) PathBuf);

impl WarehouseNode {
    /// The bucket with the tables.
    pub(crate) fn bucket<'a>(&'a self, settings: &'a WarehouseSettings) -> WarehouseBucket<'a> {
        let (objects, owner) = (&self.objects, StorageId(settings.owner));
        let kept_seconds =
            (settings.load_seconds * KEPT_LOADS).clamp(KEPT_SECONDS_MIN, KEPT_SECONDS_MAX);
        WarehouseBucket {
            warehouse: self,
            objects,
            owner,
            name: &settings.bucket,
            priority: ThreadPriority::Bulk,
            kept_seconds,
        }
    }

    /// The bucket with the batches.
    pub(crate) fn batches<'a>(&'a self, settings: &'a WarehouseSettings) -> WarehouseBucket<'a> {
        WarehouseBucket { name: BATCH_BUCKET, ..self.bucket(settings) }
    }

    pub(crate) fn scratch(&self) -> Result<WarehouseScratchDir, Problem> {
        let folder = self.folder.join(self.objects.id().to_string());
        fs::create_dir_all(&folder).map_err(failed)?;
        Ok(WarehouseScratchDir(folder))
    }
}

impl Drop for WarehouseScratchDir {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            tracing::warn!(%error, folder = %self.0.display(), "scratch folder not removed");
        }
    }
}

impl WarehouseBucket<'_> {
    /// One page of objects. A bucket that does not exist has none.
    pub(crate) async fn page(
        &self,
        prefix: &str,
        after: Option<String>,
    ) -> Result<ObjectList, Problem> {
        let (bucket, prefix) = (self.name.to_owned(), prefix.to_owned());
        let list = ListObjects { bucket, prefix, delimiter: None, after, limit: LISTED_MAX };
        let listed = self.warehouse.cx.try_ask(&self.owner, &list).await?;
        let (objects, folders, next) = Default::default();
        Ok(listed.unwrap_or(ObjectList { objects, folders, next }))
    }

    /// Fails while the bucket keeps earlier versions, from which no row could be erased.
    pub(crate) async fn refuse_versions(&self) -> Result<(), Problem> {
        let read = ReadBucket { bucket: self.name.to_owned() };
        if self.warehouse.cx.ask(&self.owner, &read).await?.rules.versioning == Versioning::On {
            return Err(failed("its bucket keeps versions. Suspend that, and delete the old ones"));
        }
        Ok(())
    }

    /// All files with a key prefix, by key.
    pub(crate) async fn files(&self, prefix: &str) -> Result<Vec<DayFile>, Problem> {
        let (mut files, mut after) = (Vec::new(), None);
        loop {
            let ObjectList { objects, next, .. } = self.page(prefix, after).await?;
            let dated =
                |object: ListedObject| Some(DayFile { day: Day::in_key(&object.key)?, object });
            // Keys become paths, and the owner can store any.
            let plain = objects.into_iter().filter(|it| !it.key.contains(".."));
            files.extend(plain.filter_map(dated));
            after = next;
            if after.is_none() {
                return Ok(files);
            }
        }
    }

    pub(crate) async fn find(&self, key: &str) -> Result<FoundObject, Problem> {
        self.objects.ask(self.owner, &FindObject { place: self.place(key), version: None }).await
    }

    pub(crate) async fn download(&self, found: &FoundObject) -> Result<Bytes, Problem> {
        let pieces = self.objects.read(self.owner, found, 0..found.object.size);
        Ok(pieces.try_collect::<Vec<_>>().await.map_err(failed)?.concat().into())
    }

    /// Marks its computations as work that a client waits for.
    pub(crate) fn interactive(self) -> Self {
        Self { priority: ThreadPriority::Interactive, ..self }
    }

    /// Runs work on a thread with its priority.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Problem> + Send + 'static,
    ) -> Result<T, Problem> {
        match self.priority {
            ThreadPriority::Interactive => offload(work).await,
            ThreadPriority::Bulk => run_bulk(self.objects.client(), work).await.map_err(failed)?,
        }
    }

    /// Reads the table in the object of a key.
    pub(crate) async fn read(
        &self,
        key: &str,
        found: &FoundObject,
    ) -> Result<ParquetTable, Problem> {
        let (bytes, key) = (self.download(found).await?, key.to_owned());
        let unreadable = move |error| failed(format_args!("{key}: {error}"));
        self.compute(move || ParquetTable::from_parquet(bytes, usize::MAX).map_err(unreadable))
            .await
    }

    /// Finds and reads the table of a key.
    pub(crate) async fn table(&self, key: &str) -> Result<ParquetTable, Problem> {
        self.read(key, &self.find(key).await?).await
    }

    /// Puts a file at a path of this node, and keeps a copy. It may be newer than it was listed.
    pub(crate) async fn fetch(&self, file: &DayFile, to: &Path) -> Result<(), Problem> {
        let copies = self.warehouse.folder.join(COPIES);
        if fs::hard_link(copies.join(&file.object.etag), to).is_ok() {
            return Ok(());
        }
        let found = self.find(&file.object.key).await?;
        tokio::fs::write(to, self.download(&found).await?).await.map_err(failed)?;
        fs::create_dir_all(&copies).map_err(failed)?;
        match fs::hard_link(to, copies.join(&found.object.etag)) {
            Err(error) if error.kind() != std::io::ErrorKind::AlreadyExists => Err(failed(error)),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Stores a table as an object.
    pub(crate) async fn write(
        &self,
        key: &str,
        table: ParquetTable,
        metadata: Vec<TextPair>,
        condition: ObjectPrecondition,
    ) -> Result<(), Problem> {
        let put = self.upload(key, table, metadata, condition).await?;
        self.objects.put(self.owner, &put).await.map(drop)
    }

    /// Replaces a file by one with a new name, so that its readers can finish. Those in `reports/` keep their names.
    pub(crate) async fn rewrite(
        &self,
        key: &str,
        table: ParquetTable,
        metadata: Vec<TextPair>,
        condition: ObjectPrecondition,
    ) -> Result<(), Problem> {
        if key.starts_with("reports/") {
            return self.write(key, table, metadata, condition).await;
        }
        let new = format!("{}_{}.parquet", stem(key), self.objects.id());
        let put = self.upload(&new, table, metadata, condition).await?;
        self.supersede(put, Some(key.to_owned()), None).await
    }

    /// Commits an upload as [`SupersedeObject`] says.
    pub(crate) async fn supersede(
        &self,
        put: PutObject,
        old: Option<String>,
        last_in: Option<String>,
    ) -> Result<(), Problem> {
        let blob = if let NewBody::Stored(stored) = &put.body { Some(*stored) } else { None };
        let command = SupersedeObject { put, old, last_in, kept_seconds: self.kept_seconds };
        self.objects.commit(self.owner, &command, blob).await.map(drop)
    }

    /// Stores the bytes of a table, and returns the command that makes them an object.
    pub(crate) async fn upload(
        &self,
        key: &str,
        table: ParquetTable,
        metadata: Vec<TextPair>,
        condition: ObjectPrecondition,
    ) -> Result<PutObject, Problem> {
        let encode = move || table.to_parquet().map(|it| (hex(&Md5::digest(&it)), it));
        let (etag, bytes) = self.compute(move || encode().map_err(failed)).await?;
        Ok(PutObject { metadata, ..self.upload_bytes(key, bytes.into(), etag, condition).await? })
    }

    /// Stores bytes, and returns the command that makes them an object.
    pub(crate) async fn upload_bytes(
        &self,
        key: &str,
        bytes: Bytes,
        etag: String,
        condition: ObjectPrecondition,
    ) -> Result<PutObject, Problem> {
        let mut content = stream::iter([Ok(bytes)]);
        let StoredContent { body, .. } =
            self.objects.receive(self.owner, &mut content, &mut |_| {}).await?;
        let (place, (headers, metadata, tags, checksum)) = (self.place(key), Default::default());
        Ok(PutObject { place, body, etag, headers, metadata, tags, checksum, condition })
    }

    pub(crate) async fn delete(&self, keys: Vec<String>) -> Result<(), Problem> {
        for keys in keys.chunks(DELETED_MAX) {
            let objects = keys.iter().map(|it| DeletedKey { key: it.clone(), version: None });
            let delete = DeleteObjects { bucket: self.name.to_owned(), objects: objects.collect() };
            self.objects.call(self.owner, &delete).await?;
        }
        Ok(())
    }

    fn place(&self, key: &str) -> ObjectPlace {
        ObjectPlace { bucket: self.name.to_owned(), key: key.to_owned() }
    }
}

/// The key of a table's file without its extension, and without what a rewrite has added.
pub(crate) fn stem(key: &str) -> &str {
    key.split(['_', '.']).next().unwrap_or(key)
}

/// The memory that rows take, in bytes.
pub(crate) fn bytes_of(rows: &[ParquetRow]) -> usize {
    rows.iter().flatten().map(ParquetCell::bytes).sum()
}

/// A value in the metadata of an object.
pub(crate) fn note<'a>(found: &'a FoundObject, name: &str) -> Option<&'a str> {
    found.object.metadata.iter().find(|it| it.name == name).map(|it| &*it.text)
}

/// Removes this node's copies of files that were replaced or removed.
pub(crate) async fn prune(
    warehouse: Arc<WarehouseNode>,
    view: WarehouseView,
) -> Result<TaskSchedule, Problem> {
    let copies = warehouse.folder.join(COPIES);
    if !copies.exists() {
        return Ok(TaskSchedule::Later);
    }
    let mut kept = BTreeSet::new();
    if let Some(settings) = &view.settings {
        kept.extend(
            warehouse.bucket(settings).files("").await?.into_iter().map(|it| it.object.etag),
        );
    }
    let remove = move || {
        for copy in fs::read_dir(copies)? {
            let copy = copy?;
            if !kept.contains(&*copy.file_name().to_string_lossy()) {
                fs::remove_file(copy.path())?;
            }
        }
        std::io::Result::Ok(TaskSchedule::Later)
    };
    offload(|| remove().map_err(failed)).await
}
