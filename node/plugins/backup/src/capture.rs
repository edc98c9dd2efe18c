//! Capture: copies snapshots, logs and blobs into an archive, until it has all that happened up to a cut.
//!
//! No shard waits for it. The snapshots are of different moments, and the log behind each brings it to the cut.

use std::collections::BTreeSet;
use std::io;
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use blob_store::{BlobName, BlobSource, BlobStore};
use cluster::backup::earliest_cut;
use cluster::operator::Tick;
use cluster::record::{Record, Write};
use cluster::slots::{META, ShardId};
use entity::{Problem, Time};
use futures::future::try_join_all;
use futures::stream::FuturesUnordered;
use futures::{StreamExt, TryStreamExt};
use runtime::backup::export::{Export, ExportError};
use runtime::calls::call;
use runtime::client::Client;
use tasks::Shared;
use tokio::time::{Instant, sleep_until};

use crate::archive::{Archive, BLOBS_AT_ONCE, CHUNKS_AT_ONCE, append};
use crate::chain::{Chain, Increment};
use crate::chunker::{CHUNK_BYTES_MAX, Chunker};
use crate::extras::Extras;
use crate::manifest::{Manifest, ShardBackup};
use crate::object::Object;
use crate::problems::{LOG_PURGED, retry, store_missing, unavailable};
use crate::rows::{blob_of, is_reply};

/// Interval at which the logs are copied during a long backup, so that replicas need not keep much of them.
const LOG_PERIOD: Duration = Duration::from_secs(5);

/// Most blobs that may be unreadable. More are no losses, but an outage.
const MISSING_MAX: usize = 1_000;

/// What captures work with.
pub(crate) struct CaptureContext<'a> {
    pub(crate) archive: &'a Archive,
    pub(crate) client: &'a Client,
    pub(crate) blobs: Option<&'a BlobSource>,
    pub(crate) export: Export,
    pub(crate) extras: Extras,
    pub(crate) pace: Arc<ReadThrottle>,
    pub(crate) written_bytes: &'a AtomicU64,
}

/// Limits the rate at which snapshots and blobs are read.
pub(crate) struct ReadThrottle {
    bytes_per_second: u64,
    next: Shared<Instant>,
}

/// A manifest in the making.
pub(crate) struct Capture<'a> {
    cx: &'a CaptureContext<'a>,
    manifest: Manifest,
    /// Named by its rows, and perhaps not in the archive.
    blobs: BTreeSet<BlobName>,
    cut_at: Instant,
}

impl<'a> Capture<'a> {
    /// Begins a new chain. It takes over the sound blobs of the chain before it, which has just been checked.
    pub(crate) async fn begin(
        cx: &'a CaptureContext<'a>,
        before: &Chain,
    ) -> Result<Increment, Problem> {
        let roster = cx.client.router().roster();
        let splits = roster.splits.values().map(|it| it.parent).collect();
        let mut it = Self::new(cx, Manifest { splits, ..Manifest::default() });
        for shard in roster.shards().filter(|it| *it != META) {
            retry(async || it.copy_snapshot(shard).await).await?;
        }
        it.cut().await?;
        it.manifest.from = it.manifest.until;
        it.finish(before).await
    }

    /// Continues a chain with the logs since its last manifest.
    pub(crate) async fn extend(
        cx: &'a CaptureContext<'a>,
        chain: &Chain,
    ) -> Result<Increment, Problem> {
        let last = chain.last.clone().expect("a chain that is continued has a manifest");
        let blobs = last.missing_blobs();
        let shards =
            last.shards.iter().map(|it| ShardBackup { end: it.end, ..ShardBackup::default() });
        let (shards, previous) = (shards.collect(), Some(last.until));
        let mut it = Self {
            blobs,
            ..Self::new(cx, Manifest { shards, previous, missing: Vec::new(), lost: 0, ..last })
        };
        it.cut().await?;
        it.finish(chain).await
    }

