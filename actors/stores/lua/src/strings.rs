//! The library `string`.

use crate::machine::{LuaResult, LuaReturnValues, LuaVm, NativeArguments, RESULTS_MAX, one};
use crate::meter::MeteredBuffer;
use crate::value::NativeFunction;
use crate::{number, search};

pub(crate) static FUNCTIONS: &[NativeFunction] = &[
    ("byte", byte),
    ("char", char),
    // As in Redis, nothing loads bytecode. So its signature is all that is given out.
    ("dump", |vm, it| it.function(vm, 0).and_then(|_| one(vm.string("\x1bLua")?))),
    ("find", search::find),
    ("format", format),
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

fn byte(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (text, first) = (it.text(vm, 0)?, it.integer_or(vm, 1, 1)?);
    let bytes = slice(&text, first, it.integer_or(vm, 2, first)?);
    if bytes.len() > RESULTS_MAX {
        return Err(vm.error("stack overflow (string slice too long)"));
    }
    Ok(bytes.iter().map(|it| f64::from(*it).into()).collect())
}

fn char(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let mut buffer = vm.buffer()?;
    for index in 0..it.values.len() {
        let byte = u8::try_from(it.integer(vm, index)?).ok();
        buffer.push(&[byte.ok_or_else(|| it.bad(vm, index, "invalid value"))?])?;
    }
    one(buffer)
}

fn changed(vm: &LuaVm<'_>, it: &NativeArguments, change: fn(&mut [u8])) -> LuaReturnValues {
    let mut buffer = vm.buffer()?;
    buffer.push(&it.text(vm, 0)?)?;
    vm.charge(buffer.len() / 16)?;
    change(buffer.bytes_mut());
    one(buffer)
}

/// A conversion specification: the part behind a `%`.
struct FormatDirective<'a> {
    flags: &'a [u8],
    width: usize,
    precision: Option<usize>,
    conversion: u8,
}

pub(crate) fn format(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (template, mut out, mut index) = (it.text(vm, 0)?, vm.buffer()?, 0);
    vm.charge(template.len() / 4)?;
    let mut rest = &template[..];
    while let Some(at) = rest.iter().position(|it| *it == b'%') {
        out.push(&rest[..at])?;
        rest = &rest[at + 1..];
        if let Some(after) = rest.strip_prefix(b"%") {
            out.push(b"%")?;
            rest = after;
        } else {
            index += 1;
            vm.charge(16)?;
            FormatDirective::read(vm, &mut rest)?.write(vm, it, index, &mut out)?;
        }
    }
    out.push(rest)?;
    one(out)
}

impl<'a> FormatDirective<'a> {
    fn read(vm: &LuaVm<'_>, rest: &mut &'a [u8]) -> LuaResult<Self> {
        let flags = take(rest, 6, |it| b"-+ #0".contains(it));
        if flags.len() > 5 {
            return Err(vm.error("invalid format (repeated flags)"));
        }
        let count = |rest: &mut &[u8]| {
            let digits = take(rest, 2, u8::is_ascii_digit);
            digits.iter().fold(0, |sum, it| sum * 10 + usize::from(it - b'0'))
        };
        let width = count(rest);
        let precision = (!take(rest, 1, |it| *it == b'.').is_empty()).then(|| count(rest));
        let conversion = rest.split_off_first().copied().unwrap_or(b' ');
        if conversion.is_ascii_digit() {
            return Err(vm.error("invalid format (width or precision too long)"));
        }
        Ok(Self { flags, width, precision, conversion })
    }

