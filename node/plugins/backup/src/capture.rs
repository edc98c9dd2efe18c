//! Capture: copies snapshots, logs and blobs into an archive, until it has all that happened up to a cut.
//!
//! No shard waits for it. The snapshots are of different moments, and the log behind each brings it to the cut.

use std::collections::BTreeSet;
use std::mem::take;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use std::{fs, io};

use blob_store::{BlobName, BlobSource, BlobStore};
use boot::secret::ClusterSecret;
use bytes::Bytes;
use cluster::backup::earliest_cut;
use cluster::meta::ClusterMetadata;
use cluster::operator::Tick;
use cluster::record::{Fence, Record, RowWrite};
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use entity::digest::hex;
use entity::limits::ROW_BYTES_MAX;
use entity::{Problem, Time};
use futures::future::try_join_all;
use futures::stream::FuturesUnordered;
use futures::{StreamExt, TryStreamExt};
use runtime::backup::export::{ExportError, ShardExporter};
use runtime::client::Client;
use serde::{Deserialize, Serialize};
use serde_json::{Deserializer, Map, Value};
use tasks::Shared;
use tokio::time::{Instant, sleep_until};

use crate::archive::{Archive, BLOBS_AT_ONCE, CHUNKS_AT_ONCE, append};
use crate::chain::{BackupChain, ChainIncrement};
use crate::manifest::{BackupObject, Manifest, ShardBackup};
use crate::problems::{DAMAGED, LOG_PURGED, retry, store_missing, unavailable};
use crate::rows::{blob_of, is_reply};

/// Interval at which the logs are copied during a long backup, so that replicas need not keep much of them.
const LOG_PERIOD: Duration = Duration::from_secs(5);

/// Most blobs that may be unreadable. More indicate an outage, not data loss.
const MISSING_MAX: usize = 1_000;

pub(crate) struct CaptureContext<'a> {
    pub(crate) archive: &'a Archive,
    pub(crate) client: &'a Client,
    pub(crate) blobs: Option<&'a BlobSource>,
    pub(crate) export: ShardExporter,
    pub(crate) extras: BackupExtras,
    pub(crate) pace: Arc<ReadThrottle>,
    pub(crate) written_bytes: &'a AtomicU64,
}

/// Limits the rate at which snapshots and blobs are read.
pub(crate) struct ReadThrottle {
    bytes_per_second: u64,
    next: Shared<Instant>,
}

/// A backup in progress, with its unfinished manifest.
pub(crate) struct BackupCapture<'a> {
    cx: &'a CaptureContext<'a>,
    manifest: Manifest,
    /// Blobs that the copied rows reference, and that the archive may lack.
    blobs: BTreeSet<BlobName>,
    cut_at: Instant,
}

impl<'a> BackupCapture<'a> {
    /// Begins a new chain. It takes over the sound blobs of the chain before it, which has just been checked.
    pub(crate) async fn begin(
        cx: &'a CaptureContext<'a>,
        before: &BackupChain,
    ) -> Result<ChainIncrement, Problem> {
        let metadata = cx.client.router().metadata();
        let splits = metadata.splits.values().map(|it| it.parent).collect();
        let mut it = Self::new(cx, Manifest { splits, ..Manifest::default() });
        for shard in metadata.shards().filter(|it| *it != META) {
            retry(async || it.copy_snapshot(shard).await).await?;
        }
        it.cut().await?;
        it.manifest.from = it.manifest.until;
        it.finish(before).await
    }

