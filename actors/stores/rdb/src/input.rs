//! Reads lengths, times and strings. No length is trusted: memory grows only with the bytes that arrive.

use std::io::Read;

use crate::error::{RdbError, ensure};

/// Memory overhead of a string.
const STRING_BYTES: usize = 32;

/// Largest expansion ratio of LZF: three bytes decode to up to 264.
const LZF_RATIO_MAX: usize = 88;

/// The encoding of one record.
pub(crate) struct RdbInput<'a> {
    from: &'a mut dyn Read,
    pub(crate) version: u16,
    memory_bytes: usize,
    memory_bytes_max: usize,
}

impl<'a> RdbInput<'a> {
    pub(crate) fn new(from: &'a mut dyn Read, version: u16, memory_bytes_max: usize) -> Self {
        Self { from, version, memory_bytes: 0, memory_bytes_max }
    }

    /// Counts a string against the limit of memory.
    pub(crate) fn reserve(&mut self, bytes: usize) -> Result<(), RdbError> {
        self.memory_bytes = self.memory_bytes.saturating_add(bytes).saturating_add(STRING_BYTES);
        let fits = self.memory_bytes <= self.memory_bytes_max;
        fits.then_some(()).ok_or(RdbError::TooLarge(self.memory_bytes_max))
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], RdbError> {
        let mut bytes = [0; N];
        self.from.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    pub(crate) fn byte(&mut self) -> Result<u8, RdbError> {
        self.array().map(|[byte]| byte)
    }

    pub(crate) fn bytes(&mut self, count: u64) -> Result<Vec<u8>, RdbError> {
        let mut bytes = Vec::with_capacity(count.min(4_096) as usize);
        if self.from.take(count).read_to_end(&mut bytes)? as u64 != count {
            return Err(RdbError::Truncated);
        }
        self.reserve(bytes.len()).map(|()| bytes)
    }

    /// A time in milliseconds. One before 1970 becomes 0.
    pub(crate) fn time(&mut self) -> Result<u64, RdbError> {
        Ok(i64::from_le_bytes(self.array()?).max(0).unsigned_abs())
    }

    pub(crate) fn length(&mut self) -> Result<u64, RdbError> {
        let first = self.byte()?;
        self.length_from(first)
    }

    fn length_from(&mut self, first: u8) -> Result<u64, RdbError> {
        match first {
            ..0x40 => Ok(first.into()),
            0x40..0x80 => Ok(u16::from_be_bytes([first & 0x3F, self.byte()?]).into()),
            0x80 => Ok(u32::from_be_bytes(self.array()?).into()),
            0x81 => Ok(u64::from_be_bytes(self.array()?)),
            _ => Err(RdbError::Malformed("length")),
        }
    }

    pub(crate) fn skip_lengths(&mut self, count: usize) -> Result<(), RdbError> {
        (0..count).try_for_each(|_| self.length().map(drop))
    }

    pub(crate) fn string(&mut self) -> Result<Vec<u8>, RdbError> {
        let number = match self.byte()? {
            0xC0 => i8::from_le_bytes(self.array()?).into(),
            0xC1 => i16::from_le_bytes(self.array()?).into(),
            0xC2 => i32::from_le_bytes(self.array()?),
            0xC3 => return self.compressed(),
            first => return self.length_from(first).and_then(|it| self.bytes(it)),
        };
        let text = number.to_string();
        self.reserve(text.len()).map(|()| text.into_bytes())
    }

    fn compressed(&mut self) -> Result<Vec<u8>, RdbError> {
        const PART: &str = "compressed string";
        let (count, length) = (self.length()?, self.length()?.try_into().unwrap_or(usize::MAX));
        let compressed = self.bytes(count)?;
        // The decompressor has offsets of 32 bits.
        ensure(length / LZF_RATIO_MAX <= compressed.len() && i32::try_from(length).is_ok(), PART)?;
        self.reserve(length)?;
        let bytes = lzf::decompress(&compressed, length).ok();
        bytes.filter(|it| it.len() == length).ok_or(RdbError::Malformed(PART))
    }

    /// Reads a count, and that many items.
    pub(crate) fn counted<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<T, RdbError>,
    ) -> Result<Vec<T>, RdbError> {
        (0..self.length()?).map(|_| item(self)).collect()
    }

    /// Refuses further bytes.
    pub(crate) fn end(&mut self) -> Result<(), RdbError> {
        if self.from.read(&mut [0])? == 0 { Ok(()) } else { Err(RdbError::Trailing) }
    }
}
