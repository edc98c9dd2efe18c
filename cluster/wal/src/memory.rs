//! A folder in memory: synced data survives a crash, and other data may not. An unsynced truncation may be undone too.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use crate::folder::{Folder, WalFile};
use crate::shared::CondvarShared;

/// The unit that a disk writes atomically.
pub const SECTOR_BYTES: usize = 512;

/// Chooses a number below its argument, which is at least 1.
pub type RandomChoice<'a> = &'a mut dyn FnMut(u64) -> u64;

/// A folder in memory. Clones share state.
#[derive(Clone, Debug, Default)]
pub struct MemoryFolder(Arc<CondvarShared<MemoryFolderState>>);

#[derive(Default)]
struct MemoryFolderState {
    files: BTreeMap<String, MemoryFileContent>,
    /// Files that were removed, and may be there again after a crash.
    removed: BTreeMap<String, MemoryFileContent>,
    capacity: Option<u64>,
    reserve: bool,
    failing_syncs: u32,
    is_halted: bool,
    /// Operations left before it halts.
    left: Option<u64>,
    trace: Option<Vec<FolderOperation>>,
}

#[derive(Clone, Default)]
struct MemoryFileContent {
    bytes: Vec<u8>,
    /// Everything before is durable, and never changes.
    durable: usize,
    /// Writes behind it that no fsync has covered, in order.
    pending: Vec<UnsyncedWrite>,
    /// The bytes on the disk where an fsync has failed. Reads get `bytes`, and later fsyncs do not write them.
    stale: BTreeMap<usize, u8>,
    /// The content before a truncation, until that is synced.
    uncut: Option<Box<MemoryFileContent>>,
    /// Whether the folder was synced since it was made.
    is_listed: bool,
}

/// A write that may be on the disk, or not.
#[derive(Clone)]
struct UnsyncedWrite {
    at: usize,
    bytes: Vec<u8>,
    /// The bytes that it overwrote.
    before: Vec<u8>,
    /// How long the file was.
    length: usize,
}

/// An operation on a folder.
#[derive(Clone, Debug)]
pub enum FolderOperation {
    /// A file was opened, and made if it was not there.
    Open(String),
    /// Bytes were written at an offset.
    Write(String, u64, Vec<u8>),
    /// A file was cut.
    Truncate(String, u64),
    Sync(String),
    Remove(String),
    SyncFolder,
}

impl MemoryFolder {
    /// Records all operations from now on.
    pub fn record(&self) {
        self.0.with(|disk| disk.trace = Some(Vec::new()));
    }

    /// The operations since [`MemoryFolder::record`].
    pub fn steps(&self) -> Vec<FolderOperation> {
        self.0.with(|disk| disk.trace.clone().unwrap_or_default())
    }

    /// Replays recorded operations on this folder.
    ///
    /// # Panics
    ///
    /// When they cannot be done to it.
    #[must_use]
    pub fn after(self, steps: &[FolderOperation]) -> Self {
        for step in steps {
            let open = |name: &str| self.open(name).expect("nothing fails here");
            let done = match step {
                FolderOperation::Open(name) => self.open(name).map(drop),
                FolderOperation::Write(name, at, bytes) => open(name).write_at(*at, bytes),
                FolderOperation::Truncate(name, length) => open(name).truncate(*length),
                FolderOperation::Sync(name) => open(name).sync(),
                FolderOperation::Remove(name) => self.remove(name),
                FolderOperation::SyncFolder => Folder::sync(&self),
            };
            done.expect("nothing fails here");
        }
        self
    }

    /// Simulates a power cut: halts the folder, and returns what survives. Each unsynced write may be complete, lost or
    /// torn.
    #[must_use]
    pub fn crash(&self, choose: RandomChoice<'_>) -> Self {
        let (mut files, removed) = self.0.with(|disk| {
            disk.is_halted = true;
            (disk.files.clone(), disk.removed.clone())
        });
        files.retain(|_, content| content.is_listed || choose(2) == 0);
        for (name, content) in removed {
            if !files.contains_key(&name) && choose(2) == 0 {
                files.insert(name, content);
            }
        }
        for content in files.values_mut() {
            content.crash(choose);
        }
        Self(Arc::new(CondvarShared::new(MemoryFolderState {
            files,
            ..MemoryFolderState::default()
        })))
    }

