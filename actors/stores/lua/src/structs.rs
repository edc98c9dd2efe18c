//! The library `struct`, with the sizes and the byte order of x86-64 on every machine.

use crate::machine::{LuaResult, LuaReturnValues, LuaVm, NativeArguments, RESULTS_MAX, one};
use crate::value::{LuaValue, NativeFunction};

/// Widest integer, as in Redis. Only its lowest eight bytes count.
const INTEGER_BYTES_MAX: usize = 32;

pub(crate) static FUNCTIONS: &[NativeFunction] =
    &[("pack", pack), ("size", size), ("unpack", unpack)];

/// The rest of a format, and what its options have set.
struct StructFormat<'a> {
    rest: &'a [u8],
    is_big_endian: bool,
    alignment: usize,
}

struct StructField {
    letter: u8,
    size: usize,
    /// Bytes before it, for alignment.
    padding: usize,
}

impl<'a> StructFormat<'a> {
    fn new(rest: &'a [u8]) -> Self {
        Self { rest, is_big_endian: false, alignment: 1 }
    }

    /// The next field, which comes after `offset` bytes.
    fn next(
        &mut self,
        vm: &LuaVm<'_>,
        it: &NativeArguments,
        offset: usize,
    ) -> LuaResult<Option<StructField>> {
        while let Some(&letter) = self.rest.split_off_first() {
            vm.charge(4)?;
            let size = match letter {
                b'b' | b'B' | b'x' => 1,
                b'h' | b'H' => 2,
                b'f' => 4,
                b'l' | b'L' | b'T' | b'd' => 8,
                b's' => 0,
                b'c' => self.count(vm, 1)?,
                b'i' | b'I' => match self.count(vm, 4)? {
                    size @ ..=INTEGER_BYTES_MAX => size,
                    size => {
                        let text = format!("integral size {size} is larger than limit of 32");
                        return Err(vm.error(text));
                    }
                },
                _ => {
                    self.set(vm, it, letter)?;
                    continue;
                }
            };
            let alignment = if letter == b'c' { 1 } else { size.clamp(1, self.alignment) };
            let padding = offset.next_multiple_of(alignment) - offset;
            return Ok(Some(StructField { letter, size, padding }));
        }
        Ok(None)
    }

    fn set(&mut self, vm: &LuaVm<'_>, it: &NativeArguments, option: u8) -> LuaResult<()> {
        match option {
            b' ' => {}
            b'<' | b'>' => self.is_big_endian = option == b'>',
            b'!' => self.alignment = self.count(vm, 8)?,
            _ => {
                let why = format!("invalid format option '{}'", char::from(option));
                return Err(it.bad(vm, 0, &why));
            }
        }
        if !self.alignment.is_power_of_two() {
            return Err(vm.error(format!("alignment {} is not a power of 2", self.alignment)));
        }
        Ok(())
    }

    fn count(&mut self, vm: &LuaVm<'_>, default: usize) -> LuaResult<usize> {
        let length = self.rest.iter().take_while(|it| it.is_ascii_digit()).count();
        if length > 9 {
            return Err(vm.error("integral size overflow"));
        }
        let digits = self.rest.split_off(..length).unwrap_or_default().iter();
        Ok(digits.map(|it| usize::from(it - b'0')).reduce(|a, b| a * 10 + b).unwrap_or(default))
    }

    /// From little-endian to the order of the format, and back.
    fn reorder(&self, bytes: &mut [u8]) {
        if self.is_big_endian {
            bytes.reverse();
        }
    }
}

fn pack(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (text, mut out, mut index) = (it.text(vm, 0)?, vm.buffer()?, 0);
    let mut format = StructFormat::new(&text);
    while let Some(StructField { letter, size, padding }) = format.next(vm, it, out.len())? {
        out.repeat(&[0], padding)?;
        index += usize::from(letter != b'x');
        match letter {
            b'x' => out.push(&[0])?,
            b'c' | b's' => {
                let text = it.text(vm, index)?;
                let part = text.get(..if size == 0 { text.len() } else { size });
                out.push(part.ok_or_else(|| it.bad(vm, index, "string too short"))?)?;
                out.repeat(&[0], usize::from(letter == b's'))?;
            }
            _ => {
                let number = it.number(vm, index)?;
                let bits = match letter {
                    b'f' => (number as f32).to_bits().into(),
                    b'd' => number.to_bits(),
                    _ => number as i128 as u64,
                };
                let mut bytes = [0; INTEGER_BYTES_MAX];
                bytes[..8].copy_from_slice(&bits.to_le_bytes());
                format.reorder(&mut bytes[..size]);
                out.push(&bytes[..size])?;
            }
        }
    }
    one(out)
}

fn size(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (text, mut total) = (it.text(vm, 0)?, 0);
    let mut format = StructFormat::new(&text);
    while let Some(field) = format.next(vm, it, total)? {
        if field.size == 0 && matches!(field.letter, b'c' | b's') {
            return Err(it.bad(vm, 0, "options 'c0' - 's' have undefined sizes"));
        }
        total += field.padding + field.size;
    }
    one(total)
}

fn unpack(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (text, data, mut values) = (it.text(vm, 0)?, it.text(vm, 1)?, Vec::new());
    let at = usize::try_from(it.integer_or(vm, 2, 1)? - 1).ok();
    let mut at = at.ok_or_else(|| it.bad(vm, 2, "offset must be 1 or greater"))?;
    let mut format = StructFormat::new(&text);
    while let Some(StructField { letter, mut size, padding }) = format.next(vm, it, at)? {
        at += padding;
        let too_short = || it.bad(vm, 1, "data string too short");
        let rest = data.get(at..).ok_or_else(too_short)?;
        if letter == b's' {
            let end = rest.iter().position(|it| *it == 0);
            vm.charge(end.unwrap_or(rest.len()) / 8)?;
            size = end.ok_or_else(|| vm.error("unfinished string in data"))?;
        } else if letter == b'c' && size == 0 {
            let previous = values.pop().and_then(|it| vm.to_number(&it));
            size = previous.ok_or_else(|| vm.error("format 'c0' needs a previous size"))? as usize;
        }
        let bytes = rest.get(..size).ok_or_else(too_short)?;
        at += size + usize::from(letter == b's');
        match letter {
            _ if values.len() == RESULTS_MAX => return Err(vm.error("too many results")),
            b'x' => {}
            b'c' | b's' => values.push(vm.string(bytes)?),
            _ => values.push(read_number(&format, letter, bytes)),
        }
    }
    values.push((at + 1).into());
    Ok(values)
}

fn read_number(format: &StructFormat<'_>, letter: u8, field: &[u8]) -> LuaValue {
    let mut bytes = [0; INTEGER_BYTES_MAX];
    bytes[..field.len()].copy_from_slice(field);
    format.reorder(&mut bytes[..field.len()]);
    let bits = u64::from_le_bytes(bytes.as_chunks().0[0]);
    let unused = 64 - 8 * field.len().clamp(1, 8);
    LuaValue::Number(match letter {
        b'f' => f32::from_bits(bits as u32).into(),
        b'd' => f64::from_bits(bits),
        b'a'..=b'z' => ((bits << unused) as i64 >> unused) as f64,
        _ => bits as f64,
    })
}
