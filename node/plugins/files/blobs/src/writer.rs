//! Streaming write of a blob: hashes it, and compresses it if its first frame shows that it pays.

use std::io;
use std::mem::take;

use bytes::Bytes;
use files::objects::api::{BlobForm, BlobId, BlobRef, ContentHash, StoredBlob};
use object_store::{ObjectStoreExt, PutPayload, WriteMultipart};

use crate::frames::{FRAME_BYTES, compress, compress_always, write_index};
use crate::store::{BlobName, BlobStore};

/// Bytes of one part on its way to the store. Source: S3 takes no less than 5 MiB.
const PART_BYTES: usize = 8 << 20;

/// Parts in flight at once. The next one is filled only while there are fewer.
const PARTS_AHEAD: usize = 2;

/// Most bytes that a writer buffers: its parts, and a frame with its compressed form.
pub(crate) const BUFFERED_BYTES_MAX: usize = PARTS_AHEAD * PART_BYTES + 2 * FRAME_BYTES;

/// Other tasks have their turn before a piece of this size. A quick client always has the next one ready.
const YIELD_BYTES: usize = 64 << 10;

/// Writes a blob. End it with [`BlobWriter::finish`] or [`BlobWriter::abort`].
#[derive(Debug)]
pub struct BlobWriter {
    store: BlobStore,
    name: BlobName,
    hash: blake3::Hasher,
    size: u64,
    state: BlobWriterState,
}

#[derive(Debug)]
enum BlobWriterState {
    /// At most one frame has arrived.
    First {
        pieces: Vec<Bytes>,
        bytes: usize,
    },
    Plain(WriteMultipart),
    Compressed {
        upload: WriteMultipart,
        frame: Vec<u8>,
        lengths: Vec<u32>,
    },
}

fn length(packed: &[u8]) -> u32 {
    packed.len().try_into().expect("a frame is about a mebibyte")
}

impl BlobWriter {
    /// Begins to write. Nothing is stored yet.
    pub fn new(store: BlobStore, name: BlobName) -> Self {
        let state = BlobWriterState::First { pieces: Vec::new(), bytes: 0 };
        Self { store, name, hash: blake3::Hasher::new(), size: 0, state }
    }

    /// Writes some bytes, as soon as there is room for them.
    pub async fn write(&mut self, piece: Bytes) -> io::Result<()> {
        if piece.len() >= YIELD_BYTES {
            tokio::task::yield_now().await;
        }
        self.hash.update(&piece);
        self.size += piece.len() as u64;
        match &mut self.state {
            BlobWriterState::First { pieces, bytes } => {
                *bytes += piece.len();
                pieces.push(piece);
                if *bytes >= FRAME_BYTES {
                    let pieces = take(pieces);
                    self.choose(pieces).await?;
                }
            }
            BlobWriterState::Plain(upload) => {
                upload.wait_for_capacity(PARTS_AHEAD).await?;
                upload.put(piece);
            }
            BlobWriterState::Compressed { upload, frame, lengths } => {
                fill(upload, frame, lengths, &piece).await?;
            }
        }
        Ok(())
    }

    /// A frame has come: it shows whether compression pays.
    async fn choose(&mut self, pieces: Vec<Bytes>) -> io::Result<()> {
        let upload = self.store.objects().put_multipart(&self.name.path()).await?;
        let mut upload = WriteMultipart::new_with_chunk_size(upload, PART_BYTES);
        let mut frame = pieces.concat();
        let rest = frame.split_off(FRAME_BYTES);
        self.state = if let Some(packed) = compress(&frame) {
            let mut lengths = vec![length(&packed)];
            upload.write(&packed);
            frame.clear();
            fill(&mut upload, &mut frame, &mut lengths, &rest).await?;
            BlobWriterState::Compressed { upload, frame, lengths }
        } else {
            for piece in pieces {
                upload.put(piece);
            }
            BlobWriterState::Plain(upload)
        };
        Ok(())
    }

    /// Ends the blob. It is durable then.
    ///
    /// # Errors
    ///
    /// The store has not taken all of it. Nothing is left there.
    pub async fn finish(self) -> io::Result<StoredBlob> {
        let Self { store, name, hash, size, state } = self;
        let form = match state {
            BlobWriterState::First { pieces, .. } => {
                let (payload, form) = whole(pieces);
                store.objects().put(&name.path(), payload).await?;
                form
            }
            BlobWriterState::Plain(upload) => {
                upload.finish().await?;
                BlobForm::Plain
            }
            BlobWriterState::Compressed { mut upload, frame, mut lengths } => {
                if !frame.is_empty() {
                    let packed = compress_always(&frame);
                    lengths.push(length(&packed));
                    upload.write(&packed);
                }
                upload.write(&write_index(&lengths));
                upload.finish().await?;
                BlobForm::Compressed
            }
        };
        let blob = BlobRef { id: BlobId(name.blob), size, form };
        Ok(StoredBlob { blob, hash: ContentHash(*hash.finalize().as_bytes()) })
    }

    /// Gives up, and removes what was written.
    ///
    /// # Errors
    ///
    /// Something may be left, which no object names.
    pub async fn abort(self) -> io::Result<()> {
        match self.state {
            BlobWriterState::First { .. } => Ok(()),
            BlobWriterState::Plain(upload) | BlobWriterState::Compressed { upload, .. } => {
                Ok(upload.abort().await?)
            }
        }
    }
}

/// Adds bytes to the frame that is being filled, and writes each that is full.
async fn fill(
    upload: &mut WriteMultipart,
    frame: &mut Vec<u8>,
    lengths: &mut Vec<u32>,
    mut bytes: &[u8],
) -> io::Result<()> {
    while !bytes.is_empty() {
        let (now, later) = bytes.split_at(bytes.len().min(FRAME_BYTES - frame.len()));
        frame.extend_from_slice(now);
        bytes = later;
        if frame.len() == FRAME_BYTES {
            let packed = compress_always(frame);
            frame.clear();
            lengths.push(length(&packed));
            upload.wait_for_capacity(PARTS_AHEAD).await?;
            upload.write(&packed);
        }
    }
    Ok(())
}

/// Content of less than a frame, in the form that pays.
fn whole(pieces: Vec<Bytes>) -> (PutPayload, BlobForm) {
    match compress(&pieces.concat()) {
        Some(packed) => {
            let index = write_index(&[length(&packed)]);
            let payload = [Bytes::from(packed), Bytes::from(index)].into_iter().collect();
            (payload, BlobForm::Compressed)
        }
        None => (pieces.into_iter().collect(), BlobForm::Plain),
    }
}
