//! Ranges of content: the blocks that they consist of, and where their bytes are.

use std::ops::Range;

use entity::{Answer, data};
use files::objects::api::Blob;

use crate::drive::api::{BlockHash, DriveError, LISTED_MAX, ScanVerdict};
use crate::drive::blocks::{Blocks, Body};
use crate::drive::listing::page_size;
use crate::drive::state::{Cx, Drive};

/// Most pieces in one answer: a download asks again after some 300 MiB.
const PIECES_MAX: usize = 256;

/// Asks for the blocks of some content of one's own drive.
#[data]
#[derive(Copy)]
pub struct ListContentBlocks {
    /// The `content` of a revision.
    pub content: BlockHash,
    /// The `next` of the page before.
    pub cursor: Option<u64>,
    /// Most blocks wanted: 1 to 1,000, all of these when not given.
    #[schemars(range(min = 1, max = LISTED_MAX))]
    pub limit: Option<u16>,
}

/// Blocks in the order of their file.
#[data]
pub struct ContentBlocks {
    /// At most as many as wanted.
    pub items: Vec<ContentBlock>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<u64>,
}

/// A block of a file.
#[data]
#[derive(Copy)]
pub struct ContentBlock {
    /// Its hash.
    pub hash: BlockHash,
    /// How long it is, in bytes.
    pub size: u64,
}

/// Asks where the bytes of a range are. The caller has found the content through the access rule.
#[data]
#[derive(Copy)]
pub struct LocateContent {
    /// The content.
    pub content: BlockHash,
    /// The first byte.
    pub from: u64,
    /// Behind the last byte.
    pub to: u64,
}

/// Where bytes are.
#[data]
pub struct Located {
    /// The size of all of the content, in bytes.
    pub size: u64,
    /// What the virus scanner has found, if one has seen it.
    pub verdict: Option<ScanVerdict>,
    /// The beginning of the range, in at most 256 pieces.
    pub pieces: Vec<Piece>,
}

/// A range of a blob.
#[data]
#[derive(Copy)]
pub struct Piece {
    /// The blob.
    pub blob: Blob,
    /// The first byte.
    pub from: u64,
    /// Behind the last byte.
    pub to: u64,
}

impl Answer<ListContentBlocks> for Drive {
    fn answer(&self, list: ListContentBlocks, cx: &Cx<'_>) -> Result<ContentBlocks, DriveError> {
        let (size, _) = describe(list.content, cx)?;
        let (mut found, from) = (Vec::new(), list.cursor.unwrap_or(0));
        collect(list.content, from..size, page_size(list.limit)?, &mut found, cx);
        let to = from + found.iter().map(|(_, it)| it.to - it.from).sum::<u64>();
        let blocks = found.into_iter().map(|it| it.0).collect();
        Ok(ContentBlocks { items: blocks, next: Some(to).filter(|it| *it < size) })
    }
}

impl Answer<LocateContent> for Drive {
    fn answer(&self, locate: LocateContent, cx: &Cx<'_>) -> Result<Located, DriveError> {
        let ((size, verdict), mut found) = (describe(locate.content, cx)?, Vec::new());
        collect(locate.content, locate.from..locate.to.min(size), PIECES_MAX, &mut found, cx);
        Ok(Located { size, verdict, pieces: found.into_iter().map(|it| it.1).collect() })
    }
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
    found: &mut Vec<(ContentBlock, Piece)>,
    cx: &Cx<'_>,
) {
    if range.is_empty() || found.len() == limit {
        return;
    }
    let block = cx.get::<Blocks>(&hash).expect("a list keeps what it names");
    match block.body {
        Body::Bytes { blob, offset } => {
            let piece = Piece { blob, from: offset + range.start, to: offset + range.end };
            found.push((ContentBlock { hash, size: block.size }, piece));
        }
        Body::List { children, .. } => {
            let mut at = 0;
            for (child, size) in children {
                let wanted = range.start.saturating_sub(at)..range.end.saturating_sub(at).min(size);
                collect(child, wanted, limit, found, cx);
                at += size;
            }
        }
    }
}
