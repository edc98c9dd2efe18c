//! Content format: blocks that are cut by content, and a tree of lists above them whose root names the file.
//!
//! Clients compute the same hashes, and stored drives depend on them: sizes and rules here never change.

use std::fmt;
use std::str::FromStr;

use base::text::{read_hex, text};
use entity::{Key, data};
use fastcdc::v2020::FastCDC;
use files::objects::api::ContentHash;

/// Shortest block that is not the last of its file, in bytes.
pub const BLOCK_BYTES_MIN: usize = 256 << 10;

/// Size of a block that the chunker aims at, in bytes: 1 GiB becomes some 800 blocks.
const BLOCK_BYTES: usize = 1 << 20;

/// Longest block, in bytes.
pub const BLOCK_BYTES_MAX: usize = 4 << 20;

/// A list ends behind one in this many hashes, so that a changed block changes few lists.
const LIST_HASHES: u8 = 64;

/// Most hashes of a list.
pub const LIST_HASHES_MAX: usize = 256;

/// Keeps the hashes of lists apart from those of bytes.
const LIST_CONTEXT: &str = "roost drive list";

/// Names content by BLAKE3, in 64 hexadecimal digits: a block, or a list of blocks or lists.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend(
    "pattern" = "^[0-9a-f]{64}$",
    "examples" = ["af1349b9f5f9a1a6a0404dea36dcc9499bcb25c9adc112b7cc9a93cae41f3262"],
))]
pub struct BlockHash(pub ContentHash);

/// The text is no hash.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoBlockHash;

impl BlockHash {
    /// The hash of a block.
    pub fn of(bytes: &[u8]) -> Self {
        Self(ContentHash(*blake3::hash(bytes).as_bytes()))
    }

    /// The hash of a list.
    pub fn of_list(hashes: &[Self]) -> Self {
        let bytes: Vec<u8> = hashes.iter().flat_map(|it| it.0.0).collect();
        Self(ContentHash(blake3::derive_key(LIST_CONTEXT, &bytes)))
    }

    /// The content of an empty file. Every drive has it.
    pub fn empty() -> Self {
        Self::of(&[])
    }
}

/// Computes [`BlockHash::of`] for bytes that come in pieces.
#[derive(Debug, Default)]
pub struct BlockHasher(blake3::Hasher);

impl BlockHasher {
    pub fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    /// The hash of all pieces so far.
    pub fn finish(&self) -> BlockHash {
        BlockHash(ContentHash(*self.0.finalize().as_bytes()))
    }
}

/// The length of the first block. `bytes` are the rest of a file, or at least [`BLOCK_BYTES_MAX`] of it.
pub fn block_length(bytes: &[u8]) -> usize {
    let mut blocks = FastCDC::new(bytes, BLOCK_BYTES_MIN, BLOCK_BYTES, BLOCK_BYTES_MAX);
    blocks.next().map_or(0, |it| it.length)
}

/// The content hash of a file with these blocks, and the lists that lead to it, the lower ones first.
pub fn content_of(blocks: &[BlockHash]) -> (BlockHash, Vec<Vec<BlockHash>>) {
    let (mut level, mut lists) = (blocks.to_vec(), Vec::new());
    while level.len() > 1 {
        let (mut above, mut from) = (Vec::new(), 0);
        for to in 1..=level.len() {
            let is_cut = to - from > 1 && level[to - 1].0.0[0].is_multiple_of(LIST_HASHES);
            if is_cut || to - from == LIST_HASHES_MAX || to == level.len() {
                above.push(BlockHash::of_list(&level[from..to]));
                lists.push(level[from..to].to_vec());
                from = to;
            }
        }
        level = above;
    }
    (level.pop().unwrap_or_else(BlockHash::empty), lists)
}

impl Key for BlockHash {
    fn encode(&self, to: &mut Vec<u8>) {
        self.0.encode(to);
    }

    fn decode(from: &mut &[u8]) -> Option<Self> {
        ContentHash::decode(from).map(Self)
    }
}

impl FromStr for BlockHash {
    type Err = NoBlockHash;

    fn from_str(text: &str) -> Result<Self, NoBlockHash> {
        read_hex(text).map(|it| Self(ContentHash(it))).ok_or(NoBlockHash)
    }
}

impl fmt::Display for BlockHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&blake3::Hash::from(self.0.0).to_hex())
    }
}

impl fmt::Display for NoBlockHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a hash: 64 hexadecimal digits in lower case")
    }
}

impl std::error::Error for NoBlockHash {}

text!(BlockHash);
