//! Commands for the bits of strings, and for integers at any bit.

use std::iter::zip;
use std::ops::Range;

use resp::RespReply;
use resp::number::parse_integer;

use crate::stores::commands::dispatch::{Args, RedisCommandError, RespResult, SYNTAX};
use crate::stores::commands::strings::{OpenString, check_length, is_reversed, substring, write};
use crate::stores::partition::pages::SEGMENT_BYTES;
use crate::stores::partition::rows::KeyContents;
use crate::stores::partition::tx::Tx;

/// Takes `BIT` or `BYTE`, which may end a call, and returns the bits of that unit.
fn unit_bits(args: &mut Args<'_>) -> Result<usize, RedisCommandError> {
    let bits = if args.flag("byte") || !args.flag("bit") { 8 } else { 1 };
    args.end().map(|()| bits)
}

/// The bits of a string from one index to another.
fn bit_range(string: &OpenString<'_>, (start, stop): (i64, i64), unit_bits: usize) -> Range<usize> {
    let units = substring(8 * string.bytes() / unit_bits, start, stop);
    units.start * unit_bits..units.end * unit_bits
}

/// Reads a range of bits in segments, each behind its offset in bytes. Bits outside the range are those of `padding`.
fn segments(
    tx: &mut Tx<'_>,
    string: &OpenString<'_>,
    bits: Range<usize>,
    padding: u8,
) -> impl Iterator<Item = (usize, Vec<u8>)> {
    let (start, end) = (bits.start / 8, bits.end.div_ceil(8));
    let outside = [(start, !(0xFF >> (bits.start % 8))), (bits.end / 8, 0xFF >> (bits.end % 8))];
    (start - start % SEGMENT_BYTES..end).step_by(SEGMENT_BYTES).map(move |at| {
        let range = at.max(start)..end.min(at + SEGMENT_BYTES);
        let mut bytes = tx.read_range(&string.it, range.clone());
        for (index, mask) in outside.into_iter().filter(|it| range.contains(&it.0)) {
            let byte = &mut bytes[index - range.start];
            *byte = *byte & !mask | padding & mask;
        }
        (range.start, bytes)
    })
}

pub(super) fn count(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let key = args.take()?;
    let (start, stop) = if args.left() > 0 { (args.integer()?, args.integer()?) } else { (0, -1) };
    let (unit, string) = (unit_bits(args)?, OpenString::open(tx, key)?);
    let bits =
        if is_reversed(start, stop) { 0..0 } else { bit_range(&string, (start, stop), unit) };
    let ones = |bytes: &[u8]| bytes.iter().map(|it| u64::from(it.count_ones())).sum::<u64>();
    Ok(segments(tx, &string, bits, 0).map(|it| ones(&it.1)).sum::<u64>().into())
}

pub(super) fn position(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, bit) = (args.take()?, args.integer()?);
    let skipped = match bit {
        0 => u8::MAX,
        1 => 0,
        _ => return Err("ERR The bit argument must be 1 or 0.".into()),
    };
    let mut index = || (args.left() > 0).then(|| args.integer()).transpose();
    let (start, stop) = (index()?, index()?);
    let (unit, string) = (unit_bits(args)?, OpenString::open(tx, key)?);
    if string.is_new() {
        return Ok(RespReply::Integer(-bit));
    }
    let bits = bit_range(&string, (start.unwrap_or(0), stop.unwrap_or(-1)), unit);
    // A range without an end continues with zeros.
    let behind = (bit == 0 && stop.is_none() && !bits.is_empty()).then_some(bits.end);
    let found = segments(tx, &string, bits, skipped).find_map(|(at, bytes)| {
        let index = bytes.iter().position(|it| *it != skipped)?;
        Some(8 * (at + index) + (bytes[index] ^ skipped).leading_zeros() as usize)
    });
    Ok(found.or(behind).map_or(RespReply::Integer(-1), RespReply::from))
}

