//! Streaming read of a blob or a range of it.

use std::io;
use std::ops::Range;

use blob_store::reader::stored;
use bytes::{Bytes, BytesMut};
use entity::Id;
use files::objects::api::{BlobForm, BlobRef};
use futures::stream::{self, StreamExt, TryStreamExt};
use object_store::GetRange;

use crate::frames::{CompressedFrame, frames, index_bytes, restore};
use crate::store::{BlobName, BlobStore, ByteStream};

/// Reads a range of the content of a blob. It begins with the first poll.
pub fn read(store: BlobStore, owner: Id, blob: BlobRef, range: Range<u64>) -> ByteStream {
    let name = BlobName { owner, blob: blob.id.0 };
    if range.is_empty() {
        return stream::empty().boxed();
    }
    let opening = async move {
        match blob.form {
            BlobForm::Plain => stored(&store, name, range).await,
            BlobForm::Compressed => compressed(&store, name, blob.size, range).await,
        }
    };
    stream::once(opening).try_flatten().boxed()
}

async fn compressed(
    store: &BlobStore,
    name: BlobName,
    size: u64,
    range: Range<u64>,
) -> io::Result<ByteStream> {
    let index = store.read(name, GetRange::Suffix(index_bytes(size))).await?;
    let frames = frames(&index, size, &range);
    let (Some(first), Some(last)) = (frames.first(), frames.last()) else {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "the index of a blob is damaged"));
    };
    let stored = stored(store, name, first.stored.start..last.stored.end).await?;
    let restoring =
        BlobFrameDecoder { stored, frames: frames.into_iter(), buffer: BytesMut::new() };
    Ok(stream::try_unfold(restoring, BlobFrameDecoder::next).boxed())
}

/// Decompresses a stream of frames.
struct BlobFrameDecoder {
    stored: ByteStream,
    frames: std::vec::IntoIter<CompressedFrame>,
    /// Bytes that have come, from the beginning of the next frame on.
    buffer: BytesMut,
}

impl BlobFrameDecoder {
    async fn next(mut self) -> io::Result<Option<(Bytes, Self)>> {
        let Some(frame) = self.frames.next() else { return Ok(None) };
        let length =
            usize::try_from(frame.stored.end - frame.stored.start).expect("about a mebibyte");
        while self.buffer.len() < length {
            let piece = self.stored.try_next().await?;
            self.buffer.extend_from_slice(&piece.ok_or(io::ErrorKind::UnexpectedEof)?);
        }
        let packed = self.buffer.split_to(length);
        let restored = Bytes::from(restore(&packed, frame.bytes)?);
        Ok(Some((restored.slice(frame.wanted), self)))
    }
}
