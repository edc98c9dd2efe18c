//! Capture: copies snapshots, logs and blobs into an archive, until it has all that happened up to a cut.
//!
//! No shard waits for it. The snapshots are of different moments, and the log behind each brings it to the cut.

use std::collections::BTreeSet;
use std::io;
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use base::accounts::api::UserId;
use blobs::{BlobName, ObjectClient};
use cluster::backup::earliest_cut;
use cluster::operator::Tick;
use cluster::record::{Fence, Record, Write};
use cluster::slots::{META, ShardId};
use entity::{Problem, Time};
use files::objects::api::{AreKnown, BlobId, KnownBlob, StorageId};
use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt};
use runtime::backup::export::{Export, ExportError};
use runtime::calls::call;
use tasks::Shared;
use tokio::time::{Instant, sleep_until};

use crate::archive::{Archive, BLOBS_AT_ONCE, CHUNKS_AT_ONCE, Manifest, ShardBackup, append};
use crate::problems::{LOG_PURGED, retry, unavailable};
use crate::rows::{blob_of, is_reply};

/// Mean size of a chunk of a snapshot, in bytes. A changed row has its chunk written again.
const CHUNK_BYTES: usize = 512 << 10;

/// A chunk ends when it has so many bytes.
const CHUNK_BYTES_MAX: usize = 4 << 20;

/// Interval at which the logs are copied during a long backup, so that replicas need not keep much of them.
const LOG_PERIOD: Duration = Duration::from_secs(5);

/// Most blobs that may be unreadable. More are no losses, but an outage.
const MISSING_MAX: usize = 1_000;

/// What captures work with.
pub(crate) struct Context<'a> {
    pub(crate) archive: &'a Archive,
    pub(crate) objects: &'a ObjectClient,
    pub(crate) export: Export,
    pub(crate) pace: Arc<Pace>,
    pub(crate) written_bytes: &'a AtomicU64,
}

/// Limits the rate at which snapshots and blobs are read.
pub(crate) struct Pace {
    bytes_per_second: u64,
    next: Shared<Instant>,
}

/// A manifest in the making.
pub(crate) struct Capture<'a> {
    cx: &'a Context<'a>,
    manifest: Manifest,
    /// Named by its rows, and perhaps not in the archive.
    blobs: BTreeSet<BlobName>,
    cut_at: Instant,
}

impl<'a> Capture<'a> {
    /// Begins a new chain.
    pub(crate) async fn begin(cx: &'a Context<'a>) -> Result<Manifest, Problem> {
        let roster = cx.objects.client().router().roster();
        let splits = roster.splits.values().map(|it| it.parent).collect();
        let mut it = Self::new(cx, Manifest { splits, ..Manifest::default() });
        for (shard, _) in roster.assignments.range(..META) {
            retry(async || it.copy_snapshot(*shard).await).await?;
        }
        it.cut().await?;
        it.manifest.from = it.manifest.until;
        for name in cx.archive.blobs().await? {
            it.blobs.remove(&name);
        }
        it.finish().await
    }

    /// Continues a chain with the logs since its last manifest.
    pub(crate) async fn extend(cx: &'a Context<'a>, last: Manifest) -> Result<Manifest, Problem> {
        let blobs = last.missing.iter().map(|&(owner, blob)| BlobName { owner, blob }).collect();
        let shards =
            last.shards.iter().map(|it| ShardBackup { end: it.end, ..ShardBackup::default() });
        let (shards, previous) = (shards.collect(), Some(last.until));
        let mut it = Self {
            blobs,
            ..Self::new(cx, Manifest { shards, previous, missing: Vec::new(), lost: 0, ..last })
        };
        it.cut().await?;
        it.finish().await
    }

    fn new(cx: &'a Context<'a>, manifest: Manifest) -> Self {
        let roster = cx.objects.client().router().roster();
        let (release, cluster) = (roster.release().0, roster.cluster.name.clone());
        Self {
            cx,
            manifest: Manifest { release, cluster, ..manifest },
            blobs: BTreeSet::new(),
            cut_at: Instant::now(),
        }
    }

