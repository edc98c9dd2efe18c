//! The copies on one disk. All of it blocks.
//!
//! A copy is the file `PARTITION/NAME`: blocks of 64 KiB, each followed by its CRC-32C, and then the size of the blob
//! as 8 bytes with theirs. A checksum covers the name and the number of its block too. The time of the file is when
//! the blob was first written. A copy is assembled in `staging`, and synced before it gets its name.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use entity::Time;

use crate::replication::wire::{BlobMetadata, CopyName, PARTITIONS};

/// Bytes under one checksum: the least that a read takes from the disk.
pub(crate) const BLOCK_BYTES: usize = 64 << 10;

/// Bytes of an upload between two syncs. The log is usually on the same disk, and would wait for a sync of all of it.
const SYNC_BYTES: u64 = 1 << 20;

const SUM_BYTES: usize = 4;

/// A block with its checksum.
const FRAME_BYTES: u64 = (BLOCK_BYTES + SUM_BYTES) as u64;

const TRAILER_BYTES: u64 = 12;

/// The block number that is used in the checksum of the size.
const TRAILER: u64 = u64::MAX;

const STAGING: &str = "staging";

/// An empty folder that is there from the creation of the store until its census has ended.
const CENSUS: &str = "census-due";

/// The folder with the copies of a node.
#[derive(Debug)]
pub(crate) struct ReplicaDir(pub(crate) PathBuf);

/// A copy that is open, and whose size is sound.
pub(crate) struct OpenReplica<'a> {
    file: File,
    name: &'a CopyName,
    pub(crate) facts: BlobMetadata,
}

impl ReplicaDir {
    /// Opens or creates the folder, and drops the uploads that a restart has broken off.
    pub(crate) fn new(folder: &Path) -> io::Result<Self> {
        or_absent(fs::remove_dir_all(folder.join(STAGING)))?;
        let files = Self(folder.to_owned());
        files.create()?;
        Ok(files)
    }

    /// Creates the folder unless it is there, and returns whether it is new. It can vanish under a running node, if it has
    /// a disk of its own.
    pub(crate) fn create(&self) -> io::Result<bool> {
        if self.0.join(STAGING).is_dir() {
            return Ok(false);
        }
        let is_new = !self.0.is_dir();
        if is_new {
            fs::create_dir_all(self.0.join(CENSUS))?;
        }
        fs::create_dir_all(self.0.join(STAGING))?;
        self.0.ancestors().take(3).filter(|it| it.is_dir()).try_for_each(sync)?;
        Ok(is_new)
    }

    pub(crate) fn is_census_due(&self) -> bool {
        self.0.join(CENSUS).is_dir()
    }

    /// It is not synced: a crash may only repeat the census.
    pub(crate) fn end_census(&self) -> io::Result<()> {
        or_absent(fs::remove_dir(self.0.join(CENSUS))).map(drop)
    }

    fn staged(&self, upload: u64) -> PathBuf {
        self.0.join(STAGING).join(format!("{upload:016x}"))
    }

    fn folder(&self, partition: u16) -> PathBuf {
        self.0.join(format!("{partition:03x}"))
    }

    fn place(&self, name: &CopyName) -> PathBuf {
        self.folder(name.partition()).join(&name.0)
    }

    fn open_staged(&self, upload: u64) -> io::Result<File> {
        File::options().write(true).create(true).truncate(false).open(self.staged(upload))
    }

    /// Writes bytes of an upload, from the start of a block.
    pub(crate) fn write(
        &self,
        upload: u64,
        name: &CopyName,
        block: u64,
        bytes: &[u8],
    ) -> io::Result<()> {
        let mut frames = Vec::with_capacity(bytes.len() + bytes.len() / 1_024 + SUM_BYTES);
        for (number, block) in (block..).zip(bytes.chunks(BLOCK_BYTES)) {
            frames.extend_from_slice(block);
            frames.extend_from_slice(&sum(name, number, block));
        }
        let (file, from) = (self.open_staged(upload)?, block.saturating_mul(FRAME_BYTES));
        file.write_all_at(&frames, from)?;
        if from % SYNC_BYTES + frames.len() as u64 >= SYNC_BYTES {
            file.sync_data()
        } else {
            Ok(())
        }
    }

