//! Commands for `HyperLogLog`s, which are strings in the format of Redis: a header, and the `registers`.
//!
//! `PFCOUNT` only reads, so it does not cache its count in the header. It uses one that an imported value has.

use std::f64::consts::LN_2;
use std::iter::{repeat_n, successors};

use resp::RespReply;

use crate::stores::commands::dispatch::{Args, RedisCommandError, RespResult};
use crate::stores::commands::strings::OpenString;
use crate::stores::partition::rows::KeyContents;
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
struct HyperLogLogSketch<'k> {
    string: OpenString<'k>,
    header: Vec<u8>,
}

impl<'k> HyperLogLogSketch<'k> {
    fn open(tx: &mut Tx<'_>, key: &'k [u8]) -> Result<Self, RedisCommandError> {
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

    fn registers(&self, tx: &mut Tx<'_>) -> Result<Vec<u8>, RedisCommandError> {
        tx.spend_bytes(REGISTERS);
        if self.string.is_new() {
            return Ok(vec![0; REGISTERS]);
        }
        let bytes = tx.read_range(&self.string.it, HEADER_BYTES..self.string.bytes());
        let registers =
            if self.is_dense() { Some(from_dense(&bytes)) } else { from_sparse(&bytes) };
        Ok(registers.ok_or("INVALIDOBJ Corrupted HLL object detected")?)
    }

    fn merge_into(&self, tx: &mut Tx<'_>, union: &mut [u8]) -> Result<(), RedisCommandError> {
        for (register, value) in union.iter_mut().zip(self.registers(tx)?) {
            raise(register, value);
        }
        Ok(())
    }

    /// Raises a register of a dense one in its place, and returns whether it was lower.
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
            self.string.it = KeyContents::String(tx.store(&bytes));
        } else {
            tx.write_range(&mut self.string.it, 0, &self.header);
        }
        self.string.save(tx);
    }
}

/// Returns whether the register was lower.
fn raise(register: &mut u8, value: u8) -> bool {
    std::mem::replace(register, value.max(*register)) < value
}

