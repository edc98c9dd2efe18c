//! Writer of a body that arrives: into memory, then into a file once it is too long for that.
//!
//! A body that is too long for both is not stored. The clients that read it go on through a window of its latest bytes,
//! which moves as fast as the fastest of them.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;

use super::body::Body;
use super::budget::SpaceLease;
use super::file::{OpenFile, write};
use super::index::BodyTier;
use super::store::CacheStore;
use super::track::{BodyPiece, BodyState, SharedBody};

/// Bytes of a body that is not stored that are in memory for its clients.
const WINDOW_BYTES: u64 = 512 << 10;

/// Writes the body of one stored response.
pub(crate) struct BodyRecorder {
    pub(crate) store: Arc<CacheStore>,
    pub(crate) track: Arc<SharedBody>,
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
    pub(crate) fn new(store: &Arc<CacheStore>, track: &Arc<SharedBody>, number: u64) -> Self {
        let (store, track) = (Arc::clone(store), Arc::clone(track));
        let space = store.lease(BodyTier::Memory);
        Self { store, track, number, space, place: BodyDestination::Memory }
    }

    /// Reads the body to its end, or until nothing needs it any more.
    pub(crate) async fn run(mut self, mut body: Body) {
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
        let at = self.track.arrived_bytes();
        if matches!(self.place, BodyDestination::Memory) && !self.fits(BodyTier::Memory, at, length)
        {
            self.leave_memory().await;
        }
        if let BodyDestination::File(file) = &self.place {
            let file = Arc::clone(file);
            let is_written = self.fits(BodyTier::Disk, at, length)
                && is_done(&write(&file, at, bytes.clone()).await);
            if is_written {
                self.track.content.send_modify(|it| {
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
        self.track.content.send_modify(|it| {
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
        let arrived = self.track.arrived_bytes();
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
        self.track.content.send_modify(|it| {
            (it.file, it.file_bytes) = (Some(made), arrived);
            it.pieces.clear();
        });
        self.space = space;
        Some(Ok(file))
    }

    /// What has arrived and is in memory.
    fn joined(&self) -> Bytes {
        let content = self.track.content.borrow();
        let mut bytes =
            BytesMut::with_capacity(content.pieces.iter().map(|it| it.bytes.len()).sum());
        for piece in &content.pieces {
            bytes.extend_from_slice(&piece.bytes);
        }
        bytes.freeze()
    }

    /// Stores nothing of it any more. Clients that have begun to read go on.
    fn give_up(&mut self) {
        self.place = BodyDestination::Window;
        self.store.index.with(|it| it.remove_by_number(self.number));
    }

    /// Waits until the fastest client has read most of what has arrived. False if no client is
    /// left.
    async fn wait_for_clients(&self, arrived: u64) -> bool {
        let SharedBody { content, furthest, moved } = &*self.track;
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
        self.track.content.send_modify(|it| {
            it.state = BodyState::Complete;
            match in_memory {
                Some(bytes) if bytes.is_empty() => {}
                // One piece: no piece of a larger buffer is held for it.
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
        let is_arriving = self.track.content.borrow().state == BodyState::Arriving;
        if is_arriving {
            self.store.index.with(|it| it.remove_by_number(self.number));
            self.track.content.send_modify(|it| it.state = BodyState::Broken);
        }
    }
}

fn is_done(written: &io::Result<()>) -> bool {
    if let Err(error) = written {
        tracing::warn!(%error, "cannot write a file of the edge cache");
    }
    written.is_ok()
}