    fn write(
        &self,
        vm: &LuaVm<'_>,
        it: &NativeArguments,
        at: usize,
        out: &mut MeteredBuffer,
    ) -> LuaResult<()> {
        match self.conversion {
            b'c' => self.pad("", &[it.integer(vm, at)? as u8], b" ", out),
            b's' => {
                let text = it.text(vm, at)?;
                let end = self.precision.map_or(text.len(), |it| it.min(text.len()));
                self.pad("", &text[..end], b" ", out)
            }
            b'q' => quote(&it.text(vm, at)?, out),
            b'd' | b'i' | b'o' | b'u' | b'x' | b'X' => self.integer(it.number(vm, at)?, out),
            b'e' | b'E' | b'f' | b'g' | b'G' => {
                let (value, precision) = (it.number(vm, at)?, self.precision.unwrap_or(6));
                let mut digits = match self.conversion {
                    b'e' | b'E' => number::scientific(value.abs(), precision, &vm.meter),
                    b'f' => number::fixed(value.abs(), precision, &vm.meter),
                    _ => number::general(value.abs(), precision.max(1), &vm.meter),
                };
                if self.conversion.is_ascii_uppercase() {
                    digits.make_ascii_uppercase();
                }
                let sign =
                    if value.is_sign_negative() && !value.is_nan() { "-" } else { self.plus() };
                let filler = if self.has(b'0') && value.is_finite() { b"0" } else { b" " };
                self.pad(sign, digits.as_bytes(), filler, out)
            }
            other => Err(vm.error(format!("invalid option '%{}' to 'format'", char::from(other)))),
        }
    }

    fn integer(&self, value: f64, out: &mut MeteredBuffer) -> LuaResult<()> {
        let (signed, least) = (value as i64, self.precision.unwrap_or(1));
        let unsigned = if value < 0.0 { signed as u64 } else { value as u64 };
        let mark = |mark| if self.has(b'#') && unsigned != 0 { mark } else { "" };
        let (prefix, digits) = match self.conversion {
            b'o' => (mark("0"), format!("{unsigned:0least$o}")),
            b'u' => ("", format!("{unsigned:0least$}")),
            b'x' => (mark("0x"), format!("{unsigned:0least$x}")),
            b'X' => (mark("0X"), format!("{unsigned:0least$X}")),
            _ => {
                let sign = if signed < 0 { "-" } else { self.plus() };
                (sign, format!("{:0least$}", signed.unsigned_abs()))
            }
        };
        let filler = if self.has(b'0') && self.precision.is_none() { b"0" } else { b" " };
        self.pad(prefix, digits.as_bytes(), filler, out)
    }

    fn pad(
        &self,
        prefix: &str,
        body: &[u8],
        filler: &[u8],
        out: &mut MeteredBuffer,
    ) -> LuaResult<()> {
        let missing = self.width.saturating_sub(prefix.len() + body.len());
        let [before, within, after] = match filler {
            _ if self.has(b'-') => [0, 0, missing],
            b"0" => [0, missing, 0],
            _ => [missing, 0, 0],
        };
        out.repeat(b" ", before)?;
        out.push(prefix.as_bytes())?;
        out.repeat(b"0", within)?;
        out.push(body)?;
        Ok(out.repeat(b" ", after)?)
    }

    fn plus(&self) -> &'static str {
        ["+", " "].into_iter().find(|it| self.has(it.as_bytes()[0])).unwrap_or_default()
    }

    fn has(&self, flag: u8) -> bool {
        self.flags.contains(&flag)
    }
}

/// Takes up to `most` bytes of a kind from the start.
fn take<'a>(rest: &mut &'a [u8], most: usize, is_wanted: impl Fn(&u8) -> bool) -> &'a [u8] {
    let count = rest.iter().take(most).take_while(|it| is_wanted(it)).count();
    rest.split_off(..count).unwrap_or_default()
}

fn quote(text: &[u8], out: &mut MeteredBuffer) -> LuaResult<()> {
    out.push(b"\"")?;
    for byte in text {
        match byte {
            b'"' | b'\\' | b'\n' => out.push(&[b'\\', *byte]),
            b'\r' => out.push(b"\\r"),
            0 => out.push(b"\\000"),
            _ => out.push(&[*byte]),
        }?;
    }
    Ok(out.push(b"\"")?)
}
