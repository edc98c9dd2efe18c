//! Downloads: small files in batches, large ones from the blocks that local files have and those that they lack. A member
//! of a shared folder may not name blocks, and fetches whole files.
//!
//! A file is put together in `.roost/partial`, each block is checked against its hash, and then it replaces the old one.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

use boot::world;
use bytes::Bytes;
use drive::drive::api::{
    BLOCK_BYTES_MAX, BLOCK_BYTES_MIN, BlockHash, DrivePath, LocateContent, ShareKey,
};
use drive::drive::reconcile::{SyncAttributes, SyncItem, key};
use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt, stream};
use reqwest::Method;
use serde::Deserialize;
use serde_json::json;
use tokio::task::spawn_blocking;

use crate::device::{TargetMetadata, rename, set_attributes, sync_folder_of};
use crate::error::at;
use crate::remote::{DriveClient, with_query};
use crate::scan::{FilesOpenForWriting, LocalScan, cut, item_of};
use crate::state::{FileStamp, HashedFile};
use crate::trash::{DiscardedFile, LocalTrash, discard};
use crate::upload::{AHEAD, batches, read_block, singly_if_refused};
use crate::{SyncError, SyncedFolder};

/// Most ranges of one request.
const RANGES_MAX: usize = 100;

/// A block, with its offset and its size.
type BlockLocation = (BlockHash, u64, u64);

/// An installed file with the one that it has replaced, or the error.
type InstalledFile = Result<(SyncItem, HashedFile, Option<DiscardedFile>), SyncError>;

/// A download in progress.
#[derive(Clone)]
struct PendingDownload {
    theirs: SyncItem,
    content: BlockHash,
    partial: PathBuf,
    /// The path as the device spells it.
    path: DrivePath,
    attributes: SyncAttributes,
}

/// State shared by all downloads of a pass.
struct Downloader<'a> {
    remote: &'a DriveClient,
    scan: &'a LocalScan,
    trash: &'a LocalTrash,
    /// The shared folder, with the synchronized path in it.
    share: Option<(ShareKey, DrivePath)>,
    /// The key of a local file with each block, and its offset there.
    sources: OnceLock<BTreeMap<BlockHash, (&'a str, u64)>>,
}

#[derive(Deserialize)]
struct BlockListBody {
    items: Vec<BlockBody>,
    next: Option<u64>,
}

#[derive(Deserialize)]
struct BlockBody {
    hash: BlockHash,
    size: u64,
}