/// `BITOP`
pub(super) fn combine(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (operator, target, keys) = (args.option().ok_or(SYNTAX)?, args.take()?, args.rest());
    let apply: fn(&mut [u8], &[u8]) = match &*operator {
        "and" => |to, from| zip(to, from).for_each(|(to, from)| *to &= from),
        "or" => |to, from| zip(to, from).for_each(|(to, from)| *to |= from),
        "xor" => |to, from| zip(to, from).for_each(|(to, from)| *to ^= from),
        "not" if keys.len() == 1 => |to, from| zip(to, from).for_each(|(to, from)| *to = !from),
        "not" => return Err("ERR BITOP NOT must be called with a single source key.".into()),
        _ => return Err(SYNTAX.into()),
    };
    let mut result = Vec::new();
    for (index, key) in keys.iter().enumerate() {
        let source = OpenString::open(tx, key)?;
        if source.bytes() > result.len() {
            result
                .resize(source.bytes(), if index == 0 && operator == "and" { u8::MAX } else { 0 });
        }
        for (at, bytes) in segments(tx, &source, 0..8 * result.len(), 0) {
            apply(&mut result[at..], &bytes);
        }
    }
    let entry = tx.entry(target);
    if result.is_empty() {
        tx.delete(entry);
    } else {
        write(tx, entry, &result, None);
    }
    Ok(result.len().into())
}

// Commands for integers at any bit of a string: `BITFIELD`, and `GETBIT` and `SETBIT` for those of one bit.

const BIT: &str = "ERR bit is not an integer or out of range";
const TYPE: &str = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.";

/// An integer within a string, with its highest bit first.
#[derive(Clone, Copy)]
struct BitField {
    offset: usize,
    bits: usize,
    is_signed: bool,
}

#[derive(Clone, Copy)]
enum BitFieldChange {
    Set(i64),
    Increment(i64),
}

/// Overflow policy for a number that does not fit into its field.
#[derive(Clone, Copy)]
enum OverflowPolicy {
    Wrap,
    Saturate,
    Fail,
}

/// It only reads, unless it has a change.
type BitFieldOperation = (BitField, Option<(BitFieldChange, OverflowPolicy)>);

impl BitField {
    /// Takes a type and an offset, which counts in such fields behind `#`.
    fn take(args: &mut Args<'_>) -> Result<Self, RedisCommandError> {
        let (sign, digits) = args.take()?.split_first().ok_or(TYPE)?;
        let bits = parse_integer(digits).and_then(|it| usize::try_from(it).ok());
        let ((b'i', Some(bits @ 1..=64)) | (b'u', Some(bits @ 1..=63))) = (sign, bits) else {
            return Err(TYPE.into());
        };
        let offset = match args.take()? {
            [b'#', index @ ..] => offset(index, bits)?,
            word => offset(word, 1)?,
        };
        Ok(Self { offset, bits, is_signed: *sign == b'i' })
    }

    /// The bytes that it has bits of.
    fn bytes(self) -> Range<usize> {
        self.offset / 8..(self.offset + self.bits).div_ceil(8)
    }

    fn fit(self, number: i128, overflow: OverflowPolicy) -> Option<i128> {
        let count = 1 << self.bits;
        let least = if self.is_signed { -count / 2 } else { 0 };
        match overflow {
            OverflowPolicy::Wrap => Some((number - least).rem_euclid(count) + least),
            OverflowPolicy::Saturate => Some(number.clamp(least, least + count - 1)),
            OverflowPolicy::Fail => (least..least + count).contains(&number).then_some(number),
        }
    }

