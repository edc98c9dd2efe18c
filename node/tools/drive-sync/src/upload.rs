//! Uploads in batches: the blocks that the drive lacks, their lists, and the commits. A member of a shared folder may
//! not name blocks, and sends whole files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use drive::drive::api::{
    AddDriveLists, BlockHash, COMMITTED_MAX, ChangeCursor, CommitDriveFiles, DrivePath, EntryId,
    FindMissingBlocks, HASHES_MAX, LIST_HASHES_MAX, NewFile, PinDriveFiles, RevisionId, ShareKey,
};
use drive::drive::reconcile::{SyncAttributes, SyncItem, key};
use entity::Id;
use futures::{StreamExt, TryStreamExt, stream};
use reqwest::{Body, Method, RequestBuilder};
use serde::Deserialize;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

use crate::device::TargetMetadata;
use crate::error::at;
use crate::remote::{DriveClient, RemoteEntryBody, decode, with_query};
use crate::scan::{LocalScan, read_ahead};
use crate::{SyncError, SyncedFolder};

/// Bytes of blocks after which a request or a batch ends.
const BATCH_BYTES: u64 = 4 << 20;

/// Batches at once, and requests of one batch at once.
pub(crate) const AHEAD: usize = 4;

/// The weight of each byte of a file's path in a batch. So a commit stays within the size of a request.
const PATH_WEIGHT: u64 = 256;

/// Into how many parts a batch that has failed is split. Two such steps find the file at fault.
const RETRIED_PARTS: usize = 30;

/// An upload in progress.
struct PendingUpload {
    /// Below the synchronized folder, as the drive spells it.
    path: DrivePath,
    new: NewFile,
}

#[derive(Deserialize)]
struct MissingBlocksBody {
    missing: Vec<BlockHash>,
}

#[derive(Deserialize)]
struct CommitReplyBody {
    files: Vec<WrittenFileBody>,
    changes: Option<ChangeCursor>,
}

#[derive(Deserialize)]
struct WrittenFileBody {
    entry: Id,
    revision: RevisionId,
    conflicted_name: Option<String>,
    /// The cursor behind its commit.
    #[serde(skip)]
    changes: Option<ChangeCursor>,
}

impl SyncedFolder {
    /// Sends files. `created` has the entries of the folders that are newer than the last pull.
    pub(crate) async fn upload(
        &mut self,
        targets: Vec<TargetMetadata>,
        created: &BTreeMap<String, Id>,
        scan: &LocalScan,
    ) -> Result<(), SyncError> {
        let mut uploads = Vec::new();
        for (path, SyncAttributes { mode, modified_at }) in self.pin_replaced(targets).await? {
            let Some(folder) = self.folder_of(&path, created) else { continue };
            let content = scan.files[&key(&path)].content;
            let base = self.state.remote.get(&key(&path)).and_then(|it| it.revision);
            let new = self.absolute(&path).map(|path| NewFile {
                path,
                content,
                base,
                modified_at,
                mode,
                folder: Some(folder),
            });
            uploads.extend(self.settle(&path, new)?.map(|new| PendingUpload { path, new }));
        }
        let size = |it: &PendingUpload| scan.tree[&key(&it.path)].size;
        self.remote.begin("uploading", uploads.iter().map(size).sum());
        let (remote, share) = (&Arc::clone(&self.remote), self.state.share);
        let batches = batches(&uploads, if share.is_some() { 1 } else { HASHES_MAX }, |it| {
            size(it) + PATH_WEIGHT * it.new.path.as_str().len() as u64
        });
        let sent = batches
            .into_iter()
            .map(|batch| singly_if_refused(batch, |it| send(it, share, scan, remote)));
        let mut sent = stream::iter(sent).buffer_unordered(AHEAD).flat_map(stream::iter);
        while let Some((PendingUpload { path, new }, written)) = sent.next().await {
            let Some(written) = self.settle(path, written)? else { continue };
            self.summary.uploaded += 1;
            self.holds.note_upload(path);
            // The next pass finds a conflicted copy as it would that of another device.
            if written.conflicted_name.is_none() {
                let (own, WrittenFileBody { entry, revision, changes, .. }) =
                    (&scan.tree[&key(path)], written);
                let theirs = SyncItem { id: Some(entry), revision: Some(revision), ..own.clone() };
                if new.mode == own.mode {
                    self.state.base.accept(own, &theirs);
                } else {
                    self.state.base.agree(own, &theirs);
                }
                self.state.uploaded.push((revision, changes));
            }
        }
        Ok(())
    }

