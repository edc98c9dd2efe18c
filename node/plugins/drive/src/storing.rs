//! Storing: bytes are cut into blocks, and those that the drive lacks are written as blobs.

use std::collections::BTreeMap;
use std::io;

use axum::body::Body;
use axum::http::HeaderMap;
use blobs::client::CONTENT_INCOMPLETE;
use bytes::{Bytes, BytesMut};
use drive::drive::api::{
    AddDriveLists, BLOCK_BYTES_MAX, BlockHash, FILE_BYTES_MAX, FindMissingBlocks, HASHES_MAX,
    LIST_HASHES_MAX, block_length, content_of, hold_blocks,
};
use entity::{Problem, Refusal};
use files::objects::api::{NewPack, PackedBlock};
use futures::{Stream, StreamExt, TryStreamExt, stream};

use crate::checksums::Checksums;
use crate::session::DriveSession;

/// Small blocks of one request share a blob of at most so many bytes, because each blob costs a sync on every disk. Its
/// quota is free again when all of them are gone.
const PACK_BYTES_MAX: usize = 256 << 10;

/// Blocks of a stream that are stored together.
const BATCH_BLOCKS: usize = 4;

/// Batches of a stream that are stored at once. An upload takes their memory: 10 MiB as a rule, 40 at most.
const BATCHES_AHEAD: usize = 2;

/// Blobs of a batch that are written at once.
const WRITES_AHEAD: usize = 8;

impl DriveSession {
    /// Stores a body, and yields its content hash and its size. A file has to name it within two days.
    pub(crate) async fn receive(
        &self,
        headers: &HeaderMap,
        body: Body,
    ) -> Result<(BlockHash, u64), Problem> {
        let mut checksums = Checksums::of(headers)?;
        let pieces =
            media::uploads::pieces(body, FILE_BYTES_MAX).inspect_ok(|it| checksums.update(it));
        let blocks = cut(pieces).try_chunks(BATCH_BLOCKS).map_err(|it| incomplete(&it.1));
        let stored = blocks.map_ok(|it| self.store(it)).try_buffered(BATCHES_AHEAD);
        let stored: Vec<_> = stored.try_concat().await?;
        checksums.verify()?;
        let (content, lists) = content_of(&stored.iter().map(|it| it.0).collect::<Vec<_>>());
        for lists in lists.chunks(HASHES_MAX / LIST_HASHES_MAX) {
            self.call(&AddDriveLists { lists: lists.to_vec() }).await?;
        }
        Ok((content, stored.iter().map(|it| it.1).sum()))
    }

    /// Stores the blocks that the drive lacks, and yields the hash and the size of each of all.
    pub(crate) async fn store(&self, blocks: Vec<Bytes>) -> Result<Vec<(BlockHash, u64)>, Problem> {
        let all: Vec<_> = blocks.iter().map(|it| (BlockHash::of(it), it.len() as u64)).collect();
        let hashes: Vec<_> = all.iter().map(|it| it.0).collect();
        let mut by_hash: BTreeMap<_, _> = hashes.iter().copied().zip(blocks).collect();
        let missing = self.ask(&FindMissingBlocks { hashes }).await?.missing;
        let missing = missing.into_iter().filter_map(|it| by_hash.remove_entry(&it));
        let writing = stream::iter(packs(missing)).map(|it| self.write(it)).buffered(WRITES_AHEAD);
        let packs: Vec<_> = writing.try_collect().await?;
        if packs.is_empty() {
            return Ok(all);
        }

        // Blobs of which the storage never learns are left to its daily check.
        let Err(refusal) = self.pass.run_anew(|cx| hold_blocks(self.drive, &packs, cx)).await?
        else {
            return Ok(all);
        };
        for pack in packs {
            self.objects.discard(self.storage(), pack.stored, None).await;
        }
        Err(refusal.problem())
    }

    async fn write(&self, pack: Vec<(BlockHash, Bytes)>) -> Result<NewPack, Problem> {
        let size = |it: &Bytes| u32::try_from(it.len()).expect("a block has at most 4 MiB");
        let blocks =
            pack.iter().map(|(hash, it)| PackedBlock { hash: hash.0, size: size(it) }).collect();
        let mut bytes = stream::iter(pack.into_iter().map(|it| Ok(it.1)).collect::<Vec<_>>());
        let stored = self.objects.receive_blob(self.storage(), &mut bytes, &mut |_| {}).await?;
        Ok(NewPack { stored, blocks })
    }
}

/// Groups blocks into blobs.
fn packs(blocks: impl Iterator<Item = (BlockHash, Bytes)>) -> Vec<Vec<(BlockHash, Bytes)>> {
    let (mut packs, mut bytes) = (Vec::<Vec<_>>::new(), 0);
    for block in blocks {
        bytes += block.1.len();
        if let Some(last) = packs.last_mut().filter(|_| bytes <= PACK_BYTES_MAX) {
            last.push(block);
        } else {
            bytes = block.1.len();
            packs.push(vec![block]);
        }
    }
    packs
}

/// Cuts a stream into blocks, at the same places however it arrives.
fn cut(
    pieces: impl Stream<Item = io::Result<Bytes>> + Unpin,
) -> impl Stream<Item = io::Result<Bytes>> {
    stream::try_unfold((pieces.fuse(), BytesMut::new()), |(mut pieces, mut buffer)| async move {
        while buffer.len() < BLOCK_BYTES_MAX
            && let Some(piece) = pieces.try_next().await?
        {
            buffer.extend_from_slice(&piece);
        }
        let block = buffer.split_to(block_length(&buffer)).freeze();
        Ok((!block.is_empty()).then_some((block, (pieces, buffer))))
    })
}

pub(crate) fn incomplete(why: &impl std::fmt::Display) -> Problem {
    CONTENT_INCOMPLETE.because(format!("The content is not whole: {why}. Nothing is stored."))
}