    /// Continues a chain with the logs since its last manifest.
    pub(crate) async fn extend(
        cx: &'a CaptureContext<'a>,
        chain: &BackupChain,
    ) -> Result<ChainIncrement, Problem> {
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
        let metadata = cx.client.router().metadata();
        let (release, cluster) = (metadata.release().0, metadata.cluster.name.clone());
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
        let (mut chunker, mut is_open) = (RowChunker::default(), true);
        while is_open {
            let rows = export.rows(&mut snapshot).await.map_err(unread)?;
            is_open = rows.is_some();
            let bytes = rows.iter().flatten().map(RowWrite::bytes).sum::<usize>() as u64;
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
        let cx = self.cx.client.context();
        let tick = async |shard| cx.call(&shard, &Tick { after }).await.map_err(unavailable);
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
    async fn finish(mut self, chain: &BackupChain) -> Result<ChainIncrement, Problem> {
        let archive = self.cx.archive;
        let chain = Some(chain).filter(|it| it.recipients() == archive.recipients());
        let mut copies = FuturesUnordered::new();
        while !(self.blobs.is_empty() && copies.is_empty()) {
            // The copies end before a cut, during which they would stand still.
            while copies.len() < BLOBS_AT_ONCE
                && self.cut_at.elapsed() < LOG_PERIOD
                && let Some(name) = self.blobs.pop_first()
            {
                match chain.and_then(|it| it.stamp(&BackupObject::Blob(name))) {
                    Some(stamp) => archive.note(BackupObject::Blob(name), stamp),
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
        self.manifest.application.clone_from(&self.cx.client.router().metadata().catalog);
        self.manifest.extras = self.cx.extras.store(archive).await?;
        let objects = archive.put_manifest(&self.manifest).await?;
        let manifest = Some(Manifest { recipients: archive.recipients(), ..self.manifest });
        Ok(ChainIncrement { manifest, objects, damaged: Vec::new() })
    }
}

impl CaptureContext<'_> {
    async fn put_chunk(&self, chunk: &[u8]) -> Result<String, Problem> {
        let (hash, written) = self.archive.put_chunk(chunk).await?;
        self.written_bytes.fetch_add(written, Relaxed);
        Ok(hash)
    }

    /// Copies a blob unless a sound copy exists. Returns its name and the error if it is in use, and cannot be read.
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

    /// Waits until the rate limit allows the bytes that were read before these.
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

/// Mean size of a chunk of a snapshot, in bytes. A changed row has its chunk written again.
const CHUNK_BYTES: usize = 512 << 10;

/// A chunk ends when it has this many bytes.
const CHUNK_BYTES_MAX: usize = 4 << 20;

/// A chunk ends behind a row that its key selects, so chunks whose rows have not changed
/// are the same in the next snapshot.
#[derive(Default)]
pub(crate) struct RowChunker {
    rows: Vec<RowWrite>,
    bytes: usize,
    pub(crate) chunks: Vec<Vec<u8>>,
}

impl RowChunker {
    pub(crate) fn add(&mut self, row: RowWrite) {
        let is_selected = crc32c::crc32c(&row.key) as usize % CHUNK_BYTES < row.bytes();
        self.bytes += row.bytes();
        self.rows.push(row);
        if is_selected || self.bytes >= CHUNK_BYTES_MAX {
            self.end_chunk();
        }
    }

    pub(crate) fn end_chunk(&mut self) {
        if take(&mut self.bytes) > 0 {
            let (mut chunk, writes) = (Vec::new(), take(&mut self.rows));
            append(&mut chunk, &Record { fence: Fence::default(), time: Time(0), writes }.encode());
            self.chunks.push(chunk);
        }
    }
}

// Extras: what a backup has beside the rows of shards and the blobs.
//
// They are JSON, cut into the rows of chunks, so they are encrypted and checked like any others.

/// The files of a data folder with alerting, and with entries of the audit log that wait for a quorum.
const ALERTS: &str = "alerts.json";
const AUDIT: &str = "audit.jsonl";

/// The weight of a node unless another is set.
const USUAL_WEIGHT: u32 = 100;

/// State that is in no shard.
#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct BackupExtras {
    /// Rules, silences and sealed receivers: a line for each node, which a node merges when it starts.
    alerts: String,
    audit: String,
    /// A digest of the cluster secret, if that is known.
    secret: Option<String>,
    /// Notes for the operator on what a restore cannot bring back.
    pub(crate) left_out: Vec<String>,
    /// The files that could not be read, in sentences.
    #[serde(skip)]
    pub(crate) damage: Vec<String>,
}

impl BackupExtras {
    /// Reads the extras of a cluster from some of its data folders.
    pub(crate) fn of(
        metadata: &ClusterMetadata,
        folders: &[PathBuf],
        secret: Option<&ClusterSecret>,
    ) -> Self {
        let mut it =
            Self { secret: secret.map(digest), left_out: placement(metadata), ..Self::default() };
        it.alerts = it.gather(folders, ALERTS, |bytes| {
            let mut lines = Vec::new();
            for state in Deserializer::from_slice(bytes).into_iter::<Map<_, _>>() {
                let mut state = state?;
                // Pending and firing alerts are about the old nodes.
                state.insert("alerts".to_owned(), Map::new().into());
                lines.push(Value::Object(state).to_string());
            }
            // No node writes an empty file.
            if lines.is_empty() {
                Err(io::ErrorKind::UnexpectedEof.into())
            } else {
                Ok(lines.join("\n"))
            }
        });
        it
    }

    /// Adds the entries of the audit log that stopped nodes have not committed.
    pub(crate) fn with_audit_log(mut self, folders: &[PathBuf]) -> Self {
        self.audit = self.gather(folders, AUDIT, |it| Ok(String::from_utf8_lossy(it).into()));
        self
    }

    /// Joins the lines of the files of a name. An unreadable one is noted: it must not cost the whole backup.
    fn gather(
        &mut self,
        folders: &[PathBuf],
        name: &str,
        read: fn(&[u8]) -> io::Result<String>,
    ) -> String {
        let mut all = String::new();
        for path in folders.iter().map(|it| it.join(name)) {
            match fs::read(&path).and_then(|it| read(&it)) {
                Ok(text) => all.extend(text.lines().flat_map(|it| [it, "\n"])),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    tracing::error!(?path, %error, "a file is unreadable; the backup lacks it");
                    self.damage.push(format!("{} cannot be read: {error}.", path.display()));
                    self.left_out.push(format!("{}, which was unreadable", path.display()));
                }
            }
        }
        all
    }

    /// Writes the extras, and returns the names of their chunks.
    pub(crate) async fn store(&self, archive: &Archive) -> Result<Vec<String>, Problem> {
        let (mut chunker, mut names) = (RowChunker::default(), Vec::new());
        for piece in serde_json::to_vec(self).expect("they are texts").chunks(ROW_BYTES_MAX) {
            chunker
                .add(RowWrite { key: "extras".into(), value: Some(Bytes::copy_from_slice(piece)) });
        }
        chunker.end_chunk();
        for chunk in chunker.chunks {
            names.push(archive.put_chunk(&chunk).await?.0);
        }
        Ok(names)
    }

    /// Reads what [`BackupExtras::store`] has written. Older backups have no such chunks.
    pub(crate) async fn load(archive: &Archive, chunks: &[String]) -> Result<Self, Problem> {
        if chunks.is_empty() {
            let all = "alert rules, silences, receivers, weights, drains, pins and the region: older backups have none";
            return Ok(Self { left_out: vec![all.to_owned()], ..Self::default() });
        }
        let mut json = Vec::new();
        for name in chunks {
            let writes = archive.chunk(name).await?.into_iter().flat_map(|it| it.writes);
            json.extend(writes.filter_map(|it| it.value).flatten());
        }
        serde_json::from_slice(&json)
            .map_err(|error| DAMAGED.because(format!("The alert rules are unreadable: {error}.")))
    }

    /// Whether the old cluster had this secret. None if the backup does not say.
    pub(crate) fn has_secret(&self, secret: &ClusterSecret) -> Option<bool> {
        self.secret.as_ref().map(|it| *it == digest(secret))
    }

    /// Puts the files into the data folder of a node whose parts have not opened yet.
    pub(crate) fn unpack(&self, folder: &Path) -> io::Result<()> {
        for (name, text) in [(ALERTS, &self.alerts), (AUDIT, &self.audit)] {
            if !text.is_empty() {
                boot::file::replace(&folder.join(name), text.as_bytes())?;
            }
        }
        Ok(())
    }
}

fn digest(secret: &ClusterSecret) -> String {
    hex(&secret.derive("restore"))
}

/// The placement that operators have set for the nodes of a cluster.
fn placement(metadata: &ClusterMetadata) -> Vec<String> {
    let name = |node: &NodeId| metadata.nodes.get(node).map_or("a removed node", |it| &it.name);
    let weights = metadata.nodes.values().filter(|it| it.weight != USUAL_WEIGHT);
    let weights = weights.map(|it| format!("the weight {} of {}", it.weight, it.name));
    let drains = metadata.drains.keys().map(|it| format!("the drain of {}", name(it)));
    let pins =
        metadata.pins.iter().map(|(shard, it)| format!("the pin of shard {shard} to {}", name(it)));
    let region = metadata.region.iter().map(|it| format!("the preferred region {it}"));
    let blobs = metadata.blob_stores.map(|_| "the move of the blobs to another store".to_owned());
    weights.chain(drains).chain(pins).chain(region).chain(blobs).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chunks(keys: impl Iterator<Item = u32>) -> BTreeSet<Vec<u8>> {
        let mut chunker = RowChunker::default();
        for key in keys {
            chunker.add(RowWrite {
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
