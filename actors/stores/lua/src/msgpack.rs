//! The library `cmsgpack`. It has neither the binary nor the extension types.

use crate::machine::{LuaResult, LuaReturnValues, LuaVm, NativeArguments, RESULTS_MAX, one};
use crate::meter::MeteredBuffer;
use crate::table::array_index;
use crate::value::{LuaValue, NativeFunction, TableId};

/// A table at this depth is packed as nil, as in Redis. That ends cycles.
const PACK_DEPTH_MAX: usize = 16;
/// Deepest nesting that is unpacked. Bounds the thread's stack.
const UNPACK_DEPTH_MAX: usize = 200;

pub(crate) static FUNCTIONS: &[NativeFunction] = &[
    ("pack", pack),
    ("unpack", |vm, it| Ok(unpack(vm, &it.text(vm, 0)?, usize::MAX)?.0)),
    ("unpack_limit", |vm, it| {
        let (limit, offset) = (it.integer(vm, 1)?, it.integer_or(vm, 2, 0)?);
        unpack_some(vm, &it.text(vm, 0)?, limit, offset)
    }),
    ("unpack_one", |vm, it| {
        let offset = it.integer_or(vm, 1, 0)?;
        unpack_some(vm, &it.text(vm, 0)?, 1, offset)
    }),
];

fn pack(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    if it.values.is_empty() {
        return Err(vm.error("bad argument #0 to 'pack' (MessagePack pack needs input.)"));
    }
    let mut out = vm.buffer()?;
    it.values.iter().try_for_each(|it| write(vm, it, 0, &mut out))?;
    one(out)
}

fn write(vm: &LuaVm<'_>, value: &LuaValue, depth: usize, out: &mut MeteredBuffer) -> LuaResult<()> {
    vm.charge(2)?;
    match value {
        LuaValue::Boolean(is) => head(0xc2 + u8::from(*is), 0, 0, out),
        LuaValue::Number(number) => write_number(*number, out),
        LuaValue::Text(text) => {
            match text.len() as u64 {
                length @ ..32 => head(0xa0 + length as u8, 0, 0, out),
                length @ ..0x100 => head(0xd9, length, 1, out),
                length @ ..0x1_0000 => head(0xda, length, 2, out),
                length => head(0xdb, length, 4, out),
            }?;
            Ok(out.push(text)?)
        }
        LuaValue::Table(table) if depth < PACK_DEPTH_MAX => write_table(vm, *table, depth + 1, out),
        _ => head(0xc0, 0, 0, out),
    }
}

fn write_number(number: f64, out: &mut MeteredBuffer) -> LuaResult<()> {
    let (integer, single) = (number as i64, number as f32);
    if integer as f64 != number || integer == i64::MAX {
        return if f64::from(single) == number {
            head(0xca, single.to_bits().into(), 4, out)
        } else {
            head(0xcb, number.to_bits(), 8, out)
        };
    }
    let (mark, size) = match integer {
        -32..0x80 => (integer as u8, 0),
        0x80..0x100 => (0xcc, 1),
        0x100..0x1_0000 => (0xcd, 2),
        0x1_0000..0x1_0000_0000 => (0xce, 4),
        0x1_0000_0000.. => (0xcf, 8),
        -0x80..-32 => (0xd0, 1),
        -0x8000..-0x80 => (0xd1, 2),
        -0x8000_0000..-0x8000 => (0xd2, 4),
        _ => (0xd3, 8),
    };
    head(mark, integer as u64, size, out)
}

fn write_table(
    vm: &LuaVm<'_>,
    table: TableId,
    depth: usize,
    out: &mut MeteredBuffer,
) -> LuaResult<()> {
    let (mut position, mut count, mut is_array) = (0, 0, true);
    while let Some((key, _)) = vm.pair(table, &mut position)? {
        is_array &= array_index(&key) == Some(count);
        count += 1;
    }
    let (short, long) = if is_array { (0x90, 0xdc) } else { (0x80, 0xde) };
    match count as u64 {
        count @ ..16 => head(short + count as u8, 0, 0, out),
        count @ ..0x1_0000 => head(long, count, 2, out),
        count => head(long + 1, count, 4, out),
    }?;
    position = 0;
    while let Some((key, value)) = vm.pair(table, &mut position)? {
        if !is_array {
            write(vm, &key, depth, out)?;
        }
        write(vm, &value, depth, out)?;
    }
    Ok(())
}

