//! Blocks and lists: their locations, their reference counts, and the collection of unused ones.
//!
//! The storage of the account holds each blob first, and notifies the drive by an event. So the daily check knows every blob
//! that the drive names, and the drive knows every blob that it has to release.

use std::ops::Range;

use base::outcome::poll;
use entity::builtin::prelude::*;
use entity::transaction::ScanOrder;
use files::objects::api::{
    BlobId, BlobRef, ContentHash, HeldBlob, HoldBlobs, NewPack, ReleaseBlobs, StorageId, StoreError,
};

use crate::drive::content::{BLOCK_BYTES_MIN, BlockHash, LIST_HASHES_MAX};
use crate::drive::tables::{BlockPayload, BlockRow, Blocks, Cx, Drive, Packs, Unused};
use crate::drive::types::{
    DriveError, DriveId, FILE_BYTES_MAX, HASHES_MAX, LISTED_MAX, ScanVerdict, UNUSED_KEPT,
    check_batch, page_size,
};

/// Most levels of lists. Five are enough for the largest file.
const HEIGHT_MAX: u8 = 12;

/// Bytes that one command of a removal writes before it leaves the rest to the next. With them it stays below the limit of rows.
pub(super) const STEP_BYTES: usize = 60_000;

/// Blocks and lists that have to be sent.
#[data(json)]
pub struct CheckedBlocks {
    /// In the order of the question, at most 900.
    pub missing: Vec<BlockHash>,
}

/// Hands blobs that were written to the storage of a drive, and waits until the drive has their blocks. The inner error
/// says that the storage has not taken them.
pub async fn hold_blocks(
    drive: DriveId,
    packs: &[NewPack],
    cx: &RequestContext,
) -> Result<Result<(), StoreError>, Problem> {
    if let Err(refusal) =
        cx.try_call(&StorageId(drive.0), &HoldBlobs { packs: packs.to_vec() }).await?
    {
        cx.call(&drive, &DiscardUnused {}).await?;
        return Ok(Err(refusal));
    }
    let hashes = packs.iter().flat_map(|it| &it.blocks).map(|it| BlockHash(it.hash)).collect();
    let question = FindMissingBlocks { hashes };
    let arrived =
        poll(cx, async || Ok(cx.ask(&drive, &question).await?.missing.is_empty().then_some(())))
            .await?;
    Ok(Ok(arrived.ok_or(DriveError::BlocksLate)?))
}

#[handlers(blocks)]
impl Drive {
    /// Takes over the blobs that the storage holds for the drive.
    #[command(1)]
    fn note_blocks(
        &mut self,
        cx: &mut Context,
        /// With at most 900 blocks.
        blobs: Vec<HeldBlob>,
    ) {
        let mut needless = Vec::new();
        cx.prefetch::<Blocks>(blobs.iter().flat_map(|it| &it.blocks).map(|it| BlockHash(it.hash)));
        for HeldBlob { blob, blocks } in blobs {
            let had = cx.get::<Packs>(&blob.id);
            let (mut offset, mut count) = (0_u64, had.unwrap_or(0));
            for block in blocks {
                let (size, body) = (block.size.into(), BlockPayload::Bytes { blob, offset });
                count += u64::from(self.add(BlockHash(block.hash), size, body, cx));
                offset += size;
            }
            if count > 0 {
                cx.put::<Packs>(&blob.id, &count);
            }
            if count == 0 || had.is_some() {
                needless.push(blob.id);
            }
        }
        release_blobs(needless, cx);
    }

    /// Adds lists of blocks or of other lists. The hash of a list is BLAKE3 of its hashes, in the mode that derives keys,
    /// with the context `roost drive list`.
    #[command(2, json)]
    fn add_drive_lists(
        &mut self,
        cx: &mut Context,
        /// The lower ones first; at most 900 hashes in all.
        lists: Vec<Vec<BlockHash>>,
    ) -> Result<(), DriveError> {
        check_batch(lists.iter().map(Vec::len).sum(), HASHES_MAX)?;
        cx.prefetch::<Blocks>(lists.iter().flatten().copied());
        for hashes in lists {
            let (mut children, mut height, mut size) = (Vec::new(), 1, 0);
            for hash in &hashes {
                let child = cx.get::<Blocks>(hash).ok_or(DriveError::BlocksMissing)?;
                if let BlockPayload::List { height: below, .. } = child.body {
                    height = height.max(below + 1);
                }
                size += child.size;
                children.push((*hash, child.size));
            }
            let is_fine = (1..=LIST_HASHES_MAX).contains(&hashes.len())
                && children.iter().rev().skip(1).all(|it| it.1 >= BLOCK_BYTES_MIN as u64);
            if !is_fine || height > HEIGHT_MAX || size > FILE_BYTES_MAX {
                return Err(DriveError::List);
            }

            if self.add(
                BlockHash::of_list(&hashes),
                size,
                BlockPayload::List { height, children },
                cx,
            ) {
                hashes.iter().try_for_each(|it| refer(*it, cx).map(|_size| ()))?;
            }
        }
        Ok(())
    }

