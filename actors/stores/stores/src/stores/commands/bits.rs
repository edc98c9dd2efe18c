//! Commands that count, find and combine the bits of strings.

use std::iter::zip;
use std::ops::Range;

use resp::Reply;

use crate::stores::commands::dispatch::{Answer, Args, Error, SYNTAX};
use crate::stores::commands::strings::{OpenString, is_reversed, substring, write};
use crate::stores::partition::pages::SEGMENT_BYTES;
use crate::stores::partition::tx::Tx;

/// Takes `BIT` or `BYTE`, which may end a call, and yields the bits of that unit.
fn unit_bits(args: &mut Args<'_>) -> Result<usize, Error> {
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

pub(super) fn count(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let key = args.take()?;
    let (start, stop) = if args.left() > 0 { (args.integer()?, args.integer()?) } else { (0, -1) };
    let (unit, string) = (unit_bits(args)?, OpenString::open(tx, key)?);
    let bits =
        if is_reversed(start, stop) { 0..0 } else { bit_range(&string, (start, stop), unit) };
    let ones = |bytes: &[u8]| bytes.iter().map(|it| u64::from(it.count_ones())).sum::<u64>();
    Ok(segments(tx, &string, bits, 0).map(|it| ones(&it.1)).sum::<u64>().into())
}

pub(super) fn position(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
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
        return Ok(Reply::Integer(-bit));
    }
    let bits = bit_range(&string, (start.unwrap_or(0), stop.unwrap_or(-1)), unit);
    // A range without an end goes on with zeros.
    let behind = (bit == 0 && stop.is_none() && !bits.is_empty()).then_some(bits.end);
    let found = segments(tx, &string, bits, skipped).find_map(|(at, bytes)| {
        let index = bytes.iter().position(|it| *it != skipped)?;
        Some(8 * (at + index) + (bytes[index] ^ skipped).leading_zeros() as usize)
    });
    Ok(found.or(behind).map_or(Reply::Integer(-1), Reply::from))
}

/// `BITOP`
pub(super) fn combine(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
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
