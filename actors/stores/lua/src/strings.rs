//! The library `string`.

use crate::arguments::{Arguments, RESULTS_MAX, Results, one};
use crate::machine::Machine;
use crate::value::Native;
use crate::{format, search};

pub(crate) static FUNCTIONS: &[Native] = &[
    ("byte", byte),
    ("char", char),
    // As in Redis, nothing loads bytecode. So its signature is all that is given out.
    ("dump", |vm, it| it.function(vm, 0).and_then(|_| one(vm.string("\x1bLua")?))),
    ("find", search::find),
    ("format", format::format),
    ("gfind", search::iterate),
    ("gmatch", search::iterate),
    ("gsub", search::replace),
    ("len", |vm, it| one(it.text(vm, 0)?.len())),
    ("lower", |vm, it| changed(vm, it, <[u8]>::make_ascii_lowercase)),
    ("match", search::capture),
    ("rep", |vm, it| {
        let mut buffer = vm.buffer()?;
        buffer.repeat(&it.text(vm, 0)?, it.integer(vm, 1)?.max(0) as usize)?;
        one(buffer)
    }),
    ("reverse", |vm, it| changed(vm, it, <[u8]>::reverse)),
    ("sub", |vm, it| {
        one(vm.string(slice(&it.text(vm, 0)?, it.integer(vm, 1)?, it.integer_or(vm, 2, -1)?))?)
    }),
    ("upper", |vm, it| changed(vm, it, <[u8]>::make_ascii_uppercase)),
];

/// How many bytes come before a position, which counts from 1, or from the end if it is negative.
pub(crate) fn offset(text: &[u8], position: i64) -> usize {
    let length = text.len() as i64;
    (if position < 0 { length + position } else { position - 1 }).clamp(0, length) as usize
}

fn slice(text: &[u8], first: i64, last: i64) -> &[u8] {
    let end = if last == -1 { text.len() } else { offset(text, last + 1) };
    text.get(offset(text, first)..end).unwrap_or_default()
}

fn byte(vm: &mut Machine<'_>, it: &Arguments) -> Results {
    let (text, first) = (it.text(vm, 0)?, it.integer_or(vm, 1, 1)?);
    let bytes = slice(&text, first, it.integer_or(vm, 2, first)?);
    if bytes.len() > RESULTS_MAX {
        return Err(vm.error("stack overflow (string slice too long)"));
    }
    Ok(bytes.iter().map(|it| f64::from(*it).into()).collect())
}

fn char(vm: &mut Machine<'_>, it: &Arguments) -> Results {
    let mut buffer = vm.buffer()?;
    for index in 0..it.values.len() {
        let byte = u8::try_from(it.integer(vm, index)?).ok();
        buffer.push(&[byte.ok_or_else(|| it.bad(vm, index, "invalid value"))?])?;
    }
    one(buffer)
}

fn changed(vm: &Machine<'_>, it: &Arguments, change: fn(&mut [u8])) -> Results {
    let mut buffer = vm.buffer()?;
    buffer.push(&it.text(vm, 0)?)?;
    vm.charge(buffer.len() / 16)?;
    change(buffer.bytes_mut());
    one(buffer)
}