    /// Has the uploads of shared files that were replaced here pin their links and members, and returns the targets that may be sent.
    async fn pin_replaced(
        &mut self,
        targets: Vec<TargetMetadata>,
    ) -> Result<Vec<TargetMetadata>, SyncError> {
        let (mut replaced, mut ready) = (Vec::new(), Vec::new());
        for target in targets {
            let key = key(&target.0);
            let shared = self.state.remote.get(&key).filter(|it| it.is_shared);
            match shared.and_then(|it| it.id).filter(|_| self.state.base.is_replaced(&key)) {
                Some(entry) => replaced.push((target, EntryId(entry))),
                None => ready.push(target),
            }
        }
        for batch in replaced.chunks(COMMITTED_MAX) {
            for ((target, _), done) in singly_if_refused(batch, |it| self.pin(it)).await {
                if self.settle(&target.0, done)?.is_some() {
                    // A member cannot see which files have links.
                    let path = self.state.share.is_none().then(|| target.0.to_string());
                    self.summary.unshared.extend(path);
                    ready.push(target.clone());
                }
            }
        }
        Ok(ready)
    }

    async fn pin(&self, batch: &[(TargetMetadata, EntryId)]) -> Result<Vec<()>, SyncError> {
        let entries = batch.iter().map(|it| it.1).collect();
        let request = PinDriveFiles { share: self.state.share, entries };
        self.remote.post_json("pins", &request).await.map(|_| vec![(); batch.len()])
    }
}

/// Streams a file into a shared folder. The request breaks off at a block that is not the scanned one.
async fn send_whole(
    PendingUpload { path, new }: &PendingUpload,
    share: ShareKey,
    scan: &LocalScan,
    remote: &DriveClient,
) -> Result<WrittenFileBody, SyncError> {
    let (file, hashed) = (scan.file(&scan.tree[&key(path)].path), &scan.files[&key(path)]);
    let given = [
        ("base", new.base.map(|it| it.to_string())),
        ("folder", new.folder.map(|it| it.to_string())),
        ("mode", new.mode.map(|it| it.bits().to_string())),
        ("modified_at", new.modified_at.map(|it| it.to_string())),
        ("path", Some(new.path.to_string())),
        ("share", Some(share.to_string())),
    ];
    let (route, (failures, mut failed)) = (with_query("content", &given), mpsc::channel(1));
    let attach = |request: RequestBuilder| {
        let (file, failures, places) = (file.clone(), failures.clone(), hashed.places());
        let blocks = stream::iter(places.collect::<Vec<_>>()).map(move |(hash, offset, size)| {
            let block =
                read_block(&file, hash, offset, size).and_then(|it| it.ok_or(SyncError::Changing));
            block.map_err(|error| {
                // One failure is enough.
                failures.try_send(error).ok();
                SyncError::Changing
            })
        });
        request.header("content-length", hashed.stamp.size).body(Body::wrap_stream(blocks))
    };
    let stored: RemoteEntryBody = tokio::select! {
        Some(error) = failed.recv() => return Err(error),
        answer = remote.send(Method::PUT, &route, hashed.stamp.size, attach) => decode(&answer?)?,
    };
    remote.progress.inc(hashed.stamp.size);
    let revision =
        stored.file.ok_or_else(|| SyncError::Answer("it is no file".to_owned()))?.revision;
    let name = stored.path.names().next_back().filter(|_| key(&stored.path) != key(&new.path));
    Ok(WrittenFileBody {
        entry: stored.id,
        revision,
        conflicted_name: name.map(str::to_owned),
        changes: None,
    })
}

