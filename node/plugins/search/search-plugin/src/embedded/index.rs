//! The index of a node. It is verified when it is opened and every hour: tantivy reads damaged files without complaint.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::num::NonZero;
use std::ops::Bound;
use std::panic::catch_unwind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;

use async_trait::async_trait;
use entity::digest::{hex, sha256};
use search::search::index::{IndexEntry, IndexHits, IndexQuery};
use search_view::port::{
    IndexBatch, IndexChange, IndexCheckpoints, IndexEdit, SearchEngineIndex, ShardFilter, update,
};
use tantivy::directory::error::{DeleteError, LockError, OpenReadError, OpenWriteError};
use tantivy::directory::{
    AntiCallToken, Directory, DirectoryLock, FileHandle, Lock, MmapDirectory, TerminatingWrite,
    WatchCallback, WatchHandle, WritePtr,
};
use tantivy::indexer::{IndexWriterOptions, LogMergePolicy};
use tantivy::query::{BooleanQuery, RangeQuery, TermQuery};
use tantivy::schema::IndexRecordOption;
use tantivy::store::Compressor;
use tantivy::{IndexReader, IndexSettings, IndexWriter, ReloadPolicy, TantivyError, Term};
use tasks::{BlockingPool, Shared, ThreadPriority};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::embedded::query::search;
use crate::embedded::schema::IndexFields;

/// Raise it when the meaning of a field changes: an index of another version begins empty.
const FORMAT: u32 = 1;

/// Memory of the one indexing thread.
const WRITER_BYTES: usize = 16 << 20;

/// Each hit reads a block of stored keys.
const STORE_BLOCK_BYTES: usize = 2_048;

/// Segments are merged with those of about their size: at least this many, within a factor of four. By default all with
/// fewer than 10,000 documents would be, and the same documents rewritten every few seconds.
const MERGED_SEGMENTS_MIN: usize = 6;
const SMALLEST_LEVEL_DOCUMENTS: u32 = 100;

/// A segment is rewritten when this share of it is deleted.
const DELETED_SHARE_MAX: f32 = 0.3;

/// Interval in which all checksums are verified.
const VERIFY_PERIOD: Duration = Duration::from_hours(1);

/// The embedded engine. Clones share state.
#[derive(Clone)]
pub struct EmbeddedIndex(Arc<TantivyIndexInner>);

struct TantivyIndexInner {
    folder: PathBuf,
    fields: IndexFields,
    /// None until it is opened, and after a failure.
    reader: Shared<Option<IndexReader>>,
    writer: Shared<Option<(IndexWriter, IndexCheckpoints)>>,
    verified_at: Shared<Instant>,
    /// One permit for each core.
    queries: Arc<Semaphore>,
    searching: BlockingPool,
    /// One thread writes and one verifies. Those that tantivy starts inherit their priority.
    indexing: BlockingPool,
}

impl EmbeddedIndex {
    /// The index in a folder, which is made when it is opened.
    pub fn new(folder: PathBuf) -> Self {
        let (reader, writer) = Default::default();
        let cores = available_parallelism().map_or(1, NonZero::get);
        let (fields, verified_at) = (IndexFields::new(), Shared::new(Instant::now()));
        Self(Arc::new(TantivyIndexInner {
            folder,
            fields,
            reader,
            writer,
            verified_at,
            queries: Arc::new(Semaphore::new(cores)),
            searching: BlockingPool::pool("search", cores, ThreadPriority::Interactive),
            indexing: BlockingPool::pool("indexing", 2, ThreadPriority::Bulk),
        }))
    }

    /// Works on a thread that may block. An error or a panic closes the index.
    async fn blocking<T: Send + 'static>(
        &self,
        threads: &BlockingPool,
        work: impl FnOnce(&TantivyIndexInner) -> tantivy::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let inner = Arc::clone(&self.0);
        let done = threads.run(move || work(&inner)).await;
        let done = done.and_then(|it| it.map_err(io::Error::other));
        done.inspect_err(|_| self.0.reader.with(|it| *it = None))
    }

    fn reader(&self) -> io::Result<IndexReader> {
        self.0.reader.with(|it| it.clone()).ok_or_else(|| io::Error::other("the index is not open"))
    }
}

#[async_trait]
impl SearchEngineIndex for EmbeddedIndex {
    fn is_shared(&self) -> bool {
        false
    }

    async fn open(&self) -> io::Result<IndexCheckpoints> {
        self.blocking(&self.0.indexing, TantivyIndexInner::open).await
    }

