//! Commands for the bits of strings.

use resp::request::ARGUMENT_BYTES_MAX;

use super::args::{Answer, Args, Error};
use super::strings::{grow, read, substring, update};
use crate::stores::partition::tx::Tx;

const OFFSET: &str = "ERR bit offset is not an integer or out of range";
const BIT: &str = "ERR bit is not an integer or out of range";

/// Takes the offset of a bit, and yields the index of its byte and its mask.
fn place(args: &mut Args<'_>) -> Result<(usize, u8), Error> {
    let offset = Some(args.at_least(0, OFFSET)?).filter(|it| it / 8 < ARGUMENT_BYTES_MAX);
    Ok(offset.map(|it| (it / 8, 0x80 >> (it % 8))).ok_or(OFFSET)?)
}

pub(super) fn get(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, (index, mask)) = (args.take()?, place(args)?);
    let entry = tx.entry(key);
    Ok(read(tx, &entry)?.unwrap_or_default().get(index).is_some_and(|it| it & mask != 0).into())
}

pub(super) fn set(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, (index, mask)) = (args.take()?, place(args)?);
    let bit = Some(args.at_least(0, BIT)?).filter(|it| *it <= 1).ok_or(BIT)?;
    let entry = tx.entry(key);
    let mut bytes = read(tx, &entry)?.unwrap_or_default();
    grow(&mut bytes, index + 1)?;
    let old = bytes[index];
    bytes[index] = if bit == 1 { old | mask } else { old & !mask };
    update(tx, entry, &bytes);
    Ok((old & mask != 0).into())
}

pub(super) fn count(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let key = args.take()?;
    let (start, stop) = if args.left() > 0 { (args.integer()?, args.integer()?) } else { (0, -1) };
    args.flag("byte");
    args.end()?;
    let entry = tx.entry(key);
    let bytes = read(tx, &entry)?.unwrap_or_default();
    Ok(substring(&bytes, start, stop)
        .iter()
        .map(|it| u64::from(it.count_ones()))
        .sum::<u64>()
        .into())
}
