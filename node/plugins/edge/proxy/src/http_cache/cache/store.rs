//! Storage of cached responses: the index, eviction, and the limits of memory and disk.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::{Bytes, BytesMut};
use http::{HeaderMap, StatusCode};
use http_body_util::BodyExt;

use super::body::CacheBody;
use super::budget::{SpaceBudget, SpaceLease};
use super::locked::CacheLock;
use super::shared_body::{BodyPiece, BodyState, CacheFile, OpenFile, SharedBody, clear, write};
use crate::http_cache::rules::freshness::Freshness;
use crate::http_cache::rules::vary::VarySelection;

/// Longest body in memory, in bytes, if there is a disk for longer ones.
const MEMORY_BODY_BYTES_MAX: u64 = 1 << 20;

/// Largest part of a tier that one body may take, as a divisor.
const SHARE_MIN: u64 = 8;

/// Space for large bodies.
#[derive(Clone, Debug)]
pub struct DiskTierConfig {
    /// A folder that belongs to the cache alone. It is emptied at the start.
    pub folder: PathBuf,
    /// Capacity of the folder, in bytes.
    pub bytes_max: u64,
}

#[derive(Debug)]
pub(crate) struct CacheStore {
    pub(crate) index: CacheLock<CacheIndex>,
    pub(crate) memory: Arc<SpaceBudget>,
    pub(crate) disk: Arc<SpaceBudget>,
    folder: Option<PathBuf>,
    next_number: AtomicU64,
}

impl CacheStore {
    pub(crate) fn open(memory_bytes_max: u64, disk: Option<DiskTierConfig>) -> io::Result<Self> {
        let disk = disk.filter(|it| it.bytes_max > 0);
        if let Some(disk) = &disk {
            clear(&disk.folder)?;
        }
        Ok(Self {
            index: CacheLock::default(),
            memory: SpaceBudget::new(memory_bytes_max),
            disk: SpaceBudget::new(disk.as_ref().map_or(0, |it| it.bytes_max)),
            folder: disk.map(|it| it.folder),
            next_number: AtomicU64::new(0),
        })
    }

    pub(crate) fn next_number(&self) -> u64 {
        self.next_number.fetch_add(1, Ordering::Relaxed)
    }

    /// Longest body that is stored in a tier.
    fn body_bytes_max(&self, tier: BodyTier) -> u64 {
        let share = self.budget(tier).bytes_max() / SHARE_MIN;
        match tier {
            BodyTier::Memory if self.folder.is_some() => share.min(MEMORY_BODY_BYTES_MAX),
            BodyTier::Memory | BodyTier::Disk => share,
        }
    }

    /// The tier for a body of this length; `None` if it is too long for both.
    pub(crate) fn tier(&self, length: u64) -> Option<BodyTier> {
        [BodyTier::Memory, BodyTier::Disk].into_iter().find(|it| length <= self.body_bytes_max(*it))
    }

    pub(crate) fn lease(&self, tier: BodyTier) -> SpaceLease {
        self.budget(tier).lease()
    }

    /// Takes space, and evicts as much as that if there is none. False if clients still read what was evicted.
    pub(crate) fn grow(&self, tier: BodyTier, lease: &mut SpaceLease, bytes: u64) -> bool {
        lease.grow(bytes) || {
            self.evict(tier, bytes);
            lease.grow(bytes)
        }
    }

    /// Drops responses until `bytes` are freed, or none is left. A response that clients are reading is freed
    /// when they are done.
    pub(crate) fn evict(&self, tier: BodyTier, bytes: u64) {
        let mut evicted_bytes = 0;
        while evicted_bytes < bytes {
            let Some(entry) = self.index.with(|it| it.evict(tier)) else { break };
            evicted_bytes += entry.body.arrived_bytes() + ENTRY_BYTES;
        }
    }

    /// Makes a file for a body. None without a disk.
    async fn create_file(&self) -> Option<io::Result<(Arc<CacheFile>, OpenFile)>> {
        let path = self.folder.as_ref()?.join(self.next_number().to_string());
        Some(CacheFile::create(path).await)
    }

    pub(crate) fn remove(&self, entry: &CacheEntry) {
        self.index.with(|it| it.remove(entry));
    }

    fn budget(&self, tier: BodyTier) -> &Arc<SpaceBudget> {
        match tier {
            BodyTier::Memory => &self.memory,
            BodyTier::Disk => &self.disk,
        }
    }
}

/// Most stored responses of one address, for different request headers.
const VARIANTS_MAX: usize = 32;

/// Latest purges that are remembered: a response that was requested before a purge is not stored after it.
const PURGES_MAX: usize = 1_024;

