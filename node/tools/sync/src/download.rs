//! Downloads: small files in batches, large ones from the blocks that local files have and those that they lack.
//!
//! A file is put together in `.roost/partial`, each block is checked against its hash, and then it replaces the old one.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::UNIX_EPOCH;

use boot::world;
use bytes::Bytes;
use drive::drive::api::{BLOCK_BYTES_MAX, BLOCK_BYTES_MIN, BlockHash, DrivePath, LocateContent};
use drive::drive::reconcile::{Item, key};
use entity::{Id, Time};
use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt, stream};
use reqwest::Method;
use serde::Deserialize;
use serde_json::json;
use tokio::task::spawn_blocking;

use crate::act::sync_folder_of;
use crate::error::at;
use crate::remote::Remote;
use crate::scan::{Scan, identity};
use crate::state::{Hashed, Stamp};
use crate::upload::{AHEAD, batches, read_block, singly_if_refused};
use crate::{Device, SyncError};

/// Most ranges of one request.
const RANGES_MAX: usize = 100;

/// A block, with its offset and its size.
type Place = (BlockHash, u64, u64);

/// A file that has its place, with its identity; or why it has not.
type Installed = Result<(Hashed, Option<Id>), SyncError>;

/// A file on its way.
#[derive(Clone)]
struct Download {
    theirs: Item,
    content: BlockHash,
    partial: PathBuf,
    target: PathBuf,
    /// What it replaces.
    seen: Option<Stamp>,
}

/// What all downloads of a pass share.
struct Downloader<'a> {
    remote: &'a Remote,
    scan: &'a Scan,
    /// The key of a local file with each block, and its offset there.
    sources: OnceLock<BTreeMap<BlockHash, (&'a str, u64)>>,
}

#[derive(Deserialize)]
struct Blocks {
    blocks: Vec<Block>,
    next: Option<u64>,
}

#[derive(Deserialize)]
struct Block {
    hash: BlockHash,
    size: u64,
}

impl Device {
    pub(crate) async fn download(
        &mut self,
        paths: impl Iterator<Item = DrivePath>,
        scan: &Scan,
    ) -> Result<(), SyncError> {
        let prepare = |path: DrivePath| {
            let (key, target) = (key(&path), scan.file(&path));
            let (theirs, seen) =
                (self.state.remote[&key].clone(), scan.files.get(&key).map(|it| it.stamp));
            let partial = self.store.partial().join(BlockHash::of(key.as_bytes()).to_string());
            Download {
                content: theirs.content.expect("it is a file"),
                theirs,
                partial,
                target,
                seen,
            }
        };
        let (small, large): (Vec<_>, Vec<_>) =
            paths.map(prepare).partition(|it| it.theirs.size <= BLOCK_BYTES_MIN as u64);
        self.remote.begin("downloading", small.iter().chain(&large).map(|it| it.theirs.size).sum());
        let remote = Arc::clone(&self.remote);
        let downloader = Downloader { remote: &remote, scan, sources: OnceLock::new() };
        let batches =
            batches(&small, RANGES_MAX, |it| it.theirs.size).into_iter().chain(large.chunks(1));
        let fetched = batches.map(|batch| singly_if_refused(batch, |it| downloader.fetch(it)));
        let mut fetched = stream::iter(fetched).buffer_unordered(AHEAD).flat_map(stream::iter);
        while let Some((Download { theirs, .. }, done)) = fetched.next().await {
            if let Some((hashed, id)) = self.settle(&theirs.path, done.flatten())? {
                self.state.base.agree(theirs, id, theirs.id);
                // A file that another client has listed in its own way is read again.
                if hashed.tree().0 == hashed.content {
                    self.state.hashed.insert(hashed.stamp.inode, hashed);
                }
                self.summary.downloaded += 1;
            }
        }
        Ok(())
    }
}

