//! Lua's basic functions, without those for files and environments.

use std::iter;

use crate::machine::{
    LuaFault, LuaResult, LuaReturnValues, LuaVm, NativeArguments, RESULTS_MAX, one,
};
use crate::value::{LuaValue, NativeFunction, TableId};
use crate::{collector, compile, number};

/// Cost of setting up the compiler.
const COMPILER_STEPS: usize = 20_000;
/// Most bytes of the name of a loaded source in an error, as in Lua.
const CHUNK_NAME_BYTES_MAX: usize = 43;

pub(crate) static FUNCTIONS: &[NativeFunction] = &[
    ("assert", assert),
    ("collectgarbage", collector::control),
    ("error", error),
    ("gcinfo", |vm, _| one(vm.meter.bytes() / 1024)),
    ("getmetatable", get_metatable),
    ("ipairs", |vm, it| {
        Ok(vec![LuaValue::Native(&NEXT_ITEM), it.table(vm, 0)?.into(), 0.0.into()])
    }),
    ("load", load),
    ("loadstring", |vm, it| {
        let source = it.text(vm, 0)?;
        let chunk = chunk_name(vm, it, &source)?;
        load_source(vm, &source, &chunk)
    }),
    ("next", next),
    ("pairs", |vm, it| Ok(vec![LuaValue::Native(&NEXT), it.table(vm, 0)?.into(), LuaValue::Nil])),
    ("pcall", pcall),
    ("rawequal", |vm, it| one(it.any(vm, 0)?.is(&it.any(vm, 1)?, &vm.meter))),
    ("rawget", |vm, it| one(vm.get(it.table(vm, 0)?, it.any(vm, 1)?))),
    ("rawset", |vm, it| {
        vm.set(it.table(vm, 0)?, it.any(vm, 1)?, it.any(vm, 2)?)?;
        one(it.get(0))
    }),
    ("select", select),
    ("setmetatable", set_metatable),
    ("tonumber", to_number),
    ("tostring", to_string),
    ("type", |vm, it| one(vm.string(it.any(vm, 0)?.type_name())?)),
    ("unpack", unpack),
    ("xpcall", xpcall),
];
static NEXT: NativeFunction = ("next", next);
static NEXT_ITEM: NativeFunction = ("ipairs", |vm, it| {
    let index = it.integer(vm, 1)? + 1;
    let value = vm.get(it.table(vm, 0)?, index);
    Ok(if value.is_nil() { Vec::new() } else { vec![index.into(), value] })
});

fn assert(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    match (it.any(vm, 0)?.is_true(), it.get(1)) {
        (true, _) => Ok(it.values.clone()),
        (false, LuaValue::Nil) => Err(vm.error("assertion failed!")),
        (false, _) => Err(vm.error(&*it.text(vm, 1)?)),
    }
}

fn error(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    Err(match (vm.to_text(&it.get(0))?, it.integer_or(vm, 1, 1)?) {
        (Some(message), level @ 1..) => vm.error_at(level as usize, &message),
        _ => LuaFault::Error(it.get(0)),
    })
}

/// As in Redis, the error of a command arrives as its text.
fn pcall(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let function = it.any(vm, 0)?;
    Ok(match vm.catch(|vm| vm.call(&function, it.values[1..].iter().cloned()))? {
        Ok(results) => iter::once(true.into()).chain(results).collect(),
        Err(LuaValue::Table(table)) if matches!(vm.field(table, "err"), LuaValue::Text(_)) => {
            vec![false.into(), vm.field(table, "err")]
        }
        Err(error) => vec![false.into(), error],
    })
}

fn xpcall(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let handler = it.any(vm, 1)?;
    let error = match vm.catch(|vm| vm.call(&it.get(0), []))? {
        Ok(results) => return Ok(iter::once(true.into()).chain(results).collect()),
        Err(error) => error,
    };
    let outcome = match vm.catch(|vm| vm.call(&handler, [error]))? {
        Ok(results) => results.into_iter().next().unwrap_or_default(),
        Err(_) => vm.string("error in error handling")?,
    };
    Ok(vec![false.into(), outcome])
}

fn get_metatable(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let Some(metatable) = vm.metatable(&it.any(vm, 0)?)? else { return one(LuaValue::Nil) };
    match vm.field(metatable, "__metatable") {
        LuaValue::Nil => one(metatable),
        substitute => one(substitute),
    }
}

fn set_metatable(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let table = it.table(vm, 0)?;
    let metatable = match it.values.get(1) {
        Some(LuaValue::Nil) => None,
        Some(LuaValue::Table(metatable)) => Some(*metatable),
        _ => return Err(it.bad(vm, 1, "nil or table expected")),
    };
    if !vm.metamethod(&table.into(), "__metatable")?.is_nil() {
        return Err(vm.error("cannot change a protected metatable"));
    }
    vm.check_writable(table)?;
    vm.edit(table, |it, _| it.metatable = metatable)?;
    one(table)
}

