//! Byte strings of any size. A string that does not fit into a row, a command or a reply is stored in chunks, and
//! referenced there.

use std::fmt;
use std::str::FromStr;

use base::text::{read_hex, text};
use entity::data;
use resp::request::split_call;

/// Longest string that is not cut into chunks, in bytes: a row has room for a name and a value of this size.
pub const INLINE_BYTES_MAX: usize = 24_000;

/// Longest chunk, in bytes: it has to fit into a command and into a row.
pub const CHUNK_BYTES_MAX: usize = 60_000;

/// Most words of some calls that begin a chunk. Each may add two chunks, whose names have to fit into a command and a row.
const ALIGNED_WORDS_MAX: usize = 500;

/// Calls up to this many bytes have room for all their long words. Source: the longest call that older stores took.
pub const ALL_ALIGNED_BYTES_MAX: usize = 17 << 20;

/// Bytes, at most a row of them. Its text fits into a URL as it is: other bytes are `~` and two hexadecimal digits.
#[data(json)]
#[derive(Default, Ord, PartialOrd)]
#[serde(try_from = "String", into = "String")]
pub struct Binary(pub Vec<u8>);

/// A byte string: bytes, with chunks between them.
#[data(json)]
#[derive(Default)]
pub struct ChunkedBytes {
    /// All that is in no chunk.
    pub inline: Binary,
    /// In order: at most as many as fit into the 64,000 bytes of a command, row or reply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub chunks: Vec<ChunkRef>,
}

/// A chunk within a blob. Chunks never change.
#[data(json)]
#[derive(Copy)]
pub struct ChunkRef {
    /// How many inline bytes stand before it.
    pub at: u32,
    /// Its id in its partition.
    pub id: u64,
    /// Its length.
    pub bytes: u32,
}

/// Gives some bytes the id of a chunk, or leaves them inline.
pub type ChunkIdAssigner<'a> = &'a mut dyn FnMut(&[u8]) -> Option<u64>;

impl ChunkedBytes {
    pub fn inline(bytes: impl Into<Vec<u8>>) -> Self {
        Self { inline: Binary(bytes.into()), chunks: Vec::new() }
    }

    /// A blob of encoded calls. Long words begin a chunk, so that they can be stored by naming the same chunks.
    pub fn of_calls(calls: &[u8], chunker: ChunkIdAssigner<'_>) -> Self {
        let (mut blob, mut rest, mut done) = (Self::default(), calls, 0);
        let words = std::iter::from_fn(|| split_call(&mut rest)).flatten();
        let most = if calls.len() > ALL_ALIGNED_BYTES_MAX { ALIGNED_WORDS_MAX } else { usize::MAX };
        for word in words.filter(|it| it.len() > INLINE_BYTES_MAX).take(most) {
            let start = word.as_ptr().addr() - calls.as_ptr().addr();
            blob.inline.0.extend_from_slice(&calls[done..start]);
            blob.push(word, chunker);
            done = start + word.len();
        }
        blob.inline.0.extend_from_slice(&calls[done..]);
        blob.spill(INLINE_BYTES_MAX, chunker)
    }

    /// Its length, in bytes.
    pub fn bytes(&self) -> usize {
        self.inline.0.len() + self.chunks.iter().map(|it| it.bytes as usize).sum::<usize>()
    }

    /// Its size in a row or a message, in bytes, rounded up.
    pub fn size(&self) -> usize {
        self.inline.0.len() + 16 * self.chunks.len() + 40
    }

    /// Appends a string, in chunks if it is long.
    pub fn push(&mut self, bytes: &[u8], chunker: ChunkIdAssigner<'_>) {
        self.push_within(bytes, INLINE_BYTES_MAX, chunker);
    }

    /// Moves inline bytes into chunks until at most `inline_bytes_max` are left.
    #[must_use]
    pub fn spill(self, inline_bytes_max: usize, chunker: ChunkIdAssigner<'_>) -> Self {
        if self.inline.0.len() <= inline_bytes_max {
            return self;
        }
        let mut blob = Self::default();
        for (bytes, chunk) in self.pieces() {
            let room = inline_bytes_max.saturating_sub(blob.inline.0.len());
            blob.push_within(bytes, room, chunker);
            blob.chunks.extend(chunk.map(|it| ChunkRef { at: count(&blob.inline.0), ..it }));
        }
        blob
    }

    pub fn append(&mut self, other: &Self) {
        let start = count(&self.inline.0);
        self.chunks.extend(other.chunks.iter().map(|it| ChunkRef { at: start + it.at, ..*it }));
        self.inline.0.extend_from_slice(&other.inline.0);
    }

    /// Appends its bytes to `to`. None if `chunk` lacks one.
    pub fn assemble(
        &self,
        to: &mut Vec<u8>,
        mut chunk: impl FnMut(u64) -> Option<Vec<u8>>,
    ) -> Option<()> {
        for (bytes, next) in self.pieces() {
            to.extend_from_slice(bytes);
            if let Some(next) = next {
                to.extend_from_slice(&chunk(next.id)?);
            }
        }
        Some(())
    }

    fn push_within(&mut self, bytes: &[u8], inline_bytes_max: usize, chunker: ChunkIdAssigner<'_>) {
        if bytes.len() <= inline_bytes_max {
            return self.inline.0.extend_from_slice(bytes);
        }
        for piece in bytes.chunks(CHUNK_BYTES_MAX) {
            let (at, bytes) = (count(&self.inline.0), count(piece));
            match chunker(piece) {
                Some(id) => self.chunks.push(ChunkRef { at, id, bytes }),
                None => self.inline.0.extend_from_slice(piece),
            }
        }
    }

    /// Each chunk with the inline bytes before it, and then the rest of those.
    pub fn pieces(&self) -> impl Iterator<Item = (&[u8], Option<ChunkRef>)> {
        let (inline, mut done) = (&self.inline.0[..], 0);
        self.chunks.iter().copied().map(Some).chain([None]).map(move |chunk| {
            let end = chunk.map_or(inline.len(), |it| it.at as usize).clamp(done, inline.len());
            (&inline[std::mem::replace(&mut done, end)..end], chunk)
        })
    }
}

fn count(bytes: &[u8]) -> u32 {
    u32::try_from(bytes.len()).expect("limits are far below 4 GiB")
}

impl fmt::Display for Binary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| match byte {
            b'0'..=b':' | b'A'..=b'Z' | b'a'..=b'z' | b'-' | b'.' | b'_' => {
                write!(f, "{}", char::from(*byte))
            }
            _ => write!(f, "~{byte:02x}"),
        })
    }
}

impl FromStr for Binary {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut parts = text.split('~');
        let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
        for part in parts {
            let escape =
                part.split_at_checked(2).and_then(|(it, rest)| Some((read_hex(it)?, rest)));
            let ([byte], rest) = escape.ok_or("expected two hexadecimal digits behind ~")?;
            bytes.push(byte);
            bytes.extend_from_slice(rest.as_bytes());
        }
        Ok(Self(bytes))
    }
}

text!(Binary);
