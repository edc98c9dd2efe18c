//! Strings that hold many small elements: listpacks, ziplists and integer sets. Integers are read as their decimal text.

use std::str::FromStr;

use crate::error::{RdbError, ensure};
use crate::input::RdbInput;

const END: u8 = 0xFF;
const LISTPACK_HEAD_BYTES: usize = 6;
const ZIPLIST_HEAD_BYTES: usize = 10;

/// Lengths of strings whose size in a listpack is all ones. Redis 7.4 demands a leading zero before it, which Redis 8.8 and
/// Valkey 9.1 refuse, and there is no other encoding. Both are read, and the first is written.
pub const PADDED_LENGTHS: [usize; 3] = [16_378, 2_097_146, 268_435_450];

impl RdbInput<'_> {
    pub(crate) fn listpack(&mut self) -> Result<Vec<Vec<u8>>, RdbError> {
        self.framed("listpack", LISTPACK_HEAD_BYTES, listpack_element)
    }

    pub(crate) fn ziplist(&mut self) -> Result<Vec<Vec<u8>>, RdbError> {
        self.framed("ziplist", ZIPLIST_HEAD_BYTES, ziplist_element)
    }

    pub(crate) fn integer_set(&mut self) -> Result<Vec<Vec<u8>>, RdbError> {
        const PART: &str = "integer set";
        let bytes = self.string()?;
        let (head, body) = bytes.split_at_checked(8).ok_or(RdbError::Malformed(PART))?;
        let (width, count) = (little_endian(&head[..4]), little_endian(&head[4..]));
        ensure(matches!(width, 2 | 4 | 8) && body.len() / width == count, PART)?;
        self.elements(PART, body, |rest| integer(rest, width))
    }

    /// Elements behind a head that begins with the size and ends with their count.
    fn framed(
        &mut self,
        part: &'static str,
        head_bytes: usize,
        element: fn(&mut &[u8]) -> Option<Vec<u8>>,
    ) -> Result<Vec<Vec<u8>>, RdbError> {
        let bytes = self.string()?;
        let Some((head, [body @ .., END])) = bytes.split_at_checked(head_bytes) else {
            return Err(RdbError::Malformed(part));
        };
        let (size, count) = (little_endian(&head[..4]), little_endian(&head[head_bytes - 2..]));
        let elements = self.elements(part, body, element)?;
        ensure(size == bytes.len() && [elements.len(), u16::MAX.into()].contains(&count), part)?;
        Ok(elements)
    }

    fn elements(
        &mut self,
        part: &'static str,
        mut rest: &[u8],
        element: impl Fn(&mut &[u8]) -> Option<Vec<u8>>,
    ) -> Result<Vec<Vec<u8>>, RdbError> {
        let mut elements = Vec::new();
        while !rest.is_empty() {
            let element = element(&mut rest).ok_or(RdbError::Malformed(part))?;
            self.reserve(element.len())?;
            elements.push(element);
        }
        Ok(elements)
    }
}

/// The number that an element spells.
pub(crate) fn number<T: FromStr>(element: &[u8]) -> Result<T, RdbError> {
    str::from_utf8(element).ok().and_then(|it| it.parse().ok()).ok_or(RdbError::Malformed("number"))
}

fn listpack_element(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let (before, first) = (rest.len(), *rest.split_off_first()?);
    let element = match first {
        ..0x80 => first.to_string().into_bytes(),
        0x80..0xC0 => string(rest, first & 0x3F, 0)?,
        0xC0..0xE0 => {
            let bits = i16::from_be_bytes([first, *rest.split_off_first()?]);
            (bits << 3 >> 3).to_string().into_bytes()
        }
        0xE0..0xF0 => string(rest, first & 0x0F, 1)?,
        0xF0 => {
            let length = little_endian(rest.split_off(..4)?);
            rest.split_off(..length)?.to_vec()
        }
        0xF1..=0xF4 => integer(rest, [2, 3, 4, 8][usize::from(first - 0xF1)])?,
        _ => return None,
    };
    // See `PADDED_LENGTHS` for the zero.
    let size = before - rest.len();
    rest.split_off(..back_length(size).len() + usize::from(rest.first() == Some(&0)))?;
    Some(element)
}

