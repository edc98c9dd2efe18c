//! Holds request bodies back until the firewall has a verdict: short ones in memory, long ones in unlinked files.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::mem::take;
use std::net::IpAddr;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::body::{Body, Bytes};
use base::limits::network::Network;
use config::Config;
use entity::digest::hex;
use futures::stream::{self, BoxStream, StreamExt};
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use tasks::Shared;
use tokio::task::spawn_blocking;

/// Bytes that are written or read at a time. A shorter body stays in memory.
pub const BLOCK_BYTES: usize = 256 * 1024;

/// Most blocks in all files of a node: 4 GiB.
const BLOCKS_MAX: usize = 16 * 1024;

/// The disk space of a node for bodies.
pub struct SpoolSpace {
    /// The folder of the files.
    pub folder: PathBuf,
    /// Bytes that stay free on its disk.
    pub free_bytes_min: u64,
    /// Shared by all bodies.
    pub usage: Shared<SpoolUsage>,
}

/// Blocks of a space.
pub struct SpoolUsage {
    /// The blocks that no client holds.
    pub free_blocks: usize,
    /// The blocks that each client holds.
    pub held_blocks: BTreeMap<Network, usize>,
}

pub struct Spool {
    space: Arc<SpoolSpace>,
    file: Option<File>,
    client: Network,
    /// The blocks of the file, which count against the client until this is dropped.
    block_count: usize,
    /// The bytes after those blocks.
    tail: Vec<u8>,
}

/// A body that is read back, and knows its length.
struct SpoolReplay {
    pieces: BoxStream<'static, io::Result<Vec<u8>>>,
    left_bytes: usize,
}

impl SpoolSpace {
    pub(crate) fn new(config: &Config) -> Self {
        // Uploads are refused before the node counts its disk as nearly full.
        let free_bytes_min = (config.disk_free_min_mib << 20) / 8 * 9;
        let usage =
            Shared::new(SpoolUsage { free_blocks: BLOCKS_MAX, held_blocks: BTreeMap::new() });
        Self { folder: config.data.clone(), free_bytes_min, usage }
    }

    /// A client gets a block while it holds fewer than are free, so it takes at most half of what the others leave.
    fn reserve_block(&self, client: Network) -> io::Result<()> {
        let disk = rustix::fs::statvfs(&self.folder)?;
        let has_room = disk.f_bavail.saturating_mul(disk.f_frsize) > self.free_bytes_min;
        self.usage.with(|usage| {
            let held = usage.held_blocks.get(&client).copied().unwrap_or(0);
            if !has_room || held >= usage.free_blocks {
                return Err(io::ErrorKind::StorageFull.into());
            }
            usage.free_blocks -= 1;
            usage.held_blocks.insert(client, held + 1);
            Ok(())
        })
    }
}

impl Spool {
    /// An empty body of a client.
    pub fn new(space: Arc<SpoolSpace>, client: IpAddr) -> Self {
        let client = Network::of_client(client);
        Self { space, file: None, client, block_count: 0, tail: Vec::new() }
    }

    pub(crate) fn length_bytes(&self) -> usize {
        self.block_count * BLOCK_BYTES + self.tail.len()
    }

    /// Adds a piece to the body.
    ///
    /// # Errors
    ///
    /// `StorageFull` if the client gets no further block, or the error of the disk.
    pub async fn append(mut self, piece: &[u8]) -> io::Result<Self> {
        self.tail.extend_from_slice(piece);
        if self.tail.len() < BLOCK_BYTES {
            return Ok(self);
        }
        spawn_blocking(move || self.write_blocks()).await?
    }

    /// The body, which holds its blocks until it is dropped.
    pub fn into_body(mut self) -> Body {
        let (left_bytes, tail) = (self.length_bytes(), take(&mut self.tail));
        if self.block_count == 0 {
            return tail.into();
        }
        let spool = Arc::new(self);
        let indexes = stream::iter(0..spool.block_count);
        let blocks = indexes.then(move |index| Arc::clone(&spool).read_block(index));
        Body::new(SpoolReplay {
            pieces: blocks.chain(stream::iter([Ok(tail)])).boxed(),
            left_bytes,
        })
    }

    fn write_blocks(mut self) -> io::Result<Self> {
        let mut file = self.file.take().map_or_else(|| unlinked_file(&self.space.folder), Ok)?;
        while self.tail.len() >= BLOCK_BYTES {
            self.space.reserve_block(self.client)?;
            self.block_count += 1;
            file.write_all(self.tail.drain(..BLOCK_BYTES).as_slice())?;
        }
        self.file = Some(file);
        Ok(self)
    }

    async fn read_block(self: Arc<Self>, index: usize) -> io::Result<Vec<u8>> {
        let reading = spawn_blocking(move || {
            let file = self.file.as_ref().expect("blocks were written");
            let mut block = vec![0; BLOCK_BYTES];
            file.read_exact_at(&mut block, (index * BLOCK_BYTES) as u64).map(|()| block)
        });
        reading.await?
    }
}

impl Drop for Spool {
    fn drop(&mut self) {
        if self.block_count == 0 {
            return;
        }
        self.space.usage.with(|usage| {
            usage.free_blocks += self.block_count;
            let held = usage.held_blocks.remove(&self.client).expect("its blocks were counted");
            if held > self.block_count {
                usage.held_blocks.insert(self.client, held - self.block_count);
            }
        });
    }
}

impl HttpBody for SpoolReplay {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let piece = ready!(self.pieces.poll_next_unpin(cx)).transpose()?;
        self.left_bytes -= piece.as_ref().map_or(0, Vec::len);
        Poll::Ready(piece.map(|it| Ok(Frame::data(it.into()))))
    }

    fn is_end_stream(&self) -> bool {
        self.left_bytes == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left_bytes as u64)
    }
}

/// Creates a file that the system deletes when it is closed, also after a crash.
fn unlinked_file(folder: &Path) -> io::Result<File> {
    let mut random = [0; 16];
    boot::world::fill(&mut random);
    let path = folder.join(format!("upload-{}", hex(&random[..])));
    let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(&path)?;
    fs::remove_file(path)?;
    Ok(file)
}