    /// Removes the unused blocks that are due, and releases blobs that have none left.
    #[command(15, frees_space)]
    fn sweep_blocks(&mut self, cx: &mut Context) {
        let due = cx.now().max(self.discarded_until);
        // Ignores a wake-up that an earlier one has superseded.
        let Some(from) = self.sweeps_at.filter(|it| *it <= due) else { return };
        let mut emptied = Vec::new();
        for (until, hash) in unused(from, LISTED_MAX / 4, cx) {
            if until > due || cx.effects_bytes() > STEP_BYTES {
                break;
            }
            let block = cx.get::<Blocks>(&hash).expect("an unused block is there");
            cx.remove::<Unused>(&(until, hash));
            cx.remove::<Blocks>(&hash);
            match block.body {
                BlockPayload::List { children, .. } => {
                    for (child, _) in children {
                        self.release(child, cx);
                    }
                }
                BlockPayload::Bytes { blob, .. } => {
                    if let Some(count @ 2..) = cx.get::<Packs>(&blob.id) {
                        cx.put::<Packs>(&blob.id, &(count - 1));
                    } else {
                        cx.remove::<Packs>(&blob.id);
                        emptied.push(blob.id);
                    }
                }
            }
        }

        self.sweeps_at = unused(from.min(cx.now()), 1, cx).pop().map(|it| it.0);
        if let Some(next) = self.sweeps_at {
            cx.wake_at(if next <= due { cx.now() } else { next }, &SweepBlocks {});
        }
        release_blobs(emptied, cx);
    }

    /// Gives up the uploads that are not committed yet, so that they take no quota.
    #[command(16, frees_space)]
    fn discard_unused(&mut self, cx: &mut Context) {
        if self.sweeps_at.is_some() {
            self.discarded_until = cx.now() + UNUSED_KEPT;
            self.sweep_blocks(cx);
        }
    }

    /// Notes what a virus scanner has found.
    #[command(17)]
    #[derive(Copy)]
    fn note_scanned(&mut self, cx: &mut Context, content: BlockHash, verdict: ScanVerdict) {
        if let Some(block) = cx.get::<Blocks>(&content) {
            cx.put::<Blocks>(&content, &BlockRow { verdict: Some(verdict), ..block });
        }
    }

    /// Asks which blocks and lists have to be sent before a commit can name them.
    #[query(7, json)]
    fn find_missing_blocks(
        &self,
        cx: &Context,
        /// At most 900.
        hashes: Vec<BlockHash>,
    ) -> Result<CheckedBlocks, DriveError> {
        check_batch(hashes.len(), HASHES_MAX)?;
        // A block that could be collected before the commit counts as missing, so the client sends it again.
        let soon = self.discarded_until.max(cx.now() + UNUSED_KEPT / 2);
        let stays = |it: BlockRow| it.references > 0 || it.until > soon;
        let (mut missing, empty) = (hashes, BlockHash::empty());
        cx.prefetch::<Blocks>(missing.iter().copied());
        missing.retain(|it| *it != empty && !cx.get::<Blocks>(it).is_some_and(stays));
        Ok(CheckedBlocks { missing })
    }

    /// Asks for the blocks of some content of one's own drive.
    #[query(8, json)]
    #[derive(Copy)]
    fn list_content_blocks(
        &self,
        cx: &Context,
        /// The `content` of a revision.
        content: BlockHash,
        /// The `next` of the page before.
        cursor: Option<u64>,
        /// Most blocks wanted: 1 to 1,000, all of these when not given.
        #[schemars(range(min = 1, max = LISTED_MAX))]
        limit: Option<u16>,
    ) -> Result<ContentBlocks, DriveError> {
        let (size, _) = describe(content, cx)?;
        let (mut found, from) = (Vec::new(), cursor.unwrap_or(0));
        collect(content, from..size, page_size(limit)?, &mut found, cx);
        let to = from + found.iter().map(|(_, it)| it.to - it.from).sum::<u64>();
        let blocks = found.into_iter().map(|it| it.0).collect();
        Ok(ContentBlocks { items: blocks, next: Some(to).filter(|it| *it < size) })
    }

    /// Asks where the bytes of a range are. The caller has found the content through the access rule.
    #[query(9, json)]
    #[derive(Copy)]
    fn locate_content(
        &self,
        cx: &Context,
        content: BlockHash,
        /// The first byte.
        from: u64,
        /// The end of the range, exclusive.
        to: u64,
    ) -> Result<ContentLocation, DriveError> {
        let ((size, verdict), mut found) = (describe(content, cx)?, Vec::new());
        collect(content, from..to.min(size), PIECES_MAX, &mut found, cx);
        Ok(ContentLocation { size, verdict, pieces: found.into_iter().map(|it| it.1).collect() })
    }
}