    /// Simulates a process crash: halts the folder, and returns what the next process finds.
    #[must_use]
    pub fn restart(&self) -> Self {
        let (files, removed) = self.0.with(|disk| {
            disk.is_halted = true;
            (disk.files.clone(), disk.removed.clone())
        });
        Self(Arc::new(CondvarShared::new(MemoryFolderState {
            files,
            removed,
            ..MemoryFolderState::default()
        })))
    }

    /// Whether reads get bytes that a failed fsync has kept from the disk.
    pub fn has_stale(&self) -> bool {
        self.0.with(|disk| disk.files.values().any(|it| !it.stale.is_empty()))
    }

    /// An independent, fully durable copy.
    #[must_use]
    pub fn copy(&self) -> Self {
        let mut files = self.0.with(|disk| disk.files.clone());
        for content in files.values_mut() {
            content.settle();
            content.stale.clear();
            content.is_listed = true;
        }
        Self(Arc::new(CondvarShared::new(MemoryFolderState {
            files,
            ..MemoryFolderState::default()
        })))
    }

    /// Makes all further operations fail.
    pub fn halt(&self) {
        self.0.with(|disk| disk.is_halted = true);
    }

    /// Makes all operations fail after `count` more.
    pub fn halt_after(&self, count: u64) {
        self.0.with(|disk| disk.left = Some(count));
    }

    /// Whether all operations fail.
    pub fn is_halted(&self) -> bool {
        self.0.with(|disk| disk.is_halted)
    }

    /// Lets the next `count` fsyncs fail.
    pub fn fail_syncs(&self, count: u32) {
        self.0.with(|disk| disk.failing_syncs = count);
    }

    /// How many bytes fit on the disk; a reserve makes one write possible that does not fit.
    pub fn limit(&self, capacity: Option<u64>, reserve: bool) {
        self.0.with(|disk| (disk.capacity, disk.reserve) = (capacity, reserve));
    }

    /// Whether anything was written that no fsync has covered.
    pub fn has_pending(&self) -> bool {
        self.0.with(|disk| disk.files.values().any(|it| !it.is_settled()))
    }

    /// Bytes in all files.
    pub fn bytes(&self) -> u64 {
        self.0.with(|disk| disk.bytes())
    }

    /// Flips bits of a byte. Returns whether there is such a byte.
    pub fn flip(&self, name: &str, at: u64, mask: u8) -> bool {
        self.0.with(|disk| {
            let at = usize::try_from(at).expect("fits into memory");
            let byte = disk.files.get_mut(name).and_then(|it| it.bytes.get_mut(at));
            byte.map(|it| *it ^= mask).is_some()
        })
    }

    /// Simulates a misdirected write: copies at most a sector to another offset of its file.
    pub fn misdirect(&self, name: &str, from: u64, to: u64) {
        self.0.with(|disk| {
            let Some(content) = disk.files.get_mut(name) else { return };
            let (from, to, end) = (place(from), place(to), content.bytes.len());
            let length = SECTOR_BYTES.min(end.saturating_sub(from)).min(end.saturating_sub(to));
            content.bytes.copy_within(from..from + length, to);
        });
    }

    fn run<T>(
        &self,
        step: impl FnOnce() -> FolderOperation,
        work: impl FnOnce(&mut MemoryFolderState) -> io::Result<T>,
    ) -> io::Result<T> {
        self.0.with(|disk| {
            disk.is_halted |= disk.left == Some(0);
            disk.left = disk.left.map(|it| it.saturating_sub(1));
            if disk.is_halted {
                return Err(io::Error::other("the power is off"));
            }
            if let Some(trace) = &mut disk.trace {
                trace.push(step());
            }
            work(disk)
        })
    }
}