    /// Returns the number for the reply, and whether the field has changed. None if an overflow fails.
    fn apply(
        self,
        tx: &mut Tx<'_>,
        string: &mut KeyContents,
        change: Option<(BitFieldChange, OverflowPolicy)>,
    ) -> Option<(i128, bool)> {
        let bytes = tx.read_range(string, self.bytes());
        let window = bytes.iter().fold(0, |window, byte| window << 8 | i128::from(*byte));
        let shift = 8 * self.bytes().end - self.offset - self.bits;
        let old = self.fit(window >> shift, OverflowPolicy::Wrap)?;
        let Some((change, overflow)) = change else { return Some((old, false)) };
        let wanted = match change {
            BitFieldChange::Set(number) if self.is_signed => number.into(),
            BitFieldChange::Set(number) => number.cast_unsigned().into(),
            BitFieldChange::Increment(by) => old + i128::from(by),
        };
        let new = self.fit(wanted, overflow)?;
        if new != old {
            let window = window ^ ((old ^ new) & ((1 << self.bits) - 1)) << shift;
            tx.write_range(string, self.bytes().start, &window.to_be_bytes()[16 - bytes.len()..]);
        }
        Some((if matches!(change, BitFieldChange::Set(_)) { old } else { new }, new != old))
    }
}

/// Reads an offset in units of this many bits. As in Redis, it is below 2³².
fn offset(word: &[u8], unit_bits: usize) -> Result<usize, RedisCommandError> {
    let bits = parse_integer(word).and_then(|it| usize::try_from(it).ok()?.checked_mul(unit_bits));
    let bits = bits.filter(|it| u32::try_from(*it).is_ok());
    Ok(bits.ok_or("ERR bit offset is not an integer or out of range")?)
}

/// `GETBIT` and `SETBIT`.
pub(super) fn bit(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let key = args.take()?;
    let field = BitField { offset: offset(args.take()?, 1)?, bits: 1, is_signed: false };
    let change = match (args.left() > 0).then(|| args.integer_or(BIT)).transpose()? {
        Some(..0 | 2..) => return Err(BIT.into()),
        bit => bit.map(|it| (BitFieldChange::Set(it), OverflowPolicy::Wrap)),
    };
    Ok(apply_all(tx, key, &[(field, change)])?[0].into())
}

/// `BITFIELD` and `BITFIELD_RO`.
pub(super) fn fields(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, mut overflow, mut operations) = (args.take()?, OverflowPolicy::Wrap, Vec::new());
    while let Some(option) = args.option() {
        match (&*option, args.left()) {
            ("get", 2..) => operations.push((BitField::take(args)?, None)),
            ("set" | "incrby", 3..) => {
                let change =
                    if option == "set" { BitFieldChange::Set } else { BitFieldChange::Increment };
                operations.push((BitField::take(args)?, Some((change(args.integer()?), overflow))));
            }
            ("overflow", _) => {
                overflow = match &*args.option().ok_or(SYNTAX)? {
                    "wrap" => OverflowPolicy::Wrap,
                    "sat" => OverflowPolicy::Saturate,
                    "fail" => OverflowPolicy::Fail,
                    _ => return Err("ERR Invalid OVERFLOW type specified".into()),
                };
            }
            _ => return Err(SYNTAX.into()),
        }
    }
    if args.name == "bitfield_ro" && operations.iter().any(|it| it.1.is_some()) {
        return Err("ERR BITFIELD_RO only supports the GET subcommand".into());
    }
    apply_all(tx, key, &operations).map(RespReply::array)
}

/// The string grows for every field that is written, also if an overflow fails.
fn apply_all(
    tx: &mut Tx<'_>,
    key: &[u8],
    operations: &[BitFieldOperation],
) -> Result<Vec<Option<i64>>, RedisCommandError> {
    let mut string = OpenString::open(tx, key)?;
    let end = operations.iter().filter(|it| it.1.is_some()).map(|it| it.0.bytes().end).max();
    let end = end.filter(|it| *it > string.bytes());
    if let Some(end) = end {
        check_length(end)?;
        tx.write_range(&mut string.it, end, &[]);
    }
    let (mut numbers, mut has_changed) = (Vec::new(), end.is_some());
    for (field, change) in operations {
        let applied = field.apply(tx, &mut string.it, *change);
        has_changed |= applied.is_some_and(|it| it.1);
        numbers.push(applied.map(|it| it.0.try_into().expect("a field has at most 64 bits")));
    }
    if has_changed {
        string.save(tx);
    }
    Ok(numbers)
}