    fn new(cx: &'a CaptureContext<'a>, manifest: Manifest) -> Self {
        let roster = cx.client.router().roster();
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
            let bytes = rows.iter().flatten().map(Write::bytes).sum::<usize>() as u64;
            self.manifest.snapshot_bytes += bytes;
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
            let ticked = call(self.cx.client, &shard, &Tick { after }).await;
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
    async fn finish(mut self, chain: &Chain) -> Result<Increment, Problem> {
        let archive = self.cx.archive;
        let chain = Some(chain).filter(|it| it.recipients() == archive.recipients());
        let mut copies = FuturesUnordered::new();
        while !(self.blobs.is_empty() && copies.is_empty()) {
            // The copies end before a cut, during which they would stand still.
            while copies.len() < BLOBS_AT_ONCE
                && self.cut_at.elapsed() < LOG_PERIOD
                && let Some(name) = self.blobs.pop_first()
            {
                match chain.and_then(|it| it.stamp(&Object::Blob(name))) {
                    Some(stamp) => archive.note(Object::Blob(name), stamp),
                    None => copies.push(self.cx.copy_blob(name)),
                }
            }
            if let Some((name, error)) = copies.try_next().await?.flatten() {
                tracing::error!(blob = %name.path(), %error, "a blob cannot be read; the backup lacks it");
                self.manifest.missing.push((name.owner, name.blob));
                self.manifest.lost += usize::from(error.kind() == io::ErrorKind::NotFound);
            }
            if self.manifest.missing.len() > MISSING_MAX {
                return Err(unavailable(format!("more than {MISSING_MAX} blobs cannot be read")));
            }
            if copies.is_empty() {
                self.keep_up().await?;
            }
        }
        self.manifest.missing.sort_unstable();
        // Read last, because the application may have been finalized while the rows were copied.
        self.manifest.application.clone_from(&self.cx.client.router().roster().catalog);
        self.manifest.extras = self.cx.extras.store(archive).await?;
        let objects = archive.put_manifest(&self.manifest).await?;
        let manifest = Some(Manifest { recipients: archive.recipients(), ..self.manifest });
        Ok(Increment { manifest, objects, damaged: Vec::new() })
    }
}

impl CaptureContext<'_> {
    async fn put_chunk(&self, chunk: &[u8]) -> Result<String, Problem> {
        let (hash, written) = self.archive.put_chunk(chunk).await?;
        self.written_bytes.fetch_add(written, Relaxed);
        Ok(hash)
    }

    /// Copies a blob unless a sound copy is there. Returns its name and the error if it is in use, and cannot be read.
    async fn copy_blob(&self, name: BlobName) -> Result<Option<(BlobName, io::Error)>, Problem> {
        if self.archive.reuse_blob(name).await? {
            return Ok(None);
        }
        let BlobSource { store, is_referenced } = self.blobs.ok_or_else(store_missing)?;
        // A node that stops breaks off a read, and the next one goes to another node.
        if self.try_blob(store, name).await?.is_ok() {
            return Ok(None);
        }
        let Err(error) = self.try_blob(store, name).await? else { return Ok(None) };
        let is_used =
            retry(async || is_referenced(name).await.map_err(|it| unavailable(it.detail)));
        Ok(is_used.await?.then_some((name, error)))
    }

    /// The inner error is that of the blob store.
    async fn try_blob(&self, store: &BlobStore, name: BlobName) -> Result<io::Result<()>, Problem> {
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
            let due = pace.wait(piece.len() as u64);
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

impl ReadThrottle {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second, next: Shared::new(Instant::now()) }
    }

    /// Waits until the bytes before these have had their time.
    pub(crate) fn wait(&self, bytes: u64) -> impl Future<Output = ()> + use<> {
        let takes = Duration::from_micros(bytes * 1_000_000 / self.bytes_per_second);
        sleep_until(self.next.with(|next| {
            let due = Instant::now().max(*next);
            *next = due + takes;
            due
        }))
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