/// Writes a mark, and the lowest `size` bytes of a number.
fn head(mark: u8, number: u64, size: usize, out: &mut MeteredBuffer) -> LuaResult<()> {
    out.push(&[mark])?;
    Ok(out.push(&number.to_be_bytes()[8 - size..])?)
}

/// The offset of what is left, -1 at the end, and then the values.
fn unpack_some(vm: &mut LuaVm<'_>, bytes: &[u8], limit: i64, offset: i64) -> LuaReturnValues {
    let length = bytes.len();
    if limit < 0 || offset < 0 {
        let text =
            format!("Invalid request to unpack with offset of {offset} and limit of {limit}.");
        return Err(vm.error(text));
    }
    let Some(rest) = bytes.get(offset as usize..) else {
        return Err(vm.error(format!("Start offset {offset} greater than input length {length}.")));
    };
    if limit == 0 && offset == 0 {
        return Ok(unpack(vm, bytes, usize::MAX)?.0);
    }
    let (mut values, left) = unpack(vm, rest, limit as usize)?;
    values.insert(0, if left == 0 { LuaValue::Number(-1.0) } else { (length - left).into() });
    Ok(values)
}

/// Up to `limit` values, and how many bytes are left.
fn unpack(vm: &mut LuaVm<'_>, mut bytes: &[u8], limit: usize) -> LuaResult<(Vec<LuaValue>, usize)> {
    let mut values = Vec::new();
    while !bytes.is_empty() && values.len() < limit {
        if values.len() == RESULTS_MAX {
            return Err(vm.error("stack overflow (too many return values at once)"));
        }
        values.push(read(vm, &mut bytes, 0)?);
    }
    Ok((values, bytes.len()))
}

fn read(vm: &mut LuaVm<'_>, bytes: &mut &[u8], depth: usize) -> LuaResult<LuaValue> {
    vm.charge(3)?;
    let mark = take(vm, bytes, 1)?[0];
    let mut number = |size: u64| -> LuaResult<u64> {
        Ok(take(vm, bytes, size)?.iter().fold(0, |all, it| all << 8 | u64::from(*it)))
    };
    let count = match mark {
        ..0x80 | 0xe0.. => return Ok(f64::from(mark as i8).into()),
        0xc0 => return Ok(LuaValue::Nil),
        0xc2 | 0xc3 => return Ok((mark == 0xc3).into()),
        0xca => return Ok(f64::from(f32::from_bits(number(4)? as u32)).into()),
        0xcb => return Ok(f64::from_bits(number(8)?).into()),
        0xcc..=0xcf => return Ok((number(1 << (mark - 0xcc))? as f64).into()),
        0xd0..=0xd3 => {
            let size = 1 << (mark - 0xd0);
            return Ok((((number(size)? << (64 - 8 * size)) as i64) >> (64 - 8 * size)).into());
        }
        0x80..0xa0 => u64::from(mark & 15),
        0xa0..0xc0 => u64::from(mark & 31),
        0xd9 => number(1)?,
        0xda | 0xdc | 0xde => number(2)?,
        0xdb | 0xdd | 0xdf => number(4)?,
        _ => return Err(vm.error("Bad data format in input.")),
    };
    if matches!(mark, 0xa0..=0xdb) {
        return vm.string(take(vm, bytes, count)?);
    }
    if depth == UNPACK_DEPTH_MAX {
        return Err(vm.error("stack overflow (too many nested data structures)"));
    }
    let (table, is_array) = (vm.new_table()?, matches!(mark, 0x90..=0xdd));
    for index in 1..=count as usize {
        let key = if is_array { index.into() } else { read(vm, bytes, depth + 1)? };
        let value = read(vm, bytes, depth + 1)?;
        vm.set(table, key, value)?;
    }
    Ok(table.into())
}

fn take<'a>(vm: &LuaVm<'_>, bytes: &mut &'a [u8], count: u64) -> LuaResult<&'a [u8]> {
    bytes.split_off(..count as usize).ok_or_else(|| vm.error("Missing bytes in input."))
}