    /// Makes a durable copy of an upload, in the place of any other. Returns the size of that one.
    pub(crate) fn commit(
        &self,
        upload: u64,
        name: &CopyName,
        facts: BlobMetadata,
    ) -> io::Result<Option<u64>> {
        let (file, size) = (self.open_staged(upload)?, facts.size.to_le_bytes());
        let trailer = [&size[..], &sum(name, TRAILER, &size)].concat();
        file.write_all_at(&trailer, offset(facts.size))?;
        file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_micros(facts.written_at.0))?;
        file.sync_all()?;
        fs::create_dir_all(self.folder(name.partition()))?;
        let replaced = self.size(name)?;
        fs::rename(self.staged(upload), self.place(name))?;
        self.sync_name(name)?;
        Ok(replaced)
    }

    /// Makes the name of a copy durable. Another upload may have created its folder a moment ago.
    pub(crate) fn sync_name(&self, name: &CopyName) -> io::Result<()> {
        sync(&self.folder(name.partition()))?;
        sync(&self.0)
    }

    pub(crate) fn abort(&self, upload: u64) -> io::Result<()> {
        or_absent(fs::remove_file(self.staged(upload))).map(drop)
    }

    /// Removes a copy. Returns its size, if it was there.
    pub(crate) fn remove(&self, name: &CopyName) -> io::Result<Option<u64>> {
        let size = self.size(name)?;
        Ok(or_absent(fs::remove_file(self.place(name)))?.and(size))
    }

    fn size(&self, name: &CopyName) -> io::Result<Option<u64>> {
        or_absent(fs::metadata(self.place(name)).and_then(|it| Ok(facts(&it)?.size)))
    }

    /// The partitions that have ever had a copy here.
    pub(crate) fn partitions(&self) -> io::Result<Vec<u16>> {
        let names = names(&self.0)?.into_iter();
        let numbers = names.filter_map(|it| u16::from_str_radix(&it, 16).ok());
        Ok(numbers.filter(|it| *it < PARTITIONS).collect())
    }

    /// The copies of a partition, in order.
    pub(crate) fn list(&self, partition: u16) -> io::Result<Vec<(CopyName, BlobMetadata)>> {
        let mut copies = Vec::new();
        let names = or_absent(names(&self.folder(partition)))?.into_iter().flatten().map(CopyName);
        for name in names.filter(|it| it.is_valid() && it.partition() == partition) {
            if let Some(found) = or_absent(fs::metadata(self.place(&name)))? {
                copies.push((name, facts(&found)?));
            }
        }
        Ok(copies)
    }

    pub(crate) fn open<'a>(&self, name: &'a CopyName) -> io::Result<OpenReplica<'a>> {
        let file = File::open(self.place(name))?;
        let opened = OpenReplica { facts: facts(&file.metadata()?)?, file, name };
        let (size, mut trailer) = (opened.facts.size.to_le_bytes(), [0; 12]);
        opened.file.read_exact_at(&mut trailer, offset(opened.facts.size)).map_err(damaged)?;
        if trailer[..] != [&size[..], &sum(name, TRAILER, &size)].concat() {
            return Err(damaged("its length is wrong"));
        }
        Ok(opened)
    }
}

impl OpenReplica<'_> {
    /// Reads and verifies the blocks of a range, and appends what the blob has of it. Damage is `InvalidData`.
    pub(crate) fn read(&self, range: Range<u64>, to: &mut Vec<u8>) -> io::Result<()> {
        let (block_bytes, end) = (BLOCK_BYTES as u64, range.end.min(self.facts.size));
        if range.start >= end {
            return Ok(());
        }
        let mut frame = Vec::new();
        for number in range.start / block_bytes..end.div_ceil(block_bytes) {
            let at = number * FRAME_BYTES;
            frame.resize(index(FRAME_BYTES.min(offset(self.facts.size) - at)), 0);
            self.file.read_exact_at(&mut frame, at).map_err(damaged)?;
            let (block, stored) = frame.split_at(frame.len() - SUM_BYTES);
            if stored != sum(self.name, number, block) && !probe::mutant!(BlobUnverified) {
                return Err(damaged(format!("the checksum of block {number} is wrong")));
            }
            let within = |it: u64| index(it.saturating_sub(number * block_bytes)).min(block.len());
            to.extend_from_slice(&block[within(range.start)..within(end)]);
        }
        Ok(())
    }
}

/// How long the frames of this many bytes are.
fn offset(bytes: u64) -> u64 {
    bytes.saturating_add(bytes.div_ceil(BLOCK_BYTES as u64) * SUM_BYTES as u64)
}

fn facts(file: &fs::Metadata) -> io::Result<BlobMetadata> {
    let frames = file.len().saturating_sub(TRAILER_BYTES);
    let size = frames.saturating_sub(frames.div_ceil(FRAME_BYTES) * SUM_BYTES as u64);
    let since = file.modified()?.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Ok(BlobMetadata { size, written_at: Time(0) + since })
}

fn sum(name: &CopyName, number: u64, block: &[u8]) -> [u8; SUM_BYTES] {
    let seed = crc32c::crc32c_append(name.hash(), &number.to_le_bytes());
    crc32c::crc32c_append(seed, block).to_le_bytes()
}

fn names(folder: &Path) -> io::Result<Vec<String>> {
    let names = fs::read_dir(folder)?.map(|it| Ok(it?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<io::Result<Vec<_>>>()?;
    names.sort();
    Ok(names)
}

fn sync(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

fn index(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

fn damaged(why: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why)
}

fn or_absent<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