/// Selects the responses to drop from the cache.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum CachePurge {
    /// All responses of an address, as [`Cache::serve`](super::HttpCache::serve) names it: site, path and query.
    Address(String),
    /// All responses with a tag.
    Tag(String),
    All,
}

/// The storage tier of a body.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum BodyTier {
    Memory,
    Disk,
}

/// All stored responses.
#[derive(Debug, Default)]
pub(crate) struct CacheIndex {
    addresses: BTreeMap<Arc<str>, Vec<Arc<CacheEntry>>>,
    tags: BTreeMap<String, BTreeSet<u64>>,
    memory: EvictionQueue,
    disk: EvictionQueue,
    purges: VecDeque<CachePurge>,
    purge_count: u64,
}

/// Responses in the order of their arrival. The hand passes over those that were used since it last came by, and takes
/// the next one (SIEVE): a use costs nothing but a mark.
#[derive(Debug, Default)]
struct EvictionQueue {
    entries: BTreeMap<u64, Arc<CacheEntry>>,
    hand: u64,
}

impl EvictionQueue {
    fn next_unused(&mut self) -> Option<Arc<CacheEntry>> {
        loop {
            let next = self.entries.range(self.hand..).next();
            let (number, entry) = next.or_else(|| self.entries.first_key_value())?;
            self.hand = number + 1;
            if !entry.is_used.swap(false, Ordering::Relaxed) {
                return Some(Arc::clone(entry));
            }
        }
    }
}

impl CacheIndex {
    /// The latest response that answers a request. Without one, what the other responses of the address depend on.
    pub(crate) fn find(
        &self,
        key: &str,
        request: &HeaderMap,
    ) -> (Option<Arc<CacheEntry>>, Option<VarySelection>) {
        let Some(entries) = self.addresses.get(key) else { return (None, None) };
        let found = entries.iter().rev().find(|it| it.selection.matches(request));
        if let Some(entry) = found {
            entry.is_used.store(true, Ordering::Relaxed);
            return (Some(Arc::clone(entry)), None);
        }
        (None, entries.last().map(|it| it.selection.in_request(request)))
    }

    /// Adds a response in place of those that answer the same request. False if it was purged since `purge_count`.
    pub(crate) fn insert(
        &mut self,
        entry: &Arc<CacheEntry>,
        tier: BodyTier,
        request: &HeaderMap,
        purge_count: u64,
    ) -> bool {
        if self.is_purged_since(purge_count, entry) {
            return false;
        }
        let others = self.addresses.get(&entry.key).map_or(&[][..], Vec::as_slice);
        let excess = (others.len() + 1).saturating_sub(VARIANTS_MAX);
        let replaced: Vec<_> = others
            .iter()
            .enumerate()
            .filter(|(at, it)| *at < excess || it.selection.matches(request))
            .map(|(_, it)| Arc::clone(it))
            .collect();
        for old in replaced {
            self.remove(&old);
        }
        self.addresses.entry(Arc::clone(&entry.key)).or_default().push(Arc::clone(entry));
        for tag in &entry.tags {
            self.tags.entry(tag.clone()).or_default().insert(entry.number);
        }
        self.queue(tier).entries.insert(entry.number, Arc::clone(entry));
        true
    }

    /// Notes that the bytes of a response are in a file now.
    fn move_to_disk(&mut self, number: u64) {
        if let Some(entry) = self.memory.entries.remove(&number) {
            self.disk.entries.insert(number, entry);
        }
    }

    pub(crate) fn remove(&mut self, entry: &CacheEntry) {
        let CacheEntry { number, key, tags, .. } = entry;
        self.memory.entries.remove(number);
        self.disk.entries.remove(number);
        if let Some(entries) = self.addresses.get_mut(key) {
            entries.retain(|it| it.number != *number);
            if entries.is_empty() {
                self.addresses.remove(key);
            }
        }
        for tag in tags {
            if let Some(numbers) = self.tags.get_mut(tag) {
                numbers.remove(number);
                if numbers.is_empty() {
                    self.tags.remove(tag);
                }
            }
        }
    }

    fn remove_by_number(&mut self, number: u64) {
        let entry = self.memory.entries.get(&number).or_else(|| self.disk.entries.get(&number));
        if let Some(entry) = entry.map(Arc::clone) {
            self.remove(&entry);
        }
    }

    /// Removes the least recently used response, approximately. `None` if the tier is empty.
    pub(crate) fn evict(&mut self, tier: BodyTier) -> Option<Arc<CacheEntry>> {
        let entry = self.queue(tier).next_unused()?;
        self.remove(&entry);
        Some(entry)
    }

