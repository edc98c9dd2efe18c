//! Streaming read of a blob's bytes as they are stored.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;

use bytes::Bytes;
use futures::stream::{self, StreamExt, TryStreamExt};
use object_store::{GetOptions, GetRange, GetResultPayload};

use crate::store::{BlobName, BlobStore, ByteStream};

/// Bytes read from a file at once. Those that the library reads by itself are so small that they take ten times the CPU.
const PIECE_BYTES: u64 = 256 << 10;

/// Reads bytes as they are stored.
pub async fn stored(
    store: &BlobStore,
    name: BlobName,
    range: Range<u64>,
) -> io::Result<ByteStream> {
    let bytes = open(store, name, range.clone()).await?;
    let resuming =
        ResumableRead { store: store.clone(), name, range, bytes, has_progressed: false };
    Ok(stream::try_unfold(resuming, ResumableRead::next).boxed())
}

async fn open(store: &BlobStore, name: BlobName, range: Range<u64>) -> io::Result<ByteStream> {
    let options = GetOptions { range: Some(GetRange::Bounded(range)), ..GetOptions::default() };
    let got = store.get(name, options).await?;
    let range = got.range.clone();
    Ok(match got.payload {
        GetResultPayload::Stream(bytes) => bytes.map_err(io::Error::from).boxed(),
        GetResultPayload::File(file, _) => stream::try_unfold(Some((file, range)), piece).boxed(),
    })
}

/// A read that requests the rest when its request breaks off. A request to S3 has a deadline, and a client may read for
/// much longer.
struct ResumableRead {
    store: BlobStore,
    name: BlobName,
    /// The range not yet received.
    range: Range<u64>,
    bytes: ByteStream,
    /// Whether the present request has brought anything. One that fails without is the last.
    has_progressed: bool,
}

impl ResumableRead {
    async fn next(mut self) -> io::Result<Option<(Bytes, Self)>> {
        while !self.range.is_empty() {
            match self.bytes.try_next().await {
                Ok(None) => break,
                Ok(Some(piece)) => {
                    self.range.start += piece.len() as u64;
                    self.has_progressed |= !piece.is_empty();
                    return Ok(Some((piece, self)));
                }
                Err(error) if self.has_progressed => {
                    tracing::debug!(%error, from = self.range.start, "resuming the read of a blob");
                    self.bytes = open(&self.store, self.name, self.range.clone()).await?;
                    self.has_progressed = false;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }
}

type RemainingFileRange = Option<(File, Range<u64>)>;

async fn piece(rest: RemainingFileRange) -> io::Result<Option<(Bytes, RemainingFileRange)>> {
    let Some((mut file, range)) = rest.filter(|(_, range)| !range.is_empty()) else {
        return Ok(None);
    };
    let bytes = (range.end - range.start).min(PIECE_BYTES);
    // Allocated here: each blocking thread would keep megabytes for such buffers to itself.
    let mut piece = vec![0; usize::try_from(bytes).expect("a small number")];
    let reading = move || {
        file.seek(SeekFrom::Start(range.start))?;
        file.read_exact(&mut piece)?;
        Ok(Some((piece.into(), Some((file, range.start + bytes..range.end)))))
    };
    tokio::task::spawn_blocking(reading).await.map_err(io::Error::other)?
}