impl SyncedFolder {
    pub(crate) async fn download(
        &mut self,
        targets: Vec<TargetMetadata>,
        scan: &LocalScan,
    ) -> Result<(), SyncError> {
        let (mut small, mut large) = (Vec::new(), Vec::new());
        for (path, attributes) in targets {
            if let Err(error) = scan.writers.check(&scan.file(&path)) {
                self.leave_out(&path, &error);
                continue;
            }
            let theirs = self.state.remote[&key(&path)].clone();
            let partial =
                self.store.partial().join(BlockHash::of(key(&path).as_bytes()).to_string());
            let is_small = theirs.size <= BLOCK_BYTES_MIN as u64 && self.state.share.is_none();
            let (content, all) = (
                theirs.content.expect("it is a file"),
                if is_small { &mut small } else { &mut large },
            );
            all.push(PendingDownload { theirs, content, partial, path, attributes });
        }
        self.remote.begin("downloading", small.iter().chain(&large).map(|it| it.theirs.size).sum());
        let (remote, trash) = (&Arc::clone(&self.remote), &Arc::clone(&self.trash));
        let share = self.state.share.map(|it| (it, self.state.root.clone()));
        let downloader = Downloader { remote, scan, trash, share, sources: OnceLock::new() };
        let batches =
            batches(&small, RANGES_MAX, |it| it.theirs.size).into_iter().chain(large.chunks(1));
        let fetched = batches.map(|batch| singly_if_refused(batch, |it| downloader.fetch(it)));
        let mut fetched = stream::iter(fetched).buffer_unordered(AHEAD).flat_map(stream::iter);
        while let Some((PendingDownload { theirs, partial, attributes, .. }, done)) =
            fetched.next().await
        {
            // The disk may be full, and the other files and the state need the room.
            if matches!(done, Err(SyncError::Io(..))) && partial.exists() {
                fs::remove_file(partial).map_err(at(partial))?;
            }
            if let Some((own, hashed, replaced)) = self.settle(&theirs.path, done.flatten())? {
                self.state.discarded.extend(replaced);
                if attributes.mode == theirs.mode {
                    self.state.base.accept(&own, theirs);
                } else {
                    self.state.base.agree(&own, theirs);
                }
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
    async fn fetch(&self, batch: &[PendingDownload]) -> Result<Vec<InstalledFile>, SyncError> {
        let mut whole = Vec::new();
        if batch[0].theirs.size <= BLOCK_BYTES_MIN as u64 && self.share.is_none() {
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
                    it.open()?.write_all_at(bytes, 0).map_err(at(&it.partial))?;
                    Vec::from_iter((!bytes.is_empty()).then_some((it.content, it.theirs.size)))
                }
                None => match &self.share {
                    Some(share) => self.fetch_whole(it, share).await?,
                    None => self.assemble(it).await?,
                },
            });
        }
        let finishing = batch.iter().cloned().map(|it| spawn_blocking(move || it.finish()));
        try_join_all(finishing)
            .await
            .expect("finishing does not panic")
            .into_iter()
            .collect::<Result<(), _>>()?;
        // A program may have opened a file during the download.
        let writers = FilesOpenForWriting::default();
        let done: Vec<_> =
            batch.iter().zip(all).map(|(it, blocks)| self.install(it, blocks, &writers)).collect();
        let files = self.one_per_folder(&done);
        let sync = move || files.iter().map(PathBuf::as_path).try_for_each(sync_folder_of);
        // Another batch may end the run while this one waits, and the state has to learn of each replaced file.
        if batch.len() == 1 || done.iter().flatten().any(|it| it.2.is_some()) {
            sync()?;
        } else {
            spawn_blocking(sync).await.expect("syncing does not panic")?;
        }
        Ok(done)
    }

    /// One installed file of each folder.
    fn one_per_folder(&self, done: &[InstalledFile]) -> Vec<PathBuf> {
        let paths = done.iter().flatten().map(|it| &it.0.path);
        let folders: BTreeMap<_, _> = paths.map(|it| (it.split().map(|it| it.0), it)).collect();
        folders.into_values().map(|it| self.scan.file(it)).collect()
    }

    fn install(
        &self,
        it: &PendingDownload,
        blocks: Vec<(BlockHash, u64)>,
        writers: &FilesOpenForWriting,
    ) -> InstalledFile {
        let target = self.scan.file(&it.path);
        let file = File::open(&it.partial).map_err(at(&it.partial))?;
        keep_group(&file, &target).map_err(at(&target))?;
        let written = file.metadata().map_err(at(&target))?;
        let replaced = if self.scan.files.contains_key(&key(&it.path)) {
            Some(discard(&it.path, Some(&it.partial), self.scan, self.trash, writers)?)
        } else {
            self.scan.check_folder_of(&it.path)?;
            rename(&it.partial, &target).map(|()| None)?
        };
        // Only the time of the rename is taken anew: a write that follows at once shows in the rest.
        let mut stamp = FileStamp::of(&written);
        stamp.changed = FileStamp::of(&file.metadata().map_err(at(&target))?).changed;
        let own = SyncItem { content: Some(it.content), ..item_of(&it.path, &written) };
        Ok((own, HashedFile { stamp, content: it.content, blocks }, replaced))
    }

