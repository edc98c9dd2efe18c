//! Uploads in batches: the blocks that the drive lacks, their lists, and one commit.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use drive::drive::api::{
    AddDriveLists, BlockHash, COMMITTED_MAX, CommitDriveFiles, DrivePath, FindMissingBlocks,
    HASHES_MAX, LIST_HASHES_MAX, NewFile,
};
use drive::drive::reconcile::key;
use entity::Id;
use futures::{StreamExt, TryStreamExt, stream};
use reqwest::Method;
use serde::Deserialize;

use crate::act::rename;
use crate::error::at;
use crate::remote::Remote;
use crate::scan::Scan;
use crate::state::Stamp;
use crate::{Device, SyncError};

/// Bytes of blocks after which a request or a batch ends.
const BATCH_BYTES: u64 = 4 << 20;

/// Batches at once, and requests of one batch at once.
pub(crate) const AHEAD: usize = 4;

/// What the path of a file weighs in a batch, per byte. So a commit stays within the size of a request.
const PATH_WEIGHT: u64 = 256;

/// A file on its way.
struct Upload {
    /// Below the synchronized folder, as the drive spells it.
    path: DrivePath,
    new: NewFile,
}

#[derive(Deserialize)]
struct Missing {
    missing: Vec<BlockHash>,
}

#[derive(Deserialize)]
struct Committed {
    files: Vec<Written>,
}

#[derive(Deserialize)]
struct Written {
    entry: Id,
    conflicted_name: Option<String>,
}

impl Device {
    pub(crate) async fn upload(
        &mut self,
        paths: impl Iterator<Item = DrivePath>,
        scan: &Scan,
    ) -> Result<(), SyncError> {
        let mut uploads = Vec::new();
        for path in paths {
            let (own, base) = (
                &scan.tree[&key(&path)],
                self.state.remote.get(&key(&path)).and_then(|it| it.revision),
            );
            let (content, modified_at) =
                (own.content.expect("it is a file"), Some(own.modified_at));
            let new = self.absolute(&path).map(|path| NewFile { path, content, base, modified_at });
            uploads.extend(self.settle(&path, new)?.map(|new| Upload { path, new }));
        }
        let size = |it: &Upload| scan.tree[&key(&it.path)].size;
        self.remote.begin("uploading", uploads.iter().map(size).sum());
        let remote = Arc::clone(&self.remote);
        let batches = batches(&uploads, COMMITTED_MAX, |it| {
            size(it) + PATH_WEIGHT * it.new.path.as_str().len() as u64
        });
        let sent =
            batches.into_iter().map(|batch| singly_if_refused(batch, |it| send(it, scan, &remote)));
        let mut sent = stream::iter(sent).buffer_unordered(AHEAD).flat_map(stream::iter);
        while let Some((Upload { path, .. }, written)) = sent.next().await {
            let Some(Written { entry, conflicted_name }) = self.settle(path, written)? else {
                continue;
            };
            let own = &scan.tree[&key(path)];
            self.summary.uploaded += 1;
            let Some(name) = conflicted_name else {
                self.state.base.agree(own, own.id, Some(entry));
                continue;
            };
            let copy = own
                .path
                .split()
                .unwrap_or_default()
                .0
                .join(&name)
                .map_err(|it| SyncError::Answer(it.to_string()))?;
            self.settle(path, rename(&scan.file(&own.path), &scan.file(&copy)))?;
        }
        Ok(())
    }
}

async fn send(batch: &[Upload], scan: &Scan, remote: &Remote) -> Result<Vec<Written>, SyncError> {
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
        missing.extend(remote.post::<Missing>("blocks/missing", &question).await?.missing);
    }

    let blocks: Vec<_> = hashes
        .iter()
        .filter(|it| missing.contains(it))
        .filter_map(|it| sources.get_key_value(it))
        .collect();
    let all: u64 = files.iter().map(|it| it.1.stamp.size).sum();
    remote.progress.inc(all - blocks.iter().map(|it| it.1.2).sum::<u64>());
    let requests = batches(&blocks, HASHES_MAX, |it| it.1.2).into_iter().map(|blocks| async move {
        let mut body = Vec::new();
        for (hash, (file, offset, size)) in blocks {
            body.extend(u32::try_from(*size).expect("a block has at most 4 MiB").to_be_bytes());
            body.extend(read_block(file, **hash, *offset, *size)?.ok_or(SyncError::Changing)?);
        }
        remote
            .send(Method::POST, "blocks", Some(("application/octet-stream", body.into())))
            .await?;
        remote.progress.inc(blocks.iter().map(|it| it.1.2).sum());
        Ok::<_, SyncError>(())
    });
    stream::iter(requests).buffer_unordered(AHEAD).try_collect::<()>().await?;
    lists.retain(|it| missing.contains(&BlockHash::of_list(it)));
    for lists in lists.chunks(HASHES_MAX / LIST_HASHES_MAX) {
        remote.post_json("lists", &AddDriveLists { lists: lists.to_vec() }).await?;
    }

    for (file, hashed) in &files {
        Stamp::at(file)?.filter(|it| *it == hashed.stamp).ok_or(SyncError::Changing)?;
    }
    let commit = CommitDriveFiles { files: batch.iter().map(|it| it.new.clone()).collect() };
    Ok(remote.post::<Committed>("commits", &commit).await?.files)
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

/// Transfers a batch, and yields how it went for each file. If one file makes it fail, the others go without it.
pub(crate) async fn singly_if_refused<'a, T, R, F: Future<Output = Result<Vec<R>, SyncError>>>(
    batch: &'a [T],
    transfer: impl Fn(&'a [T]) -> F,
) -> Vec<(&'a T, Result<R, SyncError>)> {
    let (mut results, mut left) = (Vec::new(), vec![batch]);
    while let Some(batch) = left.pop() {
        match transfer(batch).await {
            Ok(done) => results.extend(batch.iter().zip(done.into_iter().map(Ok))),
            Err(error) if error.is_general() => {
                return results.into_iter().chain([(&batch[0], Err(error))]).collect();
            }
            Err(error) if batch.len() == 1 => results.push((&batch[0], Err(error))),
            Err(_) => left.extend(batch.chunks(1).rev()),
        }
    }
    results
}