    pub(crate) fn purge(&mut self, purge: CachePurge) {
        match &purge {
            CachePurge::Address(key) => {
                for entry in self.addresses.get(&**key).cloned().unwrap_or_default() {
                    self.remove(&entry);
                }
            }
            CachePurge::Tag(tag) => {
                for number in self.tags.get(tag).cloned().unwrap_or_default() {
                    self.remove_by_number(number);
                }
            }
            CachePurge::All => {
                self.addresses.clear();
                self.tags.clear();
                self.memory.entries.clear();
                self.disk.entries.clear();
            }
        }
        self.purges.push_back(purge);
        if self.purges.len() > PURGES_MAX {
            self.purges.pop_front();
        }
        self.purge_count += 1;
    }

    pub(crate) fn purge_count(&self) -> u64 {
        self.purge_count
    }

    pub(crate) fn len(&self) -> usize {
        self.memory.entries.len() + self.disk.entries.len()
    }

    fn queue(&mut self, tier: BodyTier) -> &mut EvictionQueue {
        match tier {
            BodyTier::Memory => &mut self.memory,
            BodyTier::Disk => &mut self.disk,
        }
    }

    fn is_purged_since(&self, purge_count: u64, entry: &CacheEntry) -> bool {
        let later = usize::try_from(self.purge_count - purge_count).unwrap_or(usize::MAX);
        let concerns = |purge: &CachePurge| match purge {
            CachePurge::Address(key) => **key == *entry.key,
            CachePurge::Tag(tag) => entry.tags.contains(tag),
            CachePurge::All => true,
        };
        later > self.purges.len() || self.purges.iter().rev().take(later).any(concerns)
    }
}

// Writer of a body that arrives: into memory, then into a file once it is too long for that.
//
// A body that is too long for both is not stored. The clients that read it continue through a window of its latest bytes,
// which moves as fast as the fastest of them.

/// Bytes of a body that is not stored that are in memory for its clients.
const WINDOW_BYTES: u64 = 512 << 10;

/// Writes the body of one stored response.
pub(crate) struct BodyRecorder {
    pub(crate) store: Arc<CacheStore>,
    pub(crate) buffer: Arc<SharedBody>,
    /// The entry that is removed if the body does not come to be stored.
    pub(crate) number: u64,
    pub(crate) space: SpaceLease,
    place: BodyDestination,
}

enum BodyDestination {
    Memory,
    File(OpenFile),
    Window,
}

/// Bytes in memory that give back their space when the last client has them.
struct LeasedBytes {
    bytes: Bytes,
    _space: SpaceLease,
}

impl AsRef<[u8]> for LeasedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl BodyRecorder {
    pub(crate) fn new(store: &Arc<CacheStore>, buffer: &Arc<SharedBody>, number: u64) -> Self {
        let (store, buffer) = (Arc::clone(store), Arc::clone(buffer));
        let space = store.lease(BodyTier::Memory);
        Self { store, buffer, number, space, place: BodyDestination::Memory }
    }

    /// Reads the body to its end, or until nothing needs it any more.
    pub(crate) async fn run(mut self, mut body: CacheBody) {
        while let Some(frame) = body.frame().await {
            let Ok(frame) = frame else { return };
            let Ok(bytes) = frame.into_data() else { continue };
            if !bytes.is_empty() && !self.take(bytes).await {
                return;
            }
        }
        self.complete();
    }

    /// Takes the next bytes. False if no client reads them and they are not stored.
    async fn take(&mut self, bytes: Bytes) -> bool {
        let length = bytes.len() as u64;
        let at = self.buffer.arrived_bytes();
        if matches!(self.place, BodyDestination::Memory) && !self.fits(BodyTier::Memory, at, length)
        {
            self.leave_memory().await;
        }
        if let BodyDestination::File(file) = &self.place {
            let file = Arc::clone(file);
            let is_written = self.fits(BodyTier::Disk, at, length)
                && is_done(&write(&file, at, bytes.clone()).await);
            if is_written {
                self.buffer.content.send_modify(|it| {
                    it.arrived_bytes += length;
                    it.file_bytes = it.arrived_bytes;
                });
                return true;
            }
            self.give_up();
        }
        if matches!(self.place, BodyDestination::Window) && !self.wait_for_clients(at).await {
            return false;
        }
        self.push(at, bytes);
        true
    }

    fn fits(&mut self, tier: BodyTier, at: u64, length: u64) -> bool {
        let is_short = at + length <= self.store.body_bytes_max(tier);
        is_short && self.store.grow(tier, &mut self.space, length)
    }