    async fn copy_snapshot(&mut self, shard: ShardId) -> Result<(), Problem> {
        let (export, at) = (&self.cx.export, shard.0 as usize);
        let mut snapshot = export.snapshot(shard).await.map_err(unread)?;
        self.manifest.shards.truncate(at);
        self.manifest.shards.push(ShardBackup { end: snapshot.position, ..ShardBackup::default() });
        self.hold().await;
        let (mut chunker, mut is_open) = (Chunker::default(), true);
        while is_open {
            let rows = export.rows(&mut snapshot).await.map_err(unread)?;
            is_open = rows.is_some();
            let bytes = rows.iter().flatten().map(Write::bytes).sum();
            self.manifest.snapshot_bytes += bytes as u64;
            for row in rows.into_iter().flatten() {
                self.blobs.extend(blob_of(&row.key));
                chunker.add(row);
            }
            if !is_open {
                chunker.end_chunk();
            }
            if !is_open || chunker.chunks.len() >= CHUNKS_AT_ONCE {
                let chunks = take(&mut chunker.chunks);
                let hashes = try_join_all(chunks.iter().map(|it| self.cx.put_chunk(it))).await?;
                self.manifest.shards[at].snapshot.extend(hashes);
            }
            self.cx.pace.wait(bytes).await;
            self.keep_up().await?;
        }
        Ok(())
    }

    async fn keep_up(&mut self) -> Result<(), Problem> {
        if self.cut_at.elapsed() < LOG_PERIOD { Ok(()) } else { self.cut().await }
    }

    /// Copies the logs up to a time that is later than all that was acknowledged before.
    async fn cut(&mut self) -> Result<(), Problem> {
        let until = earliest_cut(self.tick(self.manifest.until).await?);
        // Each log gets a record behind that time, which proves that none before it can follow.
        self.tick(until).await?;
        for shard in self.shards() {
            self.copy_log(shard, until).await?;
        }
        self.hold().await;
        (self.manifest.until, self.cut_at) = (until, Instant::now());
        Ok(())
    }

    async fn tick(&self, after: Time) -> Result<Vec<Time>, Problem> {
        let tick = async |shard| {
            let ticked = call(self.cx.objects.client(), &shard, &Tick { after }).await;
            ticked.map_err(unavailable)?.map_err(|never| match never {})
        };
        try_join_all(self.shards().map(|shard| retry(async move || tick(shard).await))).await
    }

    async fn copy_log(&mut self, shard: ShardId, until: Time) -> Result<(), Problem> {
        let (copied, mut chunk) = (&mut self.manifest.shards[shard.0 as usize], Vec::new());
        // The position moves with the chunks, so an attempt that fails leaves no gap.
        let mut at = copied.end;
        while at.time <= until {
            let read = async || {
                let read = self.cx.export.records(shard, at).await.map_err(unread)?;
                (read.1 != at).then_some(read).ok_or_else(|| unavailable("replicas are behind"))
            };
            let records;
            (records, at) = retry(read).await?;
            for sealed in records {
                let record =
                    Record::decode(&sealed).map_err(|it| unavailable(format!("{it:?}")))?;
                self.blobs.extend(
                    record.writes.iter().filter_map(|it| it.value.as_ref().and(blob_of(&it.key))),
                );
                // So an idle shard, which has only ticks, adds no chunk.
                if !record.writes.iter().all(|it| is_reply(&it.key)) {
                    append(&mut chunk, &sealed);
                }
            }
            if chunk.len() >= CHUNK_BYTES_MAX || at.time > until {
                self.manifest.log_bytes += chunk.len() as u64;
                if !chunk.is_empty() {
                    copied.log.push(self.cx.put_chunk(&take(&mut chunk)).await?);
                }
                copied.end = at;
            }
        }
        Ok(())
    }

    async fn hold(&self) {
        let read = self.manifest.shards.iter().map(|it| it.end.index);
        self.cx.export.hold(self.shards().zip(read).collect()).await;
    }

    fn shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..).map(ShardId).take(self.manifest.shards.len())
    }

    /// Copies the blobs, and writes the manifest. While that takes long the cut moves on, and names more blobs.
    async fn finish(mut self) -> Result<Manifest, Problem> {
        while !self.blobs.is_empty() {
            let names =
                (0..BLOBS_AT_ONCE).map_while(|_| self.blobs.pop_first()).collect::<Vec<_>>();
            let missing = try_join_all(names.into_iter().map(|it| self.cx.copy_blob(it))).await?;
            for (name, error) in missing.into_iter().flatten() {
                tracing::error!(blob = %name.path(), %error, "a blob cannot be read; the backup lacks it");
                self.manifest.missing.push((name.owner, name.blob));
                self.manifest.lost += usize::from(error.kind() == io::ErrorKind::NotFound);
            }
            if self.manifest.missing.len() > MISSING_MAX {
                return Err(unavailable(format!("more than {MISSING_MAX} blobs cannot be read")));
            }
            self.keep_up().await?;
        }
        self.cx.archive.put_manifest(&self.manifest).await?;
        Ok(self.manifest)
    }
}