impl Drive {
    /// Keeps a block for an upload, and returns whether it is new.
    fn add(&mut self, hash: BlockHash, size: u64, body: BlockPayload, cx: &mut Cx<'_>) -> bool {
        let until = cx.now() + UNUSED_KEPT;
        let found = cx.get::<Blocks>(&hash);
        match &found {
            None => {
                self.keep(hash, &BlockRow { size, body, references: 0, until, verdict: None }, cx);
            }
            Some(block) if block.references == 0 => {
                cx.remove::<Unused>(&(block.until, hash));
                self.keep(hash, &BlockRow { until, ..block.clone() }, cx);
            }
            Some(_) => {}
        }
        found.is_none()
    }

    fn keep(&mut self, hash: BlockHash, block: &BlockRow, cx: &mut Cx<'_>) {
        cx.put::<Blocks>(&hash, block);
        cx.put::<Unused>(&(block.until, hash), &());
        if self.sweeps_at.is_none_or(|it| block.until < it) {
            self.sweeps_at = Some(block.until);
            cx.wake_at(block.until, &SweepBlocks {});
        }
    }

    /// Releases one reference to content.
    pub(super) fn release(&mut self, hash: BlockHash, cx: &mut Cx<'_>) {
        let Some(mut block) = cx.get::<Blocks>(&hash) else { return };
        block.references -= 1;
        if block.references == 0 {
            self.keep(hash, &BlockRow { until: cx.now(), ..block }, cx);
        } else {
            cx.put::<Blocks>(&hash, &block);
        }
    }
}

/// Adds a reference to content, and returns its size.
pub(super) fn refer(hash: BlockHash, cx: &mut Cx<'_>) -> Result<u64, DriveError> {
    if hash == BlockHash::empty() {
        return Ok(0);
    }
    let mut block = cx.get::<Blocks>(&hash).ok_or(DriveError::BlocksMissing)?;
    if block.references == 0 && !probe::mutant!(UsedBlockSwept) {
        cx.remove::<Unused>(&(block.until, hash));
    }
    block.references += 1;
    cx.put::<Blocks>(&hash, &block);
    Ok(block.size)
}

fn unused(from: Time, limit: usize, cx: &Cx<'_>) -> Vec<(Time, BlockHash)> {
    let [least, most] = [0, u8::MAX].map(|it| BlockHash(ContentHash([it; 32])));
    let rows = cx.scan_range::<Unused>((&(from, least), &(Time::MAX, most)), ScanOrder::Up, limit);
    rows.into_iter().map(|it| it.0).collect()
}

fn release_blobs(blobs: Vec<BlobId>, cx: &mut Cx<'_>) {
    if !blobs.is_empty() {
        cx.send(&StorageId(cx.key().0), &ReleaseBlobs { blobs });
    }
}

/// Most pieces in one answer: a download sends another query after some 300 MiB.
const PIECES_MAX: usize = 256;

/// Blocks in the order of their file.
#[data(json)]
pub struct ContentBlocks {
    /// At most as many as wanted.
    pub items: Vec<ContentBlock>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<u64>,
}

/// A block of a file.
#[data(json)]
#[derive(Copy)]
pub struct ContentBlock {
    /// Its hash.
    pub hash: BlockHash,
    /// How long it is, in bytes.
    pub size: u64,
}

/// Where bytes are.
#[data(json)]
pub struct ContentLocation {
    /// The size of all of the content, in bytes.
    pub size: u64,
    /// What the virus scanner has found, if one has seen it.
    pub verdict: Option<ScanVerdict>,
    /// The beginning of the range, in at most 256 pieces.
    pub pieces: Vec<BlobRange>,
}

/// A range of a blob.
#[data(json)]
#[derive(Copy)]
pub struct BlobRange {
    /// The blob.
    pub blob: BlobRef,
    /// The first byte.
    pub from: u64,
    /// The end of the range, exclusive.
    pub to: u64,
}

fn describe(content: BlockHash, cx: &Cx<'_>) -> Result<(u64, Option<ScanVerdict>), DriveError> {
    if content == BlockHash::empty() {
        return Ok((0, Some(ScanVerdict::Clean)));
    }
    cx.get::<Blocks>(&content).map(|it| (it.size, it.verdict)).ok_or(DriveError::BlocksMissing)
}

/// Adds the blocks that a range of some content touches, each with the piece of it that the range wants.
fn collect(
    hash: BlockHash,
    range: Range<u64>,
    limit: usize,
    found: &mut Vec<(ContentBlock, BlobRange)>,
    cx: &Cx<'_>,
) {
    if range.is_empty() || found.len() == limit {
        return;
    }
    let block = cx.get::<Blocks>(&hash).expect("a list keeps what it names");
    match block.body {
        BlockPayload::Bytes { blob, offset } => {
            let piece = BlobRange { blob, from: offset + range.start, to: offset + range.end };
            found.push((ContentBlock { hash, size: block.size }, piece));
        }
        BlockPayload::List { children, .. } => {
            let mut at = 0;
            for (child, size) in children {
                let wanted = range.start.saturating_sub(at)..range.end.saturating_sub(at).min(size);
                collect(child, wanted, limit, found, cx);
                at += size;
            }
        }
    }
}