impl MemoryFolderState {
    fn bytes(&self) -> u64 {
        self.files.values().map(|it| it.bytes.len() as u64).sum()
    }

    fn content(&mut self, name: &str) -> io::Result<&mut MemoryFileContent> {
        self.files.get_mut(name).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn sync(&mut self) -> io::Result<()> {
        if self.failing_syncs > 0 {
            self.failing_syncs -= 1;
            return Err(io::Error::other("the disk does not answer"));
        }
        Ok(())
    }

    fn write(&mut self, name: &str, at: usize, bytes: &[u8]) -> io::Result<()> {
        let free = self.capacity.map_or(u64::MAX, |it| it.saturating_sub(self.bytes()));
        let content = self.content(name)?;
        let grows = (at + bytes.len()).saturating_sub(content.bytes.len());
        if grows as u64 > free {
            // The part that fits is still written.
            let fits = bytes.len() - grows + usize::try_from(free).unwrap_or(usize::MAX);
            content.write(at, &bytes[..fits]);
            return Err(io::ErrorKind::StorageFull.into());
        }
        content.write(at, bytes);
        Ok(())
    }
}

impl MemoryFileContent {
    fn write(&mut self, at: usize, bytes: &[u8]) {
        let (length, end) = (self.bytes.len(), at + bytes.len());
        let mut before = self.bytes[at.min(length)..end.min(length)].to_vec();
        let durable = self.durable.saturating_sub(at).min(before.len());
        assert!(before[..durable] == bytes[..durable], "what is durable never changes");
        for (place, byte) in self.stale.extract_if(at..end, |_, _| true) {
            before[place - at] = byte;
        }
        self.put(at, bytes);
        self.pending.push(UnsyncedWrite { at, bytes: bytes.to_vec(), before, length });
    }

    fn put(&mut self, at: usize, bytes: &[u8]) {
        self.bytes.resize(self.bytes.len().max(at + bytes.len()), 0);
        self.bytes[at..at + bytes.len()].copy_from_slice(bytes);
    }

    fn cut(&mut self, length: usize) {
        if length < self.bytes.len() && self.uncut.is_none() {
            self.uncut = Some(Box::new(self.clone()));
        }
        self.bytes.truncate(length);
        self.durable = self.durable.min(length);
        self.stale.retain(|place, _| *place < length);
        for it in &mut self.pending {
            it.bytes.truncate(length.saturating_sub(it.at));
            it.before.truncate(length.saturating_sub(it.at));
        }
    }

    fn is_settled(&self) -> bool {
        self.pending.is_empty() && self.uncut.is_none()
    }

    /// All of it is durable from now on.
    fn settle(&mut self) {
        for it in self.pending.drain(..) {
            // Zeros may be written over.
            let written = it.bytes.iter().rposition(|byte| *byte != 0);
            self.durable = self.durable.max(written.map_or(0, |last| it.at + last + 1));
        }
        self.uncut = None;
    }

    /// An fsync has failed: its writes never reach the disk.
    fn drop_pending(&mut self) {
        for it in std::mem::take(&mut self.pending).iter().rev() {
            let before = it.before.iter().copied().chain(std::iter::repeat(0));
            let old = (it.at..it.at + it.bytes.len()).zip(before);
            self.stale.extend(old);
        }
        self.stale.retain(|place, byte| self.bytes[*place] != *byte);
    }

    fn crash(&mut self, choose: RandomChoice<'_>) {
        self.is_listed = true;
        if let Some(uncut) = self.uncut.take()
            && choose(2) == 0
        {
            // Neither the truncation nor any later write reached the disk.
            *self = Self { is_listed: true, ..*uncut };
        }
        for (place, byte) in std::mem::take(&mut self.stale) {
            self.bytes[place] = byte;
        }
        self.keep_some(choose);
        self.settle();
    }