fn ziplist_element(rest: &mut &[u8]) -> Option<Vec<u8>> {
    // The size of the element before this one.
    rest.split_off(..if *rest.first()? == 0xFE { 5 } else { 1 })?;
    match *rest.split_off_first()? {
        first @ ..0x40 => string(rest, first, 0),
        first @ 0x40..0x80 => string(rest, first & 0x3F, 1),
        0x80 => string(rest, 0, 4),
        0xC0 => integer(rest, 2),
        0xD0 => integer(rest, 4),
        0xE0 => integer(rest, 8),
        0xF0 => integer(rest, 3),
        first @ 0xF1..0xFE => Some((first - 0xF1).to_string().into_bytes()),
        0xFE => integer(rest, 1),
        _ => None,
    }
}

/// A string whose length has these high bits, and this many further bytes.
fn string(rest: &mut &[u8], high: u8, width: usize) -> Option<Vec<u8>> {
    let length = rest.split_off(..width)?.iter().fold(high.into(), append_byte);
    Some(rest.split_off(..length)?.to_vec())
}

fn integer(rest: &mut &[u8], width: usize) -> Option<Vec<u8>> {
    let mut bytes = [0; 8];
    bytes[8 - width..].copy_from_slice(rest.split_off(..width)?);
    Some((i64::from_le_bytes(bytes) >> (64 - 8 * width)).to_string().into_bytes())
}

fn little_endian(bytes: &[u8]) -> usize {
    bytes.iter().rev().fold(0, append_byte)
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "it folds slices")]
fn append_byte(number: usize, byte: &u8) -> usize {
    number << 8 | usize::from(*byte)
}

/// The size that follows an element of a listpack, seven bits in a byte.
fn back_length(size: usize) -> impl ExactSizeIterator<Item = u8> {
    let count = size.ilog2() / 7 + 1;
    let byte =
        move |at: u32| (size >> (7 * at)).to_le_bytes()[0] & 0x7F | u8::from(at + 1 < count) << 7;
    (0..count).rev().map(byte)
}

/// A listpack that is being written.
#[derive(Default)]
pub(crate) struct Listpack {
    body: Vec<u8>,
    count: u16,
}

impl Listpack {
    pub(crate) fn integer(&mut self, bits: u64) {
        match u8::try_from(bits) {
            Ok(small @ ..0x80) => self.push(&[&[small]]),
            _ => self.push(&[&[0xF4], &bits.to_le_bytes()]),
        }
    }

    pub(crate) fn string(&mut self, bytes: &[u8]) {
        match size_bytes(bytes.len()) {
            [low @ ..0x40, 0, 0, 0] => self.push(&[&[0x80 | low], bytes]),
            [low, high @ ..0x10, 0, 0] => self.push(&[&[0xE0 | high, low], bytes]),
            length => self.push(&[&[0xF0], &length, bytes]),
        }
    }

    fn push(&mut self, parts: &[&[u8]]) {
        let size: usize = parts.iter().map(|it| it.len()).sum();
        for part in parts {
            self.body.extend_from_slice(part);
        }
        let is_padded = parts.iter().any(|it| PADDED_LENGTHS.contains(&it.len()));
        self.body.extend(is_padded.then_some(0));
        self.body.extend(back_length(size).map(|it| it | u8::from(is_padded) << 7));
        self.count = self.count.saturating_add(1);
    }

    pub(crate) fn finish(self) -> Vec<u8> {
        let size = size_bytes(LISTPACK_HEAD_BYTES + self.body.len() + 1);
        [&size[..], &self.count.to_le_bytes(), &self.body, &[END]].concat()
    }
}

fn size_bytes(size: usize) -> [u8; 4] {
    u32::try_from(size).expect("an entry of a stream is far below 4 GiB").to_le_bytes()
}