impl Downloader<'_> {
    async fn fetch(&self, batch: &[Download]) -> Result<Vec<Installed>, SyncError> {
        let mut whole = Vec::new();
        if batch[0].theirs.size <= BLOCK_BYTES_MIN as u64 {
            let ranges = batch.iter().map(|it| LocateContent {
                content: it.content,
                from: 0,
                to: it.theirs.size,
            });
            whole = self.ranges(ranges.collect()).await?;
        }
        let mut all = Vec::new();
        for (index, it) in batch.iter().enumerate() {
            // A small file is one block, unless its client has put that into a list.
            all.push(match whole.get(index).filter(|bytes| BlockHash::of(bytes) == it.content) {
                Some(bytes) => {
                    fs::write(&it.partial, bytes).map_err(at(&it.partial))?;
                    Vec::from_iter((!bytes.is_empty()).then_some((it.content, it.theirs.size)))
                }
                None => self.assemble(it).await?,
            });
        }
        let finishing = batch.iter().cloned().map(|it| spawn_blocking(move || it.finish()));
        try_join_all(finishing)
            .await
            .expect("finishing does not panic")
            .into_iter()
            .collect::<Result<(), _>>()?;
        let done = batch.iter().zip(all).map(|(it, blocks)| it.install(blocks)).collect();
        let folders: BTreeMap<_, _> =
            batch.iter().map(|it| (it.target.parent(), &it.target)).collect();
        folders.into_values().try_for_each(|it| sync_folder_of(it))?;
        Ok(done)
    }

    /// Writes the blocks of a file, and yields them. What an interrupted run has written stays.
    async fn assemble(&self, it: &Download) -> Result<Vec<(BlockHash, u64)>, SyncError> {
        let (blocks, partial) = (self.blocks(it).await?, &it.partial);
        let file = File::options()
            .create(true)
            .truncate(false)
            .write(true)
            .open(partial)
            .map_err(at(partial))?;
        let written = file.metadata().map_err(at(partial))?.len();
        let sources = self.sources.get_or_init(|| {
            let files = self.scan.files.iter().filter(|(key, _)| self.scan.tree.contains_key(*key));
            files
                .flat_map(|(key, it)| {
                    it.places().map(move |(hash, offset, _)| (hash, (&**key, offset)))
                })
                .collect()
        });
        let (mut offset, mut fresh, mut local, mut seen) =
            (0, Vec::new(), Vec::new(), BTreeMap::new());
        for &(hash, size) in &blocks {
            if offset < written && read_block(partial, hash, offset, size)?.is_some() {
                self.remote.progress.inc(size);
            } else if let Some((key, from)) = sources.get(&hash) {
                local.push((
                    (hash, offset, size),
                    self.scan.file(&self.scan.tree[*key].path),
                    *from,
                ));
            } else if let Some(from) = seen.get(&hash) {
                local.push(((hash, offset, size), partial.clone(), *from));
            } else {
                fresh.push((hash, offset, size));
            }
            seen.entry(hash).or_insert(offset);
            offset += size;
        }

        self.fill(it, &file, &fresh).await?;
        let mut changed = Vec::new();
        for ((hash, offset, size), source, from) in local {
            match read_block(&source, hash, from, size)? {
                Some(bytes) => file
                    .write_all_at(&bytes, offset)
                    .map(|()| self.remote.progress.inc(size))
                    .map_err(at(partial))?,
                None => changed.push((hash, offset, size)),
            }
        }
        self.fill(it, &file, &changed).await?;
        file.set_len(offset).map_err(at(partial))?;
        Ok(blocks)
    }

    async fn blocks(&self, it: &Download) -> Result<Vec<(BlockHash, u64)>, SyncError> {
        let (mut blocks, mut cursor) = (Vec::new(), Some(0));
        while let Some(from) = cursor {
            let given =
                [("content", Some(it.content.to_string())), ("cursor", Some(from.to_string()))];
            let page: Blocks = self.remote.query(Method::GET, "blocks", &given).await?;
            blocks.extend(page.blocks.iter().map(|it| (it.hash, it.size)));
            cursor = page.next.filter(|next| (from + 1..it.theirs.size).contains(next));
        }
        let is_whole = blocks.iter().all(|it| it.1 <= BLOCK_BYTES_MAX as u64)
            && blocks.iter().map(|it| it.1).sum::<u64>() == it.theirs.size;
        is_whole
            .then_some(blocks)
            .ok_or_else(|| SyncError::Answer("the blocks do not make up the file".to_owned()))
    }

    /// Fetches blocks, and writes each at its place.
    async fn fill(&self, it: &Download, file: &File, places: &[Place]) -> Result<(), SyncError> {
        let requests =
            batches(places, RANGES_MAX, |it| it.2).into_iter().map(|places| async move {
                let ranges = places.iter().map(|&(_, from, size)| LocateContent {
                    content: it.content,
                    from,
                    to: from + size,
                });
                for ((hash, offset, _), bytes) in
                    places.iter().zip(self.ranges(ranges.collect()).await?)
                {
                    if BlockHash::of(&bytes) != *hash {
                        return Err(SyncError::Answer("a block does not have its hash".to_owned()));
                    }
                    file.write_all_at(&bytes, *offset).map_err(at(&it.partial))?;
                }
                Ok(())
            });
        stream::iter(requests).buffer_unordered(AHEAD).try_collect().await
    }

    async fn ranges(&self, ranges: Vec<LocateContent>) -> Result<Vec<Bytes>, SyncError> {
        let mut bytes = self.remote.post_json("ranges", &json!({ "ranges": ranges })).await?;
        if bytes.len() as u64 != ranges.iter().map(|it| it.to - it.from).sum::<u64>() {
            return Err(SyncError::Answer("it has another length than the ranges".to_owned()));
        }
        self.remote.progress.inc(bytes.len() as u64);
        self.remote.traffic.fetched_at.store(world::now().micros(), Relaxed);
        Ok(ranges
            .iter()
            .map(|it| bytes.split_to(usize::try_from(it.to - it.from).expect("it is in memory")))
            .collect())
    }
}

impl Download {
    /// Gives the whole file its time and the permissions of the one that it replaces, and makes it durable.
    fn finish(&self) -> Result<(), SyncError> {
        let finish = |file: File| {
            file.set_modified(UNIX_EPOCH + self.theirs.modified_at.since(Time(0)))?;
            if let Ok(old) = fs::metadata(&self.target) {
                file.set_permissions(old.permissions())?;
            }
            file.sync_all()
        };
        File::open(&self.partial).and_then(finish).map_err(at(&self.partial))
    }

    fn install(&self, blocks: Vec<(BlockHash, u64)>) -> Installed {
        let target: &Path = &self.target;
        let file = File::open(&self.partial).map_err(at(&self.partial))?;
        let written = file.metadata().map_err(at(target))?;
        if Stamp::at(target)? != self.seen {
            return Err(SyncError::Changing);
        }
        fs::rename(&self.partial, target).map_err(at(target))?;
        // Only the time of the rename is taken anew: a write that follows at once shows in the rest.
        let changed = Stamp::of(&file.metadata().map_err(at(target))?).changed;
        let mut stamp = Stamp::of(&written);
        stamp.changed = changed;
        Ok((Hashed { stamp, content: self.content, blocks }, identity(&written)))
    }
}