    async fn check(&self) -> io::Result<()> {
        let searcher = self.reader()?.searcher();
        if self.0.verified_at.with(|it| it.elapsed() >= VERIFY_PERIOD) {
            self.0.verified_at.with(|it| *it = Instant::now());
            let inner = Arc::clone(&self.0);
            // Indexing continues meanwhile, and may remove a file: only a wrong checksum counts.
            self.0.indexing.start(move || {
                if searcher.index().validate_checksum().is_ok_and(|it| !it.is_empty()) {
                    inner.reader.with(|it| *it = None);
                }
            });
        }
        Ok(())
    }

    async fn write(&self, batch: IndexBatch) -> io::Result<()> {
        let reader = self.reader()?;
        self.blocking(&self.0.indexing, move |inner| {
            inner.write(batch).and_then(|()| reader.reload())
        })
        .await
    }

    async fn search(&self, query: IndexQuery, shards: Vec<ShardFilter>) -> io::Result<IndexHits> {
        let permit = Arc::clone(&self.0.queries).acquire_owned().await.map_err(io::Error::other)?;
        let searcher = self.reader()?.searcher();
        self.blocking(&self.0.searching, move |inner| {
            let _permit = permit;
            search(&searcher, &inner.fields, &query, &shards)
        })
        .await
    }
}

impl TantivyIndexInner {
    fn open(&self) -> tantivy::Result<IndexCheckpoints> {
        let checkpoints = self.writer.with(|it| it.as_ref().map(|it| it.1.clone()));
        if let Some(checkpoints) = checkpoints.filter(|_| self.reader.with(|it| it.is_some())) {
            return Ok(checkpoints);
        }
        if let Some(Err(error)) =
            self.writer.with(Option::take).map(|it| it.0.wait_merging_threads())
        {
            tracing::debug!(%error, "search index closed after a failure");
        }
        let folder = self.folder.clone();
        let found = catch_unwind(move || verified(&folder));
        let found = found.unwrap_or_else(|_| Err(TantivyError::InternalError("panic".to_owned())));
        let (index, checkpoints) = found.or_else(|error| self.create(&error))?;
        let options = IndexWriterOptions::builder().memory_budget_per_thread(WRITER_BYTES);
        let writer = index.writer_with_options(options.num_merge_threads(2).build())?;
        let mut policy = LogMergePolicy::default();
        policy.set_min_num_segments(MERGED_SEGMENTS_MIN);
        policy.set_min_layer_size(SMALLEST_LEVEL_DOCUMENTS);
        policy.set_level_log_size(2.0);
        policy.set_del_docs_ratio_before_merge(DELETED_SHARE_MAX);
        writer.set_merge_policy(Box::new(policy));
        // Leftover files of a failed commit would block the next one.
        writer.garbage_collect_files().wait()?;
        let reader = index.reader_builder().reload_policy(ReloadPolicy::Manual).try_into()?;
        self.writer.with(|it| *it = Some((writer, checkpoints.clone())));
        self.reader.with(|it| *it = Some(reader));
        Ok(checkpoints)
    }

    fn create(&self, why: &TantivyError) -> tantivy::Result<(tantivy::Index, IndexCheckpoints)> {
        if self.folder.exists() {
            tracing::warn!(error = %why, "search index unreadable; rebuilding it from the rows");
            fs::remove_dir_all(&self.folder)?;
        }
        fs::create_dir(&self.folder)?;
        let settings = IndexSettings {
            docstore_compression: Compressor::None,
            docstore_compress_dedicated_thread: false,
            docstore_blocksize: STORE_BLOCK_BYTES,
            ..IndexSettings::default()
        };
        let directory = UnsyncedDirectory::open(&self.folder)?;
        Ok((
            tantivy::Index::create(directory, self.fields.schema.clone(), settings)?,
            IndexCheckpoints::new(),
        ))
    }

    fn write(&self, batch: IndexBatch) -> tantivy::Result<()> {
        let closed = || TantivyError::InternalError("the index is not open".to_owned());
        // After a failure the writer is gone, with all that it has not committed.
        let (mut writer, mut checkpoints) = self.writer.with(Option::take).ok_or_else(closed)?;
        let fields = &self.fields;
        // tantivy frees a deletion, of more than a kilobyte, when its segments have passed it: without any, never.
        let is_empty = writer.index().searchable_segment_ids()?.is_empty();
        let changes = batch
            .changes
            .into_iter()
            .skip_while(|it| is_empty && !matches!(it.edit, IndexEdit::Put(..)));
        for IndexChange { shard, stamp, edit } in changes {
            match edit {
                IndexEdit::Put(key, document) => {
                    writer.delete_term(fields.key_term(shard, &key));
                    writer.add_document(fields.document(
                        shard,
                        &key,
                        stamp,
                        &IndexEntry::of(&document),
                    ))?
                }
                IndexEdit::Remove(key) => writer.delete_term(fields.key_term(shard, &key)),
                IndexEdit::Sweep => {
                    let shard = Term::from_field_u64(fields.shard, shard.0.into());
                    let end = Bound::Excluded(Term::from_field_u64(fields.stamp, stamp.0));
                    writer.delete_query(Box::new(BooleanQuery::intersection(vec![
                        Box::new(TermQuery::new(shard, IndexRecordOption::Basic)),
                        Box::new(RangeQuery::new(Bound::Unbounded, end)),
                    ])))?
                }
            };
        }
        update(&mut checkpoints, batch.checkpoints);
        let json = serde_json::to_string(&Vec::from_iter(&checkpoints))?;
        let mut commit = writer.prepare_commit()?;
        commit.set_payload(&format!("{} {json}", seal(&json)));
        commit.commit()?;
        self.writer.with(|it| *it = Some((writer, checkpoints)));
        Ok(())
    }
}