/// Compiles the pieces that a function returns.
fn load(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (reader, chunk) = (it.function(vm, 0)?, chunk_name(vm, it, b"=(load)")?);
    let mut source = vm.buffer()?;
    let loaded = vm.catch(|vm| {
        loop {
            let piece = vm.call_for_one(&reader, [])?;
            match vm.to_text(&piece)? {
                Some(text) if !text.is_empty() => source.push(&text)?,
                None if !piece.is_nil() => {
                    return Err(vm.error("reader function must return a string"));
                }
                Some(_) | None => return load_source(vm, &source, &chunk),
            }
        }
    })?;
    Ok(loaded.unwrap_or_else(|error| vec![LuaValue::Nil, error]))
}

/// Name of a loaded source in errors: the second argument, or else `default`.
fn chunk_name(vm: &LuaVm<'_>, it: &NativeArguments, default: &[u8]) -> LuaResult<String> {
    let given = (!it.get(1).is_nil()).then(|| it.text(vm, 1)).transpose()?;
    let name = given.as_deref().unwrap_or(default);
    let length =
        name.iter().take(CHUNK_NAME_BYTES_MAX).take_while(|it| !b"\0\n\r".contains(it)).count();
    let line = String::from_utf8_lossy(&name[..length]);
    let rest = if length < name.len() { "..." } else { "" };
    Ok(line
        .strip_prefix(['=', '@'])
        .map_or_else(|| format!("[string \"{line}{rest}\"]"), str::to_owned))
}

/// Takes source only. The compiler cannot be interrupted, so its worst case is paid beforehand.
fn load_source(vm: &mut LuaVm<'_>, source: &[u8], chunk: &str) -> LuaReturnValues {
    vm.charge(COMPILER_STEPS + source.len() * (16 + source.len() / 128))?;
    match compile::compile(chunk, source) {
        Ok((code, bytes)) => {
            vm.meter.reserve(4 * bytes)?;
            one(vm.main(code)?)
        }
        Err(error) => Ok(vec![LuaValue::Nil, vm.string(error)?]),
    }
}

fn next(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let table = it.table(vm, 0)?;
    let position = vm.table(table).position_after(&it.get(1), &vm.meter);
    let mut position = position.ok_or_else(|| vm.error("invalid key to 'next'"))?;
    Ok(vm.pair(table, &mut position)?.map_or_else(|| vec![LuaValue::Nil], |it| vec![it.0, it.1]))
}

fn select(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    if matches!(it.get(0), LuaValue::Text(text) if text.starts_with(b"#")) {
        return one(it.values.len() - 1);
    }
    let (index, count) = (it.integer(vm, 0)?, it.values.len() as i64);
    match if index < 0 { count + index } else { index.min(count) } {
        first @ 1.. => Ok(it.values[first as usize..].to_vec()),
        _ => Err(it.bad(vm, 0, "index out of range")),
    }
}

fn to_number(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let number = match it.integer_or(vm, 1, 10)? {
        10 => vm.to_number(&it.any(vm, 0)?),
        base @ 2..=36 => {
            let text = it.text(vm, 0)?;
            vm.charge(text.len())?;
            str::from_utf8(text.trim_ascii()).ok().and_then(|text| {
                let (sign, digits) = number::split_sign(text);
                let digits = digits.strip_prefix("0x").filter(|_| base == 16).unwrap_or(digits);
                Some(sign * number::parse_digits(digits, base as u32)?)
            })
        }
        _ => return Err(it.bad(vm, 1, "base out of range")),
    };
    one(number.map_or(LuaValue::Nil, LuaValue::Number))
}

/// A table or a function shows its number within the run, where Lua shows an address.
fn to_string(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let value = it.any(vm, 0)?;
    if let Some(text) = vm.to_text(&value)? {
        return one(LuaValue::Text(text));
    }
    let handler = vm.metamethod(&value, "__tostring")?;
    if !handler.is_nil() {
        return one(vm.call_for_one(&handler, [value])?);
    }
    vm.meter.spend(10);
    one(vm.string(match value {
        LuaValue::Boolean(is) => is.to_string(),
        LuaValue::Table(TableId(id)) | LuaValue::Closure(id) | LuaValue::Thread(id) => {
            format!("{}: {id:#010x}", value.type_name())
        }
        LuaValue::Native((name, _)) => format!("function: builtin {name}"),
        LuaValue::Null => "userdata: (nil)".to_owned(),
        _ => "nil".to_owned(),
    })?)
}

fn unpack(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (table, first) = (it.table(vm, 0)?, it.integer_or(vm, 1, 1)?);
    let last = it.integer_or(vm, 2, vm.table(table).array().len() as i64)?;
    if last - first >= RESULTS_MAX as i64 {
        return Err(vm.error("too many results to unpack"));
    }
    (first..=last).map(|index| Ok(vm.charge(4).map(|()| vm.get(table, index))?)).collect()
}