    /// Each write that no fsync has covered may be there, or not, or some of its sectors.
    fn keep_some(&mut self, choose: RandomChoice<'_>) {
        let pending = std::mem::take(&mut self.pending);
        for it in pending.iter().rev() {
            self.put(it.at.min(it.length), &it.before);
            self.bytes.truncate(it.length);
        }
        for it in pending {
            let end = it.at + it.bytes.len();
            let kept = match choose(3) {
                0 => it.at..it.at,
                1 => it.at..end,
                _ => {
                    let (first, last) = (it.at / SECTOR_BYTES, end.div_ceil(SECTOR_BYTES));
                    let mut any = || first + place(choose((last - first + 1) as u64));
                    let (one, other) = (any() * SECTOR_BYTES, any() * SECTOR_BYTES);
                    one.min(other).clamp(it.at, end)..one.max(other).clamp(it.at, end)
                }
            };
            if !kept.is_empty() {
                self.write(kept.start, &it.bytes[kept.start - it.at..kept.end - it.at]);
            }
        }
    }
}

impl Folder for MemoryFolder {
    fn names(&self) -> io::Result<Vec<String>> {
        Ok(self.0.with(|disk| disk.files.keys().cloned().collect()))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn WalFile>> {
        self.run(
            || FolderOperation::Open(name.to_owned()),
            |disk| {
                disk.files.entry(name.to_owned()).or_default();
                Ok(())
            },
        )?;
        Ok(Box::new(MemoryFile { folder: self.clone(), name: name.to_owned() }))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.run(
            || FolderOperation::Remove(name.to_owned()),
            |disk| {
                let content = disk.files.remove(name).ok_or(io::ErrorKind::NotFound)?;
                if content.is_listed {
                    disk.removed.insert(name.to_owned(), content);
                }
                Ok(())
            },
        )
    }

    fn sync(&self) -> io::Result<()> {
        self.run(
            || FolderOperation::SyncFolder,
            |disk| {
                disk.sync()?;
                disk.removed.clear();
                disk.files.values_mut().for_each(|it| it.is_listed = true);
                Ok(())
            },
        )
    }

    fn release_reserve(&self) -> bool {
        /// Size of the reserve of a memory folder.
        const BYTES: u64 = 1 << 20;
        self.0.with(|disk| {
            let was_there = std::mem::take(&mut disk.reserve);
            if was_there {
                disk.capacity = disk.capacity.map(|it| it + BYTES);
            }
            was_there
        })
    }
}

struct MemoryFile {
    folder: MemoryFolder,
    name: String,
}

fn place(at: u64) -> usize {
    usize::try_from(at).expect("fits into memory")
}

impl WalFile for MemoryFile {
    fn length(&self) -> io::Result<u64> {
        self.folder.0.with(|disk| disk.content(&self.name).map(|it| it.bytes.len() as u64))
    }

    fn write_at(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        let step = || FolderOperation::Write(self.name.clone(), at, bytes.to_vec());
        self.folder.run(step, |disk| disk.write(&self.name, place(at), bytes))
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.folder.0.with(|disk| {
            let content = &disk.content(&self.name)?.bytes;
            let from = &content[place(at).min(content.len())..];
            let length = from.len().min(buffer.len());
            buffer[..length].copy_from_slice(&from[..length]);
            Ok(length)
        })
    }

    fn truncate(&self, length: u64) -> io::Result<()> {
        let step = || FolderOperation::Truncate(self.name.clone(), length);
        self.folder.run(step, |disk| {
            disk.content(&self.name)?.cut(place(length));
            Ok(())
        })
    }

    fn sync(&self) -> io::Result<()> {
        self.folder.run(
            || FolderOperation::Sync(self.name.clone()),
            |disk| {
                let (synced, content) = (disk.sync(), disk.content(&self.name)?);
                match synced {
                    Ok(()) => content.settle(),
                    Err(_) => content.drop_pending(),
                }
                synced
            },
        )
    }
}