    fn push(&self, at: u64, bytes: Bytes) {
        let is_window = matches!(self.place, BodyDestination::Window);
        self.buffer.content.send_modify(|it| {
            it.arrived_bytes += bytes.len() as u64;
            it.pieces.push_back(BodyPiece { at, bytes });
            let end = it.arrived_bytes;
            while is_window && it.pieces.front().is_some_and(|it| it.at + WINDOW_BYTES < end) {
                it.pieces.pop_front();
            }
        });
    }

    /// Moves what has arrived to a file, if there may be one.
    async fn leave_memory(&mut self) {
        match self.write_file().await {
            Some(Ok(file)) => {
                self.place = BodyDestination::File(file);
                self.store.index.with(|it| it.move_to_disk(self.number));
            }
            Some(Err(error)) => {
                is_done(&Err(error));
                self.give_up();
            }
            None => self.give_up(),
        }
    }

    async fn write_file(&mut self) -> Option<io::Result<OpenFile>> {
        let mut space = self.store.lease(BodyTier::Disk);
        let arrived = self.buffer.arrived_bytes();
        if !self.store.grow(BodyTier::Disk, &mut space, arrived) {
            return None;
        }
        let (made, file) = match self.store.create_file().await? {
            Ok(created) => created,
            Err(error) => return Some(Err(error)),
        };
        let bytes = self.joined();
        if let Err(error) = write(&file, 0, bytes).await {
            return Some(Err(error));
        }
        self.buffer.content.send_modify(|it| {
            (it.file, it.file_bytes) = (Some(made), arrived);
            it.pieces.clear();
        });
        self.space = space;
        Some(Ok(file))
    }

    /// The received bytes that are in memory.
    fn joined(&self) -> Bytes {
        let content = self.buffer.content.borrow();
        let mut bytes =
            BytesMut::with_capacity(content.pieces.iter().map(|it| it.bytes.len()).sum());
        for piece in &content.pieces {
            bytes.extend_from_slice(&piece.bytes);
        }
        bytes.freeze()
    }

    /// Removes the entry from the cache. Clients that have begun to read continue.
    fn give_up(&mut self) {
        self.place = BodyDestination::Window;
        self.store.index.with(|it| it.remove_by_number(self.number));
    }

    /// Waits until the fastest client has read most of what has arrived. False if no client is
    /// left.
    async fn wait_for_clients(&self, arrived: u64) -> bool {
        let SharedBody { content, furthest, moved } = &*self.buffer;
        while arrived.saturating_sub(furthest.load(Ordering::Relaxed)) > WINDOW_BYTES / 2 {
            tokio::select! {
                () = moved.notified() => {}
                () = content.closed() => return false,
            }
        }
        content.receiver_count() > 0
    }

    fn complete(&mut self) {
        let in_memory = matches!(self.place, BodyDestination::Memory).then(|| self.joined());
        let space = std::mem::replace(&mut self.space, self.store.lease(BodyTier::Memory));
        self.buffer.content.send_modify(|it| {
            it.state = BodyState::Complete;
            match in_memory {
                Some(bytes) if bytes.is_empty() => {}
                // Stored as one contiguous piece, so that it keeps no larger buffer alive.
                Some(bytes) => {
                    let bytes = Bytes::from_owner(LeasedBytes { bytes, _space: space });
                    it.pieces = [BodyPiece { at: 0, bytes }].into();
                }
                None => it.space = Some(space),
            }
        });
    }
}

impl Drop for BodyRecorder {
    /// A body without its end is not stored.
    fn drop(&mut self) {
        let is_arriving = self.buffer.content.borrow().state == BodyState::Arriving;
        if is_arriving {
            self.store.index.with(|it| it.remove_by_number(self.number));
            self.buffer.content.send_modify(|it| it.state = BodyState::Broken);
        }
    }
}

fn is_done(written: &io::Result<()>) -> bool {
    if let Err(error) = written {
        tracing::warn!(%error, "cannot write a file of the edge cache");
    }
    written.is_ok()
}

/// Memory that an entry takes besides its headers and its body, in bytes: an estimate.
pub(crate) const ENTRY_BYTES: u64 = 1_024;

/// A response that is stored, or on its way.
#[derive(Debug)]
pub(crate) struct CacheEntry {
    /// Its id within the cache. Later ones have larger numbers.
    pub(crate) number: u64,
    /// Its address.
    pub(crate) key: Arc<str>,
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) freshness: Freshness,
    pub(crate) selection: VarySelection,
    pub(crate) tags: Vec<String>,
    pub(crate) body: Arc<SharedBody>,
    /// Whether it was used since eviction has last come by.
    pub(crate) is_used: AtomicBool,
    /// The space of its headers.
    pub(crate) _space: SpaceLease,
}
