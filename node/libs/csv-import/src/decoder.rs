//! Decoder of a file: bytes in any encoding become text, block by block.

use std::io::{self, Read};

use encoding_rs::{DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::detection::detect;
use crate::error::Problem;

/// Bytes that are decoded at once.
const BLOCK_BYTES: usize = 64 * 1024;

/// Bytes from which an encoding is detected, from the block with the first one that is not ASCII on.
const SAMPLE_BYTES: usize = 512 * 1024;

/// Bytes that identify UTF-16 without a mark: short, since texts below the header may have no
/// ASCII.
const HEADER_BYTES: usize = 16;

/// Text of a file, as it is decoded.
pub(crate) struct Decoder<R> {
    from: R,
    /// What was read and is not decoded yet.
    bytes: Vec<u8>,
    /// Whether `from` has no more.
    is_ended: bool,
    /// Whether all is decoded.
    is_done: bool,
    /// UTF-8 until something is not ASCII: that is the same in all encodings that are detected.
    codec: encoding_rs::Decoder,
    origin: Origin,
}

/// Where an encoding is known from.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Origin {
    /// It is not known yet: all is ASCII so far.
    None,
    /// It was named, or marked, or is valid UTF-8.
    Sign,
    /// It was detected from the letters.
    Guess,
}

impl<R: Read> Decoder<R> {
    /// Begins to decode. A byte-order mark prevails over `named`.
    pub(crate) fn new(from: R, named: Option<&'static Encoding>) -> io::Result<Self> {
        let (bytes, codec) = (Vec::new(), UTF_8.new_decoder_without_bom_handling());
        let (is_ended, is_done, origin) = (false, false, Origin::None);
        let mut this = Self { from, bytes, is_ended, is_done, codec, origin };
        this.fill(BLOCK_BYTES)?;
        let (encoding, mark) = match Encoding::for_bom(&this.bytes) {
            Some((encoding, bytes)) => (Some(encoding), bytes),
            None => (named.or_else(|| unmarked_utf_16(&this.bytes)), 0),
        };
        this.bytes.drain(..mark);
        if let Some(encoding) = encoding {
            (this.codec, this.origin) = (encoding.new_decoder_without_bom_handling(), Origin::Sign);
        }
        Ok(this)
    }

    /// The encoding, and whether it is a guess from the bytes themselves.
    pub(crate) fn encoding(&self) -> (&'static Encoding, bool) {
        (self.codec.encoding(), self.origin == Origin::Guess)
    }

    /// Adds the next block to `text`. False at the end.
    pub(crate) fn read(&mut self, text: &mut String) -> Result<bool, Problem> {
        if self.is_done {
            return Ok(false);
        }
        self.fill(BLOCK_BYTES).map_err(Problem::Unreadable)?;
        if self.origin == Origin::None {
            self.settle(text)?;
        }
        self.is_done = self.is_ended;
        let most = self.codec.max_utf8_buffer_length_without_replacement(self.bytes.len());
        text.reserve(most.expect("a block is small"));
        let (result, _) =
            self.codec.decode_to_string_without_replacement(&self.bytes, text, self.is_done);
        self.bytes.clear();
        match result {
            DecoderResult::InputEmpty => Ok(true),
            DecoderResult::OutputFull => unreachable!("there is room for the longest text"),
            DecoderResult::Malformed(..) => {
                Err(Problem::EncodingBroken { encoding: self.codec.encoding().name() })
            }
        }
    }

    /// Detects the encoding, unless all is ASCII so far.
    fn settle(&mut self, text: &mut String) -> Result<(), Problem> {
        let ascii = Encoding::ascii_valid_up_to(&self.bytes);
        if ascii == self.bytes.len() {
            return Ok(());
        }
        self.fill(SAMPLE_BYTES).map_err(Problem::Unreadable)?;
        let encoding = detect(&self.bytes, self.is_ended).inspect_err(|_| {
            // Errors name the line up to which text was decoded.
            text.push_str(&String::from_utf8_lossy(&self.bytes[..ascii]));
        })?;
        self.codec = encoding.new_decoder_without_bom_handling();
        self.origin = if encoding == UTF_8 { Origin::Sign } else { Origin::Guess };
        Ok(())
    }

    /// Reads until `count` bytes wait to be decoded, or the file ends.
    fn fill(&mut self, count: usize) -> io::Result<()> {
        let missing = count.saturating_sub(self.bytes.len());
        let read = self.from.by_ref().take(missing as u64).read_to_end(&mut self.bytes)?;
        self.is_ended |= read < missing;
        Ok(())
    }
}

/// UTF-16 without a byte-order mark: every other byte of most names in a header is NUL.
fn unmarked_utf_16(bytes: &[u8]) -> Option<&'static Encoding> {
    let header = &bytes[..bytes.len().min(HEADER_BYTES)];
    let nuls = |side: usize| header.as_chunks::<2>().0.iter().filter(|it| it[side] == 0).count();
    match (nuls(0), nuls(1)) {
        (0, second) if 4 * second > header.len() => Some(UTF_16LE),
        (first, 0) if 4 * first > header.len() => Some(UTF_16BE),
        _ => None,
    }
}