async fn send(
    batch: &[PendingUpload],
    share: Option<ShareKey>,
    scan: &LocalScan,
    remote: &DriveClient,
) -> Result<Vec<WrittenFileBody>, SyncError> {
    if let Some(share) = share {
        return Ok(vec![send_whole(&batch[0], share, scan, remote).await?]);
    }
    let (mut sources, mut hashes, mut lists) = (BTreeMap::new(), Vec::new(), Vec::new());
    let files: Vec<_> = batch
        .iter()
        .map(|it| key(&it.path))
        .map(|it| (scan.file(&scan.tree[&it].path), &scan.files[&it]))
        .collect();
    for (file, hashed) in &files {
        for (hash, offset, size) in hashed.places() {
            hashes.extend(sources.insert(hash, (file, offset, size)).is_none().then_some(hash));
        }
        lists.extend(hashed.tree().1);
    }
    hashes.extend(lists.iter().map(|it| BlockHash::of_list(it)));
    let mut missing = BTreeSet::new();
    for hashes in hashes.chunks(HASHES_MAX) {
        let question = FindMissingBlocks { hashes: hashes.to_vec() };
        missing
            .extend(remote.post::<MissingBlocksBody>("blocks/missing", &question).await?.missing);
    }

    let blocks: Vec<_> = hashes
        .iter()
        .filter(|it| missing.contains(it))
        .filter_map(|it| sources.get_key_value(it))
        .collect();
    let all: u64 = files.iter().map(|it| it.1.stamp.size).sum();
    remote.progress.inc(all - blocks.iter().map(|it| it.1.2).sum::<u64>());
    let requests = batches(&blocks, HASHES_MAX, |it| it.1.2).into_iter().map(|blocks| async move {
        let places: Vec<_> = blocks
            .iter()
            .map(|&(hash, &(file, offset, size))| (PathBuf::clone(file), *hash, offset, size))
            .collect();
        // The other batches continue while this one waits for the disk.
        let body =
            spawn_blocking(move || read_body(&places)).await.expect("reading does not panic")?;
        remote.post_bytes("blocks", "application/octet-stream", body.into()).await?;
        remote.progress.inc(blocks.iter().map(|it| it.1.2).sum());
        Ok::<_, SyncError>(())
    });
    stream::iter(requests).buffer_unordered(AHEAD).try_collect::<()>().await?;
    lists.retain(|it| missing.contains(&BlockHash::of_list(it)));
    for lists in lists.chunks(HASHES_MAX / LIST_HASHES_MAX) {
        remote.post_json("lists", &AddDriveLists { lists: lists.to_vec() }).await?;
    }

    let mut written = Vec::new();
    for files in batch.chunks(COMMITTED_MAX) {
        let commit = CommitDriveFiles { files: files.iter().map(|it| it.new.clone()).collect() };
        let CommitReplyBody { files, changes } = match remote.post("commits", &commit).await {
            // The rest is sent again by itself, and then meets the error first.
            Err(_) if !written.is_empty() => break,
            answer => answer?,
        };
        written.extend(files.into_iter().map(|it| WrittenFileBody { changes, ..it }));
    }
    Ok(written)
}

/// Reads blocks by file, hash, offset and size, and puts each behind its length.
fn read_body(blocks: &[(PathBuf, BlockHash, u64, u64)]) -> Result<Vec<u8>, SyncError> {
    for (file, _, offset, _) in blocks {
        read_ahead(file, *offset);
    }
    let bytes: u64 = blocks.iter().map(|it| 4 + it.3).sum();
    let mut body = Vec::with_capacity(usize::try_from(bytes).expect("a request has a few MiB"));
    for (file, hash, offset, size) in blocks {
        body.extend(u32::try_from(*size).expect("a block has at most 4 MiB").to_be_bytes());
        body.extend(read_block(file, *hash, *offset, *size)?.ok_or(SyncError::Changing)?);
    }
    Ok(body)
}

/// Reads a block of a file; none if other bytes are there now.
pub(crate) fn read_block(
    file: &Path,
    hash: BlockHash,
    offset: u64,
    size: u64,
) -> Result<Option<Vec<u8>>, SyncError> {
    let mut bytes = vec![0; usize::try_from(size).expect("a block has at most 4 MiB")];
    match File::open(file).and_then(|it| it.read_exact_at(&mut bytes, offset)) {
        Err(error)
            if matches!(
                error.kind(),
                std::io::ErrorKind::NotFound | std::io::ErrorKind::UnexpectedEof
            ) =>
        {
            Ok(None)
        }
        read => read.map(|()| Some(bytes).filter(|it| BlockHash::of(it) == hash)).map_err(at(file)),
    }
}

/// Splits items into batches, each of at most `count` items, and ended by the item that reaches [`BATCH_BYTES`].
pub(crate) fn batches<T>(items: &[T], count: usize, weight: impl Fn(&T) -> u64) -> Vec<&[T]> {
    let (mut batches, mut from, mut bytes) = (Vec::new(), 0, 0);
    for (at, item) in items.iter().enumerate() {
        bytes += weight(item);
        if bytes >= BATCH_BYTES || at + 1 - from == count || at + 1 == items.len() {
            batches.push(&items[from..=at]);
            (from, bytes) = (at + 1, 0);
        }
    }
    batches
}

/// Transfers a batch, and returns how it went for each file. If one file makes it fail, the others go without it.
/// A transfer may stop early.
pub(crate) async fn singly_if_refused<'a, T, R, F: Future<Output = Result<Vec<R>, SyncError>>>(
    batch: &'a [T],
    transfer: impl Fn(&'a [T]) -> F,
) -> Vec<(&'a T, Result<R, SyncError>)> {
    let (mut results, mut left) = (Vec::new(), vec![batch]);
    while let Some(batch) = left.pop() {
        match transfer(batch).await {
            Ok(done) => {
                left.extend((1..batch.len()).contains(&done.len()).then(|| &batch[done.len()..]));
                results.extend(batch.iter().zip(done.into_iter().map(Ok)));
            }
            Err(error) if error.is_general() => {
                return results.into_iter().chain([(&batch[0], Err(error))]).collect();
            }
            Err(error) if batch.len() == 1 => results.push((&batch[0], Err(error))),
            Err(_) => left.extend(batch.chunks(batch.len().div_ceil(RETRIED_PARTS)).rev()),
        }
    }
    results
}