impl Context<'_> {
    async fn put_chunk(&self, chunk: &[u8]) -> Result<String, Problem> {
        let (hash, written) = self.archive.put_chunk(chunk).await?;
        self.written_bytes.fetch_add(written, Relaxed);
        Ok(hash)
    }

    /// Copies a blob unless it is there. Returns its name and the error if it is in use, and cannot be read.
    async fn copy_blob(&self, name: BlobName) -> Result<Option<(BlobName, io::Error)>, Problem> {
        if self.archive.has_blob(name).await? {
            return Ok(None);
        }
        // A node that stops breaks off a read, and the next one goes to another node.
        if self.try_blob(name).await?.is_ok() {
            return Ok(None);
        }
        let Err(error) = self.try_blob(name).await? else { return Ok(None) };
        let (storage, asked) =
            (StorageId(UserId(name.owner)), AreKnown { blobs: vec![BlobId(name.blob)] });
        let known = retry(async || {
            self.objects.ask(storage, &asked).await.map_err(|it| unavailable(it.detail))
        });
        let is_used = matches!(known.await?.blobs[..], [KnownBlob::Referenced(_)]);
        Ok(is_used.then_some((name, error)))
    }

    /// The inner error is that of the blob store.
    async fn try_blob(&self, name: BlobName) -> Result<io::Result<()>, Problem> {
        let store = self.objects.store();
        let open = async {
            let size = store.size(name).await?;
            io::Result::Ok((size, store.read_stored(name, size).await?))
        };
        let (size, bytes) = match open.await {
            Ok(opened) => opened,
            Err(error) => return Ok(Err(error)),
        };
        let (pace, failure) = (Arc::clone(&self.pace), Arc::new(Shared::new(None)));
        let noted = Arc::clone(&failure);
        let bytes = bytes.inspect_err(move |error| noted.with(|it| *it = Some(error.to_string())));
        let paced = bytes.and_then(move |piece| {
            let due = pace.wait(piece.len());
            async move {
                due.await;
                Ok(piece)
            }
        });
        let put = self.archive.put_blob(name, size, paced.boxed()).await;
        if let Some(error) = failure.with(Option::take) {
            return Ok(Err(io::Error::other(error)));
        }
        put?;
        self.written_bytes.fetch_add(size, Relaxed);
        Ok(Ok(()))
    }
}

impl Pace {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second, next: Shared::new(Instant::now()) }
    }

    /// Waits until the bytes before these have had their time.
    fn wait(&self, bytes: usize) -> impl Future<Output = ()> + use<> {
        let takes = Duration::from_micros(bytes as u64 * 1_000_000 / self.bytes_per_second);
        sleep_until(self.next.with(|next| {
            let due = Instant::now().max(*next);
            *next = due + takes;
            due
        }))
    }
}

/// Content-defined chunking of rows. A chunk ends behind a row that its key selects, so chunks whose rows have not changed
/// are the same in the next snapshot.
#[derive(Default)]
struct Chunker {
    rows: Vec<Write>,
    bytes: usize,
    chunks: Vec<Vec<u8>>,
}

impl Chunker {
    fn add(&mut self, row: Write) {
        let is_selected = crc32c::crc32c(&row.key) as usize % CHUNK_BYTES < row.bytes();
        self.bytes += row.bytes();
        self.rows.push(row);
        if is_selected || self.bytes >= CHUNK_BYTES_MAX {
            self.end_chunk();
        }
    }

    fn end_chunk(&mut self) {
        if take(&mut self.bytes) > 0 {
            let (mut chunk, writes) = (Vec::new(), take(&mut self.rows));
            append(&mut chunk, &Record { fence: Fence::default(), time: Time(0), writes }.encode());
            self.chunks.push(chunk);
        }
    }
}

fn unread(error: ExportError) -> Problem {
    match error {
        ExportError::Unavailable(why) => unavailable(why),
        ExportError::Purged => LOG_PURGED.because(
            "The cluster writes faster than the target takes its log, or its nodes have restarted. Try again.",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chunks(keys: impl Iterator<Item = u32>) -> BTreeSet<Vec<u8>> {
        let mut chunker = Chunker::default();
        for key in keys {
            chunker.add(Write {
                key: key.to_be_bytes().to_vec().into(),
                value: Some(vec![7; 1_000].into()),
            });
        }
        chunker.end_chunk();
        chunker.chunks.into_iter().collect()
    }

    #[test]
    fn a_new_row_changes_one_chunk() {
        let (before, after) = (chunks((0..20_000).filter(|it| *it != 5)), chunks(0..20_000));
        assert!((20..80).contains(&before.len()), "{} chunks", before.len());
        assert_eq!(after.difference(&before).count(), 1);
    }
}