pub(super) fn add(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let mut sketch = HyperLogLogSketch::open(tx, args.take()?)?;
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

pub(super) fn count(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (keys, mut union) = (args.rest(), vec![0; REGISTERS]);
    for key in keys {
        let sketch = HyperLogLogSketch::open(tx, key)?;
        if let Some(count) = sketch.cached_count().filter(|_| keys.len() == 1) {
            return Ok(count.into());
        }
        sketch.merge_into(tx, &mut union)?;
    }
    Ok(estimate(&union).into())
}

pub(super) fn merge(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let mut target = HyperLogLogSketch::open(tx, args.take()?)?;
    let mut union = target.registers(tx)?;
    for key in args.rest() {
        let source = HyperLogLogSketch::open(tx, key)?;
        source.merge_into(tx, &mut union)?;
        if source.is_dense() {
            target.header[MAGIC.len()] = DENSE;
        }
    }
    target.save(tx, Some(&union));
    Ok(RespReply::ok())
}

// The registers of a `HyperLogLog`, in the two encodings of Redis and with its hash, so that both count the same.
//
// The dense encoding has six bits for each register, the lowest bit first. The sparse one has runs: `00nnnnnn` and
// `01nnnnnn nnnnnnnn` are n + 1 zeros, and `1vvvvvnn` is n + 1 times v + 1.

/// Bits of a hash that choose the register.
const INDEX_BITS: u32 = 14;

/// Number of registers.
const REGISTERS: usize = 1 << INDEX_BITS;

/// Bytes of the dense encoding: four registers share three bytes.
const DENSE_BYTES: usize = REGISTERS / 4 * 3;

/// The value for a hash whose other bits are all zeros.
const VALUE_MAX: u32 = u64::BITS - INDEX_BITS + 1;

/// The register of an element, and the value that it has at least once the element is added.
pub(super) fn place(element: &[u8]) -> (usize, u8) {
    let hash = murmur_64a(element);
    let value = ((hash >> INDEX_BITS).trailing_zeros() + 1).min(VALUE_MAX);
    let index = hash % REGISTERS as u64;
    (index.try_into().expect("below a size"), value.try_into().expect("at most 51"))
}

/// Estimates how many elements were added. Source: Ertl, "New cardinality estimation algorithms for `HyperLogLog`
/// sketches" (2017), the improved raw estimator. It needs only operations that every processor rounds alike.
#[expect(clippy::cast_possible_truncation, reason = "it saturates")]
pub(super) fn estimate(registers: &[u8]) -> i64 {
    let (all, mut shares) = (f64::from(1 << INDEX_BITS), [0.0; 64]);
    for value in registers {
        shares[usize::from(*value)] += 1.0 / all;
    }
    let (empty, open) = (shares[0], 1.0 - shares[VALUE_MAX as usize]);
    // Both series have converged within 64 terms; without any element the first one is so large that the estimate is 0.
    let squares = successors(Some((empty * empty, 1.0)), |it| Some((it.0 * it.0, it.1 * 2.0)));
    let sigma = squares.take(64).fold(empty, |sum, (power, weight)| sum + power * weight);
    let roots = successors(Some((open.sqrt(), 0.5)), |it| Some((it.0.sqrt(), it.1 / 2.0)));
    let terms = roots.take(64).map(|(root, weight)| (1.0 - root) * (1.0 - root) * weight);
    let tau = terms.fold(1.0 - open, |rest, it| rest - it) / 3.0;
    let middle = shares[1..VALUE_MAX as usize].iter().rfold(tau, |sum, it| sum.midpoint(*it));
    (0.5 / LN_2 * all / (middle + sigma)).round() as i64
}

/// Decodes any number of groups of three bytes.
fn from_dense(bytes: &[u8]) -> Vec<u8> {
    let unpack =
        |&[a, b, c]: &[u8; 3]| [a & 63, a >> 6 | (b & 15) << 2, b >> 4 | (c & 3) << 4, c >> 2];
    bytes.as_chunks().0.iter().map(unpack).collect::<Vec<_>>().into_flattened()
}

fn to_dense(registers: &[u8]) -> Vec<u8> {
    let pack = |&[a, b, c, d]: &[u8; 4]| [a | b << 6, b >> 2 | c << 4, c >> 4 | d << 2];
    registers.as_chunks().0.iter().map(pack).collect::<Vec<_>>().into_flattened()
}

/// None unless the runs add up to all registers.
fn from_sparse(bytes: &[u8]) -> Option<Vec<u8>> {
    let (mut registers, mut done, mut bytes) = (vec![0; REGISTERS], 0, bytes.iter());
    while let Some(&code) = bytes.next() {
        let (value, more) = match code >> 6 {
            0 => (0, usize::from(code)),
            1 => (0, u16::from_be_bytes([code & 63, *bytes.next()?]).into()),
            _ => ((code >> 2 & 31) + 1, usize::from(code & 3)),
        };
        registers.get_mut(done..=done + more)?.fill(value);
        done += more + 1;
    }
    (done == REGISTERS).then_some(registers)
}

/// None if a value is too high for it.
fn to_sparse(registers: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    for run in registers.chunk_by(u8::eq) {
        let more = run.len() - 1;
        let [.., high, low] = more.to_be_bytes();
        match run[0] {
            0 if more < 64 => bytes.push(low),
            0 => bytes.extend([0x40 | high, low]),
            value @ 1..=32 => {
                let code = 0x80 | (value - 1) << 2;
                bytes.extend(repeat_n(code | 3, more / 4).chain([code | low & 3]));
            }
            _ => return None,
        }
    }
    Some(bytes)
}

/// Austin Appleby's `MurmurHash64A`, with the seed that Redis gives it.
fn murmur_64a(bytes: &[u8]) -> u64 {
    let multiply = |it: u64| it.wrapping_mul(0xC6A4_A793_5BD1_E995);
    let fold = |it: u64| it ^ it >> 47;
    let state = bytes.chunks(8).fold(0xADC8_3B19 ^ multiply(bytes.len() as u64), |state, it| {
        let word = it.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte));
        multiply(state ^ if it.len() == 8 { multiply(fold(multiply(word))) } else { word })
    });
    fold(multiply(fold(state)))
}