    /// Writes a file of a shared folder range by range, and returns its blocks.
    async fn fetch_whole(
        &self,
        it: &PendingDownload,
        (share, root): &(ShareKey, DrivePath),
    ) -> Result<Vec<(BlockHash, u64)>, SyncError> {
        let (file, size) = (it.open()?, it.theirs.size);
        let given = [
            ("path", root.concat(&it.theirs.path).ok().map(String::from)),
            ("revision", it.theirs.revision.map(|it| it.to_string())),
            ("share", Some(share.to_string())),
        ];
        let route = with_query("content", &given);
        for from in (0..size).step_by(BLOCK_BYTES_MAX) {
            let range = format!("bytes={from}-{}", size.min(from + BLOCK_BYTES_MAX as u64) - 1);
            let bytes =
                self.remote.send(Method::GET, &route, 0, |it| it.header("range", &range)).await?;
            file.write_all_at(&bytes, from).map_err(at(&it.partial))?;
            self.remote.progress.inc(bytes.len() as u64);
        }
        let hashed = cut(&it.partial, FileStamp::of(&file.metadata().map_err(at(&it.partial))?))?;
        let wrong = || SyncError::Answer("the file does not have its hash".to_owned());
        (hashed.content == it.content).then_some(hashed.blocks).ok_or_else(wrong)
    }

    /// Writes the blocks of a file, and returns them. Blocks from an interrupted run are reused.
    async fn assemble(&self, it: &PendingDownload) -> Result<Vec<(BlockHash, u64)>, SyncError> {
        let (blocks, partial) = (self.blocks(it).await?, &it.partial);
        let file = it.open()?;
        let written = file.metadata().map_err(at(partial))?.len();
        let sources = self.sources.get_or_init(|| {
            let files = self.scan.files.iter();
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
        Ok(blocks)
    }

    async fn blocks(&self, it: &PendingDownload) -> Result<Vec<(BlockHash, u64)>, SyncError> {
        let (mut blocks, mut cursor) = (Vec::new(), Some(0));
        while let Some(from) = cursor {
            let given =
                [("content", Some(it.content.to_string())), ("cursor", Some(from.to_string()))];
            let page: BlockListBody = self.remote.query(Method::GET, "blocks", &given).await?;
            blocks.extend(page.items.iter().map(|it| (it.hash, it.size)));
            cursor = page.next.filter(|next| (from + 1..it.theirs.size).contains(next));
        }
        let is_whole = blocks.iter().all(|it| it.1 <= BLOCK_BYTES_MAX as u64)
            && blocks.iter().map(|it| it.1).sum::<u64>() == it.theirs.size;
        is_whole
            .then_some(blocks)
            .ok_or_else(|| SyncError::Answer("the blocks do not make up the file".to_owned()))
    }

    /// Fetches blocks, and writes each at its place.
    async fn fill(
        &self,
        it: &PendingDownload,
        file: &File,
        places: &[BlockLocation],
    ) -> Result<(), SyncError> {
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

impl PendingDownload {
    /// Opens the partial file. It is private until it is whole, unless it has no mode but the default.
    fn open(&self) -> Result<File, SyncError> {
        let is_unfit =
            |it: fs::Metadata| it.permissions().readonly() || it.len() > self.theirs.size;
        if fs::metadata(&self.partial).is_ok_and(is_unfit) {
            fs::remove_file(&self.partial).map_err(at(&self.partial))?;
        }
        let mode = if self.attributes.mode.is_some() { 0o600 } else { 0o666 };
        let mut options = File::options();
        options.create(true).truncate(false).write(true).mode(mode);
        options.open(&self.partial).map_err(at(&self.partial))
    }

    /// Gives the whole file its time and its mode, and makes it durable.
    fn finish(&self) -> Result<(), SyncError> {
        let finish = |it: File| set_attributes(&it, self.attributes).and_then(|()| it.sync_all());
        File::open(&self.partial).and_then(finish).map_err(at(&self.partial))
    }
}

/// Gives a file the group of the one that it replaces, or else takes the rights of its own group away.
pub(crate) fn keep_group(file: &File, old: &Path) -> io::Result<()> {
    let Ok(old) = fs::metadata(old) else { return Ok(()) };
    let new = file.metadata()?;
    if old.gid() == new.gid() || fchown(file, None, Some(old.gid())).is_ok() {
        return Ok(());
    }
    file.set_permissions(fs::Permissions::from_mode(new.mode() & 0o707))
}
