//! Commands for `HyperLogLog`s, which are strings in the format of Redis: a header, and the `registers`.
//!
//! `PFCOUNT` only reads, so it does not cache its count in the header. It uses one that an imported value has.

use resp::Reply;

use super::args::{Answer, Args, Error};
use super::registers::{
    DENSE_BYTES, REGISTERS, estimate, from_dense, from_sparse, place, to_dense, to_sparse,
};
use super::strings::OpenString;
use crate::stores::partition::rows::Value;
use crate::stores::partition::tx::Tx;

const MAGIC: &[u8] = b"HYLL";

/// The magic, the encoding, three unused bytes, and the cached count, which is negative if it is stale.
const HEADER_BYTES: usize = 16;

/// The encodings, as the header names them.
const DENSE: u8 = 0;
const SPARSE: u8 = 1;

/// A longer string becomes dense, in bytes. Source: the default of Redis' `hll-sparse-max-bytes`.
const SPARSE_BYTES_MAX: usize = 3_000;

/// A `HyperLogLog` that is being read or changed. A key that is not there is an empty one.
struct Sketch<'k> {
    string: OpenString<'k>,
    header: Vec<u8>,
}

impl<'k> Sketch<'k> {
    fn open(tx: &mut Tx<'_>, key: &'k [u8]) -> Result<Self, Error> {
        let string = OpenString::open(tx, key)?;
        if string.is_new() {
            return Ok(Self { string, header: [MAGIC, &[SPARSE], &[0; 11]].concat() });
        }
        let header = tx.read_range(&string.it, 0..HEADER_BYTES);
        match (header.strip_prefix(MAGIC), string.bytes().checked_sub(HEADER_BYTES)) {
            (Some([DENSE, ..]), Some(DENSE_BYTES)) | (Some([SPARSE, ..]), Some(_)) => {
                Ok(Self { string, header })
            }
            _ => Err("WRONGTYPE Key is not a valid HyperLogLog string value.".into()),
        }
    }

    fn is_dense(&self) -> bool {
        self.header[MAGIC.len()] == DENSE
    }

    fn cached_count(&self) -> Option<i64> {
        Some(i64::from_le_bytes(*self.header.last_chunk()?)).filter(|it| *it >= 0)
    }

    fn registers(&self, tx: &mut Tx<'_>) -> Result<Vec<u8>, Error> {
        tx.spend_bytes(REGISTERS);
        if self.string.is_new() {
            return Ok(vec![0; REGISTERS]);
        }
        let bytes = tx.read_range(&self.string.it, HEADER_BYTES..self.string.bytes());
        let registers =
            if self.is_dense() { Some(from_dense(&bytes)) } else { from_sparse(&bytes) };
        Ok(registers.ok_or("INVALIDOBJ Corrupted HLL object detected")?)
    }

    fn merge_into(&self, tx: &mut Tx<'_>, union: &mut [u8]) -> Result<(), Error> {
        for (register, value) in union.iter_mut().zip(self.registers(tx)?) {
            raise(register, value);
        }
        Ok(())
    }

    /// Raises a register of a dense one in its place, and says whether it was lower.
    fn raise_in_place(&mut self, tx: &mut Tx<'_>, (index, value): (usize, u8)) -> bool {
        let at = HEADER_BYTES + index / 4 * 3;
        let mut group = from_dense(&tx.read_range(&self.string.it, at..at + 3));
        let was_lower = raise(&mut group[index % 4], value);
        if was_lower {
            tx.write_range(&mut self.string.it, at, &to_dense(&group));
        }
        was_lower
    }

    /// Ends the changes: those in place, or else all registers are replaced.
    fn save(mut self, tx: &mut Tx<'_>, registers: Option<&[u8]>) {
        self.header[HEADER_BYTES - 1] |= 0x80;
        if let Some(registers) = registers {
            let sparse = to_sparse(registers)
                .filter(|it| !self.is_dense() && HEADER_BYTES + it.len() <= SPARSE_BYTES_MAX);
            self.header[MAGIC.len()] = if sparse.is_some() { SPARSE } else { DENSE };
            let bytes = [self.header, sparse.unwrap_or_else(|| to_dense(registers))].concat();
            self.string.it = Value::String(tx.store(&bytes));
        } else {
            tx.write_range(&mut self.string.it, 0, &self.header);
        }
        self.string.save(tx);
    }
}

/// Says whether the register was lower.
fn raise(register: &mut u8, value: u8) -> bool {
    std::mem::replace(register, value.max(*register)) < value
}

pub(super) fn add(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let mut sketch = Sketch::open(tx, args.take()?)?;
    let mut registers = (!sketch.is_dense()).then(|| sketch.registers(tx)).transpose()?;
    let mut has_changed = sketch.string.is_new();
    for element in args.rest() {
        tx.spend_bytes(element.len());
        let (index, value) = place(element);
        has_changed |= match &mut registers {
            Some(registers) => raise(&mut registers[index], value),
            None => sketch.raise_in_place(tx, (index, value)),
        };
    }
    if has_changed {
        sketch.save(tx, registers.as_deref());
    }
    Ok(has_changed.into())
}

pub(super) fn count(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (keys, mut union) = (args.rest(), vec![0; REGISTERS]);
    for key in keys {
        let sketch = Sketch::open(tx, key)?;
        if let Some(count) = sketch.cached_count().filter(|_| keys.len() == 1) {
            return Ok(count.into());
        }
        sketch.merge_into(tx, &mut union)?;
    }
    Ok(estimate(&union).into())
}

pub(super) fn merge(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let mut target = Sketch::open(tx, args.take()?)?;
    let mut union = target.registers(tx)?;
    for key in args.rest() {
        let source = Sketch::open(tx, key)?;
        source.merge_into(tx, &mut union)?;
        if source.is_dense() {
            target.header[MAGIC.len()] = DENSE;
        }
    }
    target.save(tx, Some(&union));
    Ok(Reply::ok())
}