/// Opens an index whose files all have their checksums.
fn verified(folder: &Path) -> tantivy::Result<(tantivy::Index, IndexCheckpoints)> {
    let wrong = |what: &str| Err(TantivyError::InternalError(what.to_owned()));
    let index = tantivy::Index::open(UnsyncedDirectory::open(folder)?)?;
    let meta = index.load_metas()?;
    if index.schema() != IndexFields::new().schema || !index.validate_checksum()?.is_empty() {
        return wrong("a file is damaged, or of another version");
    }
    // The list of segments has no checksum, and may name a file that is not there.
    let reader: IndexReader =
        index.reader_builder().reload_policy(ReloadPolicy::Manual).try_into()?;
    let Some((sum, json)) = meta.payload.as_ref().and_then(|it| it.split_once(' ')) else {
        let is_new = reader.searcher().num_docs() == 0;
        return if is_new {
            Ok((index, IndexCheckpoints::new()))
        } else {
            wrong("it has no checkpoints")
        };
    };
    if sum != seal(json) {
        return wrong("the checkpoints are damaged, or of another version");
    }
    Ok((index, serde_json::from_str::<Vec<_>>(json)?.into_iter().collect()))
}

fn seal(json: &str) -> String {
    hex(&sha256(format!("{FORMAT} {json}").as_bytes()))
}

// Directory of the index, without `fsync`: a commit would otherwise make 14 of them, on the disk of the write-ahead
// log. Files torn by a power failure are detected by their checksums, and rebuilt.

#[derive(Clone, Debug)]
pub(crate) struct UnsyncedDirectory {
    path: PathBuf,
    mapped: MmapDirectory,
}

impl UnsyncedDirectory {
    pub(crate) fn open(path: &Path) -> tantivy::Result<Self> {
        Ok(Self { path: path.to_owned(), mapped: MmapDirectory::open(path)? })
    }
}

impl Directory for UnsyncedDirectory {
    fn get_file_handle(&self, path: &Path) -> Result<Arc<dyn FileHandle>, OpenReadError> {
        self.mapped.get_file_handle(path)
    }

    fn delete(&self, path: &Path) -> Result<(), DeleteError> {
        self.mapped.delete(path)
    }

    fn exists(&self, path: &Path) -> Result<bool, OpenReadError> {
        self.mapped.exists(path)
    }

    fn open_write(&self, path: &Path) -> Result<WritePtr, OpenWriteError> {
        let file = File::create_new(self.path.join(path));
        let file = file.map_err(|error| OpenWriteError::wrap_io_error(error, path.to_owned()))?;
        Ok(BufWriter::new(Box::new(UnsyncedFile(file))))
    }

    fn atomic_read(&self, path: &Path) -> Result<Vec<u8>, OpenReadError> {
        self.mapped.atomic_read(path)
    }

    fn atomic_write(&self, path: &Path, data: &[u8]) -> io::Result<()> {
        let path = self.path.join(path);
        let new = path.with_extension("new");
        fs::write(&new, data)?;
        fs::rename(new, path)
    }

    fn sync_directory(&self) -> io::Result<()> {
        Ok(())
    }

    fn acquire_lock(&self, lock: &Lock) -> Result<DirectoryLock, LockError> {
        self.mapped.acquire_lock(lock)
    }

    /// The one writer reloads the reader itself.
    fn watch(&self, _: WatchCallback) -> tantivy::Result<WatchHandle> {
        Ok(WatchHandle::empty())
    }
}

struct UnsyncedFile(File);

impl Write for UnsyncedFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl TerminatingWrite for UnsyncedFile {
    fn terminate_ref(&mut self, _: AntiCallToken) -> io::Result<()> {
        Ok(())
    }
}
