//! The global variables. They are read-only, and each is made at its first use, so that a short script starts fast.

use std::f64::consts::PI;

use crate::machine::{LuaFault, LuaResult, LuaVm, one};
use crate::value::{LuaValue, NativeFunction, TableId};
use crate::{base, coroutines, functions, json, math, msgpack, redis, strings, structs, tables};

/// The globals besides the functions of [`base`], and `KEYS` and `ARGV`.
const NAMES: [&str; 11] = [
    "_VERSION",
    "bit",
    "cjson",
    "cmsgpack",
    "coroutine",
    "math",
    "os",
    "redis",
    "string",
    "struct",
    "table",
];

static OS: [NativeFunction; 1] = [("clock", |vm, _| one(vm.meter.seconds()))];
static GUARD: [NativeFunction; 1] = [("__index", |vm, it| Err(nonexistent(vm, &it.get(1))))];

/// Reads a global. One that does not exist is an error.
pub(crate) fn get(vm: &mut LuaVm<'_>, name: &LuaValue) -> LuaResult<LuaValue> {
    match vm.table(vm.globals).get(name, &vm.meter) {
        LuaValue::Nil => {
            let value = match name {
                LuaValue::Text(name) => make(vm, name)?,
                _ => None,
            };
            let value = value.ok_or_else(|| nonexistent(vm, name))?;
            vm.edit(vm.globals, |it, meter| it.set(name.clone(), value.clone(), meter))?;
            Ok(value)
        }
        value => Ok(value),
    }
}

pub(crate) fn string_metatable(vm: &mut LuaVm<'_>) -> LuaResult<TableId> {
    if let Some(metatable) = vm.string_metatable {
        return Ok(metatable);
    }
    let (metatable, methods) = (library(vm, &[])?, library(vm, strings::FUNCTIONS)?);
    vm.define(metatable, "__index", methods)?;
    vm.string_metatable = Some(metatable);
    Ok(metatable)
}

/// A read-only table of functions.
pub(crate) fn library(
    vm: &mut LuaVm<'_>,
    functions: &'static [NativeFunction],
) -> LuaResult<TableId> {
    let table = vm.new_table()?;
    vm.edit(table, |it, _| it.is_readonly = true)?;
    functions.iter().try_for_each(|it| vm.define(table, it.0, LuaValue::Native(it)))?;
    Ok(table)
}

/// Makes reading a missing field an error.
pub(crate) fn guard(vm: &mut LuaVm<'_>, table: TableId) -> LuaResult<()> {
    let metatable = library(vm, &GUARD)?;
    vm.edit(table, |it, _| it.metatable = Some(metatable))
}

fn make(vm: &mut LuaVm<'_>, name: &[u8]) -> LuaResult<Option<LuaValue>> {
    if vm.redis.is_loading {
        return (name == b"redis").then(|| functions::library(vm).map(LuaValue::Table)).transpose();
    }
    let table = match name {
        b"_G" => all(vm)?,
        b"_VERSION" => return vm.string("Lua 5.1").map(Some),
        b"bit" => library(vm, math::BIT_FUNCTIONS)?,
        b"cjson" => json::library(vm)?,
        b"cmsgpack" => library(vm, msgpack::FUNCTIONS)?,
        b"coroutine" => library(vm, coroutines::FUNCTIONS)?,
        b"math" => {
            let table = library(vm, math::FUNCTIONS)?;
            vm.define(table, "huge", f64::INFINITY)?;
            vm.define(table, "pi", PI)?;
            table
        }
        b"os" => library(vm, &OS)?,
        b"redis" => redis::library(vm, redis::FUNCTIONS)?,
        b"string" => return string_metatable(vm).map(|it| Some(vm.field(it, "__index"))),
        b"struct" => library(vm, structs::FUNCTIONS)?,
        b"table" => library(vm, tables::FUNCTIONS)?,
        _ => {
            return Ok(base::FUNCTIONS
                .iter()
                .find(|it| it.0.as_bytes() == name)
                .map(LuaValue::Native));
        }
    };
    Ok(Some(table.into()))
}

/// `_G`, which a script can traverse.
fn all(vm: &mut LuaVm<'_>) -> LuaResult<TableId> {
    for name in base::FUNCTIONS.iter().map(|it| it.0).chain(NAMES) {
        get(vm, &vm.string(name)?)?;
    }
    guard(vm, vm.globals)?;
    Ok(vm.globals)
}

fn nonexistent(vm: &LuaVm<'_>, name: &LuaValue) -> LuaFault {
    let name = if let LuaValue::Text(name) = name { name.quote() } else { "?".into() };
    let message = format!("Script attempted to access nonexistent global variable '{name}'");
    vm.error_on(vm.position(1), message.as_bytes())
}
